//! The load and the faults of one seed. A node has one fault at a time.

use std::ops::Range;
use std::time::Duration;

use fastrand::Rng;

use crate::links::NODES;

/// The cluster has formed before this time, and the client writes until its end.
pub(crate) const FAULT_TIME_MS: Range<u64> = 3_000..25_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Load {
    /// Idempotent producers with `acks=all`, under any fault.
    Light,
    /// More than a slow link carries, with `acks=1`. No node fails, so no record may be lost.
    Heavy,
}

#[derive(Clone, Copy, Debug, Hash)]
pub(crate) enum Fault {
    /// The process is killed, and starts again at the end. The page cache stays.
    Kill,
    /// The same, and one of its files is damaged meanwhile. Only one node of a seed gets this.
    Damage,
    Pause,
    /// No bytes pass between it and the other nodes.
    Isolation,
    /// Its bytes do not reach this node.
    OneWayCut(usize),
    /// The other nodes reach it with this many bytes per second.
    SlowLink(u64),
}

/// The beginning or the end of a fault.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Change {
    pub(crate) at: Duration,
    pub(crate) node: usize,
    pub(crate) fault: Fault,
    pub(crate) begins: bool,
}

/// The latest change comes first.
pub(crate) fn plan(load: Load, random: &mut Rng) -> Vec<Change> {
    const SLOW_LINK: usize = 5;
    let kinds: Vec<usize> = match load {
        Load::Light => (0..=SLOW_LINK).filter(|_| random.bool()).collect(),
        Load::Heavy => vec![SLOW_LINK],
    };
    let damaged = random.usize(..NODES);

    let mut changes = Vec::new();
    for node in 0..NODES {
        let mut end_ms = FAULT_TIME_MS.start;
        while let Some(kind) = random.choice(&kinds) {
            let start_ms = end_ms + random.u64(1..12_000);
            let longest_ms = if random.bool() { 2_000 } else { 12_000 };
            end_ms = (start_ms + random.u64(1..longest_ms)).min(FAULT_TIME_MS.end);
            if start_ms >= end_ms {
                break;
            }

            let fault = match kind {
                4 if node == damaged => Fault::Damage,
                0 | 4 => Fault::Kill,
                1 => Fault::Pause,
                2 => Fault::Isolation,
                3 => Fault::OneWayCut((node + random.usize(1..NODES)) % NODES),
                _ => Fault::SlowLink(random.u64(50_000..1_000_000)),
            };
            for (ms, begins) in [(start_ms, true), (end_ms, false)] {
                changes.push(Change { at: Duration::from_millis(ms), node, fault, begins });
            }
        }
    }

    changes.sort_by_key(|change| std::cmp::Reverse(change.at));
    changes
}
