//! Members with full disks wait, and the others continue.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use gofka_core::config::StaticConfig;
use gofka_core::ids::NodeId;

use crate::tests::net::{ENDS, Net, Node};
use crate::tests::quorum::{eventually, leader};
use crate::{MemberRole, PeerApi, PeerConnection, RaftState};

async fn write(node: &Node) {
    for _ in 0..100 {
        node.controller.allocate_producer_ids(NodeId(1)).await.unwrap();
    }
}

fn fill(node: &Node, is_full: bool) {
    node.controller.inner.node.log.disk_space().is_gone.store(is_full, Ordering::Relaxed);
}

fn waits(node: &Node) -> bool {
    node.controller.inner.node.log.disk_space().is_waited_for()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_waits_for_free_space() {
    let every = ("metadata.log.max.record.bytes.between.snapshots".to_owned(), "2000".to_owned());
    let net = Net { settings: Arc::new(StaticConfig::new([every].into())), ..Net::default() };
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let leads = leader(&nodes).unwrap();
    let late = nodes.remove((leads + 1) % 3);
    let leads = &nodes[leader(&nodes).unwrap()];
    net.cut.lock().insert(late.address.clone());
    let missed = late.controller.inner.node.log.last_id().unwrap().index;
    write(leads).await;
    let purged =
        || leads.controller.inner.node.raft.metrics().borrow().purged.map_or(0, |id| id.index);
    eventually(|| purged() > missed).await;

    fill(&late, true);
    net.cut.lock().clear();
    eventually(|| waits(&late)).await;
    write(leads).await;
    let (asked, mut connection) = (Vec::new().into(), PeerConnection::new(ENDS));
    let refused = late.options.rpc_server.answer(PeerApi::Vote, asked, &mut connection).await;
    let refused = crate::read_answer::<()>(&refused).unwrap_err().to_string();
    assert!(refused.contains("disk is full"), "{refused}");
    assert!(late.controller.image().offset < leads.controller.image().offset);
    fill(&late, false);
    eventually(|| late.controller.image() == leads.controller.image()).await;

    fill(&late, true);
    write(leads).await;
    eventually(|| waits(&late)).await;
    let stopped = tokio::time::timeout(Duration::from_secs(60), late.controller.shutdown());
    stopped.await.expect("it can be stopped while it waits");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_cannot_write_is_replaced_and_follows_later() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let full = nodes.remove(leader(&nodes).unwrap());
    fill(&full, true);
    nodes[0].controller.allocate_producer_ids(NodeId(1)).await.unwrap();
    assert!(leader(&nodes).is_some() && waits(&full));
    fill(&full, false);
    eventually(|| full.controller.status().state == RaftState::Follower).await;
    eventually(|| full.controller.image() == nodes[0].controller.image()).await;
}
