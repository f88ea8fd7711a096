//! Benchmarks of a cluster without faults: idle nodes, nodes at full load, and nodes at a fixed
//! rate.

use compat_tests::broker::Broker;
use compat_tests::cluster::{Cluster, Environment};

use super::{floor, start};
use crate::fixed_rate::{self, Java};
use crate::load::{Load, Seen};
use crate::process::{self, cpu_seconds, resident_bytes, sum};
use crate::run::{Run, Target};

/// The topic that the clients write to.
const TOPIC: &str = "bench";

fn pids(cluster: &Cluster) -> Vec<u32> {
    cluster.nodes.iter().filter_map(Broker::pid).collect()
}

pub(crate) fn target(cluster: &Cluster) -> Target {
    let data_dirs = cluster.nodes.iter().map(Broker::data_dir).collect();
    Target { bootstrap: cluster.bootstrap(), pids: pids(cluster), data_dirs }
}

/// Writes records of 1 kB as fast as librdkafka can.
fn produce(cluster: &Cluster, count: u64) -> Result<Seen, String> {
    Load::spawn("produce", &cluster.bootstrap(), &["--count", &count.to_string()])?.seen()
}

/// Measures idle nodes, which all have a replica of one topic.
pub(super) fn idle(run: &mut Run<'_>) -> Result<(), String> {
    let cluster = start(run, Environment::Loopback);
    produce(&cluster, 1)?;
    if !cluster.is_in_sync(TOPIC) {
        return Err("the replicas do not come in sync".to_owned());
    }
    at_rest(run, &cluster)
}

/// Measures nodes of which nothing is asked.
pub(super) fn at_rest(run: &mut Run<'_>, cluster: &Cluster) -> Result<(), String> {
    process::settle();
    let pids = pids(cluster);
    run.add("cpu", process::over_a_while(&pids, run.options.idle_seconds)? * 100.0);
    run.add("memory", sum(&pids, resident_bytes)? / 1e6);
    Ok(())
}

/// Starts a cluster that has replicated records before the measurement begins: a quarter of the
/// records that warm up a single node, since all nodes share the machine.
fn warm(run: &Run<'_>) -> Result<Cluster, String> {
    let cluster = start(run, Environment::Loopback);
    produce(&cluster, run.warm_records() / 4)?;
    process::write_dirty_pages();
    Ok(cluster)
}

pub(super) fn copies(run: &mut Run<'_>) -> Result<(), String> {
    let cluster = warm(run)?;
    let pids = pids(&cluster);
    let megabytes = run.options.megabytes as f64;
    process::touch_memory_for(megabytes * 1e6 * pids.len() as f64)?;
    let before = sum(&pids, cpu_seconds)?;
    let seen = produce(&cluster, run.options.megabytes * 1000)?;
    run.add("cpu", (sum(&pids, cpu_seconds)? - before) * 1e3 / megabytes);
    run.add("client", seen.number("client_cpu_seconds")? * 1e3 / megabytes);
    run.add("rate", megabytes / seen.number("seconds")?);
    Ok(())
}

pub(super) fn paced(run: &mut Run<'_>) -> Result<(), String> {
    let cluster = warm(run)?;
    fixed_rate::go(run, &target(&cluster), ("paced", &[]), 5000, 0)
}

/// Each record is a batch, however late the answers are.
pub(super) fn singly(run: &mut Run<'_>) -> Result<(), String> {
    let (cluster, rate) = (warm(run)?, 3000);
    fixed_rate::go(run, &target(&cluster), ("paced", &["--singly"]), rate, 0)?;
    drop(cluster);
    if run.takes_floors() {
        process::touch_memory_for((3 * rate * run.options.seconds * 1000) as f64)?;
        let floor = floor::of_three_copies(rate, rate * run.options.seconds);
        run.add_floor_and_ratio(
            "record",
            floor.map_err(|cause| format!("the floor: {cause}"))?,
            "times",
        );
    }
    Ok(())
}

pub(super) fn java(run: &mut Run<'_>, work: Java) -> Result<(), String> {
    let target = run.nodes(|run| warm(run).map(|cluster| (target(&cluster), cluster)))?;
    fixed_rate::java(run, &target, work)
}
