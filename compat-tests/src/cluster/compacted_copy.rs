//! The fault in which a wiped node copies a compacted log, restarts, and becomes its leader. The
//! log start offset must stay 0, although the first record of the copy is far above that.

use super::NODES;
use super::fault::known;
use super::test_bed::TestBed;
use crate::batch;
use crate::raw::{self, Client};
use crate::user::as_owner;

const SETTINGS: &str = "-c cleanup.policy=compact -c segment.ms=1 -c min.cleanable.dirty.ratio=0";

pub(super) fn copy_and_lead(test_bed: &mut TestBed, node: usize) -> Result<(), String> {
    let topic = format!("keys-{}", test_bed.faults.len());
    let first = &test_bed.cluster.nodes[0];
    as_owner(first, "config set --brokers log.cleaner.backoff.ms=100");
    as_owner(first, &format!("topic create {topic} --partitions 1 {SETTINGS}"));

    test_bed.fault_begins();
    let cluster = &mut test_bed.cluster;
    cluster.nodes[node].kill();
    cluster.nodes[node].wipe();
    known("a compacted log", || {
        let leader = cluster.leader(&topic).filter(|leader| *leader != node)?;
        let mut client = Client::connect(cluster.nodes[leader].address());
        client.produce(&topic, &[(0, batch::of(&[(Some(b"key"), Some(b"1"))], batch::now_ms()))]);
        let stored = batch::split(&client.fetch(&topic, 0, 0, 1).records);
        stored.into_iter().next().filter(|first| first.base_offset > 0)
    })?;
    cluster.start_again();
    if !cluster.is_in_sync(&topic) {
        return Err(format!("{topic} is not copied"));
    }
    cluster.nodes[node].stop();
    test_bed.start_again();

    let copy = &test_bed.cluster.nodes[node];
    let order = [0, 1, 2].map(|turn| ((node + turn) % NODES).to_string()).join(",");
    if !test_bed.cluster.is_in_sync(&topic) {
        return Err(format!("{topic} is not in sync after the restart"));
    }
    as_owner(copy, &format!("partition move {topic} --replicas {order} --wait"));
    as_owner(copy, &format!("partition elect {topic}"));
    let mut client = Client::connect(copy.address());
    known("the copy as the leader", || {
        (client.list_offset(&topic, 0, -2).error == raw::NONE).then_some(())
    })?;
    match client.offset(&topic, 0, -2) {
        0 => Ok(()),
        start => Err(format!("the log start offset of {topic} has jumped to {start}")),
    }
}
