//! WriteTxnMarkers (27), versions 1-2: writes commit and abort markers to partitions (KIP-98).
//!
//! Behaviour: sent to partition leaders by the transaction coordinator, and by
//! `kafka-transactions.sh abort` for a hanging transaction (KIP-664). The response waits until the
//! markers are committed. A Gofka coordinator adds a number, topic IDs and leader epochs as tagged
//! fields, so that a delayed marker cannot end the next transaction (ADR 45).
//!
//! ACLs: Alter or ClusterAction on the cluster.
//!
//! Version notes: in 2 a marker can state that its coordinator bumps the epoch at the end of every
//! transaction; such a marker only ends a transaction with a lower epoch (KIP-1228).

use gofka_auth::authorizer::Operation;
use gofka_coordinators::coordinator::MarkerTarget;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, TopicId};
use gofka_core::record::EndTransactionMarker;
use gofka_core::topic_name::TRANSACTION_STATE;
use gofka_replicas::partition::Ended;
use gofka_requests::txn_wire::{partitions, producer};
use gofka_requests::{Api, ListenerKind, Outcome, RequestContext, States};
use gofka_wire::messages::write_txn_markers::{
    Marker, MarkerResult, PartitionResult, TopicResult, WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
};

/// This API's entry in the API table.
pub const API: Api = Api::new::<WriteTxnMarkersRequest>(1, 2)
    .changes(States::RECORDS.and(States::TRANSACTIONS))
    .sees(States::RECORDS.and(States::TRANSACTIONS));

/// The `transaction.version` from which the end of every transaction bumps the epoch.
const RAISES_EPOCH_SINCE: i8 = 2;

/// Responds when all markers are committed.
pub async fn handle(context: &RequestContext, request: WriteTxnMarkersRequest) -> Outcome {
    let checked = if context.is_allowed_on_cluster(Operation::Alter) {
        Ok(())
    } else {
        context.check_on_cluster(Operation::ClusterAction)
    };
    let context = context.clone();
    Outcome::later(async move {
        let mut errors = Vec::new();
        let mut results = Vec::with_capacity(request.markers.len());
        for marker in &request.markers {
            let targets = targets(marker);
            let ended = checked.and_then(|()| ended(&context, marker, &targets));
            let written = match ended {
                Ok(ended) => context.broker.transactions.write_markers(&ended, &targets).await,
                Err(error) => vec![error; targets.len()],
            };
            errors.extend(written.iter().copied());
            results.push(result(marker, &written));
        }
        let response = WriteTxnMarkersResponse { markers: results };
        context.reply(&response).with_errors(errors)
    })
}

/// The partitions of a marker, in the order of the request.
fn targets(marker: &Marker) -> Vec<MarkerTarget> {
    let mut targets = Vec::new();
    for topic in &marker.topics {
        let mut epochs = topic.leader_epochs.iter().copied();
        for name in partitions(topic.name.as_str(), &topic.partition_indexes) {
            let leader_epoch = epochs.next().map_or(LeaderEpoch::NONE, LeaderEpoch);
            targets.push(MarkerTarget { name, topic_id: TopicId(topic.topic_id), leader_epoch });
        }
    }
    targets
}

/// Converts a marker. A marker from an administrator must not fence the real coordinator.
fn ended(
    context: &RequestContext,
    marker: &Marker,
    targets: &[MarkerTarget],
) -> Result<Ended, ErrorCode> {
    let is_member = context.listener().kind == ListenerKind::Internal;
    if !is_member {
        let image = context.broker.controller.image();
        let partitions = image.topic(TRANSACTION_STATE).map(|topic| topic.partitions.iter());
        let epochs = partitions.into_iter().flatten().map(|partition| partition.leader_epoch.0);
        // The transaction state topic may have been lost. Its replacement starts at epoch 0, while
        // the partition still has the coordinator epoch from the old topic.
        let epoch = marker.coordinator_epoch;
        let is_known = |target: &MarkerTarget| {
            let partition = context.broker.partitions.get(&target.name);
            let known = partition.map(|it| it.log().active_producers()).unwrap_or_default();
            let mut known = known.iter().filter(|it| it.producer_id.0 == marker.producer_id.0);
            known.any(|producer| epoch <= producer.coordinator_epoch)
        };
        if epoch > epochs.max().unwrap_or(0) && !targets.iter().all(is_known) {
            return Err(ErrorCode::InvalidRequest);
        }
    }
    Ok(Ended {
        producer: producer(marker.producer_id, marker.producer_epoch),
        marker: EndTransactionMarker {
            commits: marker.transaction_result,
            coordinator_epoch: marker.coordinator_epoch,
        },
        number: if is_member { marker.number } else { -1 },
        raises_epoch: marker.transaction_version >= RAISES_EPOCH_SINCE,
    })
}

/// The outcomes, in the order of the request.
fn result(marker: &Marker, written: &[ErrorCode]) -> MarkerResult {
    let mut written = written.iter();
    let topics = marker.topics.iter().map(|topic| {
        let partitions = topic.partition_indexes.iter().map(|index| {
            let code = written.next().copied().unwrap_or(ErrorCode::UnknownServerError);
            PartitionResult { partition_index: *index, error_code: code.code() }
        });
        TopicResult { name: topic.name.clone(), partitions: partitions.collect() }
    });
    MarkerResult { producer_id: marker.producer_id, topics: topics.collect() }
}
