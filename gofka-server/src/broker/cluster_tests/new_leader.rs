//! A producer follows a change of the leader without an error that makes it back off.

use gofka_node::wire::topic_name;
use gofka_requests::records::produce;
use gofka_requests::{Outcome, RequestContext, decode};
use gofka_wire::ApiKey;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::{ProduceRequest, ProduceResponse};

use super::*;

const VERSION: i16 = 10;

/// Has `broker` append one record to `t`.
async fn send(broker: &Arc<Broker>, acks: i16) -> Outcome {
    let context = RequestContext::for_tests(broker, ApiKey::Produce, VERSION);
    let data = vec![PartitionProduceData::default().with_records(Some(batch("record")))];
    let topic = TopicProduceData::default().with_name(topic_name("t")).with_partition_data(data);
    let request = ProduceRequest::default().with_acks(acks).with_timeout_ms(60_000);
    produce::handle(&context, request.with_topic_data(vec![topic])).await
}

async fn response(outcome: Outcome) -> PartitionProduceResponse {
    let body = outcome.into_reply().await.into_body().unwrap();
    let mut response: ProduceResponse = decode(VERSION, body).unwrap();
    response.responses.remove(0).partition_responses.remove(0)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_waiting_producer_learns_the_new_leader_which_accepts_it_at_once() {
    let mut cluster = Cluster::start("page-cache").await;
    let brokers: Vec<Arc<Broker>> = cluster.running().map(|it| it.broker().clone()).collect();
    let leader = |broker: &Broker| broker.controller.image().partition("t", 0.into())?.leader;
    let old = brokers.iter().find(|broker| leader(broker) == Some(broker.node)).unwrap();
    for follower in brokers.iter().filter(|broker| broker.node != old.node) {
        follower.replication.stop().await;
    }
    let waiting = send(old, -1).await;
    let topic = old.controller.image().topic("t").unwrap().id;
    let partitions = vec![(topic, 0.into())];
    old.controller.step_aside(old.node, old.lifecycle.epoch(), partitions).await.unwrap();

    let refused = response(waiting).await;
    assert_eq!(refused.error_code, ErrorCode::NotLeaderOrFollower.code());
    let hint = refused.current_leader.leader_id.0;
    assert_eq!(Some(hint), leader(old).map(|node| node.0));
    let new = brokers.iter().find(|broker| broker.node.0 == hint).unwrap();
    assert_eq!(response(send(new, 1).await).await.error_code, 0);
    for running in cluster.nodes.iter_mut().filter_map(Option::take) {
        running.stop().await.unwrap();
    }
}
