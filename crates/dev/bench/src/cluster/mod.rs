//! `cargo xtask compare --cluster`: what three nodes cost, and how long nobody can write when one
//! of them is lost.
//!
//! Both kinds keep a copy of each topic on every node, and acknowledge a record once all in-sync
//! replicas, two at least, have it in memory: Gofka does so by itself, Kafka is told to.
//! `steady.rs` measures a cluster without faults, `failover.rs` a cluster that loses or gains
//! nodes, `balance.rs` one that moves replicas, `wide.rs` one with very many partitions, and
//! `distance.rs` one whose links have delay.

mod balance;
pub(super) mod delay;
pub(super) mod distance;
mod failover;
mod floor;
pub(super) mod steady;
mod wide;

use compat_tests::broker::{Kind, SHIPPED_JVM};
use compat_tests::cluster::{Cluster, Environment};

use super::benchmark::Mode::PageCache;
use super::benchmark::Repeat::{EveryRound, InSeries, Twice};
use super::benchmark::{Benchmark, row};
use super::fixed_rate::Java;
use super::open_messaging::{most, tail};
use super::run::Run;
use super::{scale, waiting};

/// Of each topic.
const PARTITIONS: usize = 6;
const SETTINGS: [(&str, &str); 1] = [("num.partitions", "6")];
const SETTINGS_OF_KAFKA: [(&str, &str); 2] =
    [("default.replication.factor", "3"), ("min.insync.replicas", "2")];

/// The Java client at so many MB/s with a linger of 1 ms.
macro_rules! lingering {
    ($name:literal, $rate:literal) => {
        Benchmark {
            name: $name,
            workload: concat!("Three nodes, Java at ", $rate, " MB/s with 1 ms linger"),
            short: false,
            repeat: EveryRound,
            mode: PageCache,
            measure: |run| steady::java(run, Java::producer($rate * 1000, PARTITIONS as u64, 1)),
            rows: &[
                row("p50", "p50 write latency, ms"),
                row("p99", "p99 write latency, ms"),
                row("p999", "p99.9 write latency, ms"),
                row("tail", "p99.9 write latency : p99"),
                row("late_p99", "p99 delay of the load generator itself, ms"),
                row("cpu", "CPU of all nodes, s per GB"),
            ],
        }
    };
}

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "idle",
        workload: "Three idle nodes",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::idle,
        rows: &[
            row("memory", "resident memory of all nodes, MB"),
            row("cpu", "CPU of all nodes, % of a core"),
        ],
    },
    Benchmark {
        name: "copies",
        workload: "Three nodes, 1 kB records",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::copies,
        rows: &[
            row("cpu", "CPU of all nodes, s per GB"),
            row("client", "client CPU, s per GB"),
            row("rate", "MB/s"),
        ],
    },
    Benchmark {
        name: "paced",
        workload: "Three nodes, 5 MB/s without linger",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::paced,
        rows: &[
            row("p50", "p50 write latency, ms"),
            row("p99", "p99 write latency, ms"),
            row("late_p99", "p99 delay of the load generator itself, ms"),
            row("cpu", "CPU of all nodes, s per GB"),
            row("records", "records per request"),
        ],
    },
    Benchmark {
        name: "singly",
        workload: "Three nodes, 3,000 single records per second",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::singly,
        rows: &[
            row("record", "CPU of all nodes per record, µs"),
            row("times", "CPU of all nodes : floor"),
            row("records", "records per request"),
            row("p50", "p50 write latency, ms"),
            row("p99", "p99 write latency, ms"),
            row("late_p99", "p99 delay of the load generator itself, ms"),
        ],
    },
    Benchmark {
        name: "distance",
        workload: "Three distant nodes",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: distance::measure,
        rows: distance::ROWS,
    },
    Benchmark {
        name: "java-5",
        workload: "Three nodes, Java at 5 MB/s without linger",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::java(run, Java::producer(5000, PARTITIONS as u64, 0)),
        rows: &[
            row("cpu", "CPU of all nodes, s per GB"),
            row("records", "records per request"),
            row("p50", "p50 write latency, ms"),
            row("p99", "p99 write latency, ms"),
            row("late_p99", "p99 delay of the load generator itself, ms"),
        ],
    },
    lingering!("java-10", 10),
    lingering!("java-30", 30),
    Benchmark {
        name: "killed",
        workload: "`kill -9` of a leader",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::leader_killed,
        rows: &[
            row("gap", "longest pause in the writes to a partition, s"),
            row("failed", "writes that failed or were lost"),
        ],
    },
    Benchmark {
        name: "cut",
        workload: "A leader is cut off from the other nodes",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::leader_isolated,
        rows: &[
            row("gap", "longest pause in the writes to a partition, s"),
            row("failed", "writes that failed or were lost"),
        ],
    },
    Benchmark {
        name: "pulled",
        workload: "A leader loses its network",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::leader_unplugged,
        rows: &[row("gap", "time until other nodes take a write to each partition, s")],
    },
    Benchmark {
        name: "restarts",
        workload: "A rolling restart",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::rolling_restart,
        rows: &[
            row("gap", "longest pause in the writes to a partition, s"),
            row("failed", "writes that failed or were lost"),
        ],
    },
    Benchmark {
        name: "controller",
        workload: "`kill -9` of the active controller",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::controller_killed,
        rows: &[row("gap", "time until a topic can be created, s")],
    },
    Benchmark {
        name: "growth",
        workload: "Growth from 1 to 3 nodes at 20 MB/s",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::growth,
        rows: &[
            row("longest", "longest write latency, s"),
            row("copied", "time until each partition has 3 in-sync replicas, s"),
            row("failed", "writes that failed or were lost"),
        ],
    },
    Benchmark {
        name: "balance",
        workload: "Balancing at 2 MB/s",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: balance::measure,
        rows: &[
            row("usual", "usual p99 write latency, ms"),
            row("grow-p99", "3 to 4 nodes: p99 write latency : usual p99"),
            row("grow-seconds", "3 to 4 nodes: duration, s"),
            row("grow-replicas", "3 to 4 nodes: largest difference in replica count"),
            row("grow-leaders", "3 to 4 nodes: largest difference in leader count"),
            row("grow-moved", "3 to 4 nodes: bytes moved : minimum"),
            row("shrink-p99", "4 to 3 nodes: p99 write latency : usual p99"),
            row("shrink-seconds", "4 to 3 nodes: duration, s"),
            row("shrink-replicas", "4 to 3 nodes: largest difference in replica count"),
            row("shrink-leaders", "4 to 3 nodes: largest difference in leader count"),
            row("shrink-moved", "4 to 3 nodes: bytes moved : minimum"),
            row("longest", "longest write latency, ms"),
            row("failed", "records that failed, were lost or were duplicated"),
        ],
    },
    Benchmark {
        name: "wide",
        workload: "Three nodes, writes to many partitions",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: wide::written,
        rows: &[
            row("record", "CPU of all nodes per record, µs"),
            row("records", "records per request"),
            row("p50", "p50 write latency, ms"),
            row("p99", "p99 write latency, ms"),
            row("late_p99", "p99 delay of the load generator itself, ms"),
            row("memory", "peak resident memory of a node, MB"),
            row("led", "time from `kill -9` of the controller until all have leaders, s"),
            row(
                "written",
                "time from `kill -9` of the controller until its partitions took a record, s",
            ),
        ],
    },
    Benchmark {
        name: "wide-idle",
        workload: "Three nodes, many idle partitions",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: wide::idle,
        rows: &[
            row("cpu", "CPU of all nodes, % of a core"),
            row("memory", "resident memory of all nodes, MB"),
        ],
    },
    Benchmark {
        name: "scale-10k",
        workload: "Three nodes, 10,000 partitions",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: |run| scale::three_nodes(run, 10_000),
        rows: scale::THREE_NODES,
    },
    Benchmark {
        name: "scale-100k",
        workload: "Three nodes, 100,000 partitions",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: |run| scale::three_nodes(run, 100_000),
        rows: scale::THREE_NODES,
    },
    Benchmark {
        name: "waiting",
        workload: "Three nodes, one waiting client",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: waiting::three_nodes,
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

/// Nodes that do not run yet, with the flags of Kafka's own start script for its JVMs.
pub(super) fn prepare(kind: Kind, environment: Environment) -> Cluster {
    let more: &[(&str, &str)] = match kind {
        Kind::Gofka => &[],
        Kind::Kafka => &SETTINGS_OF_KAFKA,
    };
    Cluster::prepare(kind, &[&SETTINGS, more].concat(), environment, SHIPPED_JVM)
}

fn start(run: &Run<'_>, environment: Environment) -> Cluster {
    let mut cluster = prepare(run.kind, environment);
    cluster.form();
    cluster
}
