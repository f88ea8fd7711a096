//! What the leader of a mirrored partition fetches next, and what it does with the response.
//!
//! The log has only the source's batches, with the source's leader epochs. So a new leader needs no
//! state: it continues at the end of its own log.

use std::ops::Range;
use std::time::Duration;

use gofka_core::ids::{LeaderEpoch, Offset, ProducerIdAndEpoch};
use gofka_core::record::{Batch, start_filler};
use gofka_core::time::TimestampMs;

use crate::cut_over::aborts;

/// Leader epochs are raised this far above the source's, so that few of its elections need another
/// change of the metadata.
pub const EPOCH_MARGIN: i32 = 10;
/// A shorter `delete.retention.ms` counts as this, or else every first copy would fail.
const DELETE_RETENTION_MIN: Duration = Duration::from_secs(5);

/// The leader's own log.
#[derive(Clone, Copy, Debug)]
pub struct OwnLog {
    pub start: Offset,
    pub end: Offset,
    /// The epoch of its last batch.
    pub last_epoch: LeaderEpoch,
    /// The partition's current leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// `delete.retention.ms`, if missed tombstones matter.
    pub delete_retention: Option<Duration>,
}

/// One partition's part of a fetch response.
#[derive(Clone, Debug)]
pub struct Fetched {
    pub batches: Vec<Batch>,
    /// The source's log start offset and high watermark.
    pub source: Range<Offset>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The list may be empty.
    Append(Vec<Batch>),
    /// Followers and consumers refuse batches with an epoch above the partition's. It must be
    /// raised above this one, and then the batches are fetched again.
    RaiseEpoch(LeaderEpoch),
    Diverged,
    MissedTombstones,
    MissedTransactions,
}

/// Why the source has refused a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    OutOfRange,
    /// Its last epoch ends earlier on the source (KIP-595).
    Diverging,
}

/// What one leader knows about the copy of its partition.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// The source's log start offset and high watermark in its last response.
    pub source: Option<Range<Offset>>,
    /// The offsets that the source has deleted before this leader could copy them.
    pub missed: i64,
    /// The source has no records below this offset.
    skip_to: Offset,
    /// The source cannot say where this epoch ends.
    unknown_epoch: Option<LeaderEpoch>,
    /// All that the source has written before this time is copied. `None` if that holds for now.
    complete_at: Option<TimestampMs>,
    /// The time of the last record that was copied.
    newest: Option<TimestampMs>,
    problem: Option<String>,
    /// The source does not have the topic at present, so nothing is waiting for its copy.
    is_deleted: bool,
}

impl Progress {
    /// The start of a leader, whose log has all that the source wrote before `complete_at`.
    pub fn new(complete_at: TimestampMs) -> Self {
        Self { complete_at: Some(complete_at), ..Self::default() }
    }

    /// The offset to fetch, and the epoch of the record before it if the source can check that.
    pub fn position(&self, log: &OwnLog) -> (Offset, LeaderEpoch) {
        let is_comparable = log.start < log.end
            && log.end >= self.skip_to
            && self.unknown_epoch != Some(log.last_epoch);
        (log.end.max(self.skip_to), if is_comparable { log.last_epoch } else { LeaderEpoch::NONE })
    }

    /// Decides on a response without an error. `open` returns the log's open transactions.
    pub fn fetched(
        &mut self,
        log: &OwnLog,
        fetched: Fetched,
        open: impl FnOnce() -> Vec<ProducerIdAndEpoch>,
        now: TimestampMs,
    ) -> Step {
        let Fetched { mut batches, source } = fetched;
        self.source = Some(source.clone());
        batches.retain(|batch| batch.header.next_offset() > log.end);
        if batches.first().is_some_and(|first| first.header.base_offset < log.end) {
            return Step::Diverged;
        }
        if self.may_miss_tombstones(log, &batches, now) {
            return Step::MissedTombstones;
        }
        let resumes_at = match batches.first() {
            Some(first) => Some(first.header.base_offset),
            None => Some(source.end).filter(|end| *end == self.skip_to),
        };
        if let Some(resumes_at) = resumes_at.filter(|at| self.skip_to.min(*at) > log.end) {
            let Some(mut bridge) = bridge(log.end..resumes_at, &open(), now) else {
                return Step::MissedTransactions;
            };
            if !batches.is_empty() {
                // Some clients fail on an empty batch, and these batches end the gap without it.
                bridge.retain(|batch| batch.header.record_count > 0);
            }
            batches.splice(..0, bridge);
        }
        let mut epoch = log.last_epoch.max(LeaderEpoch(0));
        for Batch { header, .. } in &mut batches {
            if header.leader_epoch < LeaderEpoch(0) {
                // Followers find where they differ from their leader only by epochs.
                header.leader_epoch = epoch;
            }
            epoch = epoch.max(header.leader_epoch);
        }
        if epoch > log.leader_epoch {
            return Step::RaiseEpoch(LeaderEpoch(epoch.0.saturating_add(EPOCH_MARGIN)));
        }
        Step::Append(batches)
    }

    /// Notes that a [`Step::Append`] has succeeded, after which the log ends at `end`. `newest` is
    /// the time of its last batch.
    pub fn appended(&mut self, end: Offset, newest: Option<TimestampMs>, now: TimestampMs) {
        self.problem = None;
        self.is_deleted = false;
        let newest = newest.filter(|time| time.0 > 0).map(|time| time.min(now));
        self.newest = newest.or(self.newest);
        let is_complete = self.source.as_ref().is_some_and(|source| end >= source.end);
        let before = self.complete_at.unwrap_or(now);
        self.complete_at = (!is_complete).then(|| newest.map_or(before, |time| time.max(before)));
    }

    /// A tombstone that is not copied yet stays at the source for `delete.retention.ms`. After
    /// that, it may have been in any gap.
    fn may_miss_tombstones(&self, log: &OwnLog, batches: &[Batch], now: TimestampMs) -> bool {
        let (Some(retention), Some(since)) = (log.delete_retention, self.complete_at) else {
            return false;
        };
        let limit_ms = retention.max(DELETE_RETENTION_MIN).as_millis();
        let is_late = u128::try_from(now.0.saturating_sub(since.0)).is_ok_and(|it| it > limit_ms);
        let count: i64 = batches.iter().map(|batch| i64::from(batch.header.record_count)).sum();
        let has_gap =
            batches.last().is_some_and(|it| it.header.next_offset().0 - log.end.0 > count);
        // If the source has deleted all that was copied, the copy deletes it too.
        is_late && has_gap && log.start < log.end && self.skip_to < log.end
    }

    /// Decides on a refused position, when the source has these offsets and this leader epoch.
    /// Returns whether the copy has records that the source has lost.
    pub fn has_diverged(
        &mut self,
        log: &OwnLog,
        refusal: Refusal,
        (source, source_epoch): (Range<Offset>, LeaderEpoch),
    ) -> bool {
        let (offset, _) = self.position(log);
        if source.start > offset {
            self.missed += if offset > Offset::ZERO { source.start.0 - offset.0 } else { 0 };
            self.skip_to = source.start;
            return false;
        }
        let is_rolled_back = (LeaderEpoch(0)..log.last_epoch).contains(&source_epoch);
        let shares_records = source.start < offset;
        self.unknown_epoch = Some(log.last_epoch);
        let has_diverged = offset > source.end
            || shares_records && (refusal == Refusal::Diverging || is_rolled_back);
        if has_diverged {
            self.unknown_epoch = None;
        }
        has_diverged
    }

    /// Notes why the partition cannot be copied at present.
    pub fn set_problem(&mut self, why: String, now: TimestampMs) {
        self.complete_at.get_or_insert(now);
        self.problem = Some(why);
        self.is_deleted = false;
    }

    pub fn set_deleted(&mut self) {
        self.problem = Some("the source has deleted the topic".to_owned());
        self.is_deleted = true;
    }

    pub fn problem(&self) -> Option<&str> {
        self.problem.as_deref()
    }

    /// How far the copy is behind, if it ends at `end`: the age of its last record while the source
    /// has more, or else the time for which the source's end has been unknown.
    pub fn lag_ms(&self, end: Offset, now: TimestampMs) -> u64 {
        let is_behind = self.source.as_ref().is_some_and(|source| source.end > end);
        let since =
            self.newest.filter(|_| is_behind).or(self.complete_at).filter(|_| !self.is_deleted);
        since.and_then(|since| u64::try_from(now.0.saturating_sub(since.0)).ok()).unwrap_or(0)
    }
}

/// The batches for offsets that the source has deleted before their copy. The markers of the `open`
/// transactions may have been there, so those are aborted; their records are about to be deleted.
/// An empty batch gives the log the end of the `gap`. `None` if the markers do not fit.
fn bridge(gap: Range<Offset>, open: &[ProducerIdAndEpoch], now: TimestampMs) -> Option<Vec<Batch>> {
    let free = usize::try_from(gap.end.0 - gap.start.0).ok()?.checked_sub(open.len())?;
    let mut batches = aborts(gap.start, open, 0, LeaderEpoch::NONE, now);
    batches.extend((free > 0).then(|| start_filler(gap.end)));
    Some(batches)
}
