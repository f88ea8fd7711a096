//! The requests that an injected error fails as a whole.

use gofka_core::error::ErrorCode;
use gofka_faults::{Property, Subject};
use gofka_requests::{Reply, RequestContext};
use gofka_wire::messages::offset_fetch::{self, OffsetFetchRequest, OffsetFetchResponse};
use gofka_wire::messages::share_acknowledge::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};
use gofka_wire::messages::share_fetch::{ShareFetchRequest, ShareFetchResponse};
use gofka_wire::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use kafka_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse, BrokerId, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse, EndTxnRequest, EndTxnResponse, FindCoordinatorRequest,
    FindCoordinatorResponse, HeartbeatRequest, HeartbeatResponse, InitProducerIdRequest,
    InitProducerIdResponse, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest,
    LeaveGroupResponse, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, SyncGroupRequest,
    SyncGroupResponse,
};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::inspected::{Failure, Inspected, Item, of_group, of_transaction};

/// Requests whose failed response is the default one with an error code.
macro_rules! with_error_code {
    ($($request:ty => $response:ty, $subject:expr;)*) => {$(
        impl Inspected for $request {
            fn subject(&self) -> Subject {
                let subject: fn(&Self) -> Subject = $subject;
                subject(self)
            }

            fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
                let mut response = <$response>::default();
                response.error_code = failure.code.code();
                context.reply(&response)
            }
        }
    )*};
}

with_error_code! {
    JoinGroupRequest => JoinGroupResponse, |it| of_group(&it.group_id, &it.member_id)
        .with(Property::StaticMember, it.group_instance_id.is_some());
    SyncGroupRequest => SyncGroupResponse, |it| of_group(&it.group_id, &it.member_id)
        .with(Property::StaticMember, it.group_instance_id.is_some());
    HeartbeatRequest => HeartbeatResponse, |it| of_group(&it.group_id, &it.member_id)
        .with(Property::StaticMember, it.group_instance_id.is_some());
    LeaveGroupRequest => LeaveGroupResponse, |it| of_group(&it.group_id, &it.member_id);
    ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse,
        |it| of_member(&it.group_id, &it.member_id, it.member_epoch);
    ShareGroupHeartbeatRequest => ShareGroupHeartbeatResponse,
        |it| of_member(&it.group_id, &it.member_id, it.member_epoch);
    StreamsGroupHeartbeatRequest => StreamsGroupHeartbeatResponse,
        |it| of_member(&it.group_id, &it.member_id, it.member_epoch);
    ShareFetchRequest => ShareFetchResponse, |request| {
        let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
        let acknowledges = partitions.any(|one| !one.acknowledgement_batches.is_empty());
        of_group(request.group_id.as_ref().map_or("", |id| id.as_str()), "")
            .with(Property::OpensShareSession, request.share_session_epoch == 0)
            .with(Property::Acknowledges, acknowledges)
    };
    ShareAcknowledgeRequest => ShareAcknowledgeResponse, |request| {
        of_group(request.group_id.as_ref().map_or("", |id| id.as_str()), "")
            .with(Property::Acknowledges, !request.topics.is_empty())
    };
    EndTxnRequest => EndTxnResponse, |it| of_transaction(Some(it.transactional_id.as_str()));
    AddOffsetsToTxnRequest => AddOffsetsToTxnResponse, |it| Subject {
        groups: vec![it.group_id.to_string()],
        ..of_transaction(Some(it.transactional_id.as_str()))
    };
}

/// A client that joins or leaves cannot be expelled.
fn of_member(group: &str, member: &str, epoch: i32) -> Subject {
    of_group(group, if epoch > 0 { member } else { "" })
}

impl Inspected for InitProducerIdRequest {
    fn subject(&self) -> Subject {
        of_transaction(self.transactional_id.as_ref().map(|id| id.as_str()))
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        let response = InitProducerIdResponse::default().with_producer_epoch(-1);
        context.reply(&response.with_error_code(failure.code.code()))
    }
}

/// Clients use versions up to 3. Later ones have no items here, so no error applies to them.
impl Inspected for AddPartitionsToTxnRequest {
    fn subject(&self) -> Subject {
        of_transaction(Some(self.v3_and_below_transactional_id.as_str()))
    }

    fn items(&self) -> Vec<Item> {
        let all = self.v3_and_below_topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|index| Item::partition(&topic.name, Uuid::nil(), *index))
        });
        all.collect()
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        let is_of_topic = matches!(
            failure.code,
            ErrorCode::UnknownTopicOrPartition | ErrorCode::TopicAuthorizationFailed
        );
        let topics = self.v3_and_below_topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|index| {
                let item = Item::partition(&topic.name, Uuid::nil(), *index);
                let is_spared = is_of_topic && !failure.items.contains(&item);
                let code = if is_spared { ErrorCode::OperationNotAttempted } else { failure.code };
                AddPartitionsToTxnPartitionResult::default()
                    .with_partition_index(*index)
                    .with_partition_error_code(code.code())
            });
            AddPartitionsToTxnTopicResult::default()
                .with_name(topic.name.clone())
                .with_results_by_partition(partitions.collect())
        });
        let response = AddPartitionsToTxnResponse::default();
        context.reply(&response.with_results_by_topic_v3_and_below(topics.collect()))
    }
}

impl Inspected for FindCoordinatorRequest {
    fn subject(&self) -> Subject {
        const OF_TRANSACTION: i8 = 1;
        let keys = self.coordinator_keys.iter().chain([&self.key]).filter(|key| !key.is_empty());
        let keys = keys.map(StrBytes::to_string).collect();
        if self.key_type == OF_TRANSACTION {
            Subject { transactional_ids: keys, ..Subject::default() }
        } else {
            Subject { groups: keys, ..Subject::default() }
        }
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        const BATCHED_SINCE: i16 = 4;
        let (response, code) = (FindCoordinatorResponse::default(), failure.code.code());
        if context.api_version < BATCHED_SINCE {
            let response = response.with_error_code(code).with_error_message(None);
            return context.reply(&response.with_node_id(BrokerId(-1)).with_port(-1));
        }
        let failed = self.coordinator_keys.iter().map(|key| {
            let none = Coordinator::default().with_node_id(BrokerId(-1)).with_port(-1);
            none.with_key(key.clone()).with_error_code(code).with_error_message(None)
        });
        context.reply(&response.with_coordinators(failed.collect()))
    }
}

impl Inspected for OffsetFetchRequest {
    fn subject(&self) -> Subject {
        if let [group] = &self.groups[..]
            && let Some(member) = &group.member_id
        {
            return of_member(&group.group_id, member, group.member_epoch);
        }
        let groups = self.groups.iter().map(|it| &it.group_id).chain([&self.group_id]);
        let groups = groups.filter(|id| !id.is_empty()).map(|id| id.to_string());
        Subject { groups: groups.collect(), ..Subject::default() }
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        /// Before this version, only the partitions have error codes.
        const GROUP_ERROR_SINCE: i16 = 2;
        let error_code = failure.code.code();
        let topics = self.topics.iter().flatten().map(|topic| {
            let partitions =
                topic.partition_indexes.iter().map(|index| offset_fetch::ResponsePartition {
                    partition_index: *index,
                    committed_offset: -1,
                    error_code,
                    ..offset_fetch::ResponsePartition::default()
                });
            let (name, partitions) = (topic.name.clone(), partitions.collect());
            offset_fetch::ResponseTopic { name, topic_id: topic.topic_id, partitions }
        });
        let groups = self.groups.iter().map(|group| offset_fetch::ResponseGroup {
            group_id: group.group_id.clone(),
            topics: Vec::new(),
            error_code,
        });
        context.reply(&OffsetFetchResponse {
            throttle_time_ms: 0,
            topics: topics.filter(|_| context.api_version < GROUP_ERROR_SINCE).collect(),
            error_code,
            groups: groups.collect(),
        })
    }
}
