//! Tests of the client against scripted brokers on loopback.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use gofka_auth::authorizer::Operation;
use gofka_core::error::ErrorCode;
use gofka_core::record::NewRecord;
use gofka_core::time::TimestampMs;
use gofka_wire::response::MalformedResponse;
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{
    ApiVersionsRequest, ApiVersionsResponse, BrokerId, FindCoordinatorRequest,
    FindCoordinatorResponse, InitProducerIdRequest, InitProducerIdResponse, ListGroupsRequest,
    ListGroupsResponse, MetadataRequest, MetadataResponse, ProduceRequest, ProduceResponse,
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::{Encodable, Request};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::explanations::explained;
use crate::fetch::FetchOptions;
use crate::names::{text, topic};
use crate::produce::Producer;
use crate::{Client, Config, Credentials, Error, Mechanism, Target, clock};

/// What a scripted broker does with one request.
#[derive(Clone)]
enum Reply {
    Body(BytesMut),
    OtherCorrelationId,
    Close,
    Silence,
}

/// An API key, its version, and the replies to its requests. The last reply is repeated.
type Script = (i16, i16, Vec<Reply>);

fn script<R: Request>(version: i16, responses: &[Option<R::Response>]) -> Script {
    let reply = |response: &Option<R::Response>| {
        let mut body = BytesMut::new();
        let Some(response) = response else { return Reply::Close };
        response.encode(&mut body, version).unwrap();
        Reply::Body(body)
    };
    (R::KEY, version, responses.iter().map(reply).collect())
}

struct Broker {
    address: SocketAddr,
    /// The number of requests by API key.
    counts: Arc<Mutex<BTreeMap<i16, usize>>>,
}

impl Broker {
    async fn start(mut scripts: Vec<Script>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let broker = Self { address: listener.local_addr().unwrap(), counts: Arc::default() };
        let api = |it: &Script| ApiVersion::default().with_api_key(it.0).with_max_version(it.1);
        let versions =
            ApiVersionsResponse::default().with_api_keys(scripts.iter().map(api).collect());
        scripts.push(script::<ApiVersionsRequest>(0, &[Some(versions)]));
        let counts = broker.counts.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, scripts.clone(), counts.clone()));
            }
        });
        broker
    }

    fn count<R: Request>(&self) -> usize {
        self.counts.lock().unwrap().get(&R::KEY).copied().unwrap_or(0)
    }

    async fn client(&self) -> Client {
        Client::connect(Config::new(&self.address.to_string())).await.unwrap()
    }
}

async fn serve(
    mut stream: TcpStream,
    scripts: Vec<Script>,
    counts: Arc<Mutex<BTreeMap<i16, usize>>>,
) {
    while let Ok(size) = stream.read_u32().await {
        let mut request = vec![0; size as usize];
        stream.read_exact(&mut request).await.unwrap();
        let key = (&request[..]).get_i16();
        let (.., replies) = scripts.iter().find(|script| script.0 == key).unwrap();
        let count = *counts.lock().unwrap().entry(key).and_modify(|it| *it += 1).or_insert(1);
        let frame = match &replies[count.min(replies.len()) - 1] {
            Reply::Body(body) => [&request[4..8], body].concat(),
            Reply::OtherCorrelationId => vec![0; 10],
            Reply::Close => return,
            Reply::Silence => continue,
        };
        stream.write_u32(frame.len() as u32).await.unwrap();
        stream.write_all(&frame).await.unwrap();
    }
}

/// Metadata with `brokers` as the nodes from 7 on. Node 7 leads partition 0 of topic `t`.
fn metadata(brokers: &[&Broker]) -> Script {
    script::<MetadataRequest>(4, &[Some(led_by(7, 0, brokers))])
}

/// The same with this leader and leader epoch.
fn led_by(leader: i32, epoch: i32, brokers: &[&Broker]) -> MetadataResponse {
    let node = |(broker, id): (&&Broker, i32)| {
        let node = MetadataResponseBroker::default().with_node_id(BrokerId(id));
        node.with_host(text("127.0.0.1")).with_port(broker.address.port().into())
    };
    let partition = MetadataResponsePartition::default()
        .with_leader_id(BrokerId(leader))
        .with_leader_epoch(epoch);
    let topic = MetadataResponseTopic::default().with_name(Some(topic("t")));
    MetadataResponse::default()
        .with_brokers(brokers.iter().zip(7..).map(node).collect())
        .with_topics(vec![topic.with_partitions(vec![partition])])
}

async fn broker_with(metadata: &[Option<MetadataResponse>]) -> Broker {
    Broker::start(vec![script::<MetadataRequest>(7, metadata)]).await
}

async fn leader(client: &mut Client) -> i32 {
    client.topics(Some(&["t".to_owned()])).await.unwrap()[0].partitions[0].leader_id.0
}

fn groups(code: ErrorCode) -> ListGroupsResponse {
    ListGroupsResponse::default().with_error_code(code.code())
}

/// A bootstrap server that names `coordinator` after its first lookup has failed.
async fn bootstrap_for(coordinator: &Broker) -> Broker {
    let none = FindCoordinatorResponse::default();
    let found = none.clone().with_node_id(BrokerId(7));
    let none = none.with_error_code(ErrorCode::CoordinatorNotAvailable.code());
    let lookups = script::<FindCoordinatorRequest>(0, &[Some(none), Some(found)]);
    Broker::start(vec![lookups, metadata(&[coordinator])]).await
}

fn with_password(brokers: &[&Broker]) -> Config {
    let servers: Vec<String> = brokers.iter().map(|it| it.address.to_string()).collect();
    let (user, password) = ("ann".to_owned(), "opensesame".to_owned());
    let credentials = Some(Credentials { mechanism: Mechanism::Plain, user, password });
    Config { credentials, ..Config::new(&servers.join(",")) }
}

fn sasl(response: SaslAuthenticateResponse) -> Vec<Script> {
    vec![
        script::<SaslHandshakeRequest>(1, &[Some(SaslHandshakeResponse::default())]),
        script::<SaslAuthenticateRequest>(1, &[Some(response)]),
        script::<ListGroupsRequest>(0, &[Some(groups(ErrorCode::None))]),
    ]
}

#[tokio::test]
async fn a_request_follows_a_coordinator_that_moves_and_restarts() {
    let replies = [Some(groups(ErrorCode::NotCoordinator)), None, Some(groups(ErrorCode::None))];
    let coordinator = Broker::start(vec![script::<ListGroupsRequest>(0, &replies)]).await;
    let mut client = bootstrap_for(&coordinator).await.client().await;
    // A task of the broker must be able to own a client.
    let sent = tokio::spawn(async move {
        let request = ListGroupsRequest::default();
        client.send(Target::Group("g"), 0, &request, |it| vec![it.error_code]).await
    });
    assert_eq!(sent.await.unwrap().unwrap().error_code, 0);
    assert_eq!(coordinator.count::<ListGroupsRequest>(), 3);
}

#[tokio::test]
async fn only_a_lookup_of_named_topics_leaves_a_broker_without_a_leader() {
    let silent = Broker::start(vec![(MetadataRequest::KEY, 7, vec![Reply::Silence])]).await;
    let healthy = broker_with(&[Some(led_by(8, 1, &[]))]).await;
    let cut_off = broker_with(&[Some(led_by(-1, 0, &[&silent, &healthy]))]).await;
    let mut client = cut_off.client().await;
    client.ids().await.unwrap();
    client.topics(None).await.unwrap();
    assert_eq!(client.any().address(), cut_off.address.to_string());
    assert_eq!(leader(&mut client).await, 8);
    assert_eq!(client.any().address(), healthy.address.to_string());
}

#[tokio::test]
async fn a_leader_of_an_earlier_epoch_is_ignored() {
    let stale = broker_with(&[Some(led_by(7, 0, &[]))]).await;
    let current = broker_with(&[Some(led_by(-1, 1, &[&stale]))]).await;
    let mut client = current.client().await;
    assert_eq!(leader(&mut client).await, -1);
    assert_eq!(client.any().address(), current.address.to_string());
}

#[tokio::test]
async fn a_lookup_leaves_a_broker_that_omits_itself() {
    let healthy = broker_with(&[Some(led_by(8, 1, &[]))]).await;
    let mut guess = led_by(7, 0, &[&healthy]);
    guess.topics[0].partitions[0].isr_nodes = vec![BrokerId(6), BrokerId(7)];
    let mut client = broker_with(&[Some(guess)]).await.client().await;
    assert_eq!(leader(&mut client).await, 8);
}

#[tokio::test]
async fn a_lookup_leaves_a_broker_that_closes_the_connection() {
    let healthy = broker_with(&[Some(led_by(8, 1, &[]))]).await;
    let mut client = broker_with(&[Some(led_by(7, 0, &[&healthy])), None]).await.client().await;
    assert_eq!(leader(&mut client).await, 7);
    assert_eq!(leader(&mut client).await, 8);
}

#[tokio::test]
async fn a_lookup_leaves_a_broker_that_keeps_naming_no_coordinator() {
    let found = FindCoordinatorResponse::default().with_node_id(BrokerId(7));
    let healthy = Broker::start(vec![script::<FindCoordinatorRequest>(0, &[Some(found)])]).await;
    let code = ErrorCode::CoordinatorNotAvailable.code();
    let none = FindCoordinatorResponse::default().with_error_code(code);
    let lookups = script::<FindCoordinatorRequest>(0, &[Some(none)]);
    let mut client = Broker::start(vec![lookups, metadata(&[&healthy])]).await.client().await;
    assert_eq!(client.find_coordinator(0, "g").await, Ok(7));
    assert_eq!(client.any().address(), healthy.address.to_string());
}

#[tokio::test]
async fn a_change_whose_response_is_lost_is_not_repeated() {
    let coordinator = Broker::start(vec![script::<ListGroupsRequest>(0, &[None])]).await;
    let mut client = bootstrap_for(&coordinator).await.client().await;
    let request = ListGroupsRequest::default();
    let sent = client.send_once(Target::Group("g"), 0, &request, |_| Vec::new()).await;
    assert!(matches!(sent, Err(Error::NoResponse { .. })), "{sent:?}");
    assert_eq!(coordinator.count::<ListGroupsRequest>(), 1);
}

#[tokio::test]
async fn only_an_idempotent_producer_repeats_a_batch() {
    let partition = PartitionProduceResponse::default().with_base_offset(42);
    let topic = TopicProduceResponse::default().with_partition_responses(vec![partition]);
    let replies = [None, None, Some(ProduceResponse::default().with_responses(vec![topic]))];
    let leader = Broker::start(vec![script::<ProduceRequest>(8, &replies)]).await;
    let ids = script::<InitProducerIdRequest>(1, &[Some(InitProducerIdResponse::default())]);
    let mut client = Broker::start(vec![ids, metadata(&[&leader])]).await.client().await;
    let produced = tokio::spawn(async move {
        let topic = client.topics(None).await.unwrap().remove(0);
        let records =
            [NewRecord { timestamp: TimestampMs(1), key: None, value: None, headers: &[] }];
        let once = Producer::default().send(&mut client, (&topic, 0), &records).await;
        assert!(matches!(once, Err(Error::NoResponse { .. })), "{once:?}");
        client.reconnect().await.unwrap();
        let mut producer = Producer::idempotent(&mut client).await.unwrap();
        assert_eq!(producer.send(&mut client, (&topic, 0), &records).await, Ok(42));
        let options = FetchOptions {
            is_committed: true,
            round_bytes: 1,
            partition_bytes: 1..=1,
            not_retried: &[],
        };
        client.fetch(&[topic], &[(("t".to_owned(), 0), 0)].into(), &options).await
    });
    assert!(matches!(produced.await.unwrap(), Err(Error::Unsupported { .. })));
    assert_eq!(leader.count::<ProduceRequest>(), 3);
}

#[tokio::test]
async fn a_malformed_response_is_an_error_and_loses_the_connection() {
    let huge_count = Reply::Body(BytesMut::from(&b"\0\0\x7f\xff\xff\xff"[..]));
    let other_id = MalformedResponse::CorrelationId { expected: 2, found: 0 };
    for (reply, expected) in
        [(huge_count, MalformedResponse::Length), (Reply::OtherCorrelationId, other_id)]
    {
        let broker = Broker::start(vec![(ListGroupsRequest::KEY, 0, vec![reply])]).await;
        let mut client = broker.client().await;
        let sent = client.any().send(0, &ListGroupsRequest::default()).await;
        assert!(
            matches!(&sent, Err(Error::Malformed { cause, .. }) if *cause == expected),
            "{sent:?}"
        );
        assert!(client.any().is_lost);
    }
}

#[tokio::test]
async fn a_silent_broker_does_not_hide_the_responses_of_the_others() {
    let replies = [Some(groups(ErrorCode::None))];
    let working = Broker::start(vec![script::<ListGroupsRequest>(0, &replies)]).await;
    let silent = Broker::start(vec![(ListGroupsRequest::KEY, 0, vec![Reply::Silence])]).await;
    let mut client = Broker::start(vec![metadata(&[&silent, &working])]).await.client().await;
    let request = ListGroupsRequest::default();
    // The timeout is below that of a single response, which would end the wait too.
    let all = client.on_each_node(Duration::from_secs(30), async |it| {
        let response = it.send(0, &request).await;
        assert!(response.is_ok(), "the silent broker is given up earlier: {response:?}");
        while silent.count::<ListGroupsRequest>() == 0 {
            tokio::task::yield_now().await;
        }
        // Only the silent broker is left, so the clock can skip to the timeout.
        tokio::time::pause();
        response
    });
    let all = all.await.unwrap();
    assert_eq!(all[&7], Err(Error::Late(silent.address.to_string())));
    assert_eq!(all[&8], Ok(groups(ErrorCode::None)));
}

#[tokio::test]
async fn a_bootstrap_server_without_sasl_is_skipped() {
    let (first, second) = (Broker::start(Vec::new()).await, Broker::start(Vec::new()).await);
    let error = Client::connect(with_password(&[&first, &second])).await.err().unwrap();
    assert!(matches!(&error, Error::Bootstrap(errors) if errors.len() == 2), "{error}");
}

#[tokio::test]
async fn a_rejected_password_is_not_sent_to_other_brokers() {
    let code = ErrorCode::SaslAuthenticationFailed;
    let scripts = sasl(SaslAuthenticateResponse::default().with_error_code(code.code()));
    let (first, second) = (Broker::start(scripts.clone()).await, Broker::start(scripts).await);
    let error = Client::connect(with_password(&[&first, &second])).await.err().unwrap();
    assert_eq!((error.code(), second.count::<ApiVersionsRequest>()), (Some(code), 0));
}

#[tokio::test]
async fn a_session_is_renewed_when_it_is_due() {
    let hour = SaslAuthenticateResponse::default().with_session_lifetime_ms(3_600_000);
    let broker = Broker::start(sasl(hour)).await;
    let mut client = Client::connect(with_password(&[&broker])).await.unwrap();
    let due = client.any().authentication_due.unwrap();
    assert!(due < clock::now() + Duration::from_secs(3_600));
    for (is_due, authentications) in [(false, 1), (true, 2), (false, 2)] {
        if is_due {
            client.any().authentication_due = Some(clock::now());
        }
        client.any().send(0, &ListGroupsRequest::default()).await.unwrap();
        assert_eq!(broker.count::<SaslAuthenticateRequest>(), authentications);
    }
}

#[test]
fn an_error_says_what_to_do_and_names_the_code() {
    let message = text("It is\ntoo small.");
    for (code, expected) in [
        (37, "t: It is too small (INVALID_PARTITIONS)"),
        (68, "t: the group has active members; stop them first (NON_EMPTY_GROUP)"),
        (-1, "t: It is too small; check the broker's log for details (UNKNOWN_SERVER_ERROR)"),
        (9999, "t: It is too small (error 9999)"),
    ] {
        assert_eq!(
            Error::check("t", code, Some(&message), None).unwrap_err().to_string(),
            expected
        );
    }
    assert_eq!(Error::check("t", 0, None, Some(Operation::Read)), Ok(()));
    for code in &ErrorCode::ALL[2..] {
        assert_eq!(Error::check("t", code.code(), None, None).unwrap_err().code(), Some(*code));
        assert!(explained(code.code(), "").len() > code.name().len() + " ()".len(), "{code:?}");
    }
}

#[test]
fn an_authorization_error_names_the_operation_and_the_resource() {
    let code = ErrorCode::ClusterAuthorizationFailed.code();
    let why = Error::check("ACLs", code, None, Some(Operation::Describe)).unwrap_err().to_string();
    assert!(why.contains("lacks Describe permission on the cluster"), "{why}");
    let why = explained(ErrorCode::GroupAuthorizationFailed.code(), "");
    assert!(why.contains("lacks the required permission on the group"), "{why}");
}
