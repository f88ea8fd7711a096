//! Rewrites one group of segments without their superseded records.
//!
//! A batch whose records all stay is copied as it is. Otherwise the remaining records are copied
//! unchanged, in contiguous runs, after a header with the same offset range, producer, sequence,
//! epoch, codec and base timestamp. They are encoded again only if a delete horizon changes the
//! base timestamp.

use super::rules::{Found, Rules};
use super::transactions::{MarkerAction, OpenProducers};
use super::{
    Cleaned, CompactionRun, DECOMPRESSED_MAX, Hashed, Next, batches_of, corrupt, large, next_group,
};
use crate::disk::Disk;
use crate::error::StorageError;
use crate::index::TxnEntry;
use crate::log::Log;
use crate::names;
use crate::retention::remove_snapshots_below;
use crate::segment::{Growth, Segment};
use gofka_core::config::TopicConfig;
use gofka_core::ids::Offset;
use gofka_core::record::{
    BATCH_HEADER_SIZE, Batch, BatchBuilder, BatchError, BatchHeader, BatchView, Compression,
    CompressionLevel, LENGTH_PREFIX_SIZE, RecordWalk, compression,
};
use gofka_core::time::TimestampMs;
use std::borrow::Cow;
use std::collections::HashSet;
use std::io::IoSlice;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

/// Bytes collected before they are written: few enough to be in the core's own cache still.
const CHUNK: usize = 256 << 10;
/// The new segment is synced after this many bytes. One sync of all of it would hold up the syncs
/// of clients' records for seconds on a slow disk.
const SYNC_STEP_BYTES: u64 = 4 << 20;

impl Log {
    /// Cleans one group of segments.
    pub(super) fn clean_group(
        &self,
        group: &[Arc<Segment>],
        rules: &Rules,
        config: &TopicConfig,
        run: &CompactionRun<'_>,
        unended: &mut OpenProducers,
    ) -> Result<Cleaned, StorageError> {
        if let [segment] = group {
            let mut after = unended.clone();
            match self.changes(segment, rules, run, &mut after)? {
                Some(true) => {}
                Some(false) => {
                    *unended = after;
                    return Ok(Cleaned::Same);
                }
                None => return Ok(Cleaned::CalledOff),
            }
        }
        if !self.health.space().has_room(&self.dir, group.iter().map(|it| it.size()).sum()) {
            // Compaction must not take the space that appends need.
            return Err(StorageError::Full { path: self.dir.clone() });
        }
        let disk = self.health.disk();
        let mut output =
            Output::create(disk, &self.dir, &group[0], u64::from(config.index_interval_bytes))?;
        let written = self.write_group(group, rules, run, unended, &mut output);
        if !matches!(written, Ok(true)) {
            output.discard()?;
            return written.map(|_| Cleaned::CalledOff);
        }
        if let Some(last) = output.gone_markers.iter().max() {
            // A state from before it would have its transaction open forever.
            remove_snapshots_below(disk, &self.dir, last.plus(1))?;
        }
        let cleaned = output.segment;
        let size = cleaned.size();
        self.swap_in(group, &cleaned)?;
        for merged in &group[1..] {
            disk.remove(&self.dir.join(names::file(merged.base, names::SNAPSHOT)))?;
        }
        Ok(Cleaned::Smaller(size))
    }

    /// Puts into `output` all that stays of a group; false when the run was cancelled.
    fn write_group(
        &self,
        group: &[Arc<Segment>],
        rules: &Rules,
        run: &CompactionRun<'_>,
        unended: &mut OpenProducers,
        output: &mut Output,
    ) -> Result<bool, StorageError> {
        for segment in group {
            if !self.clean_segment(segment, rules, run, unended, output)? {
                return Ok(false);
            }
        }
        output.finish().map(|()| true)
    }

    /// Whether anything of a segment does not stay as it is; `None` when the run was cancelled.
    /// Most of a log is clean, and nothing is written to find that out; where something goes, it is
    /// found soon as a rule.
    fn changes(
        &self,
        segment: &Segment,
        rules: &Rules,
        run: &CompactionRun<'_>,
        unended: &mut OpenProducers,
    ) -> Result<Option<bool>, StorageError> {
        let mut batches = batches_of(segment, 0)?;
        let mut runs = Vec::new();
        loop {
            let batch = match self.next_good(segment, &mut batches, run, 1)? {
                Next::Batch(batch) => batch,
                Next::End => return Ok(Some(false)),
                Next::CalledOff => return Ok(None),
            };
            if !matches!(filter(rules, segment, &batch, unended, &mut runs)?, Kept::All) {
                return Ok(Some(true));
            }
        }
    }

    /// Puts into `output` what stays of a segment; false when the run was cancelled.
    fn clean_segment(
        &self,
        segment: &Segment,
        rules: &Rules,
        run: &CompactionRun<'_>,
        unended: &mut OpenProducers,
        output: &mut Output,
    ) -> Result<bool, StorageError> {
        let mut batches = batches_of(segment, 0)?;
        let mut runs = Vec::new();
        loop {
            // Read once, and written as often as not.
            let batch = match self.next_good(segment, &mut batches, run, 2)? {
                Next::Batch(batch) => batch,
                Next::End => break,
                Next::CalledOff => return Ok(false),
            };
            match filter(rules, segment, &batch, unended, &mut runs)? {
                Kept::All => output.push(&batch)?,
                Kept::Runs(header, payload) => output.push_runs(header, &payload, &runs)?,
                Kept::Rebuilt(batch) => output.push(&batch.view())?,
                Kept::Header(header) => output.push(&BatchView { header, payload: &[] })?,
                Kept::Nothing if batch.header.attributes.is_control() => {
                    output.gone_markers.insert(batch.header.base_offset);
                }
                Kept::Nothing => {}
            }
        }
        for entry in self.aborted_in(segment)? {
            if !output.gone_markers.contains(&entry.last_offset) {
                output.push_aborted(&entry)?;
            }
        }
        Ok(true)
    }
}

/// The part of a batch that stays.
pub(super) enum Kept<'a> {
    All,
    /// The runs that were noted, of these uncompressed records; the header has their number and
    /// largest timestamp.
    Runs(BatchHeader, Cow<'a, [u8]>),
    /// Records that were encoded again.
    Rebuilt(Batch),
    /// No record.
    Header(BatchHeader),
    Nothing,
}

/// Decides what of `batch` stays, noting runs of records that do in `runs`.
fn filter<'a>(
    rules: &Rules,
    segment: &Segment,
    batch: &BatchView<'a>,
    unended: &mut OpenProducers,
    runs: &mut Vec<Range<usize>>,
) -> Result<Kept<'a>, StorageError> {
    let header = &batch.header;
    if header.base_offset >= rules.offset_map.end() {
        return Ok(Kept::All);
    }
    let broken = |problem| corrupt(segment, header, &problem);
    if header.attributes.is_control() {
        return Ok(match unended.end(rules, batch) {
            MarkerAction::Stays => Kept::All,
            MarkerAction::Goes => Kept::Nothing,
            MarkerAction::GoesLater => {
                Kept::Rebuilt(with_horizon(rules, header, batch.payload).map_err(broken)?)
            }
        });
    }
    unended.read(header);
    if rules.aborted.has(header) {
        return Ok(nothing_of(rules, header));
    }
    let payload = match batch.uncompressed(DECOMPRESSED_MAX) {
        Err(BatchError::TooLarge { .. }) => return large::filter(rules, batch).map_err(broken),
        payload => payload.map_err(broken)?,
    };
    let mut walk = RecordWalk::new(&payload, header.record_count);
    let mut kept = BatchHeader { record_count: 0, max_timestamp: TimestampMs::NONE, ..*header };
    let mut keeps_tombstone = false;
    let mut start = 0;
    runs.clear();
    let mut group = Vec::new();
    while next_group(&mut walk, &rules.offset_map, &mut group).map_err(broken)? {
        for Hashed { record, hash, bytes_left } in &group {
            let end = payload.len() - bytes_left;
            if rules.keep(header, &Found::of(header, record, *hash)) {
                keeps_tombstone |= record.value.is_none();
                kept.record_count += 1;
                kept.max_timestamp = kept.max_timestamp.max(header.timestamp_of(record));
                match runs.last_mut().filter(|last| last.end == start) {
                    Some(last) => last.end = end,
                    None => runs.push(start..end),
                }
            }
            start = end;
        }
    }
    if keeps_tombstone && !header.attributes.has_delete_horizon() {
        return Ok(Kept::Rebuilt(with_horizon(rules, header, &payload).map_err(broken)?));
    }
    Ok(match kept.record_count {
        0 => nothing_of(rules, header),
        count if count == header.record_count => Kept::All,
        _ => Kept::Runs(kept, payload),
    })
}

/// The last batch of a producer stays without its records: its sequence is still needed. So does
/// the last one of the log.
pub(super) fn nothing_of(rules: &Rules, header: &BatchHeader) -> Kept<'static> {
    let last_records = rules.producers.get(&header.producer_id);
    let is_last_of_producer =
        last_records.is_some_and(|last| last.batch_end == header.last_offset());
    if !is_last_of_producer && header.next_offset() != rules.sealed_end {
        return Kept::Nothing;
    }
    if header.record_count == 0 {
        return Kept::All;
    }
    let mut header = *header;
    // Clients decompress any batch that is marked as compressed, and an empty payload is invalid
    // for every codec.
    header.attributes =
        header.attributes.with_delete_horizon(false).with_compression(Compression::None);
    header.batch_length = (BATCH_HEADER_SIZE - LENGTH_PREFIX_SIZE) as i32;
    header.record_count = 0;
    header.base_timestamp = header.max_timestamp;
    header.crc = header.compute_crc(&[]);
    Kept::Header(header)
}

/// The batch with the records that stay, and a horizon for its tombstones or its marker.
fn with_horizon(rules: &Rules, header: &BatchHeader, payload: &[u8]) -> Result<Batch, BatchError> {
    let attributes = header.attributes;
    let codec = attributes.compression().unwrap_or_default();
    let mut builder = BatchBuilder::new(header.base_offset, codec, attributes.timestamp_type())
        .producer(header.producer_id, header.producer_epoch, header.base_sequence)
        .leader_epoch(header.leader_epoch)
        .delete_horizon(rules.horizon());
    if attributes.is_transactional() {
        builder = builder.transactional();
    }
    if attributes.is_control() {
        builder = builder.control();
    }
    builder.copy(header, payload, |view| {
        let hash = view.key.map_or(0, |key| rules.offset_map.hash_of(key));
        attributes.is_control() || rules.keep(header, &Found::of(header, view, hash))
    })?;
    Ok(builder.build_batch())
}

/// The segment that a group becomes, under the names of unfinished files.
pub(crate) struct Output {
    pub(crate) segment: Segment,
    growth: Growth,
    index_interval: u64,
    /// Collected, but not written.
    buffer: Vec<u8>,
    /// Records that are to be compressed.
    uncompressed: Vec<u8>,
    /// Offsets of markers that did not stay.
    gone_markers: HashSet<Offset>,
}

impl Output {
    pub(crate) fn create(
        disk: &Arc<Disk>,
        dir: &Path,
        first: &Segment,
        index_interval: u64,
    ) -> Result<Self, StorageError> {
        let segment = Segment::create_cleaned(disk, dir, first.base)?;
        Ok(Self {
            segment,
            growth: Growth::default(),
            index_interval,
            buffer: Vec::new(),
            uncompressed: Vec::new(),
            gone_markers: HashSet::new(),
        })
    }

    pub(crate) fn size(&self) -> u64 {
        self.segment.size() + self.buffer.len() as u64
    }

    /// Appends bytes that are no batch, so that a later check sees that records are missing here.
    pub(crate) fn push_invalid(&mut self) {
        self.buffer.extend([0xff; BATCH_HEADER_SIZE]);
    }

    /// Appends a batch as it is.
    pub(crate) fn push(&mut self, batch: &BatchView<'_>) -> Result<(), StorageError> {
        let start = self.buffer.len();
        self.buffer.extend_from_slice(&batch.header.to_bytes());
        self.buffer.extend_from_slice(batch.payload);
        self.pushed(&batch.header, start)
    }

    /// Appends a batch with `runs` of the records in `payload`, of which `header` has not yet the
    /// length and the checksum.
    fn push_runs(
        &mut self,
        mut header: BatchHeader,
        payload: &[u8],
        runs: &[Range<usize>],
    ) -> Result<(), StorageError> {
        let start = self.buffer.len();
        let records = start + BATCH_HEADER_SIZE;
        self.buffer.resize(records, 0);
        let codec = header.attributes.compression().unwrap_or_default();
        let is_plain = codec == Compression::None;
        let out = if is_plain { &mut self.buffer } else { &mut self.uncompressed };
        for run in runs {
            out.extend_from_slice(&payload[run.clone()]);
        }
        if !is_plain {
            let level = CompressionLevel::Default;
            let packed = compression::compress(codec, level, &self.uncompressed);
            self.uncompressed.clear();
            self.buffer.extend_from_slice(&packed);
        }
        header.batch_length = (self.buffer.len() - start - LENGTH_PREFIX_SIZE) as i32;
        header.crc = header.compute_crc(&self.buffer[records..]);
        self.buffer[start..records].copy_from_slice(&header.to_bytes());
        self.pushed(&header, start)
    }

    /// Notes the batch that was collected from `start` on.
    fn pushed(&mut self, header: &BatchHeader, start: usize) -> Result<(), StorageError> {
        let position = self.segment.size() + start as u64;
        self.segment.index(&mut self.growth, header, position, self.index_interval);
        if self.buffer.len() >= CHUNK {
            self.write()?;
        }
        Ok(())
    }

    fn write(&mut self) -> Result<(), StorageError> {
        let size_before = self.segment.size();
        self.segment.write(&mut [IoSlice::new(&self.buffer)])?;
        self.segment.publish(size_before + self.buffer.len() as u64);
        self.buffer.clear();

        if self.segment.size() / SYNC_STEP_BYTES > size_before / SYNC_STEP_BYTES {
            self.segment.log.sync()?;
        }
        Ok(())
    }

    pub(crate) fn push_aborted(&mut self, entry: &TxnEntry) -> Result<(), StorageError> {
        self.segment.txns.append(entry)
    }

    /// Writes what is left, and waits until all files are on the disk.
    pub(crate) fn finish(&mut self) -> Result<(), StorageError> {
        self.write()?;
        self.segment.write_indexes(&self.growth)?;
        self.segment.txns.slot().file_or_create()?;
        for slot in self.segment.slots() {
            slot.sync()?;
        }
        Ok(())
    }

    pub(crate) fn discard(self) -> Result<(), StorageError> {
        self.segment.remove()
    }
}
