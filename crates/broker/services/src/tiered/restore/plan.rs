//! Chooses the backup of a topic, checks it, and creates the new topic.

use std::sync::Arc;

use gofka_core::error::ErrorCode;
use gofka_core::ids::TopicId;
use gofka_core::time::TimestampMs;
use gofka_core::topic_name::{SCHEMAS, is_internal};
use gofka_raft::TieringChange;
use gofka_raft::decisions::{topic_to_restore, with_restored_topic};
use gofka_tiered::history::unless_damaged;
use gofka_tiered::verify::Verifier;
use gofka_tiered::{Bucket, StoreError, layout};
use gofka_wire::storage::RestoredTopic;
use gofka_wire::topic_restore::{Incarnation, RestorePlan, TopicRestore, TopicState};

use super::differences::Comparison;
use super::error::PlanError;
use super::{groups, incarnations};
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::{Snapshot, shown_time};

pub(in crate::tiered) async fn restore(
    shared: &Arc<Shared>,
    request: &TopicRestore,
) -> Result<RestoredTopic, PlanError> {
    let TopicRestore { topic, name, .. } = request;
    // The topic may just have been deleted through another broker.
    shared.options.controller.refresh().await?;
    let image = shared.options.controller.image();
    if !image.bucket.has_location() {
        return Err(PlanError::NotUpgraded);
    }
    if let Some(own) = [topic, name].into_iter().find(|name| is_internal(name) || *name == SCHEMAS)
    {
        return Err(PlanError::Internal(own.clone()));
    }
    if image.restore_source(name).is_some() {
        return Err(PlanError::UnderWay(name.clone()));
    }
    if image.topic(name).is_some() {
        return Err(PlanError::Exists(name.clone()));
    }
    let mut differences = Vec::new();
    let snapshot = find(shared, request, &mut differences).await?;
    let time = shown_time(snapshot.backup.taken_at);
    let old = snapshot.image.topic(topic);
    let Some(old) =
        old.filter(|old| request.id.as_ref().is_none_or(|id| *id == old.id.to_string()))
    else {
        return Err(PlanError::Absent { topic: described(request), time });
    };
    let original = incarnations::describe(shared, &snapshot, old);
    if original.state == TopicState::Unfinished {
        return Err(PlanError::Unfinished { topic: topic.clone(), time });
    }
    if !snapshot.image.stored_logs.contains_key(&old.id) {
        return Err(PlanError::NoRecords { topic: topic.clone(), time });
    }
    if let Err(cause) = check_objects(shared.bucket(), &snapshot, old.id).await {
        return Err(PlanError::Incomplete { time, cause });
    }
    let saved = match groups::read(shared.bucket(), &snapshot, old).await {
        Ok(saved) => saved,
        Err(cause) if name == topic => return Err(PlanError::NoGroups { time, cause }),
        Err(_) => groups::Saved::default(),
    };
    let mut new = topic_to_restore(&image, shared.environment(), (&snapshot.image, old), name);
    new.configs.retain(|(setting, _)| !request.settings.contains_key(setting));
    new.configs
        .extend(request.settings.clone().into_iter().map(|(name, value)| (name, Some(value))));
    let after = with_restored_topic(&image, shared.environment(), &new)?;
    let comparison = Comparison { shared, request, snapshot: &snapshot, old, after: &after };
    differences.extend(comparison.differences(&saved));

    let mut plan = RestorePlan { original, groups: Vec::new(), queues: Vec::new(), differences };
    let mut restored =
        RestoredTopic { time_ms: snapshot.backup.taken_at.0, ..RestoredTopic::default() };
    if name == topic {
        restored.group_offsets = saved.group_offsets();
        if image.supports_backup_level_2() {
            plan.groups.extend(saved.offsets.keys().cloned());
            plan.queues.extend(saved.queues.into_keys());
        }
    }
    if !request.dry_run {
        let source = format!("{} {}", old.id, snapshot.key);
        match shared.change(TieringChange::RestoreTopic { topic: new.into(), source }).await {
            Err(error) if error.code == ErrorCode::TopicAlreadyExists => {
                return Err(PlanError::Exists(name.clone()));
            }
            created => created?,
        }
        let id = shared.options.controller.image().topic(name).map(|new| new.id);
        restored.id = id.map(|id| id.to_string());
        // A running consumer asks for its offsets at once. The leader stores them again at the end.
        if let Some(id) = id.filter(|_| !plan.groups.is_empty()) {
            let offsets = groups::Saved { offsets: saved.offsets, ..groups::Saved::default() };
            drop(groups::store(shared, id, offsets).await);
        }
    }
    restored.plan = Some(plan);
    Ok(restored)
}

fn described(request: &TopicRestore) -> String {
    match &request.id {
        Some(id) => format!("{} with the ID {id}", request.topic),
        None => request.topic.clone(),
    }
}

/// Adds the later backups that cannot be read to `differences`.
async fn find(
    shared: &Shared,
    request: &TopicRestore,
    differences: &mut Vec<String>,
) -> Result<Snapshot, PlanError> {
    let Some(at) = request.at_ms.map(TimestampMs) else {
        let history = incarnations::list(shared, &request.topic).await?;
        let chosen = choose(request, &history.topics)?;
        let next = history.damaged_ms.range(chosen.last_ms..).next();
        differences.extend(next.map(|time| passed_over(TimestampMs(*time))));
        return Ok(incarnations::read(shared, &chosen.key).await?);
    };
    for entry in incarnations::histories(shared).await?.concat() {
        if entry.taken_at <= at {
            match unless_damaged(incarnations::read(shared, &entry.key).await)? {
                Some(snapshot) => return Ok(snapshot),
                None => *differences = vec![passed_over(entry.taken_at)],
            }
        }
    }
    Err(PlanError::NoBackup(format!("is from {} or earlier", shown_time(at))))
}

fn passed_over(time: TimestampMs) -> String {
    format!("the later backup from {} is lost, and may have had more records", shown_time(time))
}

/// The only topic that fits. An unfinished restore is chosen only to be refused by name.
fn choose<'a>(
    request: &TopicRestore,
    topics: &'a [Incarnation],
) -> Result<&'a Incarnation, PlanError> {
    let mut fitting: Vec<_> = topics.iter().collect();
    fitting.retain(|topic| request.id.as_ref().is_none_or(|id| *id == topic.id));
    let newest = fitting.first().copied();
    fitting.retain(|topic| topic.state != TopicState::Unfinished);
    if fitting.len() <= 1 {
        let chosen = fitting.pop().or(newest);
        return chosen
            .ok_or_else(|| PlanError::NoBackup(format!("has the topic {}", described(request))));
    }
    let mut choices = Vec::new();
    for Incarnation { id, state, records, last_ms, .. } in fitting {
        let fate = match state {
            TopicState::Current => "the current one".to_owned(),
            _ => format!("deleted after {}", shown_time(TimestampMs(*last_ms))),
        };
        choices.push(format!("{id} ({records} records, {fate})"));
    }
    Err(PlanError::Ambiguous { topic: request.topic.clone(), choices })
}

async fn check_objects(
    bucket: &Bucket,
    snapshot: &Snapshot,
    topic: TopicId,
) -> Result<(), StoreError> {
    let lineage = snapshot.image.lineage();
    let own = lineage.iter().map(|cluster| format!("{}/{topic}", layout::logs(cluster)));
    let directories: Vec<String> =
        own.chain([layout::tails(&snapshot.backup.cluster_id)]).collect();
    let mut verifier = Verifier::of_directories(bucket, lineage, &directories).await?;
    verifier.find_refusals().await?;
    snapshot.verify(&mut verifier, move |(id, _)| id == topic).await?;
    verifier.damage.into_iter().next().map_or(Ok(()), |damage| Err(damage.error))
}

#[cfg(test)]
mod tests {
    use TopicState::{Current, Deleted, Unfinished};

    use super::*;

    /// Chooses among topics in these `states`, whose IDs are their positions.
    fn chosen(states: &[TopicState], id: Option<&str>) -> Result<String, PlanError> {
        let mut topics = Vec::new();
        for (position, state) in states.iter().enumerate() {
            topics.push(Incarnation {
                id: position.to_string(),
                state: *state,
                partitions: 1,
                records: 0,
                bytes: 0,
                first_ms: 0,
                last_ms: 0,
                complete_until_ms: None,
                key: String::new(),
            });
        }
        let request = TopicRestore { id: id.map(str::to_owned), ..TopicRestore::default() };
        choose(&request, &topics).map(|topic| topic.id.clone())
    }

    #[test]
    fn a_topic_is_chosen_only_if_no_other_complete_one_fits() {
        assert_eq!(chosen(&[Unfinished, Deleted], None).unwrap(), "1");
        assert_eq!(chosen(&[Current, Deleted], Some("1")).unwrap(), "1");
        assert!(matches!(chosen(&[Current, Deleted], None), Err(PlanError::Ambiguous { .. })));
        assert!(matches!(chosen(&[Deleted], Some("7")), Err(PlanError::NoBackup(_))));
    }
}
