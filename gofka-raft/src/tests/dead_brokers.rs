//! The brokers that a client's metadata lists right after one of them has ended or returned.

use std::time::Duration;

use futures_util::future::join_all;
use gofka_core::leader_lease::Contact;

use crate::decisions::testing::registration;
use crate::tests::net::{Net, Node};
use crate::tests::quorum::eventually;
use crate::{BrokerEpoch, BrokerHeartbeat, BrokerRegistration, MemberRole, RaftState};

/// Three members that are brokers, too; the first one leads nothing.
async fn brokers(net: &Net) -> Vec<Node> {
    let mut nodes = net.of_three(MemberRole::Combined).await;
    nodes.sort_by_key(|node| node.controller.status().state == RaftState::Leader);
    for node in &nodes {
        let registration =
            BrokerRegistration { unfenced: true, ..registration(node.controller.node().0, 1) };
        node.controller.register_broker(registration).await.unwrap();
    }
    let mut images = nodes[0].controller.subscribe();
    images.wait_for(|image| image.live_brokers().count() == 3).await.unwrap();
    nodes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_that_has_just_ended_is_not_listed() {
    let net = Net::default();
    let nodes = brokers(&net).await;
    net.servers.lock().remove(&nodes[1].address);
    nodes[0].controller.notice_dead_brokers().await;
    assert!(!nodes[0].controller.image().is_live(nodes[1].controller.node()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_wait_only_once_if_no_failover_is_possible() {
    let net = Net::default();
    let mut nodes = brokers(&net).await;
    net.take_down(&mut nodes, 2).await;
    net.take_down(&mut nodes, 1).await;
    nodes[0].controller.notice_dead_brokers().await;
    let later = async {
        for _ in 0..30 {
            nodes[0].controller.notice_dead_brokers().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), later).await.expect("each of them waits");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_that_is_unfenced_gets_a_new_lease_before_it_responds_to_raft() {
    let net = Net::default();
    let nodes = brokers(&net).await;
    let (id, active) = (nodes[0].controller.node(), &nodes[2].controller);
    net.cut.lock().insert(nodes[0].address.clone());
    eventually(|| !active.image().is_live(id)).await;

    let image = active.image();
    let heartbeat = BrokerHeartbeat {
        id,
        epoch: BrokerEpoch(image.brokers[&id].epoch),
        applied_offset: image.offset,
        wants_fence: false,
        wants_shutdown: false,
    };
    let sent_at = active.inner.node.now();
    assert!(!active.heartbeat(heartbeat).await.unwrap().is_fenced);

    let contact = active.inner.node.peers.contacts.of(id);
    assert!(matches!(contact, Some(Contact::Heard(at)) if at >= sent_at), "{contact:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_controller_with_slow_commits_fences_a_broker_that_is_cut_off() {
    let net = Net::default();
    let nodes = brokers(&net).await;
    let lost = nodes[0].controller.node();
    let active = &nodes[2].controller;
    *net.disk.lock() = Duration::from_millis(300);

    // The metadata changes all the time, so each proposal waits for others.
    let changes = join_all((0..8).map(async |_| {
        loop {
            drop(active.allocate_producer_ids(active.node()).await);
        }
    }));
    net.cut.lock().insert(nodes[0].address.clone());

    tokio::select! {
        _ = changes => {}
        () = eventually(|| !active.image().is_live(lost)) => {}
    }
    assert!(active.image().is_live(nodes[1].controller.node()));
}
