//! The queues of a cluster, and their depths.

use std::collections::{BTreeMap, BTreeSet};

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::name_of;
use gofka_core::tagged_fields::ShareCounts;
use kafka_protocol::messages::ListConfigResourcesRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use serde_json::Value;

use super::settings::GroupSettings;
use crate::groups::shares::{self, Starts};
use crate::groups::{self, members, unread};
use crate::{List, OffsetSpec, Result, check_operation, clock, offsets};

/// Kafka's `ConfigResource.Type` of a group.
const GROUP: i8 = 32;
const COLUMNS: [&str; 9] = [
    "group",
    "topic",
    "depth",
    "oldest_seconds",
    "locked",
    "waiting",
    "given_up",
    "workers",
    "ordered",
];

type Counts = BTreeMap<(String, i32), ShareCounts>;

/// A share group with the settings of `gofka queue create`.
pub struct Queue {
    pub group: String,
    pub settings: GroupSettings,
    pub starts: Starts,
}

impl Queue {
    /// All queues, by name.
    pub fn all(client: &mut Client) -> Result<Vec<Self>> {
        let mut queues = Vec::new();
        for group in groups_with_settings(client)? {
            let settings = GroupSettings::read(client, &group)?;
            if settings.is_queue() {
                queues.push(Self { starts: shares::starts(client, &group)?, group, settings });
            }
        }
        Ok(queues)
    }

    /// The topics that it has begun to read.
    pub fn topics(&self) -> BTreeSet<&str> {
        self.starts.offsets.keys().map(|(topic, _)| topic.as_str()).collect()
    }

    /// The number of unfinished jobs in `topic`; `None` if a leader has not reported its part.
    pub fn unfinished(&self, topic: &str) -> Option<i64> {
        let partitions = self.starts.offsets.keys().filter(|(name, _)| name == topic);
        partitions.map(|partition| self.starts.lags.get(partition)).sum()
    }

    /// Adds the partitions that no worker has fetched from yet. They are read from their beginning.
    fn add_new_partitions(
        &mut self,
        client: &mut Client,
        topics: &[MetadataResponseTopic],
    ) -> Result<()> {
        let count: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
        if count == self.starts.offsets.len() {
            return Ok(());
        }

        let led = offsets::led(topics);
        let ends = offsets::resolve(client, &led, OffsetSpec::End)?;
        for (partition, begin) in offsets::resolve(client, &led, OffsetSpec::Beginning)? {
            if !self.starts.offsets.contains_key(&partition) {
                self.starts
                    .lags
                    .extend(ends.get(&partition).map(|end| (partition.clone(), end - begin)));
                self.starts.offsets.insert(partition, begin);
            }
        }
        Ok(())
    }

    /// Leaders report no time for a job that is only in the object store, so this reads those jobs.
    /// That needs Read permission on the topic.
    fn add_remote_times(&self, client: &mut Client, counts: &mut Counts) {
        let mut first_jobs = self.starts.offsets.clone();
        first_jobs.retain(|partition, _| {
            let is_unknown = counts.get(partition).is_some_and(|it| it.due_since_ms.is_none());
            is_unknown && self.due(partition, counts) > Some(0)
        });
        if first_jobs.is_empty() {
            return;
        }

        for (partition, time) in unread::next_timestamps(client, &first_jobs).unwrap_or_default() {
            counts.entry(partition).and_modify(|counts| counts.due_since_ms = Some(time.0));
        }
    }

    /// The number of due jobs in a partition; `None` if its leader has not reported it.
    fn due(&self, partition: &(String, i32), counts: &Counts) -> Option<i64> {
        let counts = counts.get(partition);
        let not_due = counts.map_or(0, |counts| counts.waiting + counts.archiving);
        let by_lag = self.starts.lags.get(partition).map(|lag| (lag - not_due).max(0));

        counts.and_then(|counts| counts.due).or(by_lag)
    }

    /// The values of [`COLUMNS`] from `topic` to `given_up`.
    fn values(&self, topic: &str, counts: &Counts) -> [Value; 6] {
        let partitions = self.starts.offsets.keys().filter(|(name, _)| name == topic);
        let depth: Option<i64> = partitions.map(|partition| self.due(partition, counts)).sum();

        let counts: Vec<_> = counts.values().filter(|counts| counts.topic == topic).collect();
        let [locked, waiting, _, given_up] = shares::counted(counts.iter().copied());
        let since = counts.iter().filter_map(|counts| counts.due_since_ms).filter(|ms| *ms >= 0);
        let age = since.min().map(|ms| (clock::now().0 - ms).max(0) / 1_000);

        [topic.into(), depth.into(), age.into(), locked, waiting, given_up]
    }
}

fn groups_with_settings(client: &mut Client) -> Result<BTreeSet<String>> {
    if !client.any().supports::<ListConfigResourcesRequest>(1) {
        let ids = client.ids()?;
        let all = groups::names(client, ids)?.complete()?.into_iter();
        let shared = all.filter(|(_, (_, kind))| kind.eq_ignore_ascii_case("share"));
        return Ok(shared.map(|(name, _)| name).collect());
    }

    let request = ListConfigResourcesRequest::default().with_resource_types(vec![GROUP]);
    let response = client.any().call(1, &request)?;
    check_operation(Operation::DescribeConfigs, "queues", response.error_code, None)?;
    Ok(response.config_resources.iter().map(|group| group.resource_name.to_string()).collect())
}

/// Why the depth of `group` may mislead.
fn depth_warnings(group: &str, counts: &Counts) -> Vec<String> {
    let mut warnings = Vec::new();

    let unchecked: i64 = counts.values().map(|counts| counts.unchecked).sum();
    if unchecked > 0 {
        warnings.push(format!(
            "the depth of queue {group} includes {unchecked} records that no worker has reached; \
             delayed or aborted jobs among them count as due"
        ));
    }

    let without_jobs = counts.values().filter(|counts| counts.due == Some(0));
    let uncommitted: i64 = without_jobs.map(|counts| counts.uncommitted).sum();
    if uncommitted > 0 {
        let records = if uncommitted == 1 { "record" } else { "records" };
        warnings.push(format!(
            "an open transaction holds back {uncommitted} {records} of queue {group}, which its \
             depth leaves out; see gofka transaction list"
        ));
    }
    warnings
}

/// A row for each queue and topic.
pub fn list(client: &mut Client, warn: &mut dyn FnMut(String)) -> Result<List> {
    let all_topics = client.topics(None)?;
    let mut list = List::new(&COLUMNS);

    for mut queue in Queue::all(client)? {
        let names = queue.topics();
        let is_read = |topic: &&MetadataResponseTopic| names.contains(name_of(topic));
        let topics: Vec<_> = all_topics.iter().filter(is_read).cloned().collect();
        queue.add_new_partitions(client, &topics)?;

        let names = queue.topics();
        let mut counts = shares::counts(client, &queue.group, &topics)?;
        queue.add_remote_times(client, &mut counts);
        depth_warnings(&queue.group, &counts).into_iter().for_each(&mut *warn);

        let described = members::find(client, &queue.group)?.described;
        let workers = described.map_or(0, |described| described.members.len());
        let mut rows: Vec<_> = names.iter().map(|topic| queue.values(topic, &counts)).collect();
        if rows.is_empty() {
            rows.push(Default::default());
        }

        for values in rows {
            let last = [workers.into(), queue.settings.is_ordered().into()];
            list.push_all([&[queue.group.as_str().into()][..], &values, &last].concat());
        }
    }
    Ok(list)
}
