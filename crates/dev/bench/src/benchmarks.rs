//! The list of benchmarks: how each benchmark is measured, and in which mode. The table
//! of results has the same order.

use super::benchmark::Mode::{Fsync, PageCache};
use super::benchmark::Repeat::{EveryRound, InSeries, Twice};
use super::benchmark::{Benchmark, row};
use super::fixed_rate::Java;
use super::open_messaging::{most, tail};
use super::steady::Batches;
use super::{disk, journal, lifecycle, plan, scale, search, steady, waiting};

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "start",
        workload: "A new node",
        short: true,
        repeat: Twice,
        mode: PageCache,
        measure: lifecycle::start_and_idle,
        rows: &[
            row("acknowledged", "time to the first acknowledged record, ms"),
            row("memory", "idle resident memory, MB"),
            row("cpu", "idle CPU, % of a core"),
            row("connections", "time to open the connections one by one, s"),
            row("connection", "memory per connection, kB"),
        ],
    },
    Benchmark {
        name: "journal",
        workload: "JSON records with and without the journal",
        short: false,
        repeat: Twice,
        mode: Fsync,
        measure: journal::measure,
        rows: journal::ROWS,
    },
    Benchmark {
        name: "1kb",
        workload: "1 kB records",
        short: true,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::batches(run, Batches { size: 1000, codec: "none", consume: true }),
        rows: &[
            row("produce", "broker CPU to produce, s per GB"),
            row("produce-times", "broker CPU to produce : floor"),
            row("produce-client", "client CPU to produce, s per GB"),
            row("produce-rate", "MB/s produced"),
            row("consume", "broker CPU to consume from the page cache, s per GB"),
            row("consume-client", "client CPU to consume, s per GB"),
            row("consume-rate", "MB/s consumed"),
            row(
                "apart",
                "broker CPU to consume, with one core each for broker and client, s per GB",
            ),
            row("apart-client", "client CPU to consume, with one core each, s per GB"),
            row("apart-rate", "MB/s consumed, with one core each"),
            row("memory", "peak resident memory, MB"),
        ],
    },
    Benchmark {
        name: "100b",
        workload: "Producing 100-byte records",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::batches(run, Batches { size: 100, codec: "none", consume: false }),
        rows: &[
            row("produce", "broker CPU, s per GB"),
            row("produce-client", "client CPU, s per GB"),
            row("produce-rate", "MB/s"),
        ],
    },
    Benchmark {
        name: "lz4",
        workload: "Producing 1 kB records with lz4",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::batches(run, Batches { size: 1000, codec: "lz4", consume: false }),
        rows: &[
            row("produce", "broker CPU, s per GB"),
            row("produce-client", "client CPU, s per GB"),
            row("produce-rate", "MB/s"),
        ],
    },
    Benchmark {
        name: "zstd",
        workload: "Producing 1 kB records with zstd",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::batches(run, Batches { size: 1000, codec: "zstd", consume: false }),
        rows: &[
            row("produce", "broker CPU, s per GB"),
            row("produce-client", "client CPU, s per GB"),
            row("produce-rate", "MB/s"),
        ],
    },
    Benchmark {
        name: "one",
        workload: "One 1 kB record at a time",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::one_at_a_time,
        rows: &[
            row("p50", "p50 write latency, ms"),
            row("p99", "p99 write latency, ms"),
            row("cpu", "broker CPU per record, µs"),
            row("times", "broker CPU : floor"),
            row("bare", "p50 write latency from a plain socket, µs"),
        ],
    },
    Benchmark {
        name: "paced",
        workload: "20 MB/s without linger",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::paced,
        rows: &[
            row("cpu", "broker CPU, s per GB"),
            row("request", "broker CPU per request, µs"),
            row("records", "records per request"),
            row("client", "client CPU, s per GB"),
            row("p50", "p50 write latency, ms"),
            row("p99", "p99 write latency, ms"),
            row("late_p99", "p99 delay of the load generator itself, ms"),
        ],
    },
    Benchmark {
        name: "readers",
        workload: "10 groups read new records",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::java(run, Java { groups: 10, ..Java::producer(10_000, 1, 5) }),
        rows: &[
            row("cpu-read", "broker CPU including the writes, s per GB sent"),
            row("read_p99", "p99 end-to-end latency, ms"),
        ],
    },
    Benchmark {
        name: "many",
        workload: "16 producers of 100-byte records",
        short: false,
        repeat: EveryRound,
        mode: Fsync,
        measure: steady::many,
        rows: &[
            row("rate", "thousand records per second"),
            row("cpu", "broker CPU per million records, s"),
            row("client", "client CPU per million records, s"),
            row("busy", "client CPU, % of the machine"),
            row("clients-most", "thousand records per second at which the clients use all CPU"),
            row("share", "rate with `fsync` : rate with `page-cache`"),
        ],
    },
    Benchmark {
        name: "partitions",
        workload: "5 large topics",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: lifecycle::partitions,
        rows: &[
            row("acknowledged", "time to create them and write to each partition, s"),
            row("cpu", "broker CPU to create them and write, s"),
            row("memory", "memory per partition, kB"),
            row("killed", "time from a start after `kill -9` to the first acknowledged record, s"),
            row(
                "killed-all",
                "time from a start after `kill -9` until each partition has taken a record, s",
            ),
        ],
    },
    Benchmark {
        name: "scale-10k",
        workload: "10,000 partitions",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: |run| scale::one_node(run, 10_000),
        rows: scale::ONE_NODE,
    },
    Benchmark {
        name: "scale-100k",
        workload: "100,000 partitions",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: |run| scale::one_node(run, 100_000),
        rows: scale::ONE_NODE,
    },
    Benchmark {
        name: "killed",
        workload: "Start after `kill -9` with a large log",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: lifecycle::killed,
        rows: &[
            row("first", "time to the first acknowledged record, s"),
            row("all", "time until each of 6 partitions has taken a record, s"),
            row("cpu", "broker CPU, s"),
        ],
    },
    Benchmark {
        name: "cold",
        workload: "A read from disk beside 20 MB/s of writes",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: disk::catch_up,
        rows: &[
            row("rate", "MB/s read"),
            row("cpu", "broker CPU including the writes, s per GB read"),
            row("alone", "p99 write latency before the read, ms"),
            row("p99", "p99 write latency during the read, ms"),
            row("slower", "p99 write latency during the read : before"),
        ],
    },
    Benchmark {
        name: "first-read",
        workload: "First read of a half-cached log",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: disk::first_read,
        rows: &[
            row("cpu", "broker CPU, s per GB"),
            row("times", "broker CPU : floor"),
            row("client", "client CPU, s per GB"),
            row("rate", "MB/s"),
            row("disk", "share that came from disk, %"),
        ],
    },
    Benchmark {
        name: "compaction",
        workload: "Compaction that removes half of a log",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: disk::compaction,
        rows: &[row("rate", "MB per CPU second of the broker"), row("seconds", "duration, s")],
    },
    Benchmark {
        name: "search",
        workload: "Searching 1 kB records",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: search::measure,
        rows: &[
            row("search", "MB/s of the console's search"),
            row("consume", "MB/s of `gofka consume`"),
            row("ratio", "rate of the search : rate of `gofka consume`"),
        ],
    },
    Benchmark {
        name: "plan",
        workload: "Planning 100,000 partitions on 100 nodes",
        short: false,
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
        name: "waiting",
        workload: "Clients that wait",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: waiting::one_node,
        rows: waiting::ROWS,
    },
    Benchmark {
        name: "waiting-fsync",
        workload: "Clients that wait for a sync",
        short: false,
        repeat: Twice,
        mode: Fsync,
        measure: waiting::one_node,
        rows: waiting::ROWS,
    },
    Benchmark {
        name: "waiting-slow-disk",
        workload: "One waiting client, 2 ms more per sync",
        short: false,
        repeat: Twice,
        mode: Fsync,
        measure: waiting::slow_disk,
        rows: waiting::RATIO_ROWS,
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
