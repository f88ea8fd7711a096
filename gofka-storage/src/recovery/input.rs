//! What the checkpoints, the markers and the metadata say about a log before it is opened.

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::time::TimestampMs;

use crate::manifest::{ListedSegment, NewSegment};

/// What is known of a log before its files are opened.
#[expect(clippy::struct_excessive_bools, reason = "independent facts from different files")]
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecoveryInput<'a> {
    /// It was closed properly.
    pub(crate) clean: bool,
    /// The stored recovery points have it.
    pub(crate) is_checkpointed: bool,
    /// Their file is missing or corrupt.
    pub(crate) lacks_recovery_points: bool,
    /// It is open and has just written its manifest, so its file of leader epochs may be older.
    pub(crate) is_open: bool,
    /// The last process in its directory wrote manifests.
    pub(crate) expects_manifest: bool,
    /// Everything below was on the disk.
    pub(crate) recovery_point: Offset,
    /// Its segments up to that offset, by the list of its log directory.
    pub(crate) listed: &'a [ListedSegment],
    /// That list says that it needed no manifest.
    pub(crate) is_listed_as_simple: bool,
    /// Its segments from that offset on, oldest entry first.
    pub(crate) new_segments: &'a [NewSegment],
    /// The newest such entry for an offset is right.
    pub(crate) knows_new_segments: bool,
    /// The last process in its directory has lost no write.
    pub(crate) keeps_page_cache: bool,
    /// Log start offset as it was checkpointed.
    pub(crate) start: Offset,
    /// It may have holes, whatever it is set to now.
    pub(crate) compacted: bool,
    /// They are all below the recovery point: others are losses.
    pub(crate) holes_are_synced: bool,
    /// The newest leader epoch, if it is known.
    pub(crate) newest_epoch: Option<LeaderEpoch>,
    pub(crate) now: TimestampMs,
}

impl RecoveryInput<'_> {
    /// Whether only its last write can be incomplete. That is unknown for a log that an operator
    /// has put here.
    pub(crate) const fn has_all_writes(&self) -> bool {
        self.keeps_page_cache
            && self.knows_new_segments
            && (self.is_checkpointed || !self.new_segments.is_empty())
    }

    /// Nothing is known.
    pub(crate) const UNKNOWN: Self = Self {
        clean: false,
        is_checkpointed: false,
        lacks_recovery_points: false,
        is_open: false,
        expects_manifest: false,
        recovery_point: Offset::ZERO,
        listed: &[],
        is_listed_as_simple: false,
        new_segments: &[],
        knows_new_segments: false,
        keeps_page_cache: false,
        start: Offset::ZERO,
        compacted: false,
        holes_are_synced: false,
        newest_epoch: None,
        now: TimestampMs::NONE,
    };
}
