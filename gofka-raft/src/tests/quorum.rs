//! Several members in one process: joining, growing, losing the leader, coming back.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gofka_core::config::StaticConfig;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Uuid};
use gofka_core::leader_lease::times::QUORUM_TIMEOUT;
use gofka_core::time::TimestampMs;
use openraft::raft::AppendEntriesRequest;
use openraft::{EntryPayload, Membership, Vote};

use crate::network::messages::NotDecided;
use crate::raft::{Entry, log_id};
use crate::request_types::NewTopic;
use crate::requests::AllocateProducerIds;
use crate::tests::net::{Net, Node, Port, until_all_vote};
use crate::{
    Admission, Controller, ControllerOptions, JoinRequest, Member, MemberRole, NotAdmitted,
    PeerApi, RaftState, RequestedNodeId, RpcServer, VoterChange,
};

#[expect(clippy::disallowed_methods, reason = "a deadline for waiting")]
pub(crate) async fn eventually(mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !holds() {
        assert!(Instant::now() < deadline, "it never came true");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn create(node: &Node, name: &str) -> Result<(), gofka_core::error::ApiError> {
    let topic = NewTopic { name: name.to_owned(), ..NewTopic::default() };
    node.controller.create_topics(vec![topic], false).await.remove(0).map(|_| ())
}

pub(crate) fn leader(nodes: &[Node]) -> Option<usize> {
    nodes.iter().position(|node| node.controller.status().state == RaftState::Leader)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_member_takes_requests_and_shows_what_they_came_to() {
    let net = Net::default();
    let nodes = net.of_three(MemberRole::Combined).await;
    let ids: Vec<i32> = nodes.iter().map(|node| node.controller.node().0).collect();
    assert_eq!(ids, [0, 1, 2]);
    for node in &nodes {
        let made = node.controller.allocate_producer_ids(NodeId(1)).await.unwrap();
        assert!(node.controller.image().next_producer_id.0 >= made.first.0 + 1000);
    }
    // Without a broker there is nowhere to put a topic, and the refusal comes from the leader.
    assert!(create(&nodes[2], "a").await.is_err());
}

/// A broker that starts would exit after a refusal of its registration.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_stops_before_a_commit_does_not_refuse_the_request() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let first = leader(&nodes).unwrap();
    let addresses = nodes.iter().map(|node| node.address.clone());
    net.cut.lock().extend(addresses.filter(|address| *address != nodes[first].address));

    let controller = nodes[first].controller.clone();
    let end = controller.inner.node.log.end();
    let request = AllocateProducerIds { broker: NodeId(1) }.into();
    let stop = async {
        eventually(|| controller.inner.node.log.end() > end).await;
        net.take_down(&mut nodes, first).await
    };

    let (decided, _stopped) = tokio::join!(controller.inner.proposer.propose(&request), stop);
    assert!(matches!(decided, Err(NotDecided::Unknown)), "{:?}", decided.err());
}

/// Its log has entries then that the others do not have yet, and that no image tells of.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_was_gone_for_a_moment_keeps_deciding() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let first = leader(&nodes).unwrap();
    let addresses: Vec<String> = nodes.iter().map(|node| node.address.clone()).collect();
    let others = addresses.iter().filter(|address| **address != nodes[first].address);
    net.cut.lock().extend(others.cloned());
    let cut_off = nodes[first].controller.clone();
    let ask = |controller: Controller| async move {
        controller.allocate_producer_ids(NodeId(1)).await.map(|ids| ids.first)
    };
    let lost = [0; 3].map(|_| tokio::spawn(ask(cut_off.clone())));
    let known = cut_off.image().offset;
    eventually(|| cut_off.inner.node.log.end() > known.plus(2)).await;
    let Node { options, dir, .. } = net.take_down(&mut nodes, first).await;
    for task in lost {
        task.abort();
    }
    net.cut.lock().clear();
    let rpc_server = RpcServer::new(options.rpc_server.directory());
    let back = net.open(ControllerOptions { rpc_server, ..options }, dir).await;

    let askers: Vec<_> = (0..16)
        .map(|_| {
            let controller = back.controller.clone();
            tokio::spawn(async move {
                let mut given = Vec::new();
                for _ in 0..20 {
                    given.push(ask(controller.clone()).await.unwrap());
                }
                given
            })
        })
        .collect();
    let mut given = HashSet::new();
    for asker in askers {
        for first in asker.await.unwrap() {
            assert!(given.insert(first), "{first:?} was given twice");
        }
    }
}

/// The first entries of the log are gone when the others come.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_nodes_begin_with_a_snapshot_and_take_their_own_from_then_on() {
    let every = ("metadata.log.max.record.bytes.between.snapshots".to_owned(), "2000".to_owned());
    let settings = Arc::new(StaticConfig::new([every].into()));
    let net = Net { settings, ..Net::default() };
    let dir = Arc::new(tempfile::tempdir().unwrap());
    let mut nodes = vec![net.open(net.options("a", MemberRole::Combined, &dir), dir).await];
    let write = async |node: &Node| {
        for _ in 0..100 {
            node.controller.allocate_producer_ids(NodeId(1)).await.unwrap();
        }
    };
    let purged = |node: &Node| {
        let metrics = node.controller.inner.node.raft.metrics();
        metrics.borrow().purged.map_or(0, |last| last.index)
    };
    write(&nodes[0]).await;
    eventually(|| purged(&nodes[0]) > 0).await;
    for name in ["b", "c"] {
        nodes.push(net.join(name, MemberRole::Combined, "a:1").await);
    }
    let known = nodes[0].controller.image();
    let before: Vec<u64> = nodes.iter().map(purged).collect();
    assert!(before.iter().all(|purged| *purged > 0), "{before:?}");
    eventually(|| nodes.iter().all(|node| node.controller.image() == known)).await;
    write(&nodes[0]).await;
    eventually(|| nodes.iter().zip(&before).all(|(node, before)| purged(node) > *before)).await;

    until_all_vote(&nodes).await;
    net.take_down(&mut nodes, 0).await;
    let given = async || nodes[0].controller.allocate_producer_ids(NodeId(1)).await.unwrap();
    assert_ne!(given().await, given().await, "what they decide holds");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_admitted_node_without_contact_founds_no_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let first = Net::default().options("b", MemberRole::Combined, &dir);
    for joined in [true, false] {
        let options = ControllerOptions { joined, ..first.clone() };
        let started = crate::start::start(&options).await.unwrap();
        assert!(started.node.log.is_empty() && !started.alone);
        started.node.raft.shutdown().await.unwrap();
        started.node.log.stop();
    }
}

/// Makes node 1 tell `node` that node 0 with this directory was the only voter at this position of
/// the log.
async fn tell_of_one_voter(node: &crate::node::Node, index: u64, directory: Uuid) {
    let members = BTreeMap::from([(0, Member { directory, ..Member::default() })]);
    let payload = EntryPayload::Membership(Membership::new(vec![[0].into()], members));
    let told = AppendEntriesRequest {
        vote: Vote::new_committed(2, 1),
        prev_log_id: index.checked_sub(1).map(|before| log_id(1, before)),
        entries: vec![Entry { log_id: log_id(1, index), payload }],
        leader_commit: None,
    };
    assert!(node.raft.append_entries(told).await.unwrap().is_success());
    let metrics = node.raft.server_metrics();
    eventually(|| *metrics.borrow().membership_config.log_id() == Some(log_id(1, index))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_first_node_that_lost_its_disk_is_not_the_voter_in_the_old_log() {
    // An earlier release has entered no directory.
    for lost in [Uuid::new_v4(), Uuid::nil()] {
        let dir = tempfile::tempdir().unwrap();
        let options = Net::default().options("a", MemberRole::Combined, &dir);
        let options = ControllerOptions { joined: true, ..options };
        let node = crate::start::start(&options).await.unwrap().node;
        tell_of_one_voter(&node, 0, lost).await;
        assert!(!node.has_vote(), "it would elect itself");
        node.raft.shutdown().await.unwrap();
        node.log.stop();
        drop(node);

        let again = crate::start::start(&options).await.unwrap();
        assert!(!again.alone, "it would lead beside the leader");
        tell_of_one_voter(&again.node, 1, again.node.own.directory).await;
        assert!(again.node.has_vote());
        again.node.raft.shutdown().await.unwrap();
        again.node.log.stop();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_followers_does_not_report_that_it_leads() {
    let net = Net::default();
    let nodes = net.of_three(MemberRole::Combined).await;
    let first = &nodes[leader(&nodes).unwrap()];
    let addresses = nodes.iter().map(|node| node.address.clone());
    net.cut.lock().extend(addresses.filter(|address| *address != first.address));
    eventually(|| first.controller.status().leader != Some(first.controller.node())).await;
    assert_ne!(first.controller.status().state, RaftState::Leader);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_disks_have_a_leader_too() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    *net.disk.lock() = Duration::from_millis(400);
    let first = leader(&nodes).unwrap();
    net.take_down(&mut nodes, first).await;
    nodes[0].controller.allocate_producer_ids(NodeId(1)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_quorum_survives_its_leader_which_returns_as_a_follower() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let first = leader(&nodes).unwrap();
    let lost = net.take_down(&mut nodes, first).await;
    nodes[0].controller.allocate_producer_ids(NodeId(1)).await.unwrap();
    let again = leader(&nodes).unwrap();
    let term = nodes[again].controller.status().term;

    let options = ControllerOptions {
        rpc_server: RpcServer::new(lost.options.rpc_server.directory()),
        ..lost.options
    };
    let back = net.open(options, lost.dir).await;
    assert_eq!(back.controller.image(), nodes[again].controller.image());
    assert_eq!(nodes[again].controller.status().term, term, "nobody was deposed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_was_cut_off_does_not_depose_the_leader() {
    let net = Net::default();
    let nodes = net.of_three(MemberRole::Combined).await;
    let leads = leader(&nodes).unwrap();
    let other = &nodes[(leads + 1) % 3];
    let term = nodes[leads].controller.status().term;
    net.cut.lock().insert(other.address.clone());
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(!other.controller.hears_quorum() && nodes[leads].controller.hears_quorum());
    net.cut.lock().clear();
    other.controller.allocate_producer_ids(NodeId(1)).await.unwrap();
    assert_eq!(nodes[leads].controller.status().term, term);
}

/// The others may have elected another one, which takes from a broker what it leads.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_a_majority_is_no_contact_with_the_quorum() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let fourth = net.join("d", MemberRole::Broker, "a:1").await;
    let broker = &fourth.controller;
    eventually(|| broker.hears_quorum()).await;
    let leads = nodes.remove(leader(&nodes).unwrap()).controller;
    net.cut.lock().extend(nodes.iter().map(|node| node.address.clone()));
    eventually(|| !broker.hears_quorum()).await;
    assert!(broker.inner.node.peers.silence_of(leads.node()) < QUORUM_TIMEOUT);
    net.cut.lock().clear();
    eventually(|| broker.hears_quorum()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_without_its_disk_is_a_new_member() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let follower = (leader(&nodes).unwrap() + 1) % 3;
    let lost = net.take_down(&mut nodes, follower).await;
    let through = nodes[0].address.clone();
    let node = lost.controller.node();
    let name = lost.address.trim_end_matches(":1").to_owned();

    let back =
        net.join_as(RequestedNodeId::Number(node), &name, MemberRole::Combined, &through).await;
    assert_eq!(back.controller.node(), node);
    eventually(|| back.controller.voters().len() == 3).await;
    back.controller.allocate_producer_ids(NodeId(1)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_member_replaces_an_unregistered_voter() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let follower = (leader(&nodes).unwrap() + 1) % 3;
    let lost = net.take_down(&mut nodes, follower).await.controller.node();
    // It forwards the new node to the leader.
    let follows = &nodes[1 - leader(&nodes).unwrap()];
    let fourth = net.join("d", MemberRole::Combined, &follows.address).await;
    let leads = &nodes[leader(&nodes).unwrap()].controller;
    let voters = || leads.inner.node.voters();
    leads.inner.members.forget(fourth.controller.node()).await.unwrap();
    assert!(voters().contains(&lost) && voters().len() == 3, "it is there, and waits");
    leads.inner.members.forget(lost).await.unwrap();
    eventually(|| voters().contains(&fourth.controller.node())).await;
    assert_eq!(voters().len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_controller_is_unregistered_once_it_has_ended() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Controller).await;
    let follower = (leader(&nodes).unwrap() + 1) % 3;
    let lost = net.take_down(&mut nodes, follower).await.controller.node();
    let follows = &nodes[1 - leader(&nodes).unwrap()].controller;
    let forget = async |id| follows.unregister_controller(id).await.map_err(|error| error.code);
    assert_eq!(forget(follows.node()).await, Err(ErrorCode::InvalidRequest));
    assert_eq!(forget(lost).await, Ok(()));
    assert_eq!(follows.quorum().await.unwrap().members.len(), 2);
    eventually(|| follows.inner.node.member(lost).is_none()).await;
    assert_eq!(forget(lost).await, Err(ErrorCode::ControllerIdNotRegistered));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_at_the_address_of_a_lost_one_is_not_taken_for_it() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let follower = (leader(&nodes).unwrap() + 1) % 3;
    let lost = net.take_down(&mut nodes, follower).await;
    let (name, lost) = (lost.address.trim_end_matches(":1"), lost.controller.node());
    let (wish, through) = (RequestedNodeId::Number(NodeId(9)), nodes[0].address.clone());
    let _new = net.join_as(wish, name, MemberRole::Combined, &through).await;
    let leads = &nodes[leader(&nodes).unwrap()].controller;
    leads.inner.members.forget(lost).await.unwrap();
    eventually(|| leads.inner.node.voters().contains(&NodeId(9))).await;
    assert!(!leads.inner.node.voters().contains(&lost));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn starts_that_fail_leave_one_member_at_most() {
    let net = Net::default();
    let dir = Arc::new(tempfile::tempdir().unwrap());
    let first = net.open(net.options("a", MemberRole::Combined, &dir), dir).await;
    let other = tempfile::tempdir().unwrap();
    for _ in 0..3 {
        let options = net.options("b", MemberRole::Combined, &other);
        let place = net.ask_to_join(&options, RequestedNodeId::Any, &first.address).await.unwrap();
        assert_eq!(place.node, NodeId(1));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_has_moved_is_found_and_a_copy_of_one_is_not_let_in() {
    let net = Net::default();
    let mut nodes = net.of_three(MemberRole::Combined).await;
    let follower = (leader(&nodes).unwrap() + 1) % 3;
    let lost = net.take_down(&mut nodes, follower).await;
    let again = |address: &str| {
        let rpc_server = RpcServer::new(lost.options.rpc_server.directory());
        let peers = Arc::new(Port::new(net.clone(), address));
        ControllerOptions { rpc_server, peers, address: address.to_owned(), ..lost.options.clone() }
    };
    let moved = net.open(again("moved:1"), lost.dir.clone()).await;
    moved.controller.allocate_producer_ids(NodeId(1)).await.unwrap();

    let copy = copy_of(&lost);
    let options = ControllerOptions { dir: copy.path().to_owned(), ..again("copy:1") };
    net.servers.lock().insert(options.address.clone(), options.rpc_server.clone());
    let refused = Controller::start(options).await.unwrap_err().to_string();
    assert!(refused.contains("moved:1"), "{refused}");
}

/// A running node may rename a temporary file at any moment, so such files are left out.
fn copy_files(from: &std::path::Path, to: &std::path::Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy_files(&from, &to);
        } else if from.extension().is_none_or(|it| it != "tmp") {
            std::fs::copy(from, to).unwrap();
        }
    }
}

fn copy_of(node: &Node) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    copy_files(node.dir.path(), copy.path());
    copy
}

/// As a snapshot of its disk is one, that is tried on a machine from which it reaches the others.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_the_leader_does_not_lead_beside_it() {
    let net = Net::default();
    let nodes = net.of_three(MemberRole::Combined).await;
    let first = &nodes[leader(&nodes).unwrap()];
    let copy = copy_of(first);
    let rpc_server = RpcServer::new(first.options.rpc_server.directory());
    let dir = copy.path().to_owned();
    let options = ControllerOptions { dir, rpc_server, ..first.options.clone() };
    let started = crate::start::start(&options).await.unwrap();
    assert_eq!(started.node.raft.metrics().borrow().state, openraft::ServerState::Follower);
    started.node.raft.shutdown().await.unwrap();
    started.node.log.stop();
    drop(started);
    let refused = Controller::start(options).await.unwrap_err().to_string();
    assert!(refused.contains("a copy of the node's directory"), "{refused}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_has_moved_is_found_too() {
    let net = Net::default();
    let dir = Arc::new(tempfile::tempdir().unwrap());
    let mut nodes = vec![net.open(net.options("a", MemberRole::Combined, &dir), dir).await];
    nodes.push(net.join("b", MemberRole::Combined, "a:1").await);
    let first = net.take_down(&mut nodes, 0).await;
    let address = "moved:1".to_owned();
    let peers = Arc::new(Port::new(net.clone(), &address));
    let rpc_server = RpcServer::new(first.options.rpc_server.directory());
    let options = ControllerOptions { peers, rpc_server, address, ..first.options.clone() };
    let _moved = net.open(options, first.dir.clone()).await;
    eventually(|| nodes[0].controller.address_of(NodeId(0)).as_deref() == Some("moved:1")).await;
    nodes[0].controller.allocate_producer_ids(NodeId(1)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rejected_node_gets_the_reason() {
    let net = Net::default();
    let dir = Arc::new(tempfile::tempdir().unwrap());
    let first = net.open(net.options("a", MemberRole::Combined, &dir), dir).await;
    let other = tempfile::tempdir().unwrap();
    let options = net.options("b", MemberRole::Combined, &other);
    let member = Member {
        address: options.address.clone(),
        directory: options.rpc_server.directory(),
        ..Member::default()
    };
    let (node, process) = (RequestedNodeId::Any, options.rpc_server.process());
    let good = JoinRequest { cluster_id: None, node, member, clock: TimestampMs(0), process };
    let refusal = async |request: JoinRequest| {
        let message = crate::message(Uuid::nil(), &request);
        let limit = Duration::from_secs(10);
        let answer = options.peers.call(&first.address, PeerApi::Join, message, limit).await;
        let answer: Result<Admission, NotAdmitted> = crate::read_answer(&answer.unwrap()).unwrap();
        match answer {
            Err(NotAdmitted::Never(why) | NotAdmitted::Unfit(why)) => why,
            other => panic!("{other:?}"),
        }
    };
    let unreachable = refusal(good.clone()).await;
    assert!(unreachable.contains("cannot reach the node at b:1"), "{unreachable}");
    net.servers.lock().insert(options.address.clone(), options.rpc_server.clone());
    let cluster = refusal(JoinRequest { cluster_id: Some("x".to_owned()), ..good.clone() }).await;
    assert!(cluster.contains("cluster x") && cluster.contains("cluster cluster"), "{cluster}");
    let clock = refusal(JoinRequest { clock: TimestampMs(-3_600_000), ..good.clone() }).await;
    assert!(clock.contains("3600 s"), "{clock}");
    let id = refusal(JoinRequest { node: RequestedNodeId::Number(NodeId(0)), ..good }).await;
    assert!(id.contains("node.id 0 is"), "{id}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_vote_is_taken_away_and_given_back_by_hand() {
    let net = Net::default();
    let nodes = net.of_three(MemberRole::Combined).await;
    let any = &nodes[1].controller;
    let voters = async || {
        let members = any.quorum().await.unwrap().members;
        assert_eq!(members.len(), 3);
        members.into_iter().filter(|member| member.votes).collect::<Vec<_>>()
    };
    let last = voters().await.pop().unwrap();
    assert_eq!((last.node, last.address.as_str()), (NodeId(2), "c:1"));
    let change = |votes| VoterChange { node: last.node, directory: last.directory, votes };
    let refusal = async |change| any.change_voter(change).await.unwrap_err().code;

    let other = VoterChange { directory: Uuid::new_v4(), ..change(false) };
    assert_eq!(refusal(other).await, ErrorCode::VoterNotFound);
    assert_eq!(refusal(change(true)).await, ErrorCode::DuplicateVoter);
    any.change_voter(change(false)).await.unwrap();
    assert_eq!(voters().await.len(), 2);
    assert_eq!(refusal(change(false)).await, ErrorCode::VoterNotFound);
    any.change_voter(change(true)).await.unwrap();
    assert_eq!(voters().await.len(), 3);
}
