//! OffsetForLeaderEpoch over real logs.

use bytes::BytesMut;
use gofka_core::time::MonotonicMs;
use gofka_replicas::partition::AppendOptions;
use gofka_replicas::partition::testing::{EPOCH, Fixture, NOW, batch};
use gofka_replicas::partition::testing_pair::{BOTH, OTHER, pair};
use kafka_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderTopic;
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};

use super::*;

#[tokio::test]
async fn epochs_end_where_the_log_says_at_every_version() {
    let mut fixture = Fixture::with_topic(3).await;
    // The third partition's leader was elected again twice, and has written nothing since.
    fixture.partition(2).append(batch(1), AppendOptions::client(NOW, true)).unwrap();
    fixture.change(2, |partition| partition.leader_epoch.0 += 2).await;
    fixture.partition(0).append(batch(3), AppendOptions::client(NOW, true)).unwrap();
    let asked = |partition, believed, epoch| {
        OffsetForLeaderPartition::default()
            .with_partition(partition)
            .with_current_leader_epoch(believed)
            .with_leader_epoch(epoch)
    };
    let cases = [
        (asked(0, -1, EPOCH.0), (0, EPOCH.0, 3)),
        (asked(0, EPOCH.0, EPOCH.0), (0, EPOCH.0, 3)),
        (asked(0, -1, EPOCH.0 + 1), (0, -1, -1)),
        (asked(1, -1, EPOCH.0), (0, EPOCH.0, 0)),
        (asked(1, -1, EPOCH.0 - 2), (0, EPOCH.0 - 2, 0)),
        (asked(2, -1, EPOCH.0 + 1), (0, EPOCH.0, 1)),
        (asked(2, -1, EPOCH.0 + 2), (0, EPOCH.0 + 2, 1)),
        (asked(0, EPOCH.0 - 1, 0), (ErrorCode::FencedLeaderEpoch.code(), -1, -1)),
        (asked(0, EPOCH.0 + 1, 0), (ErrorCode::UnknownLeaderEpoch.code(), -1, -1)),
        (asked(5, -1, 0), (ErrorCode::UnknownTopicOrPartition.code(), -1, -1)),
    ];
    for version in API.lowest()..=API.highest() {
        for (asked, expected) in &cases {
            let topic = OffsetForLeaderTopic::default()
                .with_topic(StrBytes::from_static_str("t").into())
                .with_partitions(vec![asked.clone()]);
            let request = OffsetForLeaderEpochRequest::default().with_topics(vec![topic]);
            let mut bytes = BytesMut::new();
            let response = answer(&fixture.partitions.snapshot(), request, |_| true);
            response.encode(&mut bytes, version).unwrap();
            let read = OffsetForLeaderEpochResponse::decode(&mut bytes.freeze(), version).unwrap();
            let got = &read.topics[0].partitions[0];
            assert_eq!((got.error_code, got.leader_epoch, got.end_offset), *expected);
        }
    }
}

#[tokio::test]
async fn an_isolated_leader_responds_only_to_replicas() {
    let (leader, _follower) = pair("page-cache", &BOTH).await;
    leader.partition(0).tell_lease(Some(MonotonicMs(600_000)));
    for (replica, expected) in [(-1, ErrorCode::NotLeaderOrFollower), (OTHER.0, ErrorCode::None)] {
        let asked = OffsetForLeaderPartition::default().with_leader_epoch(EPOCH.0);
        let topic = OffsetForLeaderTopic::default()
            .with_topic(StrBytes::from_static_str("t").into())
            .with_partitions(vec![asked]);
        let request = OffsetForLeaderEpochRequest::default()
            .with_replica_id(replica.into())
            .with_topics(vec![topic]);
        let response = answer(&leader.partitions.snapshot(), request, |_| true);
        assert_eq!(response.topics[0].partitions[0].error_code, expected.code(), "{replica}");
    }
}
