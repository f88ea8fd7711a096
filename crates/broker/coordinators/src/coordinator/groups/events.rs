//! Reports group events to the log and the metrics.

use gofka_core::time::TimestampMs;
use gofka_groups::group::{Event, Generation, GroupId, RebalanceReason};
use gofka_node::log;

use super::Watch;
use super::recorder::Change;

/// Counts, logs and remembers; on the thread that made it happen.
pub(super) fn report(watch: &Watch, now: TimestampMs, events: Vec<Event>) {
    let Watch { metrics, consumers, recorder, .. } = watch;
    let note = |group: &GroupId, generation: Generation, reason, detail| {
        let change = Change::new(now, generation, reason, detail);
        recorder.note(group, change);
    };
    let begins = events.iter().any(|event| matches!(event, Event::Rebalance { .. }));
    for event in events {
        if !matches!(event, Event::OffsetsCommitted(_) | Event::OffsetsExpired(_)) {
            consumers.changed();
        }
        match event {
            Event::Rebalance { group, generation, reason, detail } => {
                let reason = reason.label();
                log::info!(%group, %generation, reason, detail, "group is rebalancing");
                metrics.rebalanced(group.as_str(), reason);
                note(&group, generation, reason, detail);
            }
            Event::Joined { group, generation, members } => {
                log::info!(%group, %generation, members, "group started a new generation");
            }
            Event::Assigned { group, epoch, assignor, moved, moves } => {
                log::info!(
                    %group, %epoch, assignor, moved,
                    "group has a new target assignment"
                );
                recorder.note_moves(&group, moved, &moves);
            }
            Event::MemberRemoved { group, member, reason, detail } => {
                let reason = reason.label();
                log::info!(%group, %member, reason, detail, "member left the group");
                if !begins {
                    let detail = format!("{member} {detail}").trim().to_owned();
                    let change = Change::new(now, Generation(0), reason, detail);
                    recorder.note_more(&group, change);
                }
            }
            Event::Moved { group, generation, members } => {
                let reason = "coordinator_moved";
                metrics.rebalanced(group.as_str(), reason);
                note(
                    &group,
                    generation,
                    reason,
                    format!("{members} members continue with the new coordinator"),
                );
            }
            Event::Replaced { group, generation, detail } => {
                let reason = RebalanceReason::StaticMemberReplaced.label();
                log::info!(%group, %generation, detail, "a static member was replaced");
                metrics.rebalanced(group.as_str(), reason);
                note(&group, generation, reason, detail);
            }
            Event::ShareState { .. } => {}
            Event::GroupRemoved(group) => {
                metrics.remove_group(group.as_str());
                recorder.forget(&group);
                log::info!(%group, "group removed");
            }
            Event::OffsetsCommitted(count) => {
                metrics.offset_commits.inc_by(count as u64);
            }
            Event::OffsetsExpired(count) => {
                log::info!(count, "offsets expired");
            }
        }
    }
}
