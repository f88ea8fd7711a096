//! What a node with fault injection keeps.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use serde_json::Value;

use crate::kafka_release::KafkaRelease;
use crate::link::Link;
use crate::messages::NodeMessage;

/// Requests that were in flight beside a refused one have arrived by then.
const IN_FLIGHT_TIME: Duration = Duration::from_secs(1);
/// The retriable errors of a write whose cause is the state of its partition.
const OF_PARTITIONS: [ErrorCode; 5] = [
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::KafkaStorageError,
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::UnknownTopicId,
];

/// A node's side of fault injection.
#[derive(Debug)]
pub struct NodeFaults {
    /// To the injector.
    pub link: Link,
    /// The address of the injector's HTTP API.
    pub address: SocketAddr,
    /// The release whose API versions the node offers.
    pub kafka_release: Option<KafkaRelease>,
    pub refused_batches: RefusedBatches,
}

impl NodeFaults {
    /// The rules and the state of chaos, for the console. Null if the injector has ended.
    pub async fn describe(&self) -> Value {
        self.link.call(NodeMessage::Describe).await.unwrap_or_default()
    }
}

/// A batch of an idempotent producer.
#[derive(Clone, Debug)]
pub struct Batch {
    pub partition: (String, i32),
    /// The producer's ID and epoch.
    pub producer: (i64, i16),
    pub sequence: i32,
}

type Writer = ((String, i32), (i64, i16));

/// The batches of idempotent producers that a rule has refused.
///
/// A real cause of a retriable error also fails the batches in flight behind the first. Otherwise
/// they would get OUT_OF_ORDER_SEQUENCE_NUMBER, at which librdkafka takes a new epoch and writes
/// its unacknowledged batches twice. A partition that does not know the producer would even accept
/// them, and then never the refused one.
#[derive(Debug, Default)]
pub struct RefusedBatches(Mutex<HashMap<Writer, Refusal>>);

#[derive(Debug)]
struct Refusal {
    sequence: i32,
    /// For the batches behind it.
    error: ErrorCode,
    since: MonotonicMs,
}

impl RefusedBatches {
    pub fn add(&self, batch: &Batch, error: ErrorCode, now: MonotonicMs) {
        let is_of_partition = OF_PARTITIONS.contains(&error);
        if is_of_partition || batch.sequence == 0 {
            let error = if is_of_partition { error } else { ErrorCode::OutOfOrderSequenceNumber };
            let refusal = Refusal { sequence: batch.sequence, error, since: now };
            self.0.lock().insert((batch.partition.clone(), batch.producer), refusal);
        }
    }

    /// The error for `batch`, if it follows a refused batch that has not been sent again.
    pub fn error_for(&self, batch: &Batch, now: MonotonicMs) -> Option<ErrorCode> {
        let mut refused = self.0.lock();
        let writer = (batch.partition.clone(), batch.producer);
        refused.retain(|_, refusal| now.since(refusal.since) < IN_FLIGHT_TIME);
        let Refusal { sequence, error, .. } = *refused.get(&writer)?;
        if batch.sequence == sequence {
            refused.remove(&writer);
        }
        (batch.sequence > sequence).then_some(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_batches_fail_until_the_refused_one_is_sent_again() {
        let batch = |sequence| Batch { partition: ("t".into(), 0), producer: (7, 0), sequence };
        let refused = RefusedBatches::default();
        let now = MonotonicMs(0);
        let error = ErrorCode::NotEnoughReplicas;
        refused.add(&batch(3), error, now);
        assert_eq!(refused.error_for(&Batch { producer: (7, 1), ..batch(5) }, now), None);
        let errors = [2, 5, 3, 5].map(|sequence| refused.error_for(&batch(sequence), now));
        assert_eq!(errors, [None, Some(error), None, None]);

        refused.add(&batch(0), ErrorCode::InvalidRecord, now);
        assert_eq!(refused.error_for(&batch(5), now), Some(ErrorCode::OutOfOrderSequenceNumber));
        // The first batch may have gone to another leader.
        assert_eq!(refused.error_for(&batch(5), now.after(IN_FLIGHT_TIME)), None);
    }
}
