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

use super::benchmark::Goal::{self, Most, RatioMost, WorstMost, WorstMostAndRatio};
use super::benchmark::Mode::PageCache;
use super::benchmark::Repeat::{EveryRound, InSeries, Twice};
use super::benchmark::{Benchmark, row};
use super::fixed_rate::Java;
use super::open_messaging::{most, tail};
use super::run::Run;

/// Of each topic.
const PARTITIONS: usize = 6;
const SETTINGS: [(&str, &str); 1] = [("num.partitions", "6")];
const SETTINGS_OF_KAFKA: [(&str, &str); 2] =
    [("default.replication.factor", "3"), ("min.insync.replicas", "2")];

/// The Java client at so many MB/s with a linger of 1 ms, and the p99 to reach.
macro_rules! lingering {
    ($name:literal, $rate:literal, $p99:literal) => {
        Benchmark {
            name: $name,
            short: false,
            repeat: EveryRound,
            mode: PageCache,
            measure: |run| steady::java(run, Java::producer($rate * 1000, PARTITIONS as u64, 1)),
            rows: &[
                row(
                    "p50",
                    concat!("Java, ", $rate, " MB/s, linger 1 ms, 3 copies: p50, ms"),
                    Goal::None,
                ),
                row("p99", "the same: p99, ms", Most($p99)),
                row("p999", "the same: p99.9, ms", Goal::None),
                row("tail", "the same: p99.9 : p99", Most(3.0)),
                row("late_p99", "the same: until the producer had it, p99, ms", Goal::None),
                row("cpu", "the same: CPU-s/GB of all nodes", Goal::None),
            ],
        }
    };
}

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "idle",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::idle,
        rows: &[
            row("memory", "three idle nodes: resident memory, MB", Most(60.0)),
            row("cpu", "three idle nodes: % of one core", Most(0.3)),
        ],
    },
    Benchmark {
        name: "copies",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::copies,
        rows: &[
            row("cpu", "produce 1 kB records, 3 copies: CPU-s/GB of all nodes", RatioMost(0.33)),
            row("client", "the same: client CPU-s/GB", Goal::None),
            row("rate", "the same: MB/s at the client", Goal::None),
        ],
    },
    Benchmark {
        name: "paced",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::paced,
        rows: &[
            row("p50", "5 MB/s without linger, 3 copies: p50, ms", Goal::None),
            row("p99", "5 MB/s without linger, 3 copies: p99, ms", Most(2.0)),
            row("late_p99", "the same: until the producer had it, p99, ms", Goal::None),
            row("cpu", "the same: CPU-s/GB of all nodes", RatioMost(0.25)),
            row("records", "the same: records in a request", Goal::None),
        ],
    },
    Benchmark {
        name: "singly",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: steady::singly,
        rows: &[
            row(
                "record",
                "3,000 records/s, each sent alone, 3 copies: CPU of all nodes, us each",
                RatioMost(0.25),
            ),
            row("times", "the same : the floor", Most(1.8)),
            row("records", "the same: records in a request", Goal::None),
            row("p50", "the same: p50, ms", Goal::None),
            row("p99", "the same: p99, ms", Most(2.0)),
            row("late_p99", "the same: until the producer had it, p99, ms", Goal::None),
        ],
    },
    Benchmark {
        name: "distance",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: distance::measure,
        rows: distance::ROWS,
    },
    Benchmark {
        name: "java-5",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: |run| steady::java(run, Java::producer(5000, PARTITIONS as u64, 0)),
        rows: &[
            row(
                "cpu",
                "Java, 5 MB/s without linger, 3 copies: CPU-s/GB of all nodes",
                RatioMost(0.15),
            ),
            row("records", "the same: records in a request", Goal::None),
            row("p50", "the same: p50, ms", Goal::None),
            row("p99", "the same: p99, ms", Most(1.0)),
            row("late_p99", "the same: until the producer had it, p99, ms", Goal::None),
        ],
    },
    lingering!("java-10", 10, 2.0),
    lingering!("java-30", 30, 8.0),
    Benchmark {
        name: "killed",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::leader_killed,
        rows: &[
            row(
                "gap",
                "kill -9 of a leader, to the next acknowledged write of each partition, s",
                WorstMostAndRatio(2.0, 0.33),
            ),
            row("failed", "the same: writes that failed or were lost", Most(0.0)),
        ],
    },
    Benchmark {
        name: "cut",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::leader_isolated,
        rows: &[
            row(
                "gap",
                "a leader and the other nodes do not hear each other: the same, s",
                WorstMost(3.0),
            ),
            row("failed", "the same: writes that failed or were lost", Most(0.0)),
        ],
    },
    Benchmark {
        name: "pulled",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::leader_unplugged,
        rows: &[row(
            "gap",
            "a leader's cable is pulled: until others take a write to each partition, s",
            WorstMost(3.0),
        )],
    },
    Benchmark {
        name: "restarts",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::rolling_restart,
        rows: &[
            row("gap", "each node restarted: longest time without an answer, s", WorstMost(0.3)),
            row("failed", "the same: writes that failed or were lost", Most(0.0)),
        ],
    },
    Benchmark {
        name: "controller",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::controller_killed,
        rows: &[row("gap", "kill -9 of the controller, until a topic is made, s", WorstMost(1.5))],
    },
    Benchmark {
        name: "growth",
        short: false,
        repeat: Twice,
        mode: PageCache,
        measure: failover::growth,
        rows: &[
            row("longest", "1 to 3 nodes under 20 MB/s: longest wait of a write, s", Goal::None),
            row("copied", "the same: until each partition has 3 copies in sync, s", Goal::None),
            row("failed", "the same: writes that failed or were lost", Most(0.0)),
        ],
    },
    Benchmark {
        name: "balance",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: balance::measure,
        rows: &[
            row("usual", "2 MB/s to 24 partitions, 3 replicas: usual p99, ms", Goal::None),
            row("grow-p99", "3 to 4 nodes: p99 : usual p99", Most(2.0)),
            row("grow-seconds", "the same: until balancing is idle, s", Goal::None),
            row("grow-replicas", "the same: largest difference in replica count", WorstMost(1.0)),
            row("grow-leaders", "the same: largest difference in leader count", WorstMost(1.0)),
            row("grow-moved", "the same: bytes moved : minimum", WorstMost(1.1)),
            row("shrink-p99", "4 to 3 nodes: p99 : usual p99", Most(2.0)),
            row("shrink-seconds", "the same: until the node has left, s", Goal::None),
            row("shrink-replicas", "the same: largest difference in replica count", WorstMost(1.0)),
            row("shrink-leaders", "the same: largest difference in leader count", WorstMost(1.0)),
            row("shrink-moved", "the same: bytes moved : minimum", WorstMost(1.1)),
            row("longest", "both changes: longest wait of a write, ms", Goal::None),
            row("failed", "all phases: records failed, lost or duplicated", WorstMost(0.0)),
        ],
    },
    Benchmark {
        name: "wide",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: wide::written,
        rows: &[
            row(
                "record",
                "very many partitions, 3,000 written a second: CPU of all nodes, us each",
                RatioMost(0.2),
            ),
            row("records", "the same: records in a request", Goal::None),
            row("p50", "the same: p50, ms", Goal::None),
            row("p99", "the same: p99, ms", Most(10.0)),
            row("late_p99", "the same: until the producer had it, p99, ms", Goal::None),
            row("memory", "the same: most resident memory of a node, MB", Goal::None),
            row(
                "led",
                "the same, kill -9 of the controller: until all are led again, s",
                Most(2.0),
            ),
            row(
                "written",
                "the same: until each that it led has acknowledged a record, s",
                Goal::None,
            ),
        ],
    },
    Benchmark {
        name: "wide-idle",
        short: false,
        repeat: EveryRound,
        mode: PageCache,
        measure: wide::idle,
        rows: &[
            row("cpu", "very many partitions, idle: % of one core", Most(1.0)),
            row("memory", "the same: resident memory, MB", Goal::None),
        ],
    },
    tail!("tail-1x100b", steady::java, 1, 100),
    tail!("tail-1x1kb", steady::java, 1, 1024, Most(1.5), Most(100.0)),
    tail!("tail-16x100b", steady::java, 16, 100),
    tail!("tail-16x1kb", steady::java, 16, 1024, Most(1.5), Most(100.0)),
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
