//! Checks the rules of `gofka-requests` for every version in the table.

use gofka_core::error::ErrorCode;
use gofka_requests::Reply;
use gofka_requests::older_clients::known;
use gofka_requests::throttle::place_of_throttle_time;
use gofka_wire::ApiKey;
use gofka_wire::messages::list_offsets::ListOffsetsResponse;
use gofka_wire::messages::offset_commit::OffsetCommitResponse;
use gofka_wire::messages::offset_fetch::OffsetFetchResponse;
use kafka_protocol::messages::{
    CreateTopicsResponse, DeleteTopicsResponse, DescribeClusterResponse, DescribeGroupsResponse,
    ExpireDelegationTokenResponse, FetchResponse, FindCoordinatorResponse, HeartbeatResponse,
    JoinGroupResponse, LeaveGroupResponse, ListGroupsResponse, MetadataResponse,
    OffsetDeleteResponse, OffsetForLeaderEpochResponse, RenewDelegationTokenResponse,
    SyncGroupResponse,
};
use kafka_protocol::protocol::{Encodable, HeaderVersion};

fn bytes(reply: Reply) -> Vec<u8> {
    let (parts, _) = reply.into_parts();
    parts.iter().flat_map(|part| part.in_memory().to_vec()).collect()
}

/// Compares the overwritten response with what the codec writes.
fn check<R: Encodable + HeaderVersion>(api: ApiKey, silent: &R, telling: &R) {
    let row = crate::find(api as i16).expect("it is served").api;
    for version in row.lowest()..=row.highest() {
        let reply = Reply::encode(api, version, silent);
        let reply = match place_of_throttle_time(api, version) {
            Some(place) => reply.with_throttle_time(place, 0x0102_0304),
            None => reply,
        };
        let expected = bytes(Reply::encode(api, version, telling));
        assert_eq!(bytes(reply), expected, "{api:?} {version}");
    }
}

macro_rules! check_answers {
    ($($api:ident $response:ident)*) => {
        $(check(
            ApiKey::$api,
            &$response::default(),
            &{
                let mut telling = $response::default();
                telling.throttle_time_ms = 0x0102_0304;
                telling
            },
        );)*
    };
}

#[test]
fn the_time_is_told_where_clients_look_for_it() {
    check_answers! {
        Fetch FetchResponse
        ListOffsets ListOffsetsResponse
        Metadata MetadataResponse
        OffsetCommit OffsetCommitResponse
        OffsetFetch OffsetFetchResponse
        FindCoordinator FindCoordinatorResponse
        JoinGroup JoinGroupResponse
        Heartbeat HeartbeatResponse
        LeaveGroup LeaveGroupResponse
        SyncGroup SyncGroupResponse
        DescribeGroups DescribeGroupsResponse
        ListGroups ListGroupsResponse
        CreateTopics CreateTopicsResponse
        DeleteTopics DeleteTopicsResponse
        OffsetForLeaderEpoch OffsetForLeaderEpochResponse
        OffsetDelete OffsetDeleteResponse
        RenewDelegationToken RenewDelegationTokenResponse
        ExpireDelegationToken ExpireDelegationTokenResponse
        DescribeCluster DescribeClusterResponse
    }
}

#[test]
fn each_translation_ends_within_what_is_served() {
    for entry in crate::TABLE {
        let (api, highest) = (entry.api.api_key(), entry.api.highest());
        for error in ErrorCode::ALL {
            assert_eq!(known(api, highest, *error), *error, "{api:?}");
        }
    }
}
