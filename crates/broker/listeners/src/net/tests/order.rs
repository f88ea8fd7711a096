//! Tests that a request sees the changes of the previous one on its connection, even if the client
//! does not wait for the response.

use bytes::BytesMut;
use gofka_api::common::topics;
use gofka_raft::NewTopic;
use gofka_replicas::partition::testing::batch;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    DeleteRecordsRequest, ListOffsetsRequest, ListOffsetsResponse, ProduceResponse, TopicName,
};
use kafka_protocol::protocol::{Decodable, Encodable, Request, StrBytes};

use super::*;

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// In versions before headers had tagged fields.
pub(super) const PRODUCE_VERSION: i16 = 8;
const LIST_VERSION: i16 = 5;
const DELETE_VERSION: i16 = 1;

pub(super) fn topic() -> TopicName {
    StrBytes::from_static_str("t").into()
}

pub(super) fn request<R: Request + Encodable>(version: i16, request: &R) -> Vec<u8> {
    let mut body = BytesMut::new();
    request.encode(&mut body, version).unwrap();
    frame(R::KEY, version, 1, "c", &body)
}

pub(super) fn produce_one(acks: i16) -> Vec<u8> {
    let data = PartitionProduceData::default().with_records(Some(batch(1)));
    let data = TopicProduceData::default().with_name(topic()).with_partition_data(vec![data]);
    let asked = ProduceRequest::default().with_acks(acks).with_timeout_ms(30_000);
    request(PRODUCE_VERSION, &asked.with_topic_data(vec![data]))
}

fn delete_before(offset: i64) -> Vec<u8> {
    let partition = DeleteRecordsPartition::default().with_offset(offset);
    let asked = DeleteRecordsTopic::default().with_name(topic()).with_partitions(vec![partition]);
    let asked = DeleteRecordsRequest::default().with_timeout_ms(30_000).with_topics(vec![asked]);
    request(DELETE_VERSION, &asked)
}

fn list(which: i64) -> Vec<u8> {
    let partition = ListOffsetsPartition::default().with_timestamp(which);
    let asked = ListOffsetsTopic::default().with_name(topic()).with_partitions(vec![partition]);
    request(LIST_VERSION, &ListOffsetsRequest::default().with_topics(vec![asked]))
}

async fn listed(stream: &mut TcpStream) -> i64 {
    let mut body = Bytes::from(reply(stream).await.1);
    let listed = ListOffsetsResponse::decode(&mut body, LIST_VERSION).unwrap();
    listed.topics[0].partitions[0].offset
}

async fn produced(stream: &mut TcpStream) -> i64 {
    let mut body = Bytes::from(reply(stream).await.1);
    let produced = ProduceResponse::decode(&mut body, PRODUCE_VERSION).unwrap();
    produced.responses[0].partition_responses[0].base_offset
}

#[test]
fn a_request_sees_what_the_one_before_it_has_changed() {
    with_handlers(gofka_api::find, NetOptions::default(), |address, broker| async move {
        let new = NewTopic { name: "t".to_owned(), ..NewTopic::default() };
        topics::create(&broker, vec![new], false).await.remove(0).unwrap();
        let mut stream = TcpStream::connect(address).await.unwrap();
        for round in 0..20 {
            let end = 3 * round;
            let requests = [
                produce_one(-1),
                list(LATEST),
                produce_one(0),
                list(LATEST),
                produce_one(-1),
                delete_before(end + 3),
                list(EARLIEST),
            ];
            stream.write_all(&requests.concat()).await.unwrap();
            assert_eq!(produced(&mut stream).await, end);
            assert_eq!(listed(&mut stream).await, end + 1);
            assert_eq!(listed(&mut stream).await, end + 2, "acks=0 is not answered");
            assert_eq!(produced(&mut stream).await, end + 2);
            reply(&mut stream).await;
            assert_eq!(listed(&mut stream).await, end + 3);
        }
    });
}
