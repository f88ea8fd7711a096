//! AlterReplicaLogDirs (34), versions 1-2: moves partitions between the log directories of this
//! broker, while they are served (KIP-113).
//!
//! Behaviour: answered when the moves have begun; DescribeLogDirs tells how far they are. A move to
//! where the partition lies ends an earlier one. A partition that is not here yet is
//! REPLICA_NOT_AVAILABLE, and goes to that directory when it comes. Of one that is named twice, the
//! last wish counts.
//!
//! Rights: Alter on the cluster.

use std::collections::BTreeMap;

use gofka_core::authorizer::Operation;
use gofka_core::ids::TopicPartition;
use kafka_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use kafka_protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};
use kafka_protocol::protocol::StrBytes;

use super::txn_wire::partitions;
use super::wire::by_topic;
use super::{Api, Outcome, RequestContext};

/// The row of the table.
pub const API: Api = Api::new::<AlterReplicaLogDirsRequest>(1, 2);

/// Waits for the disks in stage one, so that the connection's next request sees the moves.
pub async fn handle(context: &RequestContext, request: AlterReplicaLogDirsRequest) -> Outcome {
    let mut wishes: BTreeMap<TopicPartition, StrBytes> = BTreeMap::new();
    for dir in &request.dirs {
        let named = dir.topics.iter().flat_map(|topic| partitions(&topic.name, &topic.partitions));
        wishes.extend(named.map(|partition| (partition, dir.path.clone())));
    }
    let names: Vec<TopicPartition> = wishes.keys().cloned().collect();
    let codes = match context.check_on_cluster(Operation::Alter) {
        Ok(()) => context.broker.partitions.move_logs(wishes.into_iter().collect()).await,
        Err(code) => vec![code; names.len()],
    };
    let mut told = codes.iter();
    let results = by_topic(&names).map(|(name, indexes)| {
        let results = indexes.into_iter().zip(&mut told).map(|(index, code)| {
            AlterReplicaLogDirPartitionResult::default()
                .with_partition_index(index)
                .with_error_code(code.code())
        });
        let results = results.collect();
        AlterReplicaLogDirTopicResult::default().with_topic_name(name).with_partitions(results)
    });
    let response = AlterReplicaLogDirsResponse::default().with_results(results.collect());
    Outcome::Now(context.reply(&response).with_errors(codes))
}
