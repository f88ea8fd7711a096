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
    let begun = Instant::now();
    test_bed.network().slow(node);
    let is_missed = |it: &Partition| it.leader >= 0 && !it.in_sync.contains(&(node as i32));
    until(&test_bed.cluster, (node + 1) % NODES, "a slow node is waited for", |partitions| {
        partitions.iter().all(is_missed)
    })?;
    served_steadily(test_bed, load, begun)?;
    test_bed.heal();
    Ok(())
}

/// Has clients served for a while, as fast as ever, beside a node that has been slow since `begun`.
pub(super) fn served_steadily(
    test_bed: &mut TestBed,
    load: &mut Load,
    begun: Instant,
) -> Result<(), String> {
    // What was sent meanwhile comes first.
    served_for(load, begun.elapsed())?;
    let from = now();
    served_for(load, WHILE)?;
    test_bed.steady.push((from, now()));
    Ok(())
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

/// Waits until as much is acknowledged in each partition as is sent in that time.
fn served_for(load: &mut Load, time: Duration) -> Result<(), String> {
    let sent = time.as_secs_f64() * (WORKLOAD.rate * WORKLOAD.producers) as f64;
    let served = load.goes_on_in_each(PARTITIONS, sent as usize / PARTITIONS);
    if served { Ok(()) } else { Err("nothing is acknowledged beside a slow node".to_owned()) }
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
