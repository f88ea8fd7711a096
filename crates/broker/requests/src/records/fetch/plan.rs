//! Turns a Fetch request into a plan: what to read, and from where.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::fetch_session::{FetchTarget, PartitionKey, SessionRequest, TopicKey};
use gofka_core::ids::{
    BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId, TopicName, TopicPartition,
};
use gofka_core::tagged_fields;
use gofka_core::time::TimestampMs;
use gofka_replicas::partition::{Isolation, Partition, PartitionMap};
use kafka_protocol::messages::FetchRequest;

const RACK_SINCE: i16 = 11;
const TOPIC_ID_SINCE: i16 = 13;
const REPLICA_STATE_SINCE: i16 = 15;
const READ_COMMITTED: i8 = 1;

/// The size limit of a response, whatever the client requests: records from the disk stay in memory
/// until they are sent.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// How much to read, and how long to wait.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) max_bytes: usize,
    /// Whether the first batch may exceed the limits (KIP-74).
    pub(super) at_least_one_batch: bool,
    pub(super) min_bytes: usize,
    pub(super) max_wait: Duration,
    /// Takes the place of `max_wait` while records are being downloaded.
    pub(super) remote_wait: Duration,
    pub(super) isolation: Isolation,
    /// Followers may serve the fetch too, up to their high watermark (KIP-392).
    pub(super) from_any_replica: bool,
    pub(super) repair: Option<Repair>,
}

/// A fetch of another broker that repairs its replica. See [`tagged_fields::REPAIR`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Repair {
    pub(super) only_verified: bool,
    pub(super) received: TimestampMs,
}

impl Repair {
    pub(super) fn from_request(request: &FetchRequest, received: TimestampMs) -> Option<Self> {
        let value = request.unknown_tagged_fields.get(&tagged_fields::REPAIR)?;
        Some(Self { only_verified: value == tagged_fields::ONLY_VERIFIED, received })
    }
}

impl Limits {
    /// A follower may see everything.
    pub(super) fn for_follower(self) -> Self {
        Self { isolation: Isolation::Everything, ..self }
    }

    /// A consumer of `version` may be sent to a follower.
    pub(super) fn for_consumer(self, version: i16) -> Self {
        Self { from_any_replica: version >= RACK_SINCE, ..self }
    }

    pub(super) fn of(
        request: &FetchRequest,
        fetch_max_bytes: usize,
        remote_wait: Duration,
    ) -> Self {
        let asked = usize::try_from(request.max_bytes).unwrap_or(0);
        let max_bytes = asked.min(fetch_max_bytes).min(ANSWER_BYTES_MAX);
        Self {
            max_bytes,
            at_least_one_batch: true,
            min_bytes: usize::try_from(request.min_bytes).unwrap_or(0).min(max_bytes),
            max_wait: wait_of(request.max_wait_ms),
            remote_wait,
            isolation: if request.isolation_level == READ_COMMITTED {
                Isolation::ReadCommitted
            } else {
                Isolation::ReadUncommitted
            },
            from_any_replica: false,
            repair: None,
        }
    }
}

/// A wait of `milliseconds`, none where it is negative.
fn wait_of(milliseconds: i32) -> Duration {
    Duration::from_millis(u64::try_from(milliseconds).unwrap_or(0))
}

/// The replica that the request claims to come from, and its broker epoch (KIP-903).
pub(super) fn follower(request: &FetchRequest, version: i16) -> Option<(NodeId, BrokerEpoch)> {
    let (id, epoch) = if version >= REPLICA_STATE_SINCE {
        (request.replica_state.replica_id, request.replica_state.replica_epoch)
    } else {
        (request.replica_id, BrokerEpoch::NONE.0)
    };
    (id.0 >= 0).then_some((NodeId(id.0), BrokerEpoch(epoch)))
}

/// The part of the request that its session needs. Names are copied out of the frame.
pub(super) fn session_request(request: FetchRequest, version: i16) -> SessionRequest {
    let uses_topic_ids = version >= TOPIC_ID_SINCE;
    let topic_key = |name: &str, id| {
        if uses_topic_ids {
            TopicKey::Id(TopicId(id))
        } else {
            TopicKey::Name(TopicName::new(name))
        }
    };
    let mut targets = Vec::new();
    for topic in request.topics {
        let key = topic_key(topic.topic.as_str(), topic.topic_id);
        targets.extend(topic.partitions.into_iter().map(|partition| {
            let key =
                PartitionKey { topic: key.clone(), partition: PartitionIndex(partition.partition) };
            let target = FetchTarget {
                offset: Offset(partition.fetch_offset),
                max_bytes: partition.partition_max_bytes,
                current_leader_epoch: any_epoch(partition.current_leader_epoch),
                last_fetched_epoch: any_epoch(partition.last_fetched_epoch),
                log_start: Offset(partition.log_start_offset),
                known_high_watermark: Some(Offset(partition.high_watermark))
                    .filter(|known| known.0 < i64::MAX),
            };
            (key, target)
        }));
    }
    let mut forgotten = Vec::new();
    for topic in request.forgotten_topics_data {
        let key = topic_key(topic.topic.as_str(), topic.topic_id);
        forgotten.extend(topic.partitions.into_iter().map(|partition| PartitionKey {
            topic: key.clone(),
            partition: PartitionIndex(partition),
        }));
    }
    SessionRequest {
        id: request.session_id,
        epoch: request.session_epoch,
        uses_topic_ids,
        targets,
        forgotten,
    }
}

/// Every negative epoch means "no epoch" here, as in Kafka.
fn any_epoch(epoch: i32) -> LeaderEpoch {
    LeaderEpoch(epoch).max(LeaderEpoch::NONE)
}

/// Where a partition's records come from.
#[derive(Clone, Debug)]
pub(super) enum Source {
    /// From this broker.
    Here(Arc<Partition>),
    /// From another broker.
    Elsewhere(TopicPartition),
    /// The partition is refused.
    Refused(ErrorCode),
    /// The partition is refused, because its leader does not know the sender as a follower.
    Unfollowed(ErrorCode),
}

impl Source {
    /// Whether a read from `offset` on begins without waiting for the disk.
    pub(super) fn is_hot(&self, offset: Offset, limits: &Limits) -> bool {
        match self {
            Self::Here(partition) => partition.is_hot(offset, limits.isolation),
            Self::Elsewhere(_) | Self::Refused(_) | Self::Unfollowed(_) => true,
        }
    }
}

/// Looks up each partition whose topic the client may read. Adjacent ones usually share a topic.
pub(super) fn resolve(
    map: &PartitionMap,
    targets: &[(PartitionKey, FetchTarget)],
    may_read: impl Fn(&str) -> bool,
) -> Vec<Source> {
    let denied = Err(ErrorCode::TopicAuthorizationFailed);
    let mut last: Option<(&TopicKey, Result<_, ErrorCode>)> = None;
    let mut sources = Vec::with_capacity(targets.len());
    for (key, _) in targets {
        let found = match last {
            Some((topic, found)) if *topic == key.topic => found,
            _ => match &key.topic {
                TopicKey::Name(name) if !may_read(name.as_str()) => denied,
                TopicKey::Name(name) => map.topic(name.as_str()),
                TopicKey::Id(id) => match map.topic_by_id(*id) {
                    Ok(entry) if !may_read(entry.name.as_str()) => denied,
                    found => found,
                },
            },
        };
        last = Some((&key.topic, found));
        sources.push(match found {
            Err(code) => Source::Refused(code),
            Ok(entry) => match entry.get(key.partition) {
                Ok(partition) => Source::Here(partition.clone()),
                Err(ErrorCode::NotLeaderOrFollower) => Source::Elsewhere(TopicPartition {
                    topic: entry.name.clone(),
                    partition: key.partition,
                }),
                Err(code) => Source::Refused(code),
            },
        });
    }
    sources
}
