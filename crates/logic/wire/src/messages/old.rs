//! The request versions that Kafka 4 removed (KIP-896), each with the lowest version that it kept.
//!
//! A message that is decoded in one version and encoded in another is translated: a field that the
//! first lacks gets its default. Used by `gofka_api::old_versions`. The facts are those of Apache
//! Kafka 3.9's message schemas.

/// Produce (0).
pub mod produce {
    use bytes::Bytes;
    use kafka_protocol::messages::{TopicName, TransactionalId};

    crate::messages::messages! {
        api Produce, versions 0..=3, flexible from 9, older in the codec;
        request ProduceRequest {
            transactional_id: Option<TransactionalId> [3..],
            acks: i16,
            timeout_ms: i32,
            topic_data: Vec<RequestTopic>,
        }
        response ProduceResponse { responses: Vec<ResponseTopic>, throttle_time_ms: i32 [1..] }
        struct RequestTopic { name: TopicName, partition_data: Vec<RequestPartition> }
        struct RequestPartition { index: i32, records: Option<Bytes> }
        struct ResponseTopic { name: TopicName, partition_responses: Vec<ResponsePartition> }
        struct ResponsePartition {
            index: i32,
            error_code: i16,
            base_offset: i64,
            log_append_time_ms: i64 [2..] = -1,
        }
    }
}

/// Fetch (1).
pub mod fetch {
    use kafka_protocol::messages::{BrokerId, ProducerId, TopicName};

    use crate::messages::Records;

    crate::messages::messages! {
        api Fetch, versions 0..=4, flexible from 12;
        request FetchRequest {
            replica_id: BrokerId,
            max_wait_ms: i32,
            min_bytes: i32,
            max_bytes: i32 [3..] = i32::MAX,
            isolation_level: i8 [4..],
            topics: Vec<RequestTopic>,
        }
        response FetchResponse { throttle_time_ms: i32 [1..], responses: Vec<ResponseTopic> }
        struct RequestTopic { topic: TopicName, partitions: Vec<RequestPartition> }
        struct RequestPartition { partition: i32, fetch_offset: i64, partition_max_bytes: i32 }
        struct ResponseTopic { topic: TopicName, partitions: Vec<ResponsePartition> }
        struct ResponsePartition {
            partition_index: i32,
            error_code: i16,
            high_watermark: i64,
            last_stable_offset: i64 [4..] = -1,
            aborted_transactions: Option<Vec<AbortedTransaction>> [4..],
            records: Option<Records>,
        }
        struct AbortedTransaction { producer_id: ProducerId, first_offset: i64 }
    }
}

/// ListOffsets (2).
pub mod list_offsets {
    use kafka_protocol::messages::{BrokerId, TopicName};

    crate::messages::messages! {
        api ListOffsets, versions 0..=1, flexible from 6, older in the codec;
        request ListOffsetsRequest { replica_id: BrokerId, topics: Vec<RequestTopic> }
        response ListOffsetsResponse { topics: Vec<ResponseTopic> }
        struct RequestTopic { name: TopicName, partitions: Vec<RequestPartition> }
        struct RequestPartition { partition_index: i32, timestamp: i64, max_num_offsets: i32 [0] }
        struct ResponseTopic { name: TopicName, partitions: Vec<ResponsePartition> }
        struct ResponsePartition {
            partition_index: i32,
            error_code: i16,
            old_style_offsets: Vec<i64> [0],
            timestamp: i64 [1..] = -1,
            offset: i64 [1..] = -1,
        }
    }
}

/// OffsetCommit (8). Version 0 stored its offsets in ZooKeeper.
pub mod offset_commit {
    use kafka_protocol::messages::{GroupId, TopicName};
    use kafka_protocol::protocol::StrBytes;

    crate::messages::messages! {
        api OffsetCommit, versions 1..=2, flexible from 8, older in the codec;
        request OffsetCommitRequest {
            group_id: GroupId,
            generation_id_or_member_epoch: i32,
            member_id: StrBytes,
            retention_time_ms: i64 [2..] = -1,
            topics: Vec<RequestTopic>,
        }
        response OffsetCommitResponse { topics: Vec<ResponseTopic> }
        struct RequestTopic { name: TopicName, partitions: Vec<RequestPartition> }
        struct RequestPartition {
            partition_index: i32,
            committed_offset: i64,
            commit_timestamp: i64 [1] = -1,
            committed_metadata: Option<StrBytes>,
        }
        struct ResponseTopic { name: TopicName, partitions: Vec<ResponsePartition> }
        struct ResponsePartition { partition_index: i32, error_code: i16 }
    }
}

/// CreateTopics (19).
pub mod create_topics {
    use kafka_protocol::messages::{BrokerId, TopicName};
    use kafka_protocol::protocol::StrBytes;

    crate::messages::messages! {
        api CreateTopics, versions 0..=2, flexible from 5, older in the codec;
        request CreateTopicsRequest {
            topics: Vec<RequestTopic>,
            timeout_ms: i32,
            validate_only: bool [1..],
        }
        response CreateTopicsResponse { throttle_time_ms: i32 [2..], topics: Vec<ResponseTopic> }
        struct RequestTopic {
            name: TopicName,
            num_partitions: i32,
            replication_factor: i16,
            assignments: Vec<Assignment>,
            configs: Vec<Config>,
        }
        struct Assignment { partition_index: i32, broker_ids: Vec<BrokerId> }
        struct Config { name: StrBytes, value: Option<StrBytes> }
        struct ResponseTopic {
            name: TopicName,
            error_code: i16,
            error_message: Option<StrBytes> [1..],
        }
    }
}

/// DeleteTopics (20).
pub mod delete_topics {
    use kafka_protocol::messages::TopicName;

    crate::messages::messages! {
        api DeleteTopics, versions 0..=1, flexible from 4, older in the codec;
        request DeleteTopicsRequest { topic_names: Vec<TopicName>, timeout_ms: i32 }
        response DeleteTopicsResponse { throttle_time_ms: i32 [1..], responses: Vec<ResponseTopic> }
        struct ResponseTopic { name: Option<TopicName>, error_code: i16 }
    }
}

/// OffsetForLeaderEpoch (23).
pub mod offset_for_leader_epoch {
    use kafka_protocol::messages::TopicName;

    crate::messages::messages! {
        api OffsetForLeaderEpoch, versions 0..=2, flexible from 4, older in the codec;
        request OffsetForLeaderEpochRequest { topics: Vec<RequestTopic> }
        response OffsetForLeaderEpochResponse {
            throttle_time_ms: i32 [2..],
            topics: Vec<ResponseTopic>,
        }
        struct RequestTopic { topic: TopicName, partitions: Vec<RequestPartition> }
        struct RequestPartition {
            partition: i32,
            current_leader_epoch: i32 [2..] = -1,
            leader_epoch: i32,
        }
        struct ResponseTopic { topic: TopicName, partitions: Vec<ResponsePartition> }
        struct ResponsePartition {
            error_code: i16,
            partition: i32,
            leader_epoch: i32 [1..] = -1,
            end_offset: i64,
        }
    }
}

/// The only pattern type that version 0 of the requests about ACLs knows.
const LITERAL: i8 = 3;

/// DescribeAcls (29).
pub mod describe_acls {
    use kafka_protocol::protocol::StrBytes;

    use super::LITERAL;

    crate::messages::messages! {
        api DescribeAcls, versions 0..=1, flexible from 2, older in the codec;
        request DescribeAclsRequest {
            resource_type_filter: i8,
            resource_name_filter: Option<StrBytes>,
            pattern_type_filter: i8 [1..] = LITERAL,
            principal_filter: Option<StrBytes>,
            host_filter: Option<StrBytes>,
            operation: i8,
            permission_type: i8,
        }
        response DescribeAclsResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes>,
            resources: Vec<Resource>,
        }
        struct Resource {
            resource_type: i8,
            resource_name: StrBytes,
            pattern_type: i8 [1..] = LITERAL,
            acls: Vec<Acl>,
        }
        struct Acl { principal: StrBytes, host: StrBytes, operation: i8, permission_type: i8 }
    }
}

/// CreateAcls (30).
pub mod create_acls {
    use kafka_protocol::protocol::StrBytes;

    use super::LITERAL;

    crate::messages::messages! {
        api CreateAcls, versions 0..=1, flexible from 2, older in the codec;
        request CreateAclsRequest { creations: Vec<Creation> }
        response CreateAclsResponse { throttle_time_ms: i32, results: Vec<CreationResult> }
        struct Creation {
            resource_type: i8,
            resource_name: StrBytes,
            resource_pattern_type: i8 [1..] = LITERAL,
            principal: StrBytes,
            host: StrBytes,
            operation: i8,
            permission_type: i8,
        }
        struct CreationResult { error_code: i16, error_message: Option<StrBytes> }
    }
}

/// DeleteAcls (31).
pub mod delete_acls {
    use kafka_protocol::protocol::StrBytes;

    use super::LITERAL;

    crate::messages::messages! {
        api DeleteAcls, versions 0..=1, flexible from 2, older in the codec;
        request DeleteAclsRequest { filters: Vec<Filter> }
        response DeleteAclsResponse { throttle_time_ms: i32, filter_results: Vec<FilterResult> }
        struct Filter {
            resource_type_filter: i8,
            resource_name_filter: Option<StrBytes>,
            pattern_type_filter: i8 [1..] = LITERAL,
            principal_filter: Option<StrBytes>,
            host_filter: Option<StrBytes>,
            operation: i8,
            permission_type: i8,
        }
        struct FilterResult {
            error_code: i16,
            error_message: Option<StrBytes>,
            matching_acls: Vec<MatchingAcl>,
        }
        struct MatchingAcl {
            error_code: i16,
            error_message: Option<StrBytes>,
            resource_type: i8,
            resource_name: StrBytes,
            pattern_type: i8 [1..] = LITERAL,
            principal: StrBytes,
            host: StrBytes,
            operation: i8,
            permission_type: i8,
        }
    }
}

/// DescribeConfigs (32).
pub mod describe_configs {
    use kafka_protocol::protocol::StrBytes;

    crate::messages::messages! {
        api DescribeConfigs, versions 0..=1, flexible from 4, older in the codec;
        request DescribeConfigsRequest { resources: Vec<Resource>, include_synonyms: bool [1..] }
        response DescribeConfigsResponse { throttle_time_ms: i32, results: Vec<ResourceResult> }
        struct Resource {
            resource_type: i8,
            resource_name: StrBytes,
            configuration_keys: Option<Vec<StrBytes>>,
        }
        struct ResourceResult {
            error_code: i16,
            error_message: Option<StrBytes>,
            resource_type: i8,
            resource_name: StrBytes,
            configs: Vec<Config>,
        }
        struct Config {
            name: StrBytes,
            value: Option<StrBytes>,
            read_only: bool,
            is_default: bool [0],
            config_source: i8 [1..] = -1,
            is_sensitive: bool,
            synonyms: Vec<Synonym> [1..],
        }
        struct Synonym { name: StrBytes, value: Option<StrBytes>, source: i8 }
    }
}
