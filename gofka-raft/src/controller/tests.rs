//! The controller as the server uses it: start, requests, stop and restart.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use gofka_auth::authorizer::{Acl, Operation, PatternType, Permission, ResourceType};
use gofka_auth::sasl::{ScramCredential, ScramMechanism};
use gofka_core::config::StaticConfig;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Uuid};
use gofka_core::time::Now;

use super::*;
use crate::decisions::testing;
use crate::network::peers::{PeerApi, PeerError, PeerReply, Peers};
use crate::raft::MemberRole;
use crate::request_types::{BrokerRegistration, NewTopic, TopicRef, UserChange};
use crate::rpc_server::RpcServer;

/// There are no others.
#[derive(Debug)]
struct NoPeers;

impl Peers for NoPeers {
    fn disconnect(&self, _: &str) {}

    fn call<'a>(&'a self, _: &'a str, _: PeerApi, _: Vec<u8>, _: Duration) -> PeerReply<'a> {
        Box::pin(async { Err(PeerError::Gone) })
    }

    fn accepts<'a>(&'a self, _address: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async { false })
    }
}

fn options(dir: &std::path::Path) -> ControllerOptions {
    ControllerOptions {
        dir: dir.to_owned(),
        node_id: NodeId(0),
        node_name: None,
        cluster_id: "cluster".to_owned(),
        fixed: Arc::new(StaticConfig::default()),
        clock: Arc::new(Now::default),
        new_id: Arc::new(Uuid::new_v4),
        peers: Arc::new(NoPeers),
        rpc_server: RpcServer::new(Uuid::from_u128(7)),
        address: ":0".to_owned(),
        role: MemberRole::Combined,
        joined: false,
        seeds: Vec::new(),
    }
}

fn registration() -> BrokerRegistration {
    BrokerRegistration { unfenced: true, ..testing::registration(0, 1) }
}

fn acl() -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        resource_name: "a".to_owned(),
        principal: "User:ann".to_owned(),
        host: "*".to_owned(),
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

fn topic(name: &str) -> NewTopic {
    NewTopic { name: name.to_owned(), ..NewTopic::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_acknowledged_is_there_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let before = {
        let controller = Controller::start(options(dir.path())).await.unwrap();
        controller.register_broker(registration()).await.unwrap();
        let made = controller.create_topics(vec![topic("a"), topic("b")], false).await;
        assert!(made.iter().all(Result::is_ok), "{made:?}");
        let gone = controller.delete_topics(vec![TopicRef::Name("b".to_owned())]).await;
        assert!(gone[0].is_ok());
        controller.allocate_producer_ids(NodeId(0)).await.unwrap();
        let image = controller.image();
        controller.shutdown().await;
        image
    };
    let controller = Controller::start(options(dir.path())).await.unwrap();
    assert_eq!(controller.image(), before);
    let again = controller.create_topics(vec![topic("a")], false).await.remove(0);
    assert_eq!(again.unwrap_err().code, ErrorCode::TopicAlreadyExists);
    assert_eq!(controller.status().state, RaftState::Leader);
    controller.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn passwords_and_acls_stay_on_the_machine() {
    let change = || UserChange {
        user: "ann".to_owned(),
        mechanism: ScramMechanism::Sha256,
        credential: Some(ScramCredential::new(ScramMechanism::Sha256, b"p", Vec::new(), 4096)),
    };
    for (address, expected) in [
        (":0", Ok(())),
        ("localhost:19093", Ok(())),
        (":19093", Err(ErrorCode::PolicyViolation)),
        ("10.0.0.1:19093", Err(ErrorCode::PolicyViolation)),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let options = ControllerOptions { address: address.to_owned(), ..options(dir.path()) };
        let controller = Controller::start(options).await.unwrap();
        let altered = controller.alter_users(vec![change()]).await.remove(0);
        assert_eq!(altered.map_err(|error| error.code), expected, "{address}");
        assert_eq!(controller.image().users.contains_key("ann"), expected.is_ok());
        let created = controller.create_acls(vec![acl()]).await.remove(0);
        assert_eq!(created.map_err(|error| error.code), expected.map(|()| true), "{address}");
        assert_eq!(controller.image().acls.contains(&acl()), expected.is_ok());
        controller.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_two_decisions_for_one_name_one_wins() {
    let dir = tempfile::tempdir().unwrap();
    let controller = Controller::start(options(dir.path())).await.unwrap();
    controller.register_broker(registration()).await.unwrap();
    let tasks: Vec<_> = (0..8)
        .map(|_| {
            let controller = controller.clone();
            tokio::spawn(async move {
                controller.create_topics(vec![topic("a")], false).await.remove(0)
            })
        })
        .collect();
    let mut made = 0;
    for task in tasks {
        match task.await.unwrap() {
            Ok(_) => made += 1,
            Err(error) => assert_eq!(error.code, ErrorCode::TopicAlreadyExists),
        }
    }
    assert_eq!(made, 1);
    controller.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_takes_the_place_of_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options(dir.path());
    let every = ("metadata.log.max.record.bytes.between.snapshots".to_owned(), "2000".to_owned());
    options.fixed = Arc::new(StaticConfig::new([every].into()));
    let before = {
        let controller = Controller::start(options.clone()).await.unwrap();
        controller.register_broker(registration()).await.unwrap();
        for number in 0..40 {
            let made = controller.create_topics(vec![topic(&format!("t{number}"))], false).await;
            made[0].as_ref().unwrap();
        }
        let wait = controller.inner.node.raft.wait(None);
        let purged = |metrics: &openraft::RaftMetrics<u64, crate::Member>| metrics.purged.is_some();
        wait.metrics(purged, "purged up to the snapshot").await.unwrap();
        let image = controller.image();
        controller.shutdown().await;
        image
    };
    let files = std::fs::read_dir(dir.path().join("__cluster_metadata-0")).unwrap();
    let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    // The next one may still be on its way.
    assert!(names.filter(|name| name.ends_with(".checkpoint")).count() > 0);
    let controller = Controller::start(options).await.unwrap();
    assert_eq!(controller.image(), before);
    controller.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_cluster_or_node_does_not_get_in() {
    let dir = tempfile::tempdir().unwrap();
    Controller::start(options(dir.path())).await.unwrap().shutdown().await;
    let other = ControllerOptions { cluster_id: "other".to_owned(), ..options(dir.path()) };
    assert!(matches!(Controller::start(other).await, Err(StartError::Mismatch(_))));
    let other = ControllerOptions { node_id: NodeId(3), ..options(dir.path()) };
    assert!(matches!(Controller::start(other).await, Err(StartError::Mismatch(_))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_word_keeps_its_number() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(crate::node_number(dir.path(), "7").unwrap(), (NodeId(7), None));
    let (node_id, node_name) = crate::node_number(dir.path(), "b1").unwrap();
    assert_eq!(node_id, NodeId(1_000_000));
    let named = ControllerOptions { node_id, node_name, ..options(dir.path()) };
    Controller::start(named).await.unwrap().shutdown().await;
    assert_eq!(crate::node_number(dir.path(), "b1").unwrap().0, NodeId(1_000_000));
    assert!(crate::node_number(dir.path(), "b2").is_err());
}

/// The controller's clock stands still here, so a start that waited for an election timeout would
/// never end. The benchmark `start` measures how long a start takes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_takes_no_election_timeout() {
    let dir = tempfile::tempdir().unwrap();
    for starts in 1..=2 {
        let started = Controller::start(options(dir.path()));
        let started = tokio::time::timeout(Duration::from_secs(60), started).await;
        let controller = started.expect("the start waits for no timeout").unwrap();
        controller.register_broker(registration()).await.unwrap();
        let term = controller.inner.node.raft.metrics().borrow().current_term;
        assert!(term <= 1 + starts, "start {starts} needed several elections: term {term}");
        controller.shutdown().await;
    }
}
