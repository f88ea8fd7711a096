//! Notices replicas that copy records and do not catch up. Used by `fetcher.rs`.
//!
//! A copy yields to producers (ADR 46), so only an operator can end that state.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

use super::session::Key;

/// A shorter burst of writes is not reported.
const PERIOD: Duration = Duration::from_secs(10);

/// For each replica that is behind, how many records it lacked when its period began.
#[derive(Debug, Default)]
pub(super) struct LagTrends(HashMap<Key, (u64, Instant)>);

impl LagTrends {
    /// Notes the `lag` after a response. Returns true after each period in which it has not shrunk.
    pub(super) fn is_losing(&mut self, key: Key, lag: u64, now: Instant) -> bool {
        if lag == 0 {
            self.0.remove(&key);
            return false;
        }

        let (before, since) = *self.0.entry(key).or_insert((lag, now));
        if now.duration_since(since) < PERIOD {
            return false;
        }

        self.0.insert(key, (lag, now));
        lag >= before
    }

    pub(super) fn retain(&mut self, is_followed: impl Fn(&Key) -> bool) {
        self.0.retain(|key, _| is_followed(key));
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::{PartitionIndex, TopicId, Uuid};
    use gofka_node::clock::timer_now;

    use super::*;

    /// The responses after which the replica is reported, if there is one every 5 s.
    fn reports(lags: &[u64]) -> Vec<u32> {
        let key = (TopicId(Uuid::from_u128(1)), PartitionIndex(0));
        let (mut trends, start) = (LagTrends::default(), timer_now());

        let responses = (0..).zip(lags);
        let losing = responses
            .filter(|(index, lag)| trends.is_losing(key, **lag, start + PERIOD / 2 * *index));
        losing.map(|(index, _)| index).collect()
    }

    #[test]
    fn a_replica_is_reported_only_while_it_stays_behind_and_does_not_gain() {
        assert_eq!(reports(&[10, 20, 30, 40, 50, 40, 30]), [2, 4]);
        assert_eq!(reports(&[10, 5, 10]), [2]);
        assert!(reports(&[50, 60, 40, 45, 30]).is_empty());
        assert!(reports(&[10, 0, 20, 0, 30]).is_empty());
    }
}
