//! Reads what the groups of a topic had consumed from a backup, and gives it to the restored topic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::coordinator::{StateMachine, replay_batch};
use gofka_core::error::ApiError;
use gofka_core::ids::{Offset, PartitionIndex, TopicId};
use gofka_core::record::split;
use gofka_core::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use gofka_groups::group::{self, GroupId, GroupSettings, TopicIdPartition};
use gofka_groups::share::{self, CoordinatorSettings, Operation, ShareKey, ShareState};
use gofka_raft::TopicImage;
use gofka_tiered::layout::PartitionId;
use gofka_tiered::{Bucket, StoreError};
use gofka_wire::storage::GroupOffset;

use super::error::FillError;
use super::incarnations::partitions;
use crate::tiered::backup::{BackupRequest, ask_all};
use crate::tiered::restored_groups::RestoredGroup;
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::Snapshot;

const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// The state batches of one write, which has to fit into a record.
const BATCHES_AT_ONCE: usize = 500;

/// By group. Nothing lies past the end of the restored records.
#[derive(Default)]
pub(super) struct Saved {
    /// Partition, offset and metadata.
    pub(super) offsets: BTreeMap<String, Vec<(PartitionIndex, Offset, String)>>,
    pub(super) queues: BTreeMap<String, Vec<(PartitionIndex, ShareState)>>,
    /// The consumer groups that had read past that end.
    pub(super) lowered: BTreeSet<String>,
}

impl Saved {
    pub(super) fn group_offsets(&self) -> Vec<GroupOffset> {
        let mut all = Vec::new();
        for (group, offsets) in &self.offsets {
            for (partition, offset, _) in offsets {
                all.push(GroupOffset {
                    group: group.clone(),
                    partition: partition.0,
                    offset: offset.0,
                });
            }
        }
        all
    }
}

pub(super) async fn read(
    bucket: &Bucket,
    snapshot: &Snapshot,
    topic: &TopicImage,
) -> Result<Saved, StoreError> {
    let mut saved = Saved::default();
    for partition in partitions_of(snapshot, CONSUMER_OFFSETS) {
        let shard: group::Shard =
            replay(bucket, snapshot, partition, GroupSettings::default()).await?;
        for (group, stored) in shard.durable().groups() {
            for (index, stored) in stored.offsets.get(&topic.name).into_iter().flatten() {
                let committed = &stored.committed;
                // The offsets of an earlier topic of this name outlast it for a moment.
                if [topic.id, TopicId::NONE].contains(&committed.topic_id) {
                    let offset = committed.offset.min(snapshot.end((topic.id, *index)));
                    saved.lowered.extend((offset < committed.offset).then(|| group.to_string()));
                    let offsets = saved.offsets.entry(group.to_string()).or_default();
                    offsets.push((*index, offset, committed.metadata.clone()));
                }
            }
        }
    }
    for partition in partitions_of(snapshot, SHARE_GROUP_STATE) {
        let settings = CoordinatorSettings {
            updates_per_snapshot: 0,
            snapshot_age_max_ms: 0,
            record_bytes_max: 0,
        };
        let shard: share::Shard = replay(bucket, snapshot, partition, settings).await?;
        for (key, state) in shard.states_of(topic.id, &|index| snapshot.end((topic.id, index))) {
            saved
                .queues
                .entry(key.group.to_string())
                .or_default()
                .push((key.partition.index, state));
        }
    }
    Ok(saved)
}

fn partitions_of(snapshot: &Snapshot, topic: &str) -> Vec<PartitionId> {
    snapshot.image.topic(topic).map(|topic| partitions(topic).collect()).unwrap_or_default()
}

async fn replay<M: StateMachine>(
    bucket: &Bucket,
    snapshot: &Snapshot,
    partition: PartitionId,
    settings: M::Settings,
) -> Result<M, StoreError> {
    let corrupt = |why: String| StoreError::corrupt(&snapshot.key, format!("{}: {why}", M::TOPIC));
    let mut shard = M::new(Arc::new(settings));
    let mut from = snapshot.image.stored_log(partition).map_or(Offset::ZERO, |stored| stored.start);
    loop {
        let blocks = snapshot.blocks(bucket, partition, from).await?;
        if blocks.is_empty() {
            return Ok(shard);
        }
        for block in blocks {
            let batches = split(block.bytes).map_err(|error| corrupt(error.to_string()))?;
            for batch in batches.iter().filter(|batch| batch.header.last_offset() >= from) {
                replay_batch(&mut shard, batch, |_, _| {})
                    .map_err(|error| corrupt(error.to_string()))?;
            }
            from = block.offsets.end;
        }
    }
}

/// Gives the groups their state for the new `topic`. Nobody consumes that topic yet, so this can be
/// repeated. Returns the groups that have refused.
pub(super) async fn store(
    shared: &Arc<Shared>,
    topic: TopicId,
    saved: Saved,
) -> Result<Vec<String>, FillError> {
    let mut refused = Vec::new();
    for (group, offsets) in saved.offsets {
        if !send(shared, RestoredGroup { group: group.clone(), is_share: false, topic, offsets })
            .await?
        {
            refused.push(group);
        }
    }
    for (group, states) in saved.queues {
        let offsets =
            states.iter().map(|(index, state)| (*index, state.start, String::new())).collect();
        if !send(shared, RestoredGroup { group: group.clone(), is_share: true, topic, offsets })
            .await?
        {
            refused.push(group);
            continue;
        }
        for (index, state) in states {
            let key = ShareKey {
                group: GroupId::new(&group),
                partition: TopicIdPartition { topic, index },
            };
            let written = write_jobs(shared, &key, &state).await;
            written
                .map_err(|why| FillError::Group { group: group.clone(), why: why.to_string() })?;
        }
    }
    Ok(refused)
}

/// Returns whether the group has taken the offsets.
async fn send(shared: &Arc<Shared>, restored: RestoredGroup) -> Result<bool, FillError> {
    let failed = |why| FillError::Group { group: restored.group.clone(), why };
    let node = shared
        .options
        .groups
        .find(&restored.group)
        .await
        .map_err(|code| failed(code.to_string()))?;
    let mut replies =
        ask_all(shared, &[node], REQUEST_LIMIT, |_| BackupRequest::RestoreGroup(restored.clone()))
            .await;
    let reply = replies.remove(&node).expect("each node has an entry");
    Ok(reply.map_err(failed)?.is_true)
}

/// Writes which jobs after the start offset are finished, delayed, or were delivered before.
async fn write_jobs(shared: &Shared, key: &ShareKey, saved: &ShareState) -> Result<(), ApiError> {
    let shares = &shared.options.shares;
    let ShareState { state_epoch, leader_epoch, .. } = shares.ask(key, &Operation::Summary).await?;
    // The empty write stores the counts of a state without batches.
    for batches in saved.batches.chunks(BATCHES_AT_ONCE).chain([&[][..]]) {
        let change = ShareState { state_epoch, leader_epoch, batches: batches.to_vec(), ..*saved };
        shares.ask(key, &Operation::Write(change)).await?;
    }
    Ok(())
}
