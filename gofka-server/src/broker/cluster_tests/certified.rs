//! Tests what the internal listener allows a holder of a cluster certificate to do.

use gofka_cluster::internal::{Calls, ClusterSecret, enrolment};
use gofka_core::ids::Uuid;
use gofka_node::security::trust::certificates::fingerprint;
use gofka_node::security::trust::keyring::Keyring;
use gofka_node::security::trust::token::Token;
use gofka_raft::{PeerApi, PeerError, TrustChange};
use gofka_wire::ApiKey;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{FetchRequest, FetchResponse};
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};

use super::*;

const FETCH_VERSION: i16 = 12;

/// The calls of a node that has used a token, and has not joined.
async fn invited(broker: &Broker, address: &str, dir: &TempDir) -> Calls {
    let token = Token::new(&broker.controller.image().trust.policy);
    let (hash, ends) = (fingerprint(token.secret.as_bytes()), TimestampMs(i64::MAX));
    broker.controller.change_trust(TrustChange::Invite { token: hash, ends }).await.unwrap();
    let keyring = Keyring::open(dir.path(), false).unwrap();
    let subject = keyring.make_key().unwrap().subject(Uuid::new_v4(), Vec::new());
    let granted = enrolment::ask(address, subject, Some(&token), &ClusterSecret::default()).await;
    keyring.install(granted.unwrap()).unwrap();
    Calls::default().with_keyring(keyring)
}

/// Whether a message is looked at. It is empty, and has no effect.
async fn is_heard(calls: &Calls, address: &str, api: PeerApi) -> bool {
    let answer = calls.call(address, (api as i16, 0), &[], TEST_TIMEOUT).await.unwrap();
    let refusal = gofka_raft::read_answer::<()>(&answer).err();
    !refusal.is_some_and(|why| why.to_string().contains("does not know this node as a member"))
}

/// The error code that a fetch in the name of `replica` gets.
async fn fetch_as(calls: &Calls, address: &str, replica: NodeId) -> Result<i16, PeerError> {
    let topic = FetchTopic::default().with_topic(StrBytes::from_static_str("absent").into());
    let topics = vec![topic.with_partitions(vec![FetchPartition::default()])];
    let request = FetchRequest::default().with_replica_id(replica.0.into()).with_topics(topics);
    let mut body = Vec::new();
    request.encode(&mut body, FETCH_VERSION).unwrap();
    let api = (ApiKey::Fetch as i16, FETCH_VERSION);
    let mut answer = calls.call(address, api, &body, TEST_TIMEOUT).await?;
    let response = FetchResponse::decode(&mut answer, FETCH_VERSION).unwrap();
    Ok(response.responses[0].partitions[0].error_code)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_certificate_identifies_a_member_and_lets_others_only_join() {
    use PeerApi::{Append, Greet, Join, PreVote, Quorum, Request, Snapshot, Time, Vote};
    let mut cluster = Cluster::start("page-cache").await;
    let brokers: Vec<_> = cluster.running().map(|running| running.broker().clone()).collect();
    brokers[0].trust.encrypt().await.unwrap();
    let (address, dir) = (cluster.addresses[0].clone(), TempDir::new().unwrap());
    let stranger = invited(&brokers[0], &address, &dir).await;
    let member = Calls::default().with_keyring(brokers[1].trust.keyring().clone());

    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    assert_eq!(fetch_as(&member, &address, brokers[1].node).await, Ok(unknown));
    let denied = ErrorCode::TopicAuthorizationFailed.code();
    assert_eq!(fetch_as(&member, &address, brokers[2].node).await, Ok(denied));
    assert!(fetch_as(&stranger, &address, NodeId::NONE).await.is_err());

    for api in [Greet, Time] {
        assert!(is_heard(&stranger, &address, api).await, "{api:?}");
    }
    // This Join does not name the stranger's own directory.
    for api in [Join, Request, Quorum, Append, Snapshot, Vote, PreVote] {
        assert!(is_heard(&member, &address, api).await, "{api:?}");
        comes_to(async || !is_heard(&stranger, &address, api).await).await;
    }

    // A node that hears no quorum may have missed that its next leader has joined.
    drop(brokers);
    for at in [2, 1] {
        cluster.nodes[at].take().unwrap().stop().await.unwrap();
    }
    comes_to(async || is_heard(&stranger, &address, Append).await).await;
    assert!(!is_heard(&stranger, &address, Request).await);
    cluster.nodes[0].take().unwrap().stop().await.unwrap();
}

pub(super) async fn comes_to(reached: impl AsyncFn() -> bool) {
    let waiting = async {
        let mut look = tokio::time::interval(Duration::from_millis(5));
        while !reached().await {
            look.tick().await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, waiting).await.expect("it comes to pass");
}
