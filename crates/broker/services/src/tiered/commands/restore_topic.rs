//! `gofka topic restore`: finds a backup that has the topic, checks its objects, and creates the
//! new topic. The leaders then fill it (`fill.rs`).

use std::sync::Arc;

use gofka_core::coordinator::{StateMachine, replay_batch};
use gofka_core::ids::{Offset, PartitionIndex, TopicId, TopicName};
use gofka_core::record::split;
use gofka_core::time::TimestampMs;
use gofka_core::topic_name::{CONSUMER_OFFSETS, SCHEMAS, is_internal};
use gofka_groups::group::{GroupSettings, Shard};
use gofka_raft::TieringChange;
use gofka_raft::decisions::topic_to_restore;
use gofka_tiered::history::unless_damaged;
use gofka_tiered::layout::{self, PartitionId};
use gofka_tiered::verify::Verifier;
use gofka_tiered::{Bucket, StoreError};
use gofka_wire::storage::{GroupOffset, RestoredTopic};

use super::history_of;
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::{Snapshot, shown_time};

/// Restores `topic` as `name`, from the last backup up to `at_ms` or else the last one that has it.
pub(super) async fn restore(
    shared: &Shared,
    topic: &str,
    at_ms: Option<i64>,
    name: &str,
) -> Result<RestoredTopic, String> {
    let image = shared.options.controller.image();
    if !image.bucket.has_location() {
        return Err("all nodes must run release 0.4.0 or later".to_owned());
    }
    if let Some(own) = [topic, name].into_iter().find(|it| is_internal(it) || *it == SCHEMAS) {
        return Err(format!(
            "{own} is one of the cluster's own topics. Only gofka restore restores it"
        ));
    }
    if image.topic(name).is_some() {
        return Err(format!("the topic {name} exists, and is never overwritten. Pass --as NEW"));
    }
    let snapshot = find(shared, &image.cluster_id, topic, at_ms.map(TimestampMs)).await?;
    let old = snapshot.image.topic(topic).expect("the backup was chosen for it");
    let time = shown_time(snapshot.backup.taken_at);
    if !snapshot.image.stored_logs.contains_key(&old.id) {
        return Err(format!(
            "the backup from {time} has no records of {topic}, which was neither tiered nor \
             compacted"
        ));
    }
    check_objects(shared.bucket(), &snapshot, old.id).await.map_err(|error| {
        format!(
            "the backup from {time} is incomplete: {error}. Choose an earlier one with --at TIME"
        )
    })?;
    let mut restored =
        RestoredTopic { time_ms: snapshot.backup.taken_at.0, ..RestoredTopic::default() };
    if name == topic {
        restored.group_offsets = group_offsets(shared.bucket(), &snapshot, &old.name).await?;
        for it in &mut restored.group_offsets {
            it.offset = it.offset.min(snapshot.end((old.id, PartitionIndex(it.partition))).0);
        }
    }
    let topic = topic_to_restore(&image, shared.environment(), (&snapshot.image, old), name).into();
    let source = format!("{} {}", old.id, snapshot.key);
    let created = shared.change(TieringChange::RestoreTopic { topic, source }).await;
    created.map(|()| restored).map_err(|error| error.to_string())
}

async fn find(
    shared: &Shared,
    cluster: &str,
    topic: &str,
    at: Option<TimestampMs>,
) -> Result<Snapshot, String> {
    let entries = history_of(shared, cluster).await?;
    for entry in entries.iter().filter(|entry| at.is_none_or(|at| entry.taken_at <= at)) {
        let read = unless_damaged(Snapshot::read(shared.bucket(), cluster, &entry.key).await);
        match read.map_err(|error| error.to_string())? {
            Some(snapshot) if snapshot.image.topic(topic).is_some() => return Ok(snapshot),
            Some(_) if at.is_some() => {
                let time = shown_time(entry.taken_at);
                return Err(format!(
                    "the backup from {time} has no topic {topic}. Choose another time"
                ));
            }
            Some(_) | None => {}
        }
    }
    let what = at.map_or_else(
        || format!("has the topic {topic}"),
        |at| format!("is from {} or earlier", shown_time(at)),
    );
    Err(format!(
        "no backup {what}. gofka storage backups lists them, and remote.backup.retention.ms \
         limits their age"
    ))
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
    snapshot.verify(&mut verifier, move |(id, _)| id == topic).await?;
    verifier.damage.into_iter().next().map_or(Ok(()), |damage| Err(damage.error))
}

/// The offsets that consumer groups had committed for `topic`. Its deletion has removed them.
async fn group_offsets(
    bucket: &Bucket,
    snapshot: &Snapshot,
    topic: &TopicName,
) -> Result<Vec<GroupOffset>, String> {
    let Some(offsets) = snapshot.image.topic(CONSUMER_OFFSETS) else { return Ok(Vec::new()) };
    let mut found = Vec::new();
    for index in (0..).map(PartitionIndex).take(offsets.partitions.len()) {
        let shard = replay(bucket, snapshot, (offsets.id, index)).await;
        let shard = shard.map_err(|why| format!("cannot read the offsets of groups: {why}"))?;
        for (group, stored) in shard.durable().groups() {
            found.extend(stored.offsets.get(topic).into_iter().flatten().map(|(partition, it)| {
                GroupOffset {
                    group: group.to_string(),
                    partition: partition.0,
                    offset: it.committed.offset.0,
                }
            }));
        }
    }
    Ok(found)
}

async fn replay(
    bucket: &Bucket,
    snapshot: &Snapshot,
    partition: PartitionId,
) -> Result<Shard, String> {
    let mut shard = Shard::new(Arc::new(GroupSettings::default()));
    let mut from = snapshot.image.stored_log(partition).map_or(Offset::ZERO, |stored| stored.start);
    loop {
        let blocks = snapshot.blocks(bucket, partition, from).await.map_err(|it| it.to_string())?;
        if blocks.is_empty() {
            return Ok(shard);
        }
        for block in blocks {
            let batches = split(block.bytes).map_err(|error| error.to_string())?;
            for batch in batches.iter().filter(|batch| batch.header.last_offset() >= from) {
                replay_batch(&mut shard, batch, |_, _| {}).map_err(|error| error.to_string())?;
            }
            from = block.offsets.end;
        }
    }
}
