//! DescribeProducers over real logs.

use bytes::BytesMut;
use gofka_core::time::MonotonicMs;
use gofka_replicas::partition::AppendOptions;
use gofka_replicas::partition::testing::{Fixture, NOW, batch, idempotent};
use gofka_replicas::partition::testing_pair::{BOTH, pair};
use kafka_protocol::messages::describe_producers_request::TopicRequest;
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};

use super::*;

#[tokio::test]
async fn idempotent_producers_are_remembered_and_others_not() {
    let fixture = Fixture::with_topic(2).await;
    for records in [batch(2), idempotent(7, 0, 3), idempotent(7, 3, 2), idempotent(9, 0, 1)] {
        fixture.partition(1).append(records, AppendOptions::client(NOW, true)).unwrap();
    }
    let topic = TopicRequest::default()
        .with_name(StrBytes::from_static_str("t").into())
        .with_partition_indexes(vec![0, 1, 2]);
    let request = DescribeProducersRequest::default().with_topics(vec![topic]);
    let mut bytes = BytesMut::new();
    let response = answer(&fixture.partitions.snapshot(), request, vec![None]).await;
    response.encode(&mut bytes, 0).unwrap();
    let response = DescribeProducersResponse::decode(&mut bytes.freeze(), 0).unwrap();
    let [empty, used, unknown] = &response.topics[0].partitions[..] else {
        panic!("three partitions were asked for");
    };
    assert_eq!((empty.error_code, empty.active_producers.len()), (0, 0));
    assert_eq!(unknown.error_code, ErrorCode::UnknownTopicOrPartition.code());
    let mut producers: Vec<_> =
        used.active_producers.iter().map(|p| (p.producer_id.0, p.last_sequence)).collect();
    producers.sort_unstable();
    assert_eq!(producers, [(7, 4), (9, 0)]);
    assert_eq!(used.active_producers[0].current_txn_start_offset, -1);
}

#[tokio::test]
async fn a_follower_responds_and_an_isolated_leader_refuses_clients() {
    let (leader, follower) = pair("page-cache", &BOTH).await;
    assert!(replica_of(&follower.partitions.snapshot(), "t", 0).is_ok());
    let map = leader.partitions.snapshot();
    assert!(replica_of(&map, "t", 0).is_ok());
    leader.partition(0).tell_lease(Some(MonotonicMs(600_000)));
    assert_eq!(replica_of(&map, "t", 0).err(), Some(ErrorCode::NotLeaderOrFollower));
}
