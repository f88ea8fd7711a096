//! Members whose messages arrive, but late.

use std::time::Duration;

use gofka_core::ids::NodeId;

use crate::MemberRole;
use crate::decisions::RECOVERY_FEATURE;
use crate::decisions::testing::registration;
use crate::membership::slow_brokers::{is_slow, is_slow_without_load};
use crate::resignation::{resign, should_resign};
use crate::tests::net::{Net, Node};
use crate::tests::quorum::{eventually, leader};

/// Three voters, of which the first leads.
async fn leader_first(net: &Net) -> Vec<Node> {
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let leads = leader(&nodes).unwrap();
    nodes.swap(0, leads);
    nodes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_leader_resigns_and_follows_the_next() {
    let net = Net::default();
    let nodes = leader_first(&net).await;
    net.slow.lock().insert(nodes[0].address.clone());
    eventually(|| leader(&nodes).is_some_and(|leads| leads != 0)).await;
    nodes[0].controller.allocate_producer_ids(NodeId(1)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_stays_where_no_other_would_be_quicker() {
    let net = Net::default();
    let mut nodes = leader_first(&net).await;
    let leads = nodes[0].controller.inner.node.clone();
    for slow in [&nodes[1..2], &nodes[1..], &nodes[..2]] {
        *net.slow.lock() = slow.iter().map(|node| node.address.clone()).collect();
        assert!(!should_resign(&leads).await, "{:?} are slow", net.slow);
    }
    net.slow.lock().clear();
    *net.disk.lock() = Duration::from_millis(400);
    assert!(!should_resign(&leads).await, "disks are slow");
    net.take_down(&mut nodes, 2).await;
    net.slow.lock().insert(nodes[0].address.clone());
    assert!(!should_resign(&leads).await, "there is no majority without it");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_lacks_cpu_time_stays() {
    let net = Net::default();
    let nodes = leader_first(&net).await;

    net.busy.lock().insert(nodes[0].address.clone());
    assert!(!should_resign(&nodes[0].controller.inner.node).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_is_slow_only_if_its_own_network_is() {
    let net = Net::default();
    let nodes = leader_first(&net).await;
    let (leads, suspect) = (&nodes[0].controller.inner.node, nodes[1].controller.node());
    eventually(|| leads.peers.contacts.was_quick(suspect)).await;
    net.slow.lock().insert(nodes[1].address.clone());
    let found = async { while !is_slow(leads, suspect).await {} };
    tokio::time::timeout(Duration::from_secs(60), found).await.expect("it is slow");
    for slow in [&nodes[..0], &nodes[1..], &nodes[..1]] {
        *net.slow.lock() = slow.iter().map(|node| node.address.clone()).collect();
        assert!(!is_slow(leads, suspect).await, "{:?} are slow", net.slow);
    }
    net.slow.lock().clear();
    net.cut.lock().insert(nodes[1].address.clone());
    assert!(!is_slow(leads, suspect).await, "it is cut off");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_that_slows_its_producers_down_has_a_full_link_and_no_slow_one() {
    let net = Net::default();
    let nodes = leader_first(&net).await;
    let leads = &nodes[0].controller.inner.node;
    let suspect = &nodes[1].controller;
    let mut registration = registration(suspect.node().0, 1);
    let levels = crate::FeatureRange { min: 0, max: 3 };
    registration.features.insert(RECOVERY_FEATURE.to_owned(), levels);
    suspect.register_broker(registration).await.unwrap();
    let broker = leads.image().brokers[&suspect.node()].clone();

    eventually(|| leads.peers.contacts.was_quick(broker.id)).await;
    net.slow.lock().insert(nodes[1].address.clone());
    let found = async { while !is_slow_without_load(leads, &broker).await {} };
    tokio::time::timeout(Duration::from_secs(60), found).await.expect("it is slow");

    suspect.handovers().note_load(true);
    assert!(!is_slow_without_load(leads, &broker).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_a_successor_resumes() {
    let net = Net::default();
    let mut nodes = leader_first(&net).await;
    net.take_down(&mut nodes, 2).await;
    let leads = &nodes[0].controller;
    let term = leads.status().term;
    let missed = nodes[1].controller.inner.node.misses_quorum();
    let missed = tokio::time::timeout(Duration::from_secs(60), missed);
    tokio::join!(resign(&leads.inner.node), missed).1.expect("the leader is silent");
    leads.allocate_producer_ids(NodeId(1)).await.unwrap();
    assert_eq!(leads.status().term, term);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voters_that_respond_late_still_elect_a_leader() {
    let net = Net::default();
    let mut nodes = leader_first(&net).await;
    net.slow.lock().insert(nodes[1].address.clone());
    net.take_down(&mut nodes, 0).await;
    eventually(|| leader(&nodes).is_some()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_a_stalled_disk_resigns_only_for_a_voter_whose_disk_works() {
    let nodes = leader_first(&Net::default()).await;
    for node in &nodes {
        node.controller.pending_io().publish(Duration::from_secs(5), true);
    }
    nodes[0].controller.resign_if_stalled().await;
    assert_eq!(leader(&nodes), Some(0));
    for node in &nodes[1..] {
        node.controller.pending_io().publish(Duration::ZERO, false);
    }
    let resigned = async {
        while leader(&nodes[1..]).is_none() {
            nodes[0].controller.resign_if_stalled().await;
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), resigned).await.expect("another voter leads");
}
