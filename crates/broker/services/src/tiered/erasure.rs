//! Gets deleted records out of shared objects.
//!
//! A shared object stays in the store while the tail of any partition uses it. So the keeper
//! compares each backup with the one before. If records were deleted in between, the next backup
//! writes the tails again whose objects may have them. That happens at most once in
//! `remote.storage.delete.delay.ms`, because some applications delete records all the time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_core::time::MonotonicMs;
use gofka_core::topic_name::is_internal;
use gofka_tiered::layout::PartitionId;
use gofka_tiered::tail::{Slice, Tail};

use super::snapshot::Snapshot;

/// Which shared objects to replace. They are identified by the metadata offsets of their backups.
#[derive(Debug, Default)]
pub(super) struct Erasure {
    compared: Option<Arc<Snapshot>>,
    /// The objects up to this offset may have deleted records.
    deleted_up_to: Option<Offset>,
    /// The next backup replaces the objects up to this offset.
    expired_up_to: Option<Offset>,
    expired_at: Option<MonotonicMs>,
    /// Whether that is a reason for a backup.
    is_due: bool,
}

impl Erasure {
    /// Whether a backup has to follow `latest` even if nothing changes.
    pub(super) fn needs_backup(
        &mut self,
        latest: &Arc<Snapshot>,
        now: MonotonicMs,
        pause: Duration,
    ) -> bool {
        let Some(cut) = &latest.backup.cut else { return false };
        match self.compared.replace(latest.clone()) {
            Some(old) if old.key == latest.key => {}
            Some(old) if cut.previous.as_ref() == Some(&old.key) => {
                self.is_due = false;
                self.deleted_up_to = self.deleted_up_to.max(last_affected(&old, latest));
            }
            // The previous keeper may have been waiting. A restart alone causes no backup.
            _ => self.expired_up_to = Some(latest.backup.metadata_offset.plus(-1)),
        }
        let mut slices = cut.tails.values().flat_map(|tail| &tail.slices);
        if slices.any(|slice| is_up_to(slice, self.deleted_up_to)) {
            self.expire_after_pause(now, pause);
        }
        self.is_due
    }

    fn expire_after_pause(&mut self, now: MonotonicMs, pause: Duration) {
        if self.expired_at.is_none_or(|at| now.since(at) >= pause) {
            self.expired_up_to = self.expired_up_to.max(self.deleted_up_to.take());
            self.expired_at = Some(now);
            self.is_due = true;
        }
    }

    /// Marks the slices that their leaders have to write again.
    pub(super) fn mark(&self, tails: &mut BTreeMap<PartitionId, Tail>) {
        for slice in tails.values_mut().flat_map(|tail| &mut tail.slices) {
            if is_up_to(slice, self.expired_up_to) {
                slice.expire();
            }
        }
    }
}

fn is_up_to(slice: &Slice, limit: Option<Offset>) -> bool {
    limit.is_some_and(|limit| slice.extent.id.planned_at <= limit)
}

/// The offset of the last shared object that may have records which `old` has and `new` lacks.
fn last_affected(old: &Snapshot, new: &Snapshot) -> Option<Offset> {
    let mut last = None;
    for (id, before) in old.image.all_stored_logs() {
        let name = old.image.topic_names.get(&id.0);
        if old.end(id) <= before.start || name.is_some_and(|name| is_internal(name.as_str())) {
            continue;
        }
        let all = old.backup.metadata_offset;
        last = last.max(match new.image.stored_log(id) {
            Some(after) => last_affected_by(before, after, all),
            None => Some(all),
        });
    }
    last
}

/// The same for one partition. `all` is the offset of the newest shared object.
fn last_affected_by(before: &StoredLog, after: &StoredLog, all: Offset) -> Option<Offset> {
    let is_compacted = before.kind == StoredKind::Backup && before.oldest != after.oldest;
    if is_compacted || before.kind != after.kind {
        return Some(all);
    }
    if after.start <= before.start {
        return None;
    }
    // No tail gets a record that is already in an object of its partition.
    let objects = before.extents.iter().chain(&before.oldest).chain(&after.oldest);
    let later = objects.filter(|extent| extent.end >= after.start);
    Some(later.map(|extent| extent.id.planned_at).fold(all, Offset::min))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_deletion_applies_at_once_and_the_next_after_the_pause() {
        let mut erasure = Erasure::default();
        for (now, deleted, expired) in [(0, 1, 1), (999, 2, 1), (1_000, 3, 3), (1_001, 4, 3)] {
            erasure.deleted_up_to = Some(Offset(deleted));
            erasure.expire_after_pause(MonotonicMs(now), Duration::from_secs(1));
            assert_eq!(erasure.expired_up_to, Some(Offset(expired)), "{now}");
        }
    }
}
