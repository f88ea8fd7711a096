//! Changes of the in-sync replicas that leaders ask for (AlterPartition, KIP-497, 841 and 903).

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::NodeId;

use super::brokers::registered;
use super::partition_change::Rules;
use super::{Decision, Draft, Environment};
use crate::image::{MetadataImage, PartitionImage, TopicImage};
use crate::record::MetadataRecord;
use crate::request_types::{AlterPartitions, IsrChange, IsrMember, PartitionState};

type Altered = Result<PartitionState, ApiError>;

/// Changes the ISR of each partition that may be changed. One response for each, in order; an error
/// for all if the sender's broker epoch is stale.
pub fn alter_partitions(
    image: &MetadataImage,
    environment: Environment<'_>,
    request: &AlterPartitions,
) -> Decision<Result<Vec<Altered>, ApiError>> {
    if let Err(error) = registered(image, request.broker, request.epoch) {
        return Decision { records: Vec::new(), answer: Err(error) };
    }
    let mut draft = Draft::of(image);
    let mut answer = Vec::with_capacity(request.partitions.len());
    for wanted in &request.partitions {
        answer.push(alter(&mut draft, environment, request.broker, wanted));
    }
    draft.decide(false, Ok(answer))
}

fn alter(
    draft: &mut Draft,
    environment: Environment<'_>,
    sender: NodeId,
    wanted: &IsrChange,
) -> Altered {
    let record = changed(&draft.image, environment, sender, wanted)?;
    let topic = find(&draft.image, wanted)?.0.name.clone();
    draft.add_change(environment, topic.as_str(), record);
    let (_, partition) = find(&draft.image, wanted)?;
    if partition.leader != Some(sender) {
        // The change has ended a reassignment in which the sender was on its way out.
        return Err(ErrorCode::NewLeaderElected.into());
    }
    Ok(PartitionState {
        leader: partition.leader,
        leader_epoch: partition.leader_epoch,
        isr: partition.isr.clone(),
        partition_epoch: partition.partition_epoch,
    })
}

fn find<'a>(
    image: &'a MetadataImage,
    wanted: &IsrChange,
) -> Result<(&'a TopicImage, &'a PartitionImage), ApiError> {
    let topic = image.topic_by_id(wanted.topic).ok_or(ErrorCode::UnknownTopicId)?;
    let index = usize::try_from(wanted.index.0).unwrap_or(usize::MAX);
    let partition = topic.partitions.get(index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok((topic, partition))
}

fn changed(
    image: &MetadataImage,
    environment: Environment<'_>,
    sender: NodeId,
    wanted: &IsrChange,
) -> Result<Option<MetadataRecord>, ApiError> {
    let (topic, partition) = find(image, wanted)?;
    check_epochs(partition, sender, wanted)?;
    let isr: Vec<NodeId> = wanted.isr.iter().map(|member| member.id).collect();
    let twice = (1..isr.len()).any(|end| isr[..end].contains(&isr[end]));
    let strange = isr.iter().any(|node| !partition.replicas.contains(node));
    if twice || strange || !isr.contains(&sender) {
        return Err(ErrorCode::InvalidRequest.into());
    }
    for member in &wanted.isr {
        check_member(image, partition, member)?;
    }
    let rules = Rules::of(image, environment, topic.name.as_str());
    let mut revision = rules.revise(partition);
    revision.next.isr = isr;
    revision.confirmed_by = Some(sender);
    environment.check_drained(revision.record(topic.id, wanted.index))
}

fn check_epochs(
    partition: &PartitionImage,
    sender: NodeId,
    wanted: &IsrChange,
) -> Result<(), ApiError> {
    let ahead = wanted.leader_epoch > partition.leader_epoch
        || wanted.partition_epoch > partition.partition_epoch;
    let refused = if ahead {
        // The sender knows more than this controller, which then leads no more.
        ErrorCode::NotController
    } else if wanted.leader_epoch < partition.leader_epoch {
        ErrorCode::FencedLeaderEpoch
    } else if partition.leader != Some(sender) {
        ErrorCode::InvalidRequest
    } else if wanted.partition_epoch < partition.partition_epoch {
        ErrorCode::InvalidUpdateVersion
    } else {
        return Ok(());
    };
    Err(refused.into())
}

/// A replica that has become ineligible meanwhile neither joins the ISR nor stays in it.
fn check_member(
    image: &MetadataImage,
    partition: &PartitionImage,
    member: &IsrMember,
) -> Result<(), ApiError> {
    let id = member.id;
    let why = match image.brokers.get(&id) {
        None => "not registered",
        Some(broker) if broker.in_controlled_shutdown => "shutting down",
        Some(broker) if broker.fenced => "fenced",
        Some(broker) if member.epoch.is_some_and(|epoch| epoch.0 != broker.epoch) => {
            "registered with a new broker epoch since it caught up"
        }
        Some(_) if partition.is_lost(id) => "missing the log directory of this partition",
        Some(_) => return Ok(()),
    };
    Err(ApiError::new(ErrorCode::IneligibleReplica, format!("Broker {id} is {why}.")))
}
