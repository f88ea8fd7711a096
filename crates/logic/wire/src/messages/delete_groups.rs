//! DeleteGroups (42), versions 0-3.

use kafka_protocol::messages::GroupId;
use kafka_protocol::protocol::StrBytes;

super::messages! {
    api DeleteGroups, versions 0..=3, flexible from 2, older in the codec;
    request DeleteGroupsRequest { groups_names: Vec<GroupId> }
    response DeleteGroupsResponse { throttle_time_ms: i32, results: Vec<DeletableGroupResult> }
    struct DeletableGroupResult {
        group_id: GroupId,
        error_code: i16,
        error_message: Option<StrBytes> [3..],
    }
}
