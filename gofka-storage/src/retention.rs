//! Removes records from the start of a log: by age, by size, or on request.
//!
//! Called by the partition's housekeeping and by DeleteRecords. Only whole segments are deleted; a
//! log start offset inside a segment only hides the records before it.

use crate::disk::Disk;
use crate::error::StorageError;
use crate::log::Log;
use crate::names;
use crate::segment::Segment;
use gofka_core::config::{Retention, TopicConfig};
use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Why segments go that retention has no hand in.
const BELOW_START: &str = "below the log start offset";

fn below_start(config: &TopicConfig) -> &'static str {
    if config.tiering.is_some() { "uploaded to the object store, or expired" } else { BELOW_START }
}

/// The expired segments at the start of a log.
#[derive(Default)]
struct Expired {
    count: usize,
    /// Their end offset when they were checked. More may have been appended since.
    end: Offset,
    by_age: bool,
    by_size: bool,
}

impl Expired {
    fn why(&self) -> &'static str {
        match (self.by_age, self.by_size) {
            (false, false) => BELOW_START,
            (true, false) => "older than retention.ms",
            (false, true) => "more than retention.bytes",
            (true, true) => "older than retention.ms, or more than retention.bytes",
        }
    }
}

impl Log {
    /// Raises the log start offset (DeleteRecords) and removes segments that are wholly below it.
    /// The caller has checked that `offset` is not above the high watermark.
    pub fn set_log_start_offset(&self, offset: Offset) -> Result<(), StorageError> {
        self.check_usable()?;
        let raised = {
            // Nothing is truncated meanwhile.
            let _no_append = self.writer.lock();
            self.raise_start(offset.min(self.log_end_offset()))
        };
        // A compaction may take long, and the segments can wait for the next retention.
        if raised && let Some(_alone) = self.maintenance.try_lock() {
            self.check_usable()?;
            self.remove_below_start(below_start(&self.config()))?;
        }
        Ok(())
    }

    /// Removes segments by age and size where `cleanup.policy` has `delete`, none that reaches
    /// past `high_watermark`, and those wholly below the log start offset. Number removed; none
    /// from a log that is being compacted, whose next compaction begins with this.
    pub fn apply_retention(
        &self,
        now: TimestampMs,
        high_watermark: Offset,
    ) -> Result<usize, StorageError> {
        let Some(_alone) = self.maintenance.try_lock() else { return Ok(0) };
        self.check_usable()?;
        self.remove_expired(&self.config(), now, high_watermark)
    }

    /// The same as `apply_retention`, for a caller with exclusive access to the log.
    pub(crate) fn remove_expired(
        &self,
        config: &TopicConfig,
        now: TimestampMs,
        high_watermark: Offset,
    ) -> Result<usize, StorageError> {
        let mut why = below_start(config);
        // The leader of a tiered partition decides what may go, and raises the log start offset.
        if config.cleanup_policy.delete && config.tiering.is_none() {
            let expired =
                self.count_expired(config.retention(), now, high_watermark, self.first_job());
            self.raise_start_past(&expired)?;
            why = expired.why();
        }
        self.remove_below_start(why)
    }

    /// Where the segments end that are past `limits`, counted from the first one and only below
    /// `up_to`. Offset 0 if there are none.
    pub fn expired_end(&self, limits: Retention, now: TimestampMs, up_to: Offset) -> Offset {
        self.count_expired(limits, now, up_to, up_to).end
    }

    /// The same for the topic's retention, which may wait for queues.
    pub fn retention_end(&self, limits: Retention, now: TimestampMs, up_to: Offset) -> Offset {
        self.count_expired(limits, now, up_to, self.first_job()).end
    }

    /// Tells a log with `retention.wait.for.queues` that those have finished the records before
    /// `offset`. Only the leader knows that, so followers remove old records by adopting its start.
    pub fn keep_jobs_from(&self, offset: Offset) {
        self.published.first_job.store(offset.0, Ordering::Relaxed);
    }

    /// The offset from which no record is removed for its age.
    pub fn first_job(&self) -> Offset {
        if self.config().queues.is_empty() {
            return Offset(i64::MAX);
        }
        Offset(self.published.first_job.load(Ordering::Relaxed))
    }

    /// The segments from the first on that are too old, or too many.
    fn count_expired(
        &self,
        limits: Retention,
        now: TimestampMs,
        high_watermark: Offset,
        first_job: Offset,
    ) -> Expired {
        let segments = self.all_segments();
        let mut excess = match limits.bytes {
            Some(limit) => self.size_bytes().saturating_sub(limit),
            None => 0,
        };
        let mut expired = Expired::default();
        for (at, segment) in segments.iter().enumerate() {
            let next = segments.get(at + 1).map_or(self.log_end_offset(), |next| next.base);
            // Compaction leaves empty segments as well; those are as old as their file.
            let empty_end = segment.size() == 0 && at + 1 == segments.len();
            if next > high_watermark || empty_end {
                break;
            }
            // Lost records have no known age, but are older than the next intact segment.
            let is_dated =
                |one: &&Arc<Segment>| self.check_intact(one.base..one.end_offset()).is_ok();
            let dated = segments[at..].iter().find(is_dated).unwrap_or(segment);
            let too_old = limits.ms.is_some_and(|limit| {
                next <= first_job
                    && is_older(dated, now, limit)
                    && !(self.is_damaged() && is_known_newer(segment, now, limit))
            });
            let too_much = excess > 0 && excess >= segment.size();
            if !too_old && !too_much {
                break;
            }
            excess = excess.saturating_sub(segment.size());
            expired.by_age |= too_old;
            expired.by_size |= !too_old;
            expired.count += 1;
            expired.end = next;
        }
        expired
    }

    /// Lets the log begin after the segments that have expired.
    fn raise_start_past(&self, expired: &Expired) -> Result<(), StorageError> {
        let count = expired.count;
        if count == 0 {
            return Ok(());
        }
        let all = self.segments.read().len() == count;
        if all {
            // The next segment's name keeps the end offset once everything is gone.
            self.roll()?;
        }
        let next = self.segments.read().get(count).map(|segment| segment.base);
        if let Some(next) = next {
            self.raise_start(next.min(expired.end));
        }
        Ok(())
    }

    fn raise_start(&self, offset: Offset) -> bool {
        let before = self.published.start.fetch_max(offset.0, Ordering::AcqRel);
        if before < offset.0 {
            self.epochs.write().truncate_from_start(offset);
            self.published.first_dirty.fetch_max(offset.0, Ordering::AcqRel);
            self.change_damage(|damage| {
                damage.remove(&(Offset::ZERO..offset));
                damage.has_unconfirmed_start = false;
            });
            self.note_manifest_change();
        }
        before < offset.0
    }

    /// Removes the segments that end at or before the log start offset, but never the last one;
    /// `why` the log begins there.
    fn remove_below_start(&self, why: &str) -> Result<usize, StorageError> {
        let start = self.log_start_offset();
        if self.segments.read().get(1).is_none_or(|second| second.base > start) {
            return Ok(0);
        }
        // If a power loss brought a segment back without the end that only the journal has had,
        // recovery would take all later records for those after a gap.
        if self.recovery_point() < self.synced_offset().min(start) {
            self.sync_files()?;
        }
        self.unlist_below_start()?;
        let removed: Vec<Arc<Segment>> = {
            let mut segments = self.segments.write();
            let keep_from = segments.partition_point(|segment| segment.base <= start);
            segments.drain(..keep_from.saturating_sub(1)).collect()
        };
        let size: u64 = removed.iter().map(|segment| segment.size()).sum();
        self.published.size.fetch_sub(size, Ordering::Relaxed);
        self.writer.lock().new_entries = true;
        let last_base = self.segments.read().first().map_or(start, |segment| segment.base);
        // From the first on, so that a crash in between leaves no hole.
        let delay = Duration::from_millis(self.config().file_delete_delay_ms);
        for segment in &removed {
            let done = segment.rename_to_deleted(self.health.removed(), delay);
            done.map_err(|error| self.health.judge_write(error))?;
        }
        remove_snapshots_below(self.health.disk(), &self.dir, last_base)
            .map_err(|error| self.health.judge_write(error))?;
        tracing::info!(partition = %self.partition, segments = removed.len(), bytes = size, %start,
            why, "removed segments");
        Ok(removed.len())
    }
}

/// Whether a segment has a readable timestamp within `limit_ms`.
fn is_known_newer(segment: &Segment, now: TimestampMs, limit_ms: u64) -> bool {
    let Ok(Some((largest, _))) = segment.largest() else { return false };
    largest.age_ms(now) <= limit_ms
}

/// Whether every record of a segment is older than `limit_ms`; without timestamps, whether its file
/// is. A segment of unknown age is kept.
fn is_older(segment: &Segment, now: TimestampMs, limit_ms: u64) -> bool {
    let is_old = |time: TimestampMs| time.age_ms(now) > limit_ms;
    let newest = match segment.largest() {
        Ok(Some((largest, _))) if largest >= TimestampMs(0) => {
            if is_old(largest) && !segment.modified().is_ok_and(is_old) {
                // Old records that arrived recently, or headers whose timestamps are too low.
                segment.newest().map(|newest| newest.unwrap_or(largest))
            } else {
                Ok(largest)
            }
        }
        Ok(_) => segment.modified(),
        Err(problem) => Err(problem),
    };
    match newest {
        Ok(newest) => is_old(newest),
        Err(problem) => {
            tracing::warn!(
                %problem,
                "cannot determine the age of a segment, so retention.ms does not delete it"
            );
            false
        }
    }
}

/// Producer snapshots of removed segments are of no use: the one at the new start is the first.
pub(crate) fn remove_snapshots_below(
    disk: &Disk,
    dir: &Path,
    start: Offset,
) -> Result<(), StorageError> {
    for name in crate::disk::list(dir)? {
        if let Some((offset, names::SNAPSHOT)) = names::parse_file(&name)
            && offset < start
        {
            disk.remove(&dir.join(name))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Home, NOW, append, batch, config, read_all, texts};

    #[test]
    fn records_appended_during_a_retention_check_stay() {
        let home = Home::new(TopicConfig { retention_ms: Some(1), ..config() });
        let (_dirs, log) = home.open();
        append(&log, &batch("old", 1));
        let later = TimestampMs(NOW.0 + 10);
        let expired = log.count_expired(log.config().retention(), later, Offset(1), Offset(1));
        append(&log, &batch("new", 1));
        log.raise_start_past(&expired).unwrap();
        assert_eq!(texts(&read_all(&log, log.log_start_offset(), 100)), [(1, "new".to_owned())]);
    }
}
