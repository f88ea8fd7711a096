//! The list of benchmarks: how each benchmark is measured, and in which mode. The table
//! of results has the same order.

use super::benchmark::Mode::{Fsync, PageCache};
use super::benchmark::Repeat::{EveryRound, Twice};
use super::benchmark::{Benchmark, row};
use super::{journal, plan, scale, waiting};

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "journal",
        workload: "JSON records with and without the journal",
        repeat: Twice,
        mode: Fsync,
        measure: journal::measure,
        rows: journal::ROWS,
    },
    Benchmark {
        name: "scale-10k",
        workload: "10,000 partitions",
        repeat: Twice,
        mode: PageCache,
        measure: |run| scale::one_node(run, 10_000),
        rows: scale::ONE_NODE,
    },
    Benchmark {
        name: "scale-100k",
        workload: "100,000 partitions",
        repeat: Twice,
        mode: PageCache,
        measure: |run| scale::one_node(run, 100_000),
        rows: scale::ONE_NODE,
    },
    Benchmark {
        name: "plan",
        workload: "Planning 100,000 partitions on 100 nodes",
        repeat: EveryRound,
        mode: PageCache,
        measure: plan::measure,
        rows: &[
            row("join", "time with one new node, s"),
            row("half", "time with 50 new nodes, s"),
            row("drain", "time with one drained node, s"),
            row("balanced", "time when nothing has to move, s"),
        ],
    },
    Benchmark {
        name: "waiting-slow-disk",
        workload: "One waiting client, 2 ms more per sync",
        repeat: Twice,
        mode: Fsync,
        measure: waiting::slow_disk,
        rows: waiting::RATIO_ROWS,
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_keys_are_there_once() {
        use crate::{cluster, security};
        for benchmarks in [BENCHMARKS, cluster::BENCHMARKS, security::BENCHMARKS] {
            check_unique(&benchmarks.iter().map(|benchmark| benchmark.name).collect::<Vec<_>>());
            for benchmark in benchmarks {
                check_unique(&benchmark.rows.iter().map(|row| row.key).collect::<Vec<_>>());
            }
        }
    }

    fn check_unique(names: &[&str]) {
        let mut sorted = names.to_vec();
        sorted.sort_unstable();
        sorted.dedup();
        assert_eq!(sorted.len(), names.len(), "{names:?}");
    }
}
