//! Requested leader elections, and automatic preferred leader election.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::TopicPartition;

use super::partition_change::{self, Election, Rules};
use super::{Decision, Draft, Environment};
use crate::image::MetadataImage;
use crate::record::MetadataRecord;
use crate::request_types::ElectionKind;

type Elected = (TopicPartition, Result<(), ApiError>);

/// Elects leaders of `partitions`. Where these are `None` all are meant, and those that need no
/// election are left out of the response.
pub fn elect_leaders(
    image: &MetadataImage,
    environment: Environment<'_>,
    kind: ElectionKind,
    partitions: Option<&[TopicPartition]>,
) -> Decision<Vec<Elected>> {
    let mut draft = Draft::of(image);
    let everything = match partitions {
        Some(_) => Vec::new(),
        None => all_partitions(image),
    };
    let mut answer = Vec::new();
    for partition in partitions.unwrap_or(&everything) {
        let elected = elect(&draft.image, environment, kind, partition);
        let elected = elected.map(|record| draft.add_changes(environment, vec![record]));
        let needless = elected.as_ref().is_err_and(|e| e.code == ErrorCode::ElectionNotNeeded);
        if partitions.is_some() || !needless {
            answer.push((partition.clone(), elected));
        }
    }
    draft.decide(false, answer)
}

fn all_partitions(image: &MetadataImage) -> Vec<TopicPartition> {
    let topics = image.topics.values();
    let each = topics.flat_map(|topic| {
        let indexes = (0..).zip(&topic.partitions).map(|(index, _)| index);
        indexes.map(|index| TopicPartition::new(topic.name.as_str(), index))
    });
    each.collect()
}

fn elect(
    image: &MetadataImage,
    environment: Environment<'_>,
    kind: ElectionKind,
    partition: &TopicPartition,
) -> Result<MetadataRecord, ApiError> {
    let name = partition.topic.as_str();
    let unknown = |what: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, what);
    let topic = image.topic(name).ok_or_else(|| unknown(format!("No such topic as {name}")))?;
    let now = image
        .partition(name, partition.partition)
        .ok_or_else(|| unknown(format!("No such partition as {partition}")))?;
    let (needless, election, code, why) = match kind {
        ElectionKind::Preferred => (
            now.has_preferred_leader(),
            Election::Preferred,
            ErrorCode::PreferredLeaderNotAvailable,
            "The preferred leader was not available.",
        ),
        ElectionKind::Unclean => (
            now.leader.is_some(),
            Election::Forced,
            ErrorCode::EligibleLeadersNotAvailable,
            "Eligible topic partition leaders are not available.",
        ),
    };
    if needless {
        let text = "Leader election not needed for topic partition.";
        return Err(ApiError::new(ErrorCode::ElectionNotNeeded, text));
    }
    let rules = Rules::of(image, environment, name);
    let mut revision = rules.revise(now);
    revision.election = election;
    let record = environment.check_drained(revision.record(topic.id, partition.partition))?;
    record.ok_or_else(|| ApiError::new(code, why))
}

/// Gives at most `most` partitions back to their preferred leaders where these are in sync. Returns
/// whether there are more.
pub fn balance_leaders(
    image: &MetadataImage,
    environment: Environment<'_>,
    most: usize,
) -> Decision<bool> {
    let mut records = partition_change::revise_until(
        image,
        environment,
        most.saturating_add(1),
        |partition| !partition.has_preferred_leader(),
        |revision| revision.election = Election::Preferred,
    );
    let more = records.len() > most;
    records.truncate(most);
    let mut draft = Draft::of(image);
    draft.add_changes(environment, records);
    draft.decide(false, more)
}
