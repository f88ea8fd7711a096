//! DescribeLogDirs (35), versions 1-5.

use gofka_core::tagged_fields::NODE_FACTS;
use kafka_protocol::messages::TopicName;
use kafka_protocol::protocol::StrBytes;

use super::Raw;

super::messages! {
    api DescribeLogDirs, versions 1..=5, flexible from 2, older in the codec;
    request DescribeLogDirsRequest {
        topics: Option<Vec<DescribableLogDirTopic>>,
        node_facts: Raw [2..] as tag NODE_FACTS,
    }
    response DescribeLogDirsResponse {
        throttle_time_ms: i32,
        error_code: i16 [3..],
        results: Vec<DescribeLogDirsResult>,
        node_facts: Raw [2..] as tag NODE_FACTS,
    }
    struct DescribableLogDirTopic { topic: TopicName, partitions: Vec<i32> }
    struct DescribeLogDirsResult {
        error_code: i16,
        log_dir: StrBytes,
        topics: Vec<DescribeLogDirsTopic>,
        total_bytes: i64 [4..] = -1,
        usable_bytes: i64 [4..] = -1,
        is_cordoned: bool [5..],
    }
    struct DescribeLogDirsTopic { name: TopicName, partitions: Vec<DescribeLogDirsPartition> }
    struct DescribeLogDirsPartition {
        partition_index: i32,
        partition_size: i64,
        offset_lag: i64,
        is_future_key: bool,
    }
}
