//! AlterReplicaLogDirs (34), versions 1-2: moves partitions between the log directories of this
//! broker, while they stay online (KIP-113).
//!
//! Behaviour: responds when the moves have started; DescribeLogDirs reports their progress. A move
//! to the partition's current directory cancels an earlier move. A partition that is not on this
//! broker yet is REPLICA_NOT_AVAILABLE, and is later created in the requested directory. If a
//! partition is listed twice, the last entry wins. A cordoned directory is
//! INVALID_REPLICA_ASSIGNMENT. With `tagged_fields::ACCEPT_LOSS`, the broker gives up the damaged
//! records of one replica instead.
//!
//! ACLs: Alter on the cluster.

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_core::ids::TopicPartition;
use gofka_core::tagged_fields::{ACCEPT_LOSS, DamagedReplica};
use gofka_requests::txn_wire::partitions;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use kafka_protocol::messages::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;

use crate::common::audit_events;

/// This API's entry in the API table.
pub const API: Api = Api::new::<AlterReplicaLogDirsRequest>(1, 2);

/// Waits for the disks in stage one, so that the connection's next request sees the moves.
pub async fn handle(context: &RequestContext, request: AlterReplicaLogDirsRequest) -> Outcome {
    if let Some(field) = request.unknown_tagged_fields.get(&ACCEPT_LOSS) {
        let problem = accept_loss(context, field).await.unwrap_or_default();
        let response = AlterReplicaLogDirsResponse::default();
        return context.now(&response.with_unknown_tagged_field(ACCEPT_LOSS, problem.into()));
    }

    // Group by topic first, because a topic name may be as long as the request.
    let mut wishes: BTreeMap<&TopicName, BTreeMap<i32, &StrBytes>> = BTreeMap::new();
    for dir in &request.dirs {
        for topic in dir.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
            let named = topic.partitions.iter().map(|index| (*index, &dir.path));
            wishes.entry(&topic.name).or_default().extend(named);
        }
    }
    let mut all = Vec::new();
    for (topic, paths) in &wishes {
        let indexes: Vec<i32> = paths.keys().copied().collect();
        all.extend(partitions(topic, &indexes).zip(paths.values().map(|path| (*path).clone())));
    }
    let codes = match context.check_on_cluster(Operation::Alter) {
        Ok(()) => context.broker.partitions.move_logs(all).await,
        Err(code) => vec![code; all.len()],
    };
    let mut told = codes.iter();
    let results = wishes.into_iter().map(|(name, paths)| {
        let results = paths.into_keys().zip(&mut told).map(|(index, code)| {
            AlterReplicaLogDirPartitionResult::default()
                .with_partition_index(index)
                .with_error_code(code.code())
        });
        let results = results.collect();
        AlterReplicaLogDirTopicResult::default()
            .with_topic_name(name.clone())
            .with_partitions(results)
    });
    let response = AlterReplicaLogDirsResponse::default().with_results(results.collect());
    Outcome::Now(context.reply(&response).with_errors(codes))
}

/// Returns the reason for the operator if the replica is still damaged.
async fn accept_loss(context: &RequestContext, field: &[u8]) -> Option<String> {
    if context.check_on_cluster(Operation::Alter).is_err() {
        return Some("this needs the Alter permission on the cluster".to_owned());
    }
    let Ok(accepted) = serde_json::from_slice::<DamagedReplica>(field) else {
        return Some("the request is invalid".to_owned());
    };
    let name = TopicPartition::new(accepted.topic.as_str(), accepted.partition);
    let Ok(partition) = context.broker.partitions.get(&name) else {
        return Some("the node has no such replica".to_owned());
    };

    let is_accepted = |(first, last): &(i64, i64)| {
        accepted.offsets.iter().any(|(from, to)| from <= first && last <= to)
    };
    let damage = partition.damage()?;
    if !damage.offsets.iter().all(is_accepted) {
        return Some("the node has found more damage meanwhile; run the command again".to_owned());
    }

    audit_events::loss_accepted(context, &damage);
    context.broker.replication.accept_loss(partition).await.err().map(|error| error.to_string())
}
