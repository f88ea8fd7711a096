//! Adds partitions to existing topics.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, PartitionIndex};

use super::{Decision, Draft, balancer_state, mirrors, placement, schema_store, topics};
use crate::image::{MetadataImage, TopicImage};
use crate::record::MetadataRecord;
use crate::request_types::NewPartitions;

/// Grows each of `wanted` that can grow, or none if they ask for too many partitions together.
pub(crate) fn create_partitions(
    image: &MetadataImage,
    wanted: &[NewPartitions],
    validate_only: bool,
) -> Decision<Vec<Result<(), ApiError>>> {
    let mut draft = Draft::of(image);
    if let Err(error) = topics::within(added(image, wanted), "additional partitions") {
        return draft.decide(true, wanted.iter().map(|_| Err(error.clone())).collect());
    }
    let mut answer = Vec::with_capacity(wanted.len());
    for topic in wanted {
        let allowed = mirrors::check_is_not_mirrored(image, &topic.topic, "get more partitions");
        let grown = allowed.and_then(|()| grow(&draft.image, topic));
        answer.push(grown.map(|records| draft.add(records)));
    }
    draft.decide(validate_only, answer)
}

/// Partitions that a request asks for in all, besides those that are there.
fn added(image: &MetadataImage, wanted: &[NewPartitions]) -> usize {
    let each = wanted.iter().filter_map(|wanted| {
        let current = image.topic(&wanted.topic)?.partitions.len();
        usize::try_from(wanted.count).ok()?.checked_sub(current)
    });
    each.fold(0, usize::saturating_add)
}

/// The records that grow one topic.
pub(super) fn grow(
    image: &MetadataImage,
    wanted: &NewPartitions,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let topic = image.topic(&wanted.topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    schema_store::check_is_not_store(image, topic.name.as_str(), "get more partitions")?;
    let current = topic.partitions.len();
    let invalid = |text: String| Err(ApiError::new(ErrorCode::InvalidPartitions, text));
    let more = match usize::try_from(wanted.count) {
        Ok(count) if count == current => {
            return invalid(format!("Topic already has {current} partition(s)."));
        }
        Ok(count) if count > current => count - current,
        _ => {
            return invalid(format!(
                "The topic {} currently has {current} partition(s); {} would not be an increase.",
                wanted.topic, wanted.count
            ));
        }
    };
    let replicas = replicas_of(image, topic, wanted, more)?;
    let epoch = image.deleted_topics.first_epoch(&wanted.topic);
    let mut records = Vec::with_capacity(more);
    for (index, replicas) in (current..).zip(replicas) {
        let index = PartitionIndex(i32::try_from(index).unwrap_or(i32::MAX));
        let partition = placement::partition(image, replicas, epoch)?;
        records.push(MetadataRecord::Partition { topic: topic.id, index, partition });
        if wanted.assignments.is_some() {
            records.extend(balancer_state::placed_manually(image, topic.id, index));
        }
    }
    Ok(records)
}

fn replicas_of(
    image: &MetadataImage,
    topic: &TopicImage,
    wanted: &NewPartitions,
    more: usize,
) -> Result<Vec<Vec<NodeId>>, ApiError> {
    let copies = image.replicas_of(topic.name.as_str());
    let Some(assignments) = &wanted.assignments else {
        return placement::choose(image, more as i32, copies as i16);
    };
    if assignments.len() != more {
        let text = format!(
            "Attempted to add {more} additional partition(s), but only {} assignment(s) were \
             specified.",
            assignments.len()
        );
        return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text));
    }
    for replicas in assignments {
        placement::check(image, (replicas, &[]), Some(copies))?;
    }
    Ok(assignments.clone())
}
