//! Tells the operator if this broker's replicas fall further behind. Called by `housekeeping`.
//!
//! A copy yields to producers (ADR 46), so only an operator can end that state. The sum of all lags
//! counts, because one replica may wait while the others catch up.

use std::collections::HashMap;
use std::time::Duration;

use gofka_core::ids::TopicPartition;
use gofka_core::time::MonotonicMs;
use gofka_node::metrics::{Resource, Shortages};

/// A shorter burst of writes is not reported.
pub(super) const INTERVAL: Duration = Duration::from_secs(10);

/// How many committed records each replica lacks, unless it has all.
pub(super) type Lags = HashMap<TopicPartition, u64>;

pub(super) fn report(earlier: &Lags, lags: &Lags, shortages: &Shortages, now: MonotonicMs) {
    if !has_grown(earlier, lags) {
        return shortages.end(Resource::Copying);
    }

    let topics = lags
        .iter()
        .map(|(name, lag)| (format!("those of topic {:?}", name.topic.as_str()), *lag as usize));
    shortages.count(Resource::Copying);
    shortages.blame(Resource::Copying, topics, now);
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
