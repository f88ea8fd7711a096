//! The list of benchmarks: how each benchmark is measured, in which mode, and which goals Gofka has
//! to reach. The table of results has the same order.

use super::benchmark::Goal::{self, Least, Most, RatioLeast, RatioMost, WorstMost};
use super::benchmark::Mode::{Fsync, PageCache};
use super::benchmark::Repeat::{EveryRound, InSeries, Twice};
use super::benchmark::{Benchmark, row};
use super::fixed_rate::Java;
use super::open_messaging::{most, tail};
use super::steady::Batches;
use super::{disk, lifecycle, plan, search, steady};

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "start",
        short: true,
        repeat: Twice,
        mode: PageCache,
        measure: lifecycle::start_and_idle,
        rows: &[
            row("acknowledged", "start to first acknowledged record, ms", Most(50.0)),
            row("memory", "idle: resident memory, MB", Most(12.0)),
            row("cpu", "idle: % of one core", Most(0.5)),
            row("connections", "connections opened one by one, s", Most(5.0)),
            row("connection", "memory of each connection, kB", Most(10.0)),
        ],
    },
    Benchmark {
        name: "1kb",
        short: true,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::batches(run, Batches { size: 1000, codec: "none", consume: true }),
        rows: &[
            row("produce", "produce 1 kB records: broker CPU-s/GB", RatioMost(0.25)),
            row("produce-times", "produce 1 kB records: broker CPU : the floor", Most(1.3)),
            row("produce-client", "produce 1 kB records: client CPU-s/GB", Goal::None),
            row("produce-rate", "produce 1 kB records: MB/s at the client", Goal::None),
            row("consume", "consume 1 kB records, warm: broker CPU-s/GB", RatioMost(0.5)),
            row("consume-client", "consume 1 kB records, warm: client CPU-s/GB", Goal::None),
            row("consume-rate", "consume 1 kB records, warm: MB/s at the client", Goal::None),
            row("apart", "the same, broker and client on a core each", RatioMost(0.5)),
            row("apart-client", "the same: client CPU-s/GB", Goal::None),
            row("apart-rate", "the same: MB/s at the client", Goal::None),
            row("memory", "most resident memory under this load, MB", Most(128.0)),
        ],
    },
    Benchmark {
        name: "100b",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::batches(run, Batches { size: 100, codec: "none", consume: false }),
        rows: &[
            row("produce", "produce 100 B records: broker CPU-s/GB", RatioMost(0.25)),
            row("produce-client", "produce 100 B records: client CPU-s/GB", Goal::None),
            row("produce-rate", "produce 100 B records: MB/s at the client", Goal::None),
        ],
    },
    Benchmark {
        name: "lz4",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::batches(run, Batches { size: 1000, codec: "lz4", consume: false }),
        rows: &[
            row("produce", "produce 1 kB records, lz4: broker CPU-s/GB sent", RatioMost(0.25)),
            row("produce-client", "produce 1 kB records, lz4: client CPU-s/GB", Goal::None),
            row("produce-rate", "produce 1 kB records, lz4: MB/s at the client", Goal::None),
        ],
    },
    Benchmark {
        name: "zstd",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::batches(run, Batches { size: 1000, codec: "zstd", consume: false }),
        rows: &[
            row("produce", "produce 1 kB records, zstd: broker CPU-s/GB sent", RatioMost(0.25)),
            row("produce-client", "produce 1 kB records, zstd: client CPU-s/GB", Goal::None),
            row("produce-rate", "produce 1 kB records, zstd: MB/s at the client", Goal::None),
        ],
    },
    Benchmark {
        name: "one",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::one_at_a_time,
        rows: &[
            row("p50", "one 1 kB record at a time: p50, ms", RatioMost(0.5)),
            row("p99", "one 1 kB record at a time: p99, ms", RatioMost(0.5)),
            row("cpu", "one 1 kB record at a time: broker CPU, us each", Goal::None),
            row("times", "the same : the floor", Most(2.0)),
            row("bare", "the same from a bare socket: p50, us", Goal::None),
        ],
    },
    Benchmark {
        name: "paced",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::paced,
        rows: &[
            row("cpu", "20 MB/s without linger: broker CPU-s/GB", RatioMost(0.25)),
            row("request", "the same: broker CPU, us a request", Goal::None),
            row("records", "the same: records in a request", Goal::None),
            row("client", "20 MB/s without linger: client CPU-s/GB", Goal::None),
            row("p50", "20 MB/s without linger: p50, ms", Goal::None),
            row("p99", "20 MB/s without linger: p99, ms", RatioMost(0.4)),
            row("late_p99", "the same: until the producer had it, p99, ms", Goal::None),
        ],
    },
    Benchmark {
        name: "readers",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::java(run, Java { groups: 10, ..Java::producer(10_000, 1, 5) }),
        rows: &[
            row(
                "cpu-read",
                "10 groups read the same tail: broker CPU-s/GB sent, with the producer's",
                RatioMost(0.25),
            ),
            row("read_p99", "the same: until a consumer had it, p99, ms", Goal::None),
        ],
    },
    Benchmark {
        name: "many",
        short: false,
        repeat: EveryRound,
        mode: Fsync,
        measure: steady::many,
        rows: &[
            row("rate", "16 producers, 6 partitions, 100 B: 1000 records/s", RatioLeast(6.0)),
            row("cpu", "16 producers: broker CPU-s for a million records", Goal::None),
            row("client", "16 producers: client CPU-s for a million records", Goal::None),
            row("busy", "16 producers: % of the machine that the clients take", Goal::None),
            row("clients-most", "16 producers: 1000 records/s at which they take all", Goal::None),
            row("share", "16 producers: rate, as a share of its own in page-cache", Least(0.6)),
        ],
    },
    Benchmark {
        name: "partitions",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: lifecycle::partitions,
        rows: &[
            row(
                "acknowledged",
                "5 topics made, a record acknowledged on each partition, s",
                Most(3.0),
            ),
            row("cpu", "5 topics made: broker CPU, s", Goal::None),
            row("memory", "5 topics made: memory of each partition, kB", Most(8.0)),
            row(
                "killed",
                "kill -9 with these partitions, to the first acknowledged record, s",
                Most(3.0),
            ),
            row("killed-all", "the same, to one acknowledged on each of them, s", Goal::None),
        ],
    },
    Benchmark {
        name: "killed",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: lifecycle::killed,
        rows: &[
            row("first", "kill -9 with much log, to the first acknowledged record, s", Goal::None),
            row("all", "the same, to one acknowledged on each of 6 partitions, s", Most(1.0)),
            row("cpu", "the same: broker CPU, s", Goal::None),
        ],
    },
    Benchmark {
        name: "cold",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: disk::catch_up,
        rows: &[
            row("rate", "catch-up from disk beside 20 MB/s produced: MB/s", RatioLeast(1.0)),
            row("cpu", "catch-up: broker CPU-s/GB read, with the producer's", Goal::None),
            row("alone", "catch-up: the producer's p99 before it, ms", Goal::None),
            row("p99", "catch-up: the producer's p99, ms", Goal::None),
            row("slower", "catch-up: the producer's p99 beside it : alone", WorstMost(1.5)),
        ],
    },
    Benchmark {
        name: "first-read",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: disk::first_read,
        rows: &[
            row(
                "cpu",
                "first read of a log that is half on disk only: broker CPU-s/GB",
                RatioMost(1.0),
            ),
            row("times", "the same : the floor", Most(1.25)),
            row("client", "the same: client CPU-s/GB", Goal::None),
            row("rate", "the same: MB/s at the client", Goal::None),
            row("disk", "the same: % that came from the disk", Goal::None),
        ],
    },
    Benchmark {
        name: "compaction",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: disk::compaction,
        rows: &[
            row(
                "rate",
                "compaction of a log that is half dead: MB per broker CPU-s",
                RatioLeast(2.0),
            ),
            row("seconds", "the same: s until it is done", Goal::None),
        ],
    },
    Benchmark {
        name: "search",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: search::measure,
        rows: &[
            row("search", "the console searches 1 kB records: MB/s", Goal::None),
            row("consume", "`gofka consume` reads the same records: MB/s", Goal::None),
            row("ratio", "the search's rate : the rate of `gofka consume`", Least(0.5)),
        ],
    },
    Benchmark {
        name: "plan",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: plan::measure,
        rows: &[
            row("join", "a plan for 100,000 partitions on 100 nodes, one is new: s", Most(1.0)),
            row("half", "the same, half of the nodes are new: s", Most(1.0)),
            row("drain", "the same, one node is drained: s", Most(1.0)),
            row("balanced", "the same, nothing has to move: s", Most(1.0)),
        ],
    },
    tail!("tail-1x100b", steady::java, 1, 100),
    tail!("tail-1x1kb", steady::java, 1, 1024),
    tail!("tail-16x100b", steady::java, 16, 100),
    tail!("tail-16x1kb", steady::java, 16, 1024),
    most!("most-1x100b", steady::java, 1, 100),
    most!("most-1x1kb", steady::java, 1, 1024),
    most!("most-16x100b", steady::java, 16, 100),
    most!("most-16x1kb", steady::java, 16, 1024),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_keys_are_there_once() {
        use crate::bench::{cluster, security};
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
