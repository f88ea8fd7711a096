//! What each step in the life of a node or a cluster costs with very many partitions.
//!
//! The steps are commands of `go/bench/scale.go`. Each benchmark runs at two sizes, so that the
//! results show which costs grow faster than the number of partitions.

use compat_tests::broker::Broker;
use compat_tests::cluster::fault::known;
use compat_tests::cluster::{Cluster, Environment};

use super::benchmark::{Row, row};
use super::cluster;
use super::load::Load;
use super::process::{self, cpu_seconds, monotonic_seconds, sum};
use super::run::{Run, Target, pid};

pub(super) const ONE_NODE: &[Row] = &[
    row("create", "CPU to create the partitions, s"),
    row("write", "CPU to write a first record to each partition, s"),
    row("memory", "resident memory, MB"),
    row("topic", "time to create one more topic, ms"),
    row("killed", "start time after `kill -9`, s"),
    row("stop", "time of a clean stop, s"),
    row("start", "start time after a clean stop, s"),
];

pub(super) const THREE_NODES: &[Row] = &[
    row("create", "CPU of all nodes to create the partitions, s"),
    row("write", "CPU of all nodes to write a first record to each partition, s"),
    row("memory", "resident memory of all nodes, MB"),
    row("topic", "time to create one more topic, ms"),
    row("idle", "idle CPU of all nodes, % of a core"),
    row("alarms", "log lines about a lost quorum, fencing or a slow network"),
    row("failover", "time from `kill -9` of a node until all partitions have leaders, s"),
    row("return", "time from the restart of a killed node until it is in sync, s"),
];

/// What a node logs if it takes a node for failed.
const ALARMS: [&str; 3] = ["lost contact with the controller", "fencing a broker", "too slow"];

pub(super) fn one_node(run: &mut Run<'_>, partitions: u64) -> Result<(), String> {
    if run.leaves_kafka_out() {
        return Ok(());
    }
    let mut broker = run.prepare(&[]);
    broker.resume();
    let (bootstrap, pids) = (broker.bootstrap(), vec![pid(&broker)?]);
    fill(run, &Target { bootstrap, pids, data_dirs: Vec::new() }, partitions)?;
    broker.kill();
    run.add("killed", seconds_of(|| broker.resume()));
    process::settle();
    run.add("stop", seconds_of(|| broker.stop()));
    run.add("start", seconds_of(|| broker.resume()));
    broker.kill();
    run.keep(broker);
    Ok(())
}

pub(super) fn three_nodes(run: &mut Run<'_>, partitions: u64) -> Result<(), String> {
    if run.leaves_kafka_out() {
        return Ok(());
    }
    let mut cluster = cluster::prepare(run.kind, Environment::Loopback);
    cluster.form();
    let target = cluster::target(&cluster);
    fill(run, &target, partitions)?;
    run.add("idle", process::over_a_while(&target.pids, run.options.idle_seconds)? * 100.0);
    let is_alarm = |line: &&str| ALARMS.iter().any(|alarm| line.contains(alarm));
    run.add("alarms", cluster.output().lines().filter(is_alarm).count() as f64);
    lose_and_regain_a_node(run, &mut cluster, partitions)?;
    for node in cluster.nodes {
        run.keep(node);
    }
    Ok(())
}

/// Creates the partitions, writes a record to each, and creates a few more topics.
fn fill(run: &mut Run<'_>, target: &Target, partitions: u64) -> Result<(), String> {
    let count = partitions.to_string();
    let step = |name| Load::spawn_go(name, &target.bootstrap, &["--partitions", &count])?.seen();
    for (key, name) in [("create", "scale-create"), ("write", "scale-write")] {
        let before = sum(&target.pids, cpu_seconds)?;
        step(name)?;
        wait_until_quiet(&target.pids)?;
        run.add(key, sum(&target.pids, cpu_seconds)? - before);
    }
    run.add("memory", sum(&target.pids, process::resident_bytes)? / 1e6);
    run.add("topic", step("scale-topic")?.number("seconds")? * 1e3);
    Ok(())
}

/// Syncs and checkpoints follow a step within six seconds, and belong to its cost.
fn wait_until_quiet(pids: &[u32]) -> Result<(), String> {
    const ATTEMPTS: usize = 30;
    for _ in 0..ATTEMPTS {
        if process::over_a_while(pids, 6)? < 0.1 {
            return Ok(());
        }
    }
    Err("the nodes are still busy three minutes after a step".to_owned())
}

fn lose_and_regain_a_node(
    run: &mut Run<'_>,
    cluster: &mut Cluster,
    partitions: u64,
) -> Result<(), String> {
    let killed = (known("a controller", || cluster.controller())? + 1) % cluster.nodes.len();
    let others = cluster.nodes.iter().filter(|node| node.id() != killed);
    let others = others.map(Broker::bootstrap).collect::<Vec<_>>().join(",");
    let mut watch = Load::spawn_go("led-again", &others, &["--killed", &killed.to_string()])?;
    watch.line()?;
    let dying = seconds_of(|| cluster.nodes[killed].kill());
    run.add("failover", dying + watch.end()?.number("led_seconds")?);
    cluster.nodes[killed].launch();
    let words = ["--partitions", &partitions.to_string()];
    run.add("return", Load::spawn_go("scale-in-sync", &others, &words)?.seen()?.number("seconds")?);
    Ok(())
}

fn seconds_of(work: impl FnOnce()) -> f64 {
    let begin = monotonic_seconds();
    work();
    monotonic_seconds() - begin
}
