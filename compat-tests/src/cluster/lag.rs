//! Nodes that fall behind, since their cables take less than is written: until nobody counts on
//! them, and, where that leaves one replica alone, until that one has lost its power.

use std::time::{Duration, Instant};

use super::admin_client::Partition;
use super::test_bed::{PARTITIONS, TOPIC, TestBed, WORKLOAD};
use super::{Cluster, NODES, partitions_at};
use crate::faults::history::now;
use crate::faults::load::Load;
use crate::process::eventually;

/// Until a slow node is out of sync.
const LIMIT: Duration = Duration::from_secs(90);
/// How long a leader is alone, and how long clients are served beside a slow node.
const WHILE: Duration = Duration::from_secs(2);

/// Slows a node's cable until nobody waits for the node, and heals it when clients have been served
/// beside it for a while.
pub(super) fn fall_behind(
    test_bed: &mut TestBed,
    load: &mut Load,
    node: usize,
) -> Result<(), String> {
    test_bed.network().slow(node);
    let is_missed = |it: &Partition| it.leader >= 0 && !it.in_sync.contains(&(node as i32));
    until(&test_bed.cluster, (node + 1) % NODES, "a slow node is waited for", |partitions| {
        partitions.iter().all(is_missed)
    })?;
    served_steadily(test_bed, load)?;
    test_bed.heal();
    Ok(())
}

/// Lets clients work for a while beside a slow node, and notes that period for the checks.
pub(super) fn served_steadily(test_bed: &mut TestBed, load: &mut Load) -> Result<(), String> {
    let records = WHILE.as_secs() as usize * WORKLOAD.rate * WORKLOAD.producers / PARTITIONS;
    // The records that queued up during the fault come first.
    let has_caught_up = load.catches_up(PARTITIONS);
    let from = now();
    let served =
        has_caught_up && load.goes_on_in_each(PARTITIONS, records) && load.catches_up(PARTITIONS);
    test_bed.steady.push((from, now()));
    if served { Ok(()) } else { Err("nothing is acknowledged beside a slow node".to_owned()) }
}

/// Leaves a leader alone with what it acknowledges, and takes its power. The others are back before
/// it is, and may not lead what only it has.
pub(super) fn lose_the_last(test_bed: &mut TestBed, node: usize) -> Result<(), String> {
    for other in [(node + 1) % NODES, (node + 2) % NODES] {
        test_bed.network().slow(other);
    }
    // A controller behind a slow cable may fence the quick node: then a slow one is left alone.
    let mut since = [None; NODES];
    let mut last = node;
    until(&test_bed.cluster, node, "no leader is alone", |partitions| {
        (0..NODES).any(|one| {
            let id = one as i32;
            let is_alone = partitions.iter().any(|it| it.leader == id && it.in_sync == [id]);
            since[one] = is_alone.then(|| since[one].unwrap_or_else(Instant::now));
            last = one;
            since[one].is_some_and(|since| since.elapsed() > WHILE)
        })
    })?;
    test_bed.lose_power(&[last])?;
    test_bed.network().heal();
    test_bed.cluster.wait_until_missed(last);
    // What others had as well goes on; the rest waits, whoever is there.
    until(&test_bed.cluster, (last + 1) % NODES, "nothing waits for who has it", |partitions| {
        partitions.iter().any(|it| it.leader < 0)
    })?;
    test_bed.start_again();
    Ok(())
}

/// Waits until that is true of the partitions, as one node knows them.
fn until(
    cluster: &Cluster,
    node: usize,
    otherwise: &str,
    mut wanted: impl FnMut(&[Partition]) -> bool,
) -> Result<(), String> {
    let mut last = Vec::new();
    let holds = eventually(LIMIT, || {
        last = partitions_at(&cluster.nodes[node], TOPIC);
        !last.is_empty() && wanted(&last)
    });
    if holds { Ok(()) } else { Err(format!("{otherwise}: {last:?}")) }
}
