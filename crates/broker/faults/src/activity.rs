//! What clients have done: their requests, their commits and the errors that they received.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use crate::api_table::api_name;
use crate::messages::{ClientRequest, Completion, Effect};

/// The most entries in each list.
const ENTRIES_MAX: usize = 100_000;
/// Longer client IDs, group IDs and transactional IDs are cut.
const NAME_CHARS_MAX: usize = 255;

/// The activity since the start, or since it was cleared.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Activity {
    pub requests: Vec<RequestCount>,
    /// The oldest first.
    pub commits: Vec<Commit>,
    /// The oldest first.
    pub errors: Vec<ReturnedError>,
    /// How many entries are missing because a list was full.
    pub dropped: u64,
}

/// How many requests of an API a client has sent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RequestCount {
    pub client_id: String,
    pub api: String,
    pub count: u64,
}

/// An offset that a coordinator has accepted.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Commit {
    pub client_id: String,
    pub group: String,
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    /// Set if the offset only counts when this producer commits its transaction.
    pub transactional_id: Option<String>,
}

/// An error code in a response.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReturnedError {
    pub client_id: String,
    pub api: String,
    pub node: i32,
    pub error: String,
    /// The rule that has injected the error, if one has.
    pub rule: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Recorder {
    requests: BTreeMap<(String, i16), u64>,
    commits: VecDeque<Commit>,
    errors: VecDeque<ReturnedError>,
    dropped: u64,
}

impl Recorder {
    pub(crate) fn begin(&mut self, request: &ClientRequest) {
        let key = (cut(&request.client_id), request.api);
        if self.requests.len() < ENTRIES_MAX || self.requests.contains_key(&key) {
            *self.requests.entry(key).or_default() += 1;
        } else {
            self.dropped += 1;
        }
    }

    pub(crate) fn end(&mut self, done: Completion) {
        let client_id = cut(&done.client_id);
        let mut errors = Vec::new();
        for error in done.errors {
            let rule = done.rule.filter(|(_, effect)| *effect == Effect::Error(error));
            errors.push((error.name().to_owned(), rule.map(|(id, _)| id)));
        }
        if let Some((id, Effect::Status(status))) = done.rule {
            errors.push((status.to_string(), Some(id)));
        }
        for (error, rule) in errors {
            let api = api_name(done.api);
            let entry =
                ReturnedError { client_id: client_id.clone(), api, node: done.node, error, rule };
            self.dropped += push(&mut self.errors, entry);
        }
        for (topic, partition, offset) in done.commits {
            let entry = Commit {
                client_id: client_id.clone(),
                group: done.group.as_deref().map(cut).unwrap_or_default(),
                topic,
                partition,
                offset,
                transactional_id: done.transactional_id.as_deref().map(cut),
            };
            self.dropped += push(&mut self.commits, entry);
        }
    }

    pub(crate) fn activity(&self) -> Activity {
        let requests = self.requests.iter().map(|((client_id, api), count)| RequestCount {
            client_id: client_id.clone(),
            api: api_name(*api),
            count: *count,
        });
        Activity {
            requests: requests.collect(),
            commits: self.commits.iter().cloned().collect(),
            errors: self.errors.iter().cloned().collect(),
            dropped: self.dropped,
        }
    }
}

/// Appends `entry`, and returns how many old entries that has dropped.
fn push<T>(list: &mut VecDeque<T>, entry: T) -> u64 {
    let dropped = list.len() == ENTRIES_MAX && list.pop_front().is_some();
    list.push_back(entry);
    dropped.into()
}

fn cut(name: &str) -> String {
    name.chars().take(NAME_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_list_keeps_the_newest_entries_and_counts_the_others() {
        let mut recorder = Recorder::default();
        let commits = (0..ENTRIES_MAX as i64 + 2).map(|offset| (String::new(), 0, offset));
        recorder.end(Completion { commits: commits.collect(), ..Completion::default() });
        let Activity { commits, dropped, .. } = recorder.activity();
        assert_eq!((commits.len(), commits[0].offset, dropped), (ENTRIES_MAX, 2, 2));
    }
}
