//! Compaction: of each key, the last record stays (`cleanup.policy=compact`).
//!
//! Called by the partition's cleaner, one log at a time. Three steps: read the dirty segments and
//! note the last offset of each key, in bounded memory (`offset_map`); rewrite every segment up to
//! there without the superseded records (`rewrite`); replace the old files atomically (`swap`).
//!
//! **Invariants:** offsets do not change, and a batch keeps the range of offsets that it had;
//! nothing at or above the bound given, nor in the active segment, is touched; the last batch of
//! every known producer stays, even without records, so that its sequence is not forgotten; a
//! record is removed only after its replacement is synced.

mod hash;
mod large;
mod offset_map;
mod rewrite;
mod rules;
mod swap;
mod transactions;

pub(crate) use rewrite::Output;
pub(crate) use swap::finish_swaps;

use crate::error::StorageError;
use crate::log::Log;
use crate::scan::{Batches, Found as Scanned};
use crate::segment::Segment;
use gofka_core::config::TopicConfig;
use gofka_core::ids::Offset;
use gofka_core::record::{BatchError, BatchHeader, BatchView, RecordView, RecordWalk};
use gofka_core::time::TimestampMs;
use offset_map::OffsetMap;
use rules::Rules;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use transactions::{Aborted, OpenProducers};

/// One run of the cleaner.
#[derive(Clone, Copy)]
pub struct CompactionRun<'a> {
    /// The time, for tombstones and lags.
    pub now: TimestampMs,
    /// High watermark or last stable offset: nothing above is touched.
    pub up_to: Offset,
    /// Bounds the memory for keys.
    pub map_bytes: usize,
    /// Called with the number of bytes, some hundred thousand at a time, before they are read or
    /// written. It may wait while the log is alive. False cancels the run.
    pub pace: &'a dyn Fn(u64, IsLogAlive<'_>) -> bool,
}

/// Whether the log that is compacted is still there. A run that waits keeps others from deleting
/// the log, so it asks often.
pub type IsLogAlive<'a> = &'a dyn Fn() -> bool;

impl std::fmt::Debug for CompactionRun<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CompactionRun").field("up_to", &self.up_to).finish_non_exhaustive()
    }
}

/// The outcome for a group of segments.
enum Cleaned {
    /// It was rewritten, with this many bytes.
    Smaller(u64),
    /// Everything stays.
    Same,
    /// The run was cancelled.
    CalledOff,
}

/// What comes next in a segment.
enum Next<'a> {
    Batch(BatchView<'a>),
    End,
    CalledOff,
}

/// What one run of the cleaner did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompactionOutcome {
    /// Bytes of the segments before.
    pub bytes_before: u64,
    /// And after.
    pub bytes_after: u64,
    /// Everything below is clean now.
    pub clean_up_to: Offset,
}

/// A larger batch is not decompressed at once.
const DECOMPRESSED_MAX: usize = if cfg!(test) { 150 } else { 64 << 20 };

impl Log {
    /// Compacts the dirty part below `run.up_to`, if it is large enough. `None` if there was
    /// nothing to do, or the run was cancelled: then the log is as it was, as far as the run had
    /// come.
    pub(crate) fn compact(
        &self,
        run: &CompactionRun<'_>,
    ) -> Result<Option<CompactionOutcome>, StorageError> {
        self.compact_above(run, self.config().min_cleanable_dirty_ratio)
    }

    /// The same, with `dirty_ratio` in the place of `min.cleanable.dirty.ratio`.
    pub(crate) fn compact_above(
        &self,
        run: &CompactionRun<'_>,
        dirty_ratio: f64,
    ) -> Result<Option<CompactionOutcome>, StorageError> {
        let CompactionRun { now, up_to, .. } = *run;
        let _alone = self.maintenance.lock();
        self.check_usable()?;
        let config = self.config();
        if !config.cleanup_policy.compact {
            return Ok(None);
        }
        let up_to = up_to.min(self.last_stable_offset());
        // Retention passes by a log that is being compacted, which may be most of the time.
        self.remove_expired(&config, now, up_to)?;
        let segments = self.cleanable(&config, now, up_to)?;
        let first_dirty = self.first_dirty();
        if self.is_damaged() || !is_worth_it(&segments, (first_dirty, dirty_ratio), &config, now)? {
            return Ok(None);
        }
        // A power loss must not take what replaces a record when the record is gone already.
        self.sync_files()?;
        let aborted = self.aborted(up_to)?;
        segments.iter().try_for_each(|segment| self.check_before_compaction(segment))?;
        // A missing record may be the newer value of a key, or the marker of a transaction.
        if self.is_damaged() {
            return Ok(None);
        }
        let offset_map = self.map_keys(&segments, first_dirty, &aborted, run)?;
        let Some(offset_map) = offset_map else { return Ok(None) };
        let clean_up_to = offset_map.end();
        let rules = Rules {
            now,
            delete_retention_ms: i64::try_from(config.delete_retention_ms).unwrap_or(i64::MAX),
            keeps_tombstones: now.0
                <= self.published.keeps_tombstones_until.load(Ordering::Acquire),
            offset_map,
            aborted,
            producers: self.writer.lock().producers.last_records(),
            sealed_end: self.sealed_end(up_to),
        };
        let touched = segments.partition_point(|segment| segment.base < clean_up_to);
        let mut outcome = CompactionOutcome { clean_up_to, ..CompactionOutcome::default() };
        let mut unended = OpenProducers::default();
        for group in groups(&segments[..touched], &config) {
            let before: u64 = group.iter().map(|segment| segment.size()).sum();
            outcome.bytes_before += before;
            match self.clean_group(group, &rules, &config, run, &mut unended)? {
                Cleaned::Smaller(after) => outcome.bytes_after += after,
                Cleaned::Same => outcome.bytes_after += before,
                Cleaned::CalledOff => return Ok(None),
            }
        }
        self.published.first_dirty.store(clean_up_to.0, Ordering::Release);
        Ok(Some(outcome))
    }

    pub(crate) fn first_dirty(&self) -> Offset {
        let first_dirty = self.published.first_dirty.load(Ordering::Acquire);
        Offset(first_dirty).max(self.log_start_offset())
    }

    /// The segments from the first on that may be compacted: sealed, below the bound, and older
    /// than `min.compaction.lag.ms`.
    fn cleanable(
        &self,
        config: &TopicConfig,
        now: TimestampMs,
        up_to: Offset,
    ) -> Result<Vec<Arc<Segment>>, StorageError> {
        let mut segments = self.all_segments();
        let lag = i64::try_from(config.min_compaction_lag_ms).unwrap_or(i64::MAX);
        let mut count = 0;
        for pair in segments.windows(2) {
            let is_new =
                lag > 0 && pair[0].largest()?.is_some_and(|(largest, _)| largest.0 > now.0 - lag);
            if pair[1].base > up_to || is_new {
                break;
            }
            count += 1;
        }
        segments.truncate(count);
        Ok(segments)
    }

    /// The next batch, which must be valid: compacting corrupt bytes would hide the fault. Before
    /// it reads more, waits until the pace allows each byte to be processed `times` times.
    fn next_good<'a>(
        &self,
        segment: &Segment,
        batches: &'a mut Batches,
        run: &CompactionRun<'_>,
        times: usize,
    ) -> Result<Next<'a>, StorageError> {
        let bytes = batches.about_to_read();
        if bytes > 0 && !self.may_go_on(run, bytes * times) {
            return Ok(Next::CalledOff);
        }
        match batches.next_batch()? {
            Scanned::Batch(_, batch) => Ok(Next::Batch(batch)),
            Scanned::End => Ok(Next::End),
            Scanned::Bad(bad) => Err(StorageError::corrupt(segment.log.path(), bad.to_string())),
            Scanned::Old(magic) => Err(segment.is_old(magic)),
            Scanned::Zeros => {
                Err(StorageError::corrupt(segment.log.path(), "the segment ends in zeros"))
            }
        }
    }

    /// Waits until `bytes` more may be read or written; false when the run is cancelled, or the log
    /// is not to be touched any more.
    fn may_go_on(&self, run: &CompactionRun<'_>, bytes: usize) -> bool {
        let wanted =
            || self.check_usable().is_ok() && self.compaction_aborts.load(Ordering::Acquire) == 0;
        wanted() && (run.pace)(bytes as u64, &wanted) && wanted()
    }

    /// Notes the last offset of every key in the dirty part, as far as the memory reaches; `None`
    /// when the run was cancelled.
    fn map_keys(
        &self,
        segments: &[Arc<Segment>],
        first_dirty: Offset,
        aborted: &Aborted,
        run: &CompactionRun<'_>,
    ) -> Result<Option<OffsetMap>, StorageError> {
        let mut map = OffsetMap::new(run.map_bytes, first_dirty);
        for segment in segments {
            let Some(place) = segment.locate(first_dirty.max(segment.base))? else { continue };
            let mut batches = batches_of(segment, place.position)?;
            loop {
                let batch = match self.next_good(segment, &mut batches, run, 1)? {
                    Next::Batch(batch) => batch,
                    Next::End => break,
                    Next::CalledOff => return Ok(None),
                };
                if !batch.header.attributes.is_control()
                    && !aborted.has(&batch.header)
                    && !map_batch(&mut map, segment, &batch)?
                {
                    return Ok(Some(map));
                }
                map.reach(batch.header.next_offset());
            }
        }
        Ok(Some(map))
    }
}

/// The batches of a segment, whose offsets end where the next segment begins: they are outside of
/// the checksums. What reading them brings into memory is checked here, and not for others.
fn batches_of(segment: &Segment, position: u64) -> Result<Batches, StorageError> {
    segment.verified.mark_unverified(position..u64::MAX);
    let size = segment.size();
    Batches::new(&segment.log, position, size, segment.base..segment.end_offset())
}

/// Whether enough is dirty (`min.cleanable.dirty.ratio`), or anything has been for too long
/// (`max.compaction.lag.ms`).
fn is_worth_it(
    segments: &[Arc<Segment>],
    (first_dirty, dirty_ratio): (Offset, f64),
    config: &TopicConfig,
    now: TimestampMs,
) -> Result<bool, StorageError> {
    let clean_count = segments.partition_point(|segment| segment.base < first_dirty);
    let (clean, mut dirty) = segments.split_at(clean_count);
    let size = |part: &[Arc<Segment>]| part.iter().map(|segment| segment.size()).sum::<u64>();
    let mut dirty_size = size(dirty);

    // A run whose keys have filled its memory ends inside a segment.
    if let Some(last) = clean.last().filter(|last| first_dirty < last.end_offset())
        && let Some(place) = last.locate(first_dirty)?
    {
        dirty_size += last.size() - place.position;
        dirty = &segments[clean_count - 1..];
    }
    if dirty_size == 0 {
        return Ok(false);
    }

    let ratio = dirty_size as f64 / size(segments) as f64;
    if ratio > dirty_ratio {
        return Ok(true);
    }
    let limit = i64::try_from(config.max_compaction_lag_ms).unwrap_or(i64::MAX);
    if limit == i64::MAX {
        return Ok(false);
    }
    for segment in dirty {
        // As in Kafka, a segment is as old as its first batch, and one without timestamps is not.
        let first = segment.first_timestamp()?;
        if first.is_some_and(|first| first.0 > 0 && now.0.saturating_sub(first.0) > limit) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Notes a batch's keys; false, and nothing noted, when they do not fit.
fn map_batch(
    map: &mut OffsetMap,
    segment: &Segment,
    batch: &BatchView<'_>,
) -> Result<bool, StorageError> {
    let broken = |problem: BatchError| corrupt(segment, &batch.header, &problem);
    let payload = match batch.uncompressed(DECOMPRESSED_MAX) {
        Err(BatchError::TooLarge { .. }) => return large::map_batch(map, batch).map_err(broken),
        payload => payload.map_err(broken)?,
    };
    if !map.has_room_for(payload.len(), batch.header.record_count) {
        return Ok(false);
    }
    let mut walk = RecordWalk::new(&payload, batch.header.record_count);
    let mut group = Vec::new();
    while next_group(&mut walk, map, &mut group).map_err(broken)? {
        for Hashed { record, hash, .. } in &group {
            if let Some(key) = record.key {
                let offset = batch.header.offset_of(record);
                map.put(key, *hash, offset);
            }
        }
    }
    Ok(true)
}

/// A record and the hash of its key.
struct Hashed<'a> {
    record: RecordView<'a>,
    hash: u64,
    /// Bytes after it.
    bytes_left: usize,
}

/// Puts the next few records into `group`, having approached their keys; false when there are none.
fn next_group<'a>(
    walk: &mut RecordWalk<'a>,
    map: &OffsetMap,
    group: &mut Vec<Hashed<'a>>,
) -> Result<bool, BatchError> {
    group.clear();
    while group.len() < offset_map::TOGETHER
        && let Some(record) = walk.next_record()?
    {
        let hash = record.key.map_or(0, |key| map.hash_of(key));
        group.push(Hashed { record, hash, bytes_left: walk.bytes_left() });
    }
    map.approach(group.iter().map(|hashed| hashed.hash));
    Ok(!group.is_empty())
}

fn corrupt(segment: &Segment, header: &BatchHeader, problem: &BatchError) -> StorageError {
    let what = format!("batch at offset {}: {problem}", header.base_offset);
    StorageError::corrupt(segment.log.path(), what)
}

/// Neighbours that fit into one segment together.
fn groups<'a>(
    segments: &'a [Arc<Segment>],
    config: &TopicConfig,
) -> impl Iterator<Item = &'a [Arc<Segment>]> {
    let limit = u64::from(config.segment_bytes);
    let mut rest = segments;
    std::iter::from_fn(move || {
        let first = rest.first()?;
        let mut size = 0;
        let mut count = 0;
        for (at, segment) in rest.iter().enumerate() {
            size += segment.size();
            let is_too_far = segment.end_offset() > first.offsets_range().end;
            if at > 0 && (size > limit || is_too_far) {
                break;
            }
            count += 1;
        }
        let (group, after) = rest.split_at(count);
        rest = after;
        Some(group)
    })
}

#[cfg(test)]
mod tests;
