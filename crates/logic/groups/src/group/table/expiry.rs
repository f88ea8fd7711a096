//! Expiry of offsets and of groups that have nothing left (KIP-211).
//!
//! Called by `Shard::handle` for the coordinator's periodic check. Retention uses the wall clock,
//! as commit timestamps do.

use gofka_core::time::{Now, TimestampMs};

use super::GroupTable;
use super::any_group::AnyGroup;
use super::copied_offsets::is_copied;
use super::offsets::tombstone;
use crate::group::classic::{ClassicGroup, ClassicState};
use crate::group::durable::StoredOffset;
use crate::group::types::effects::Effects;
use crate::group::types::ids::GroupId;

/// When an offset's retention period starts.
#[derive(Clone, Copy)]
enum RetentionFrom {
    /// From its commit.
    Commit,
    /// From when the group lost its last member.
    Empty(TimestampMs),
    /// From the later of the two.
    CommitOrEmpty(TimestampMs),
}

impl GroupTable {
    /// Writes the tombstones of expired offsets. Returns their number, and the groups that have
    /// nothing left.
    pub(in crate::group) fn expire_offsets(
        &self,
        now: Now,
        step: &mut Effects,
    ) -> (usize, Vec<GroupId>) {
        let mut unused = Vec::new();
        let mut expired = 0;
        for (id, group) in self.all_groups() {
            let (gone, all) = self.expire_group(now.wall, id, group, step);
            expired += gone;
            if all && group.is_idle() && !self.durable.has_any_pending(id) {
                unused.push(id.clone());
            }
        }
        (expired, unused)
    }

    /// Returns how many offsets of the group expire, and whether none is left.
    fn expire_group(
        &self,
        now: TimestampMs,
        id: &GroupId,
        group: AnyGroup<'_>,
        step: &mut Effects,
    ) -> (usize, bool) {
        let Some(durable) = self.durable.group(id) else { return (0, true) };
        if durable.offsets.is_empty() {
            return (0, true);
        }
        let Some(from) = retention_from(group) else { return (0, false) };
        let mut expired = 0;
        let mut all = true;
        for (topic, partitions) in &durable.offsets {
            let subscribed = group.is_subscribed(topic);
            for (partition, stored) in partitions {
                let keep = subscribed
                    || !is_expired(stored, from, now, self.settings.offsets_retention_ms)
                    || self.durable.has_pending(id, topic, *partition);
                if keep {
                    all = false;
                } else {
                    step.records.push(tombstone(id, topic, *partition));
                    expired += 1;
                }
            }
        }
        (expired, all)
    }
}

/// `None` while the group's offsets do not expire at all.
fn retention_from(group: AnyGroup<'_>) -> Option<RetentionFrom> {
    match group {
        AnyGroup::Classic(group) => classic_retention_from(group),
        AnyGroup::Share(_) => None,
        AnyGroup::Consumer(group) => {
            Some(group.empty_since().map_or(RetentionFrom::Commit, RetentionFrom::CommitOrEmpty))
        }
        AnyGroup::Streams(group) => {
            Some(group.empty_since().map_or(RetentionFrom::Commit, RetentionFrom::CommitOrEmpty))
        }
    }
}

fn classic_retention_from(group: &ClassicGroup) -> Option<RetentionFrom> {
    if group.protocol_type().is_none() {
        return Some(RetentionFrom::Commit);
    }
    match group.state() {
        ClassicState::Empty if group.state_since() == TimestampMs::NONE => {
            Some(RetentionFrom::Commit)
        }
        ClassicState::Empty => Some(RetentionFrom::Empty(group.state_since())),
        // In an active group, only the offsets of unsubscribed topics expire.
        ClassicState::Stable if group.is_consumer() && group.knows_subscriptions() => {
            Some(RetentionFrom::Commit)
        }
        _ => None,
    }
}

fn is_expired(stored: &StoredOffset, from: RetentionFrom, now: TimestampMs, kept_ms: i64) -> bool {
    if let Some(expires_at) = stored.committed.expires_at {
        return now >= expires_at;
    }
    let base = match from {
        RetentionFrom::Commit => stored.committed.committed_at,
        RetentionFrom::Empty(since) if !is_copied(&stored.committed) => since,
        RetentionFrom::Empty(since) | RetentionFrom::CommitOrEmpty(since) => {
            since.max(stored.committed.committed_at)
        }
    };
    now.0.saturating_sub(base.0) >= kept_ms
}
