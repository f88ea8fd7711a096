//! One share partition at its coordinator: the last snapshot with the updates since, and the
//! records that write it as a new snapshot.
//!
//! **Invariant:** the parts of a large snapshot only repeat what the log already has, and replace
//! the previous snapshot only with their last part. A failover between two parts loses nothing.

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::time::TimestampMs;

use crate::share::packed::{PACKED_BYTES_MAX, pack, unpack};
use crate::share::record::bytes_of;
use crate::share::state::PAGE_BATCHES;
use crate::share::stored_batches::StoredBatches;
use crate::share::{Progress, ShareKey, ShareRecord, ShareState, Snapshot, SnapshotPart, Update};

/// The most batches that are unpacked at once. A larger state is read and written in pieces.
const UNPACKED_MAX: usize = 100_000;

/// The stored state of one share partition.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The last snapshot, with the updates since, but without its batches.
    pub(super) snapshot: Snapshot,
    pub(super) batches: StoredBatches,
    /// Where that snapshot begins in the log.
    pub(super) at: Offset,
    pub(super) updates: u32,
    /// The highest leader epoch seen, including in earlier state epochs.
    pub(super) fence: LeaderEpoch,
    /// Where the latest snapshot in parts begins, whether or not its last part follows.
    parts_at: Offset,
    /// False during a load, until the last part of the first snapshot has been replayed.
    pub(super) is_whole: bool,
}

impl Entry {
    /// The entry that replaces `before` when the snapshot at `at` is replayed.
    pub(super) fn new(at: Offset, mut snapshot: Snapshot, before: Option<&Self>) -> Self {
        let fence = before.map(|entry| entry.fence).unwrap_or_default();
        let fence = fence.max(snapshot.state.leader_epoch);
        let mut batches = StoredBatches::default();
        batches.apply(&std::mem::take(&mut snapshot.state.batches), snapshot.state.start);
        Self { snapshot, batches, at, updates: 0, fence, parts_at: at, is_whole: true }
    }

    /// The state without its batches.
    pub(super) fn summary(&self) -> ShareState {
        ShareState { batches: Vec::new(), ..self.snapshot.state }
    }

    /// The whole state; `None` if it is too large to unpack at once.
    pub(super) fn state(&self) -> Option<ShareState> {
        let batches = (self.batches.count() <= UNPACKED_MAX).then(|| self.batches.to_vec())?;
        Some(ShareState { batches, ..self.snapshot.state })
    }

    /// The state with one page of the batches that end at or after `from`.
    pub(super) fn page(&self, from: Offset) -> ShareState {
        let batches = self.batches.iter_from(from).take(PAGE_BATCHES).collect();
        ShareState { batches, ..self.snapshot.state }
    }

    /// `None` until there is a start offset. This takes time in proportion to the state's size.
    pub(super) fn progress(&self, now: TimestampMs) -> Option<Progress> {
        let mut progress = self.summary().progress(now)?;
        progress.add(self.batches.iter_from(Offset::ZERO), now);
        Some(progress)
    }

    pub(super) fn apply(&mut self, update: &Update) {
        let state = &mut self.snapshot.state;
        if update.start != Offset::NONE {
            state.start = update.start;
        }
        if update.leader_epoch != LeaderEpoch::NONE {
            state.leader_epoch = update.leader_epoch;
        }
        (state.complete, state.given_up) = (update.complete, update.given_up);
        self.batches.apply(&update.batches, state.start);
        self.fence = self.fence.max(update.leader_epoch);
        self.updates = self.updates.saturating_add(1);
    }

    /// Replays the part at `at`. An entry that is whole has the part's batches already.
    pub(super) fn apply_part(&mut self, at: Offset, part: SnapshotPart) {
        if part.index == 0 {
            self.parts_at = at;
        }
        if !self.is_whole {
            let batches = unpack(&part.packed).expect("a part is checked when it is decoded");
            self.batches.apply(&batches, part.snapshot.state.start);
        }
        if part.index.saturating_add(1) == part.parts {
            (self.snapshot, self.at) = (part.snapshot, self.parts_at);
            (self.updates, self.is_whole) = (0, true);
        }
    }

    /// The records of a new snapshot, each with at most `room` bytes of batches.
    pub(super) fn copy(&self, key: &ShareKey, room: usize, now: TimestampMs) -> Vec<ShareRecord> {
        let epoch = self.snapshot.epoch.wrapping_add(1);
        let snapshot = |state| Snapshot { epoch, written: now, state, ..self.snapshot };
        if let Some(state) = self.state().filter(|state| bytes_of(&state.batches) <= room) {
            return vec![ShareRecord::Snapshot(key.clone(), Some(snapshot(state)))];
        }
        let size = (room / PACKED_BYTES_MAX).clamp(1, PAGE_BATCHES);
        let parts = self.batches.count().div_ceil(size) as i32;
        let mut batches = self.batches.iter_from(Offset::ZERO);
        let part = |index| {
            let packed = pack(&batches.by_ref().take(size).collect::<Vec<_>>()).into();
            let snapshot = snapshot(self.summary());
            ShareRecord::Part(key.clone(), SnapshotPart { snapshot, index, parts, packed })
        };
        (0..parts).map(part).collect()
    }
}
