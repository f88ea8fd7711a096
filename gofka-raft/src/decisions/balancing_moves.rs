//! Starts, completes and reverts the balancer's moves.
//!
//! A broker has planned them on metadata that may be out of date, so each one is checked again.

use gofka_core::ids::TopicPartition;

use super::partition_change::{Election, Revision, Rules};
use super::{Draft, Environment, leaders, reassignments, replication};
use crate::image::{BalancerState, ConfigResource, MetadataImage, PartitionId, PartitionImage};
use crate::request_types::BalancerMove;

/// The most leaders that change at the end of a run. The periodic check elects the others.
const ELECTED_MAX: usize = 10_000;

/// Starts those of `moves` that still fit. Returns how many have started.
pub(super) fn start(
    draft: &mut Draft,
    environment: Environment<'_>,
    state: &mut BalancerState,
    moves: &[BalancerMove],
    limit: usize,
) -> usize {
    if moves.is_empty() || is_growing(&draft.image, environment, state) {
        return 0;
    }
    let (mut started, mut copying) = (0, copying(&draft.image, state).count());
    for one in moves {
        if state.moving.contains(&one.partition) && is_reversal(&draft.image, one) {
            revert_one(draft, environment, one.partition);
            started += 1;
            continue;
        }
        let copies = one.added().next().is_some();
        if (copies && copying >= limit) || !fits(&draft.image, one) {
            continue;
        }
        revise(draft, environment, one.partition, |revision, now| {
            reassignments::move_to(revision, now, &one.to);
            if !copies {
                revision.election = Election::Preferred;
            }
            true
        });
        if copies {
            state.moving.insert(one.partition);
            copying += 1;
        }
        started += 1;
    }
    state.is_running |= started > 0;
    started
}

/// The balancer's moves that are copying. A move that waits for a node holds up no other.
pub(crate) fn copying(
    image: &MetadataImage,
    state: &BalancerState,
) -> impl Iterator<Item = PartitionId> {
    let moving = state.moving.iter().copied();
    moving.filter(|id| image.partition_by_id(*id).is_some_and(|now| image.is_copying(now)))
}

/// Whether the controller is about to add replicas, which a plan cannot know of. Draining does not
/// wait for that, because those replicas avoid a draining node anyway.
fn is_growing(image: &MetadataImage, environment: Environment<'_>, state: &BalancerState) -> bool {
    state.draining.is_empty()
        && !replication::raise_replication(image, environment, usize::MAX).records.is_empty()
}

/// Whether `one` leads back to the replicas from before the move that is in progress.
fn is_reversal(image: &MetadataImage, one: &BalancerMove) -> bool {
    image.partition_by_id(one.partition).is_some_and(|now| {
        !now.adding.is_empty() && now.original_replicas().eq(one.to.iter().copied())
    })
}

fn fits(image: &MetadataImage, one: &BalancerMove) -> bool {
    let Some(now) = image.partition_by_id(one.partition) else { return false };
    let (topic, index) = one.partition;
    let manual = image.configs_of(&ConfigResource::manual_partitions(topic));
    let mut removed = one.from.iter().filter(|node| !one.to.contains(node));
    now.leader.is_some()
        && now.target_replicas().eq(one.from.iter().copied())
        && one.added().all(|node| image.is_live(node) && !image.is_draining(node))
        && (!manual.contains_key(&index.to_string()) || removed.any(|it| image.is_draining(*it)))
}

/// Whether a move of the balancer has ended, or keeps a node from draining because its target is
/// down. The next plan then finds another target.
pub(crate) fn is_over(image: &MetadataImage, id: PartitionId) -> bool {
    image.partition_by_id(id).is_none_or(|now| {
        let is_stuck = now.removing.iter().any(|node| image.is_draining(*node))
            && now.adding.iter().any(|node| !image.is_live(*node));
        !now.is_reassigning() || is_stuck
    })
}

/// Forgets the moves that are over. Elects the preferred leader where one has finished.
pub(super) fn complete(draft: &mut Draft, environment: Environment<'_>, state: &mut BalancerState) {
    state.moving.retain(|id| {
        let is_over = is_over(&draft.image, *id);
        if is_over {
            revert_one(draft, environment, *id);
            revise(draft, environment, *id, |revision, now| {
                revision.election = Election::Preferred;
                now.leader.is_some()
            });
        }
        !is_over
    });
}

/// Ends the run, unless there is more to come.
pub(super) fn finish(
    draft: &mut Draft,
    environment: Environment<'_>,
    state: &mut BalancerState,
    elects: bool,
) {
    if !state.moving.is_empty() || is_growing(&draft.image, environment, state) {
        return;
    }
    if elects {
        draft.add(leaders::balance_leaders(&draft.image, environment, ELECTED_MAX).records);
    }
    (state.is_running, state.is_requested) = (false, false);
}

/// Reverts the moves in progress.
pub(super) fn revert(draft: &mut Draft, environment: Environment<'_>, state: &mut BalancerState) {
    for id in std::mem::take(&mut state.moving) {
        revert_one(draft, environment, id);
    }
}

/// Reverts a move that is in progress, unless too few of its old replicas are in sync.
fn revert_one(draft: &mut Draft, environment: Environment<'_>, id: PartitionId) {
    let Some(topic) = draft.image.topic_by_id(id.0) else { return };
    let name = TopicPartition { topic: topic.name.clone(), partition: id.1 };
    revise(draft, environment, id, |revision, now| {
        reassignments::call_off(revision, now, &name, false).is_ok()
            && !revision.falls_below_min_insync()
    });
}

/// Changes one partition, if `change` returns true.
fn revise(
    draft: &mut Draft,
    environment: Environment<'_>,
    id: PartitionId,
    change: impl FnOnce(&mut Revision<'_>, &PartitionImage) -> bool,
) {
    let image = &draft.image;
    let Some((topic, now)) = image.topic_by_id(id.0).zip(image.partition_by_id(id)) else { return };
    let rules = Rules::of(image, environment, topic.name.as_str());
    let mut revision = rules.revise(now);
    if change(&mut revision, now) {
        let record = revision.record(id.0, id.1);
        draft.add_changes(environment, record.into_iter().collect());
    }
}
