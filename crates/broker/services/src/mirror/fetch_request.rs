//! The partitions of one fetcher, and its requests. They use a fetch session (KIP-227), so that an
//! idle partition costs nothing.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use gofka_client::{Connection, topic};
use gofka_core::fetch_session::{INITIAL_EPOCH, NO_SESSION};
use gofka_core::ids::{LeaderEpoch, TopicName, Uuid};
use gofka_mirror::Definition;
use gofka_node::clock::timer_now;
use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use kafka_protocol::messages::fetch_response::FetchableTopicResponse;
use tokio::time::Instant;

use super::copy::PartitionCopy;

/// The first versions of Fetch that check the epoch of the last record, and that have topic IDs.
pub(super) const EPOCHS_SINCE: i16 = 12;
const IDS_SINCE: i16 = 13;
const RESPONSE_BYTES_MAX: u64 = 8 << 20;
const WAIT_MS: i32 = 500;
/// The wait at the source while other work is pending.
const SHORT_WAIT_MS: i32 = 50;

pub(super) type Key = (TopicName, i32);
pub(super) type Partitions = BTreeMap<Key, Assigned>;

#[derive(Clone, Debug)]
pub(super) struct Assigned {
    pub(super) copy: Arc<PartitionCopy>,
    /// The partition's leader epoch at the source.
    pub(super) source_epoch: LeaderEpoch,
}

impl PartialEq for Assigned {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.copy, &other.copy) && self.source_epoch == other.source_epoch
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Assignment {
    pub(super) partitions: Partitions,
    /// By the source's topic ID.
    names: HashMap<Uuid, TopicName>,
    bytes_max: i32,
}

impl Assignment {
    /// For one of `fetchers`, which share the mirror's limits.
    pub(super) fn new(partitions: Partitions, definition: &Definition, fetchers: usize) -> Self {
        let names = partitions.iter().map(|(key, it)| (it.copy.topic.source_id.0, key.0.clone()));
        // A response can exceed its limit by one batch, and small ones keep a rate even.
        let shared = (definition.memory / 2).min(definition.rate.map_or(u64::MAX, |rate| rate / 4));
        let bytes_max = (shared / fetchers as u64).clamp(1 << 10, RESPONSE_BYTES_MAX) as i32;
        Self { names: names.collect(), partitions, bytes_max }
    }

    pub(super) fn key_of(copy: &PartitionCopy) -> Key {
        let name = copy.partition.name();
        (name.topic.clone(), name.partition.0)
    }
}

/// What the source's broker knows of an assignment.
pub(super) struct Session {
    pub(super) assignment: Arc<Assignment>,
    pub(super) version: i16,
    id: i32,
    epoch: i32,
    rounds: usize,
    changed: BTreeSet<Key>,
    forgotten: BTreeSet<Key>,
    /// The partitions that are left out until some time.
    delayed: HashMap<Key, Instant>,
}

impl Session {
    /// Its first request ends the `previous` session.
    pub(super) fn new(
        assignment: Arc<Assignment>,
        to: &Connection,
        previous: Option<&Self>,
    ) -> Self {
        // With IDs, no record of a topic that was created again under its name can be fetched.
        let newest =
            if assignment.names.contains_key(&Uuid::nil()) { EPOCHS_SINCE } else { IDS_SINCE };
        let version = (0..=newest).rfind(|it| to.supports::<FetchRequest>(*it)).unwrap_or(newest);
        let (changed, forgotten, delayed) = Default::default();
        let id = previous.map_or(NO_SESSION, |it| it.id);
        Self {
            assignment,
            version,
            id,
            epoch: INITIAL_EPOCH,
            rounds: 0,
            changed,
            forgotten,
            delayed,
        }
    }

    /// The position of the partition has changed.
    pub(super) fn moved(&mut self, key: Key) {
        self.changed.insert(key);
    }

    pub(super) fn delay(&mut self, key: Key, time: Duration) {
        self.changed.remove(&key);
        self.forgotten.insert(key.clone());
        self.delayed.insert(key, timer_now() + time);
    }

    /// The next request; `None` while all partitions are delayed.
    pub(super) fn next(&mut self, is_busy: bool) -> Option<FetchRequest> {
        let now = timer_now();
        for (key, _) in self.delayed.extract_if(|_, until| *until <= now) {
            self.forgotten.remove(&key);
            self.changed.insert(key);
        }
        let (mut changed, mut forgotten): (Vec<_>, _) = (
            std::mem::take(&mut self.changed).into_iter().collect(),
            std::mem::take(&mut self.forgotten),
        );
        if self.delayed.len() == self.assignment.partitions.len() {
            self.epoch = INITIAL_EPOCH;
            return None;
        }
        if self.epoch == INITIAL_EPOCH {
            let all = self.assignment.partitions.keys();
            changed = all.filter(|key| !self.delayed.contains_key(*key)).cloned().collect();
            // Without a session, the first partitions would fill every response.
            let first = self.rounds % changed.len();
            changed.rotate_left(first);
            self.rounds += 1;
            forgotten.clear();
        }
        let is_busy = is_busy || !self.delayed.is_empty();
        let forgotten = forgotten.into_iter().map(|key| {
            let named = ForgottenTopic::default().with_topic(topic(key.0.as_str()));
            named.with_topic_id(self.source_id(&key)).with_partitions(vec![key.1])
        });
        let request = FetchRequest::default()
            .with_max_wait_ms(if is_busy { SHORT_WAIT_MS } else { WAIT_MS })
            .with_min_bytes(1)
            .with_max_bytes(self.assignment.bytes_max)
            .with_session_id(self.id)
            .with_session_epoch(self.epoch)
            .with_topics(changed.chunk_by(|a, b| a.0 == b.0).map(|keys| self.topic(keys)).collect())
            .with_forgotten_topics_data(forgotten.collect());
        Some(request)
    }

    fn source_id(&self, key: &Key) -> Uuid {
        self.assignment.partitions[key].copy.topic.source_id.0
    }

    fn topic(&self, keys: &[Key]) -> FetchTopic {
        let partition = |key: &Key| {
            let Assigned { copy, source_epoch } = &self.assignment.partitions[key];
            let (offset, last_epoch) = copy.position();
            let partition = FetchPartition::default()
                .with_partition(key.1)
                .with_fetch_offset(offset.0)
                .with_partition_max_bytes(self.assignment.bytes_max / 2);
            if self.version < EPOCHS_SINCE {
                return partition;
            }
            partition
                .with_current_leader_epoch(source_epoch.0)
                .with_last_fetched_epoch(last_epoch.0)
        };
        FetchTopic::default()
            .with_topic(topic(keys[0].0.as_str()))
            .with_topic_id(self.source_id(&keys[0]))
            .with_partitions(keys.iter().map(partition).collect())
    }

    /// Takes in the session ID of a response. It is [`NO_SESSION`] with an error.
    pub(super) fn responded(&mut self, id: i32) {
        self.id = id;
        self.epoch = if id == NO_SESSION { INITIAL_EPOCH } else { self.epoch % i32::MAX + 1 };
    }

    pub(super) fn name_of(&self, topic: &FetchableTopicResponse) -> Option<TopicName> {
        if self.version < IDS_SINCE {
            return Some(TopicName::new(&topic.topic));
        }
        self.assignment.names.get(&topic.topic_id).cloned()
    }
}
