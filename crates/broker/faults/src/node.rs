//! What a node with fault injection keeps.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;

use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use serde_json::Value;

use crate::kafka_release::KafkaRelease;
use crate::link::Link;
use crate::messages::NodeMessage;

/// Requests that were in flight beside a refused one have arrived by then.
const IN_FLIGHT_TIME: Duration = Duration::from_secs(1);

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

/// The first batches of producers that a rule has refused.
///
/// A partition accepts any sequence number from a producer that it does not know. A second batch
/// that is already in flight would overtake the refused one, which could then never be written. A
/// real cause of such an error lasts long enough to fail both.
#[derive(Debug, Default)]
pub struct RefusedBatches(Mutex<HashMap<Writer, MonotonicMs>>);

impl RefusedBatches {
    pub fn add(&self, batch: &Batch, now: MonotonicMs) {
        if batch.sequence == 0 {
            self.0.lock().insert((batch.partition.clone(), batch.producer), now);
        }
    }

    /// Whether `batch` follows a refused first batch that has not been sent again.
    pub fn is_overtaking(&self, batch: &Batch, now: MonotonicMs) -> bool {
        let (mut refused, writer) = (self.0.lock(), (batch.partition.clone(), batch.producer));
        refused.retain(|_, since| now.since(*since) < IN_FLIGHT_TIME);
        if batch.sequence == 0 {
            refused.remove(&writer);
        }
        refused.contains_key(&writer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_batches_fail_until_the_first_is_sent_again() {
        let batch = |sequence| Batch { partition: ("t".into(), 0), producer: (7, 0), sequence };
        let (refused, now) = (RefusedBatches::default(), MonotonicMs(0));
        refused.add(&batch(0), now);
        assert!(refused.is_overtaking(&batch(5), now));
        assert!(!refused.is_overtaking(&Batch { producer: (7, 1), ..batch(5) }, now));
        assert!(!refused.is_overtaking(&batch(0), now));
        assert!(!refused.is_overtaking(&batch(5), now));

        // The first batch may have gone to another leader.
        refused.add(&batch(0), now);
        assert!(!refused.is_overtaking(&batch(5), now.after(IN_FLIGHT_TIME)));
    }
}
