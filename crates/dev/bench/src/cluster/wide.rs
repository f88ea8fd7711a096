//! Benchmarks of three nodes with tens of thousands of partitions, each with a copy on every node.

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::fault::known;
use compat_tests::cluster::{Cluster, Environment};

use super::start;
use super::steady::{at_rest, target};
use crate::fixed_rate;
use crate::load::Load;
use crate::process::{self, monotonic_seconds};
use crate::run::Run;

/// Records of 1 kB a second, each to the next partition.
const RATE: u64 = 3000;
/// Open files, and mappings, that a JVM needs beside those of partitions.
const BESIDE_PARTITIONS: u64 = 2000;

pub(super) fn idle(run: &mut Run<'_>) -> Result<(), String> {
    with_partitions(run, |run, cluster| at_rest(run, cluster))
}

/// Measures the load, and then kills the controller while the load goes on.
pub(super) fn written(run: &mut Run<'_>) -> Result<(), String> {
    with_partitions(run, |run, cluster| {
        let once_each = run.options.cluster_partitions;
        fixed_rate::go(run, &target(cluster), ("wide", &[]), RATE, once_each)?;
        controller_killed(run, cluster)
    })
}

fn controller_killed(run: &mut Run<'_>, cluster: &mut Cluster) -> Result<(), String> {
    let killed = known("a controller", || cluster.controller())?;
    let others = cluster.nodes.iter().filter(|node| node.id() != killed);
    let others = others.map(Broker::bootstrap).collect::<Vec<_>>().join(",");
    let mut watch = Load::spawn_go("led-again", &others, &["--killed", &killed.to_string()])?;
    watch.line()?;
    let mut load = Load::spawn_go("wide", &others, &["--rate", &RATE.to_string()])?;
    load.line()?;
    let begin = monotonic_seconds();
    cluster.nodes[killed].kill();
    // A process takes its time to end, and the watch begins after that.
    let dying = monotonic_seconds() - begin;
    let seen = watch.end()?;
    run.add("led", dying + seen.number("led_seconds")?);
    run.add("written", dying + seen.number("written_seconds")?);
    load.end().map(drop)
}

/// Has `measure` look at a cluster in which each partition has a record, and its copies in sync.
fn with_partitions(
    run: &mut Run<'_>,
    measure: impl FnOnce(&mut Run<'_>, &mut Cluster) -> Result<(), String>,
) -> Result<(), String> {
    let partitions = run.options.cluster_partitions;
    if run.kind == Kind::Kafka {
        // It keeps the segment of each partition open, and maps two indexes.
        let (files, mappings) = (process::open_files_max(), process::mappings_max()?);
        let most = files.min(mappings / 2).saturating_sub(BESIDE_PARTITIONS);
        if partitions > most {
            run.left_out(format!(
                "{files} open files (`ulimit -Hn`) and {mappings} mappings (`vm.max_map_count`) \
                 allow it `--cluster-partitions {most}`"
            ));
            return Ok(());
        }
    }
    let mut cluster = start(run, Environment::Loopback);
    let words = ["--partitions", &partitions.to_string()];
    Load::spawn_go("wide-topics", &cluster.bootstrap(), &words)?.seen()?;
    // Each log's first record is followed by a file of leader epochs.
    for _ in 0..4 {
        process::settle();
    }
    process::write_dirty_pages();
    measure(run, &mut cluster)?;
    for node in cluster.nodes {
        run.keep(node);
    }
    Ok(())
}
