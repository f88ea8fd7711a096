//! Tells the operator if this broker's replicas fall further behind. Called by `housekeeping`.
//!
//! A copy yields to producers (ADR 46), so only an operator can end that state. The sum of all lags
//! counts, because one replica may wait while the others catch up.

use std::collections::HashMap;
use std::time::Duration;

use gofka_core::ids::TopicPartition;
use gofka_node::metrics::Resource;

use super::partitions::Partitions;

/// A shorter burst of writes is not reported.
pub(super) const INTERVAL: Duration = Duration::from_secs(10);

/// How many committed records each replica lacks, unless it has all.
pub(super) type Lags = HashMap<TopicPartition, u64>;

impl Partitions {
    /// Compares the lags with the `earlier` ones, and replaces those.
    pub(super) fn report_lag_trend(&self, earlier: &mut Lags) {
        let mut lags = Lags::new();
        for partition in self.snapshot().here().filter(|partition| !partition.leads()) {
            if let Some(lag @ 1..) = partition.lacks() {
                lags.insert(partition.name().clone(), lag);
            }
        }

        let shortages = &self.metrics().shortages;
        if has_grown(earlier, &lags) {
            let topics = lags.iter().map(|(name, lag)| {
                (format!("those of topic {:?}", name.topic.as_str()), *lag as usize)
            });
            shortages.count(Resource::Copying);
            shortages.blame(Resource::Copying, topics, self.now().monotonic);
        } else {
            shortages.end(Resource::Copying);
        }
        *earlier = lags;
    }
}

/// A replica that has just begun to copy does not count yet.
fn has_grown(earlier: &Lags, lags: &Lags) -> bool {
    let now: u64 = earlier.keys().filter_map(|name| lags.get(name)).sum();
    now > earlier.values().sum::<u64>()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lags(of: &[u64]) -> Lags {
        let all = (0..).zip(of).map(|(index, lag)| (TopicPartition::new("t", index), *lag));
        all.filter(|(_, lag)| *lag > 0).collect()
    }

    #[test]
    fn only_a_growing_sum_of_earlier_lags_counts() {
        for (earlier, now, expected) in [
            ([10, 10], [11, 10], true),
            ([10, 10], [0, 21], true),
            ([10, 10], [5, 14], false),
            ([10, 10], [10, 10], false),
            ([10, 0], [5, 100], false),
            ([0, 0], [5, 5], false),
        ] {
            assert_eq!(has_grown(&lags(&earlier), &lags(&now)), expected, "{earlier:?} {now:?}");
        }
    }
}
