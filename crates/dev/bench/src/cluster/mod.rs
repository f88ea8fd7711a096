//! `cargo xtask compare --cluster`: what three nodes cost, and how long nobody can write when one
//! of them is lost.
//!
//! Both kinds keep a copy of each topic on every node, and acknowledge a record once all in-sync
//! replicas, two at least, have it in memory: Gofka does so by itself, Kafka is told to.
//! `failover.rs` measures a cluster that loses nodes, and `distance.rs` one whose links have delay.

pub(super) mod delay;
pub(super) mod distance;
mod failover;

use compat_tests::broker::{Broker, Kind, SHIPPED_JVM};
use compat_tests::cluster::{Cluster, Environment};

use super::benchmark::Mode::PageCache;
use super::benchmark::Repeat::Twice;
use super::benchmark::{Benchmark, row};
use super::run::{Run, Target};
use super::{scale, waiting};

/// Of each topic.
const PARTITIONS: usize = 6;
const SETTINGS: [(&str, &str); 1] = [("num.partitions", "6")];
const SETTINGS_OF_KAFKA: [(&str, &str); 2] =
    [("default.replication.factor", "3"), ("min.insync.replicas", "2")];

pub(super) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "distance",
        workload: "Three distant nodes",
        repeat: Twice,
        mode: PageCache,
        measure: distance::measure,
        rows: distance::ROWS,
    },
    Benchmark {
        name: "killed",
        workload: "`kill -9` of a leader",
        repeat: Twice,
        mode: PageCache,
        measure: failover::leader_killed,
        rows: &[
            row("gap", "longest pause in the writes to a partition, s"),
            row("failed", "writes that failed or were lost"),
        ],
    },
    Benchmark {
        name: "pulled",
        workload: "A leader loses its network",
        repeat: Twice,
        mode: PageCache,
        measure: failover::leader_unplugged,
        rows: &[row("gap", "time until other nodes take a write to each partition, s")],
    },
    Benchmark {
        name: "restarts",
        workload: "A rolling restart",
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
        repeat: Twice,
        mode: PageCache,
        measure: failover::controller_killed,
        rows: &[row("gap", "time until a topic can be created, s")],
    },
    Benchmark {
        name: "scale-10k",
        workload: "Three nodes, 10,000 partitions",
        repeat: Twice,
        mode: PageCache,
        measure: |run| scale::three_nodes(run, 10_000),
        rows: scale::THREE_NODES,
    },
    Benchmark {
        name: "scale-100k",
        workload: "Three nodes, 100,000 partitions",
        repeat: Twice,
        mode: PageCache,
        measure: |run| scale::three_nodes(run, 100_000),
        rows: scale::THREE_NODES,
    },
    Benchmark {
        name: "waiting",
        workload: "Three nodes, one waiting client",
        repeat: Twice,
        mode: PageCache,
        measure: waiting::three_nodes,
        rows: waiting::RATIO_ROWS,
    },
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

pub(crate) fn target(cluster: &Cluster) -> Target {
    let data_dirs = cluster.nodes.iter().map(Broker::data_dir).collect();
    Target {
        bootstrap: cluster.bootstrap(),
        pids: cluster.nodes.iter().filter_map(Broker::pid).collect(),
        data_dirs,
    }
}
