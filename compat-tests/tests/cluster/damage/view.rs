//! All that a client can see of one topic at node 0, and how that may differ after a loss.
//!
//! Only errors are retried. A wrong result counts even if a later request would get the right one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::RangeInclusive;
use std::time::Duration;

use compat_tests::batch::{self, Batch};
use compat_tests::broker::Broker;
use compat_tests::damage_report::damaged_offsets;
use compat_tests::raw::{
    CORRUPT_MESSAGE, Client, Consumed, Isolation, NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT, check,
};
use compat_tests::registry;

use super::data::{Data, JOBS, OFFSETS, QUEUES, SCHEMAS, STEPS, TRANSACTIONS, produce, register};
use super::nodes::{deadline, retry};

const OFFSET_NOT_AVAILABLE: i16 = 78;
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Query {
    Earliest,
    Latest,
    NextOffset,
    Batch(Isolation, i64),
    End(Isolation),
    TimestampOfStep(usize),
    MaxTimestamp,
    EpochEnd(i32),
    Retry(usize),
    CommittedOffset(&'static str),
    Transaction(&'static str),
    QueueStart(&'static str),
    Schemas,
    NextSchemaId,
}

/// The result of each query. An error is Kafka's code, or an HTTP status.
pub(super) type View = BTreeMap<Query, Result<String, i16>>;

/// Reads the topic, or the state that it stores. It also writes, so it works once for each start.
pub(super) fn observe(data: &Data, topic: &'static str) -> View {
    let client = data.nodes.client();
    let mut observer = Observer { data, topic, client, limit: deadline(), view: View::new() };
    match topic {
        OFFSETS => {
            for name in STEPS {
                let query = Query::CommittedOffset(name);
                observer.note(query, |client| client.committed_offset(name, JOBS));
            }
        }
        TRANSACTIONS => {
            for name in STEPS.into_iter().chain(["open"]) {
                observer.note(Query::Transaction(name), |client| client.transaction(name));
            }
        }
        QUEUES => {
            for name in STEPS {
                let group = format!("queue-{name}");
                let query = Query::QueueStart(name);
                // The node waits for an unavailable coordinator before each error.
                if observer.note(query, |client| client.queue_start(&group, JOBS)).is_none() {
                    break;
                }
            }
        }
        SCHEMAS => {
            observer.note(Query::Schemas, |_| schemas(&data.nodes.all[0]));
            observer.note(Query::NextSchemaId, |_| register(&data.nodes.all[0], "next"));
        }
        _ => {
            observer.read();
            observer.write();
        }
    }
    observer.view
}

/// The differences that the loss of the offsets in `lost` does not explain.
pub(super) fn differences(
    control: &View,
    view: &View,
    lost: &[RangeInclusive<i64>],
) -> Vec<String> {
    let mut found = Vec::new();
    for query in control.keys().chain(view.keys()).collect::<BTreeSet<_>>() {
        let expected = control.get(query);
        let actual = view.get(query);
        let has_result = matches!(actual, Some(Ok(_)));

        let is_explained = match query {
            _ if lost.is_empty() => false,
            Query::Latest | Query::NextOffset | Query::End(Isolation::Uncommitted) => false,
            Query::Batch(Isolation::Uncommitted, offset) if expected.is_some() => {
                !has_result && lost.iter().any(|range| range.contains(offset))
            }
            // If the open transaction's only record is lost, nothing holds back the plain ones.
            Query::Batch(Isolation::Committed, offset) if expected.is_none() => {
                let open = lost_stable_end(control, lost);
                let stored = control.get(&Query::Batch(Isolation::Uncommitted, *offset));
                !has_result || (open.is_some_and(|open| *offset > open) && actual == stored)
            }
            // These are derived from the records, and so change with a loss.
            Query::Earliest
            | Query::End(Isolation::Committed)
            | Query::EpochEnd(_)
            | Query::Retry(_) => true,
            _ => !has_result,
        };
        if actual != expected && !is_explained {
            found.push(format!("{query:?}: {}, expected {}", shown(actual), shown(expected)));
        }
    }
    found
}

/// The undamaged last stable offset, if it is among the `lost` ones.
fn lost_stable_end(control: &View, lost: &[RangeInclusive<i64>]) -> Option<i64> {
    let end = control.get(&Query::End(Isolation::Committed))?.as_ref().ok()?;
    let end: i64 = end.parse().expect("an offset");
    lost.iter().any(|range| range.contains(&end)).then_some(end)
}

/// The batches that a node serves from its own replica, from `start` on.
pub(super) fn replica(node: &Broker, topic: &str, start: i64) -> View {
    let mut client = Client::connect(node.address());
    let mut view = View::new();
    let mut position = start;
    loop {
        match fetch(&mut client, topic, position, Isolation::Uncommitted) {
            Ok(consumed) if consumed.batches.is_empty() => return view,
            Ok(consumed) => {
                add_batches(&mut view, Isolation::Uncommitted, &consumed.batches);
                position = consumed.position;
            }
            Err(error) => {
                view.insert(Query::Batch(Isolation::Uncommitted, position), Err(error));
                return view;
            }
        }
    }
}

struct Observer<'a> {
    data: &'a Data,
    topic: &'static str,
    client: Client,
    /// How long a request is retried. It is zero after one error has lasted.
    limit: Duration,
    view: View,
}

impl Observer<'_> {
    fn read(&mut self) {
        let start = self.list(Query::Earliest, EARLIEST).unwrap_or(0);
        let end = self.list(Query::Latest, LATEST).unwrap_or(0);

        // These come first, because a read of all batches could repair what they depend on.
        self.list(Query::MaxTimestamp, MAX_TIMESTAMP);
        for step in 0..=STEPS.len() {
            self.list(Query::TimestampOfStep(step), self.data.timestamp(step));
        }
        self.consume(Isolation::Committed, start, end);

        let topic = self.topic;
        for epoch in self.consume(Isolation::Uncommitted, start, end) {
            self.note(Query::EpochEnd(epoch), |client| client.try_end_of_epoch(topic, epoch));
        }
    }

    fn write(&mut self) {
        let topic = self.topic;
        let batch = batch::of(&[(Some(b"next"), Some(b"next"))], batch::now_ms());
        self.note(Query::NextOffset, |client| produce(client, topic, &batch));

        let retries = self.data.retries.iter().filter(|(other, _)| *other == topic);
        for (index, (_, batch)) in retries.enumerate() {
            self.note(Query::Retry(index), |client| produce(client, topic, batch));
        }
    }

    fn list(&mut self, query: Query, time: i64) -> Option<i64> {
        let topic = self.topic;
        self.note(query, |client| {
            let listed = client.list_offset(topic, 0, time);
            check(listed.error).map(|()| listed.offset)
        })
    }

    /// Reads to the end, and skips each offset that fails. Returns the epochs of the batches.
    fn consume(&mut self, level: Isolation, mut position: i64, end: i64) -> BTreeSet<i32> {
        let topic = self.topic;
        let mut epochs = BTreeSet::new();
        while position <= end {
            match self.request(|client| fetch(client, topic, position, level)) {
                Ok(consumed) if consumed.position <= position => {
                    self.view.insert(Query::End(level), Ok(consumed.end.to_string()));
                    break;
                }
                Ok(consumed) => {
                    add_batches(&mut self.view, level, &consumed.batches);
                    epochs.extend(consumed.batches.iter().map(epoch));
                    position = consumed.position;
                }
                Err(CORRUPT_MESSAGE) => {
                    self.view.insert(Query::Batch(level, position), Err(CORRUPT_MESSAGE));
                    position += 1;
                }
                Err(error) => {
                    self.view.insert(Query::End(level), Err(error));
                    break;
                }
            }
        }
        epochs
    }

    fn note<T: Debug>(
        &mut self,
        query: Query,
        send: impl FnMut(&mut Client) -> Result<T, i16>,
    ) -> Option<T> {
        let result = self.request(send);
        let text = result.as_ref().map(|value| format!("{value:?}")).map_err(|error| *error);
        self.view.insert(query, text);
        result.ok()
    }

    /// Retries a request until it succeeds, or until a single node names a loss in the topic.
    fn request<T>(
        &mut self,
        mut send: impl FnMut(&mut Client) -> Result<T, i16>,
    ) -> Result<T, i16> {
        let nodes = &self.data.nodes;
        let outcome = retry(self.limit, || match send(&mut self.client) {
            Err(error) if !nodes.is_single() => {
                // A damaged leader may have handed over. The registry works through any node.
                if self.topic != SCHEMAS {
                    nodes.try_to_lead().ok();
                }
                Err(error)
            }
            Err(error @ (NOT_LEADER_OR_FOLLOWER | REQUEST_TIMED_OUT | OFFSET_NOT_AVAILABLE)) => {
                Err(error)
            }
            Err(error) if damaged_offsets(&nodes.all[0], self.topic).is_empty() => Err(error),
            result => Ok(result),
        });

        outcome.inspect_err(|_| self.limit = Duration::ZERO)?
    }
}

/// An empty response before the end counts as a timeout: a repair or a download is under way.
fn fetch(client: &mut Client, topic: &str, from: i64, level: Isolation) -> Result<Consumed, i16> {
    let consumed = client.consume(topic, from, level)?;
    if consumed.position <= from && from < consumed.end {
        return Err(REQUEST_TIMED_OUT);
    }
    Ok(consumed)
}

/// The IDs of all schemas, and a checksum of their subjects, versions and texts.
fn schemas(node: &Broker) -> Result<(Vec<i64>, u32), i16> {
    let response = registry::Client::of(node).get("/schemas");
    let schemas = response.body.as_array().ok_or(response.status as i16)?;
    let ids = schemas.iter().filter_map(|schema| schema["id"].as_i64()).collect();
    Ok((ids, crc32c::crc32c(response.body.to_string().as_bytes())))
}

fn add_batches(view: &mut View, level: Isolation, batches: &[Batch]) {
    for batch in batches {
        let text = format!("{:08x} in epoch {}", crc32c::crc32c(&batch.bytes), epoch(batch));
        view.insert(Query::Batch(level, batch.base_offset), Ok(text));
    }
}

fn epoch(batch: &Batch) -> i32 {
    i32::from_be_bytes(batch.bytes[12..16].try_into().expect("four bytes"))
}

fn shown(result: Option<&Result<String, i16>>) -> String {
    match result {
        Some(Ok(text)) => text.clone(),
        Some(Err(error)) => format!("error {error}"),
        None => "nothing".to_owned(),
    }
}
