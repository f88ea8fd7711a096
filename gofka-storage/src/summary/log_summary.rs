//! The state that recovery would derive from the files of one log.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::ids::{Offset, TopicId};
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

use super::stamp::Stamp;
use crate::damage::FirstBatches;
use crate::epoch_cache::EpochCache;
use crate::index::{OffsetEntry, TimeEntry, TxnChecksum};
use crate::log::{Extent, IndexFiles, LoadedLog, Log, LogLocation, Writer};
use crate::manifest::Manifest;
use crate::names;
use crate::producer_state::ProducerSummary;
use crate::recovery::RecoveryInput;
use crate::segment::{Growth, Segment};

/// These limits keep a summary within some kilobytes.
const ACTIVE_BYTES_MAX: u64 = 16 << 20;
const SEGMENTS_MAX: usize = 100;
const PRODUCERS_MAX: usize = 100;
const INDEX_INTERVAL_BYTES: u32 = 32 << 10;

/// Stored with postcard: a change of any type in it needs another `file::MAGIC`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LogSummary {
    pub(crate) topic_id: TopicId,
    pub(crate) end: Offset,
    start: Offset,
    directory: Stamp,
    segments: Vec<(Offset, Stamp)>,
    /// The active segment's index of aborted transactions, which recovery would rebuild.
    aborted: Option<(Offset, Stamp)>,
    epochs: EpochCache,
    producers: ProducerSummary,
    last_snapshot: Option<Offset>,
    growth: Growth,
    index_files: IndexFiles,
    /// Some of the active segment's index entries.
    index: Vec<(OffsetEntry, Option<TimeEntry>)>,
    allocated_bytes: u64,
    manifest: Option<Box<Manifest>>,
}

/// Why a log gets no new summary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unsummarized {
    /// It has changed just now, and may be idle at the next attempt.
    Busy,
    /// It has a summary, or cannot have one.
    Skipped,
}

impl Log {
    /// Blocks, but holds no lock of the log meanwhile.
    pub(crate) fn summarize(&self, now: TimestampMs) -> Result<LogSummary, Unsummarized> {
        let extent = self.extent_to_summarize(&self.writer.lock())?;
        // The stamps come first, so that any change of the state after them outdates the summary.
        let settled = |path: &Path| {
            let stamp = Stamp::read(path).ok_or(Unsummarized::Skipped)?;
            if stamp.is_settled(now) { Ok(stamp) } else { Err(Unsummarized::Busy) }
        };
        let segments = self.all_segments();
        let mut stamps = Vec::with_capacity(segments.len());
        // The active segment is the most likely to be busy.
        for segment in segments.iter().rev() {
            let stamp = settled(segment.log.path())?;
            if stamp.size != segment.size() {
                return Err(Unsummarized::Skipped);
            }
            stamps.push((segment.base, stamp));
        }
        stamps.reverse();
        let directory = settled(self.dir())?;
        if self.dir().join(names::UNUSED_COPY).exists() {
            return Err(Unsummarized::Skipped);
        }
        let aborted = match segments.last().filter(|active| active.txns.slot().path().exists()) {
            Some(active) => Some((active.base, settled(active.txns.slot().path())?)),
            None => None,
        };
        // A change that has begun before the stamps holds one of these locks.
        let _alone = self.maintenance.try_lock().ok_or(Unsummarized::Busy)?;
        let mut writer = self.writer.lock();
        let current = self.all_segments();
        if self.extent_to_summarize(&writer)? != extent
            || !current.iter().map(Arc::as_ptr).eq(segments.iter().map(Arc::as_ptr))
        {
            return Err(Unsummarized::Busy);
        }
        writer.summarized = Some(extent);
        let active = segments.last();
        Ok(LogSummary {
            manifest: self.needs_manifest().then(|| Box::new(self.to_manifest(extent.end))),
            topic_id: self.topic_id,
            start: extent.start,
            end: extent.end,
            directory,
            segments: stamps,
            aborted,
            epochs: self.epochs.read().clone(),
            producers: ProducerSummary::new(&writer.producers),
            last_snapshot: writer.last_snapshot,
            growth: writer.growth,
            index_files: writer.index_files,
            index: active.map(|active| sparse_index(active)).unwrap_or_default(),
            allocated_bytes: active.map_or(0, |active| active.allocated.load(Ordering::Relaxed)),
        })
    }

    fn extent_to_summarize(&self, writer: &Writer) -> Result<Extent, Unsummarized> {
        let active_bytes = self.segments.read().last().map_or(0, |active| active.size());
        let extent = Extent {
            start: self.log_start_offset(),
            end: self.log_end_offset(),
            bytes: self.size_bytes(),
            segments: self.segment_count(),
        };
        if writer.summarized == Some(extent)
            || self.check_usable().is_err()
            || active_bytes > ACTIVE_BYTES_MAX
            || extent.segments > SEGMENTS_MAX
            || writer.producers.len() > PRODUCERS_MAX
            || writer.producers.first_unstable_offset().is_some()
            // The next sync causes another attempt.
            || self.recovery_point() < extent.end
            || self.is_manifest_outdated()
            || self.is_damaged()
            || self.lost_end().is_some()
            || (extent.segments > 0 && !writer.dirty.is_empty())
        {
            return Err(Unsummarized::Skipped);
        }
        Ok(extent)
    }
}

/// Any part of an index is a valid index, with which a lookup reads more batch headers.
fn sparse_index(active: &Segment) -> Vec<(OffsetEntry, Option<TimeEntry>)> {
    let mut index = Vec::new();
    // The first entry stays, because an empty index of a sealed segment counts as damaged.
    let mut next_position = 0;
    for entry in active.offsets.entries().unwrap_or_default() {
        if entry.position >= next_position {
            next_position = entry.position + INDEX_INTERVAL_BYTES;
            let time = active.times.last_where(|time| time.relative <= entry.relative);
            index.push((entry, time.unwrap_or_default()));
        }
    }
    index
}

impl LogSummary {
    /// Whether it still describes the log in `dir`.
    pub(crate) fn is_current(&self, dir: &Path) -> bool {
        Stamp::read(dir) == Some(self.directory)
            && self.aborted.is_none_or(|(base, stamp)| {
                Stamp::read(&dir.join(names::file(base, names::TXN_INDEX))) == Some(stamp)
            })
            && self.segments.iter().all(|(base, stamp)| {
                Stamp::read(&dir.join(names::file(*base, names::LOG))) == Some(*stamp)
            })
    }

    /// The base offset and the size of each segment.
    pub(crate) fn segment_sizes(&self) -> impl Iterator<Item = (Offset, u64)> {
        self.segments.iter().map(|(base, stamp)| (*base, stamp.size))
    }

    /// The log, if the checkpoints and the metadata agree with the summary.
    pub(crate) fn load(&self, place: &LogLocation, before: &RecoveryInput) -> Option<LoadedLog> {
        let first = self.segments.first().map_or(Offset::ZERO, |(base, _)| *base);
        if self.topic_id != place.topic_id
            || self.end != before.recovery_point
            || self.start != first.max(before.start)
            || before.newest_epoch.is_some_and(|newest| self.epochs.latest() > newest)
        {
            return None;
        }
        let disk = place.health.disk();
        let segments: Vec<_> = self
            .segment_sizes()
            .map(|(base, size)| Arc::new(Segment::on_disk(disk, &place.dir, base, size)))
            .collect();
        let manifest = self.manifest.as_deref();
        let known = FirstBatches {
            manifest,
            listed: before.listed,
            new: &[],
            unchanged_from: Offset::ZERO,
        };
        for segment in &segments {
            segment.set_first_crc(known.crc_at(segment.base));
            match manifest.and_then(|manifest| manifest.record_at(segment.base)) {
                Some(record) => record.apply(segment),
                None if manifest.is_none() => segment.txns.expect(TxnChecksum::EMPTY),
                None => {}
            }
        }
        if let Some(manifest) = manifest {
            manifest.apply_spans(&segments);
        }
        if let Some(active) = segments.last() {
            active.offsets.restart(self.index.iter().map(|(entry, _)| *entry).collect());
            active.times.restart(Vec::new());
            for (_, time) in &self.index {
                active.push_time(*time);
            }
            active.set_largest(self.growth.largest);
            active.note_found(self.allocated_bytes);
        }
        let bytes = segments.iter().map(|segment| segment.size()).sum();
        let extent = Extent { start: self.start, end: self.end, bytes, segments: segments.len() };
        let writer = Writer {
            growth: self.growth,
            producers: self.producers.to_state(before.now)?,
            last_snapshot: self.last_snapshot,
            index_files: self.index_files,
            summarized: Some(extent),
            ..Writer::default()
        };
        let mut epochs = self.epochs.clone();
        epochs.truncate_from_end(self.end);
        Some(LoadedLog {
            segments,
            writer,
            epochs,
            start: self.start,
            end: self.end,
            synced: self.end,
            damage: manifest.map(|manifest| manifest.damage.clone()).unwrap_or_default(),
            manifest: manifest.map(Manifest::state).unwrap_or_default(),
            has_gaps: manifest.is_some_and(|manifest| manifest.outline.has_gaps),
            first_dirty: manifest.map(|manifest| manifest.outline.first_dirty),
        })
    }
}
