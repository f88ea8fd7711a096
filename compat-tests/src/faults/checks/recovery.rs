//! After a fault of a cluster has ended, producers write to every partition again, and consumers
//! read from it. A benchmark also requires that this happens within ten seconds.
//!
//! Source: the runs of Jepsen and TigerBeetle end with the same check: a cluster that loses nothing
//! but does not recover is useless.

use std::collections::{BTreeMap, BTreeSet};

use super::Guarantees;
use crate::faults::history::{History, Nanos};

const TIME_LIMIT: Nanos = 10_000_000_000;

pub(super) fn check(history: &History, guarantees: &Guarantees) -> Vec<String> {
    not_recovered(history, guarantees, Nanos::MAX)
}

pub(super) fn check_time(history: &History, guarantees: &Guarantees) -> Vec<String> {
    not_recovered(history, guarantees, TIME_LIMIT)
}

fn not_recovered(history: &History, guarantees: &Guarantees, limit: Nanos) -> Vec<String> {
    let mut written: BTreeMap<i32, BTreeSet<Nanos>> = BTreeMap::new();
    let mut read = written.clone();
    for ack in &history.acks {
        written.entry(ack.partition).or_default().insert(ack.at);
    }
    for (seen, at) in &history.live {
        read.entry(seen.partition).or_default().insert(*at);
    }
    let partitions: BTreeSet<i32> = history.sent.values().map(|sent| sent.partition).collect();
    let mut complaints = Vec::new();
    for healed in &guarantees.healed {
        for (what, times) in [("written", &written), ("read", &read)] {
            for partition in &partitions {
                let times = times.get(partition);
                let next = times.and_then(|times| times.range(healed..).next());
                let waited = next.map(|next| (next - healed) / 1_000_000);
                if next.is_none_or(|next| next - healed > limit) {
                    let name = format!("partition {partition} is {what} again");
                    complaints.push(format!("{name} after {waited:?} ms, healed at {healed}"));
                }
            }
        }
    }
    complaints
}

#[cfg(test)]
mod tests {
    use super::super::tests::good;
    use super::*;

    fn found(check: super::super::Check, healed: Nanos) -> usize {
        let guarantees = Guarantees { healed: vec![healed], ..Guarantees::default() };
        let mut history = good();
        history.load_line("L 1 0 0 1 7 a1 42").unwrap();
        check(&history, &guarantees).len()
    }

    #[test]
    fn a_partition_that_stays_away_is_found() {
        assert_eq!(found(check, 20), 0);
        assert_eq!(found(check, 41), 1, "partition 1 is not written again");
        assert_eq!(found(check, 43), 3, "and not read, and partition 0 is not written");
    }

    #[test]
    fn only_a_benchmark_judges_a_slow_recovery() {
        assert_eq!(found(check, 25 - TIME_LIMIT), 0);
        assert_eq!(found(check_time, 25 - TIME_LIMIT), 2);
        assert_eq!(found(check_time, 20), 0);
    }
}
