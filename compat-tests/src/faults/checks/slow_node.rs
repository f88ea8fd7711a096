//! A slow node does not hold up producers: every partition acknowledges records that were sent
//! while the node was out of sync, before the node is fast again. A benchmark also requires that 99
//! of 100 such records are acknowledged within a few seconds.
//!
//! Source: the purpose of the in-sync replicas: a replica that lags does not hold up producers
//! (`replica.lag.time.max.ms`).

use std::collections::BTreeSet;

use super::Guarantees;
use crate::faults::history::{Ack, History, Nanos};

/// An eighth of `replica.lag.time.max.ms`, and a little for busy machines.
const TIME_LIMIT: Nanos = 4_000_000_000;

pub(super) fn check(history: &History, guarantees: &Guarantees) -> Vec<String> {
    let partitions: BTreeSet<i32> = history.sent.values().map(|sent| sent.partition).collect();
    let mut complaints = Vec::new();
    for (from, to) in &guarantees.steady {
        let served = acknowledged_between(history, *from, *to).map(|(ack, _)| ack.partition);
        for partition in partitions.difference(&served.collect()) {
            complaints.push(format!("partition {partition} waits for a slow node from {from} on"));
        }
    }
    complaints
}

/// The records that were both sent and acknowledged in this period, and the latency of each.
fn acknowledged_between(
    history: &History,
    from: Nanos,
    to: Nanos,
) -> impl Iterator<Item = (&Ack, Nanos)> {
    history.acks.iter().filter_map(move |ack| {
        let sent = history.sent.get(&ack.id)?.at;
        (sent >= from && ack.at <= to).then_some((ack, ack.at - sent))
    })
}

pub(super) fn check_time(history: &History, guarantees: &Guarantees) -> Vec<String> {
    let mut complaints = Vec::new();
    for (from, to) in &guarantees.steady {
        let waited = acknowledged_between(history, *from, *to).map(|(_, waited)| waited);
        let mut waited: Vec<Nanos> = waited.collect();
        waited.sort_unstable();
        let slowest = waited.get(waited.len() * 99 / 100).copied();
        if slowest.is_none_or(|slowest| slowest > TIME_LIMIT) {
            let slowest = slowest.map(|nanos| nanos / 1_000_000);
            complaints.push(format!("p99 is {slowest:?} ms beside a slow node, from {from} on"));
        }
    }
    complaints
}

#[cfg(test)]
mod tests {
    use super::super::tests::good;
    use super::*;

    #[test]
    fn producers_that_are_held_up_are_found() {
        let found =
            |steady| check(&good(), &Guarantees { steady: vec![steady], ..Guarantees::default() });
        assert_eq!(found((10, 41)), Vec::<String>::new());
        assert_eq!(found((10, 21)).len(), 1, "partition 1 acknowledges nothing");
        assert_eq!(found((31, 60)).len(), 1, "partition 1 acknowledges only an earlier record");
        assert_eq!(found((50, 60)).len(), 2, "nothing is acknowledged");
    }

    #[test]
    fn only_a_benchmark_judges_a_slow_acknowledgement() {
        let guarantees = Guarantees { steady: vec![(10, 2 * TIME_LIMIT)], ..Guarantees::default() };
        let mut history = good();
        assert_eq!(check_time(&history, &guarantees), Vec::<String>::new());
        history.load_line(&format!("A 0 2 0 2 8 {}", 32 + TIME_LIMIT)).unwrap();
        assert_eq!(check(&history, &guarantees), Vec::<String>::new());
        assert_eq!(check_time(&history, &guarantees).len(), 1);
    }
}
