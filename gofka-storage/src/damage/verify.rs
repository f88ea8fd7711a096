//! Verifies whole segments against their checksums and the manifest, and notes the result.
//!
//! Called by the server's background check, and after a read has failed. It holds no lock of the
//! log while it reads.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::ids::{LeaderEpoch, Offset, ProducerId};
use gofka_core::record::{BatchHeader, BatchView, EndTransactionMarker};

use super::gaps::GapCheck;
use super::intact::{IntactBatches, Item};
use super::runs::Run;
use crate::dirs;
use crate::disk;
use crate::epoch_cache::EpochCache;
use crate::error::StorageError;
use crate::index::TxnEntry;
use crate::log::Log;
use crate::manifest::Manifest;
use crate::names;
use crate::scan::BatchPosition;
use crate::segment::{Expected, Segment};

/// Is called with the bytes that were read, and may wait. False ends the check.
pub type Pace<'a> = &'a dyn Fn(u64) -> bool;

const PACE_BYTES: u64 = 256 << 10;
/// What a segment counts as, at least, for opening its files.
const SEGMENT_COST_BYTES: u64 = 64 << 10;
/// A larger segment would delay its first read too long, and is left to the background check.
const CHECKED_AT_READ_BYTES_MAX: u64 = 128 << 20;

/// What the batches of one segment have shown.
#[derive(Default)]
struct Findings {
    missing: Vec<Range<Offset>>,
    digest: u32,
    gaps: GapCheck,
    /// All batches are valid, but `missing` has those whose offsets are not the stored ones.
    has_other_offsets: bool,
    /// The checksum of the batch at the start of the file, if it is intact.
    first_crc: Option<u32>,
    /// The size of the intact batches.
    bytes: u64,
    /// The batches with another leader epoch than the log has for their offset.
    wrong_epochs: u64,
    /// The first offset of each open transaction in this segment.
    open: HashMap<ProducerId, Offset>,
    /// The abort markers, each with the first offset of its transaction in this segment.
    aborts: HashMap<(ProducerId, Offset), Option<Offset>>,
}

impl Log {
    /// Verifies the segments that overlap `offsets`. Afterwards, [`Log::damaged_offsets`] is exact
    /// for them. Fails with [`StorageError::Closed`] if `pace` ends the check.
    pub fn verify(&self, offsets: Range<Offset>, pace: Pace<'_>) -> Result<(), StorageError> {
        self.verify_small_files()?;

        let from = offsets.start.max(self.log_start_offset());
        for segment in self.all_segments() {
            if segment.base >= offsets.end || (self.end_of(&segment) <= from && segment.base < from)
            {
                continue;
            }

            let was_open = segment.log.is_open();
            match self.verify_segment(&segment, pace) {
                Err(_) if segment.log.is_retired() => self.check_usable()?,
                verified => verified?,
            }
            if !was_open {
                segment.log.close_unpinned();
            }
        }

        Ok(())
    }

    /// At a start, verifies the segments that do not have their expected sizes, and the damaged
    /// ones, which an operator may have restored.
    pub(crate) fn verify_changed_segments(&self) -> Result<(), StorageError> {
        let known = self.damaged_offsets();

        for segment in self.all_segments() {
            let offsets = segment.base..self.end_of(&segment);
            let is_emptied = segment.size() == 0 && !offsets.is_empty() && !self.has_gaps();
            let has_other_size = segment.expected.lock().size.is_some();
            if is_emptied || has_other_size || self.check_intact(offsets).is_err() {
                self.verify_segment(&segment, &|_| true)?;
            }
        }

        let mut unreported = self.damaged_offsets();
        unreported.retain(|range| known.contains(range));
        self.report_damage(&unreported);
        Ok(())
    }

    /// The first offsets of the segments whose files were removed or replaced since the last call.
    /// It reads only the inodes of the directory and of the open segments, unless the directory has
    /// changed. A segment that another program has written to is verified at its next read.
    pub fn find_removed_segments(&self) -> Vec<Offset> {
        if self.segment_count() == 0 || self.check_usable().is_err() {
            return Vec::new();
        }
        for segment in self.all_segments().iter().filter(|segment| segment.log.is_open()) {
            segment.distrust_if_overwritten();
        }

        let modified = self.dir.metadata().and_then(|dir| dir.modified()).ok();
        if modified.is_some()
            && std::mem::replace(&mut *self.dir_modified.lock(), modified) == modified
        {
            return Vec::new();
        }

        let is_removed = |segment: &&Arc<Segment>| {
            let size = segment.size();
            !segment.log.path().metadata().is_ok_and(|file| file.len() >= size)
                || (segment.log.is_open() && segment.is_unlinked())
                || segment.needs_rewrite.load(Ordering::Relaxed)
        };
        let start = self.log_start_offset();
        self.all_segments()
            .iter()
            .filter(is_removed)
            .map(|segment| segment.base.max(start))
            .collect()
    }

    /// Whether a check has found a segment that [`crate::LogDirs::repair`] can write again without
    /// another replica.
    pub fn needs_rewrite(&self) -> bool {
        self.segments.read().iter().any(|segment| segment.needs_rewrite.load(Ordering::Relaxed))
    }

    /// Has the files written again whose contents the log has in memory.
    fn verify_small_files(&self) -> Result<(), StorageError> {
        let _not_deleted = self.syncing.lock();
        self.check_usable()?;
        if self.segment_count() == 0 {
            return Ok(());
        }

        dirs::restore_partition_metadata(&self.health, &self.dir, self.topic_id)?;

        let stored = EpochCache::load(&self.dir.join(names::LEADER_EPOCHS))?.unwrap_or_default();
        if stored != *self.epochs.read() {
            self.epochs.write().dirty = true;
            self.health.note_synced_more();
        }

        if self.needs_manifest() {
            let stored = Manifest::read(&self.dir, self.topic_id)?.map(|stored| stored.outline);
            if stored != self.manifest.lock().stored {
                self.note_manifest_change();
            }

            // Who deletes old files by their age must not delete the evidence too.
            disk::touch(&self.dir.join(names::MANIFEST));
        }
        Ok(())
    }

    fn verify_segment(&self, segment: &Segment, pace: Pace<'_>) -> Result<(), StorageError> {
        // New records must not go into a file that counts as lost.
        let is_active = self.segments.read().last().is_some_and(|last| last.base == segment.base);
        if is_active
            && segment.is_foreign()
            && let Err(error) = self.roll()
        {
            tracing::warn!(partition = %self.partition, %error,
                "could not begin a new segment after the damaged one");
        }

        // In this order: the end then includes the runs, and the size all batches before the end.
        let runs = segment.known_runs();
        let offsets = segment.base..self.end_of(segment);
        let mut findings = self.read_findings(segment, offsets.end, &runs, pace)?;
        if !findings.missing.is_empty() && self.correct_offsets(segment)? {
            findings = self.read_findings(segment, offsets.end, &runs, pace)?;
        }
        if !findings.missing.is_empty() {
            findings.missing.extend(segment.changed_runs().into_iter().map(|(_, offsets)| offsets));
        }

        let expected = *segment.expected.lock();
        let size = expected.size;
        let is_foreign = segment.first_crc().zip(findings.first_crc).is_some_and(|(a, b)| a != b);
        if is_foreign || self.is_another_file(expected, &findings) {
            findings.missing = vec![offsets.clone()];
        }

        // The manifest must not take the size of a shortened file for the right one.
        let lacks_end = findings.missing.last().is_some_and(|last| last.end == offsets.end);
        if lacks_end && size.is_none() && !self.has_gaps() && offsets.end < self.log_end_offset() {
            segment.expect(Expected::LONGER);
        }

        let is_unlinked = segment.is_unlinked() && !self.reopen_if_empty(segment)?;
        // A truncation or a move changes the file before it retires the segment.
        let no_change = self.writer.lock();
        segment.check_present()?;
        self.change_damage(|damage| {
            if !segment.log.is_retired() {
                damage.remove(&offsets);
                findings.missing.iter().for_each(|range| damage.add(range.clone()));
            }
        });
        segment.has_unchecked_digest.store(false, Ordering::Release);
        if let Some(runs) = segment.runs.lock().as_mut() {
            runs.is_damaged = !findings.missing.is_empty();
        }
        drop(no_change);

        // All batches of an imported segment can have epochs that the log does not know.
        let has_wrong_epoch = findings.wrong_epochs == 1;
        segment.needs_rewrite.store(has_wrong_epoch || is_unlinked, Ordering::Relaxed);
        if !findings.missing.is_empty() {
            return Ok(());
        }

        if expected.digest.is_none() && segment.first_crc().is_none() {
            self.remember_first_batch(segment, findings.first_crc);
        }
        // An earlier release, a crash or a truncation can leave a gap outside of the runs.
        if let Some(end) = findings.gaps.wanted_end(offsets.end) {
            self.note_gap(segment, end);
        }
        if size.is_some() {
            segment.expected.lock().size = None;
            self.note_manifest_change();
        }
        if !findings.matches(&self.aborted_in(segment)?, offsets.end) {
            let no_append = self.writer.lock();
            segment.txns.invalidate();
            drop(no_append);
            self.aborted_in(segment)?;
        }
        Ok(())
    }

    /// Returns whether any batch had moved, and is back at its offset.
    fn correct_offsets(&self, segment: &Segment) -> Result<bool, StorageError> {
        let corrections = segment.find_corrections();
        if corrections.is_empty() {
            return Ok(false);
        }

        let _no_truncation = self.writer.lock();
        segment.check_present()?;
        match segment.correct(&corrections) {
            Err(error) if !segment.log.is_retired() => Err(self.health.judge_sync(error)),
            corrected => corrected.map(|()| true),
        }
    }

    /// For a segment that an earlier release has written, or that a crash has left unlisted.
    fn remember_first_batch(&self, segment: &Segment, crc: Option<u32>) {
        if crc.is_none() {
            return;
        }

        segment.set_first_crc(crc);
        if self.needs_manifest() {
            self.note_manifest_change();
        }
        self.health.note_synced_more();
    }

    /// Whether the size or the digest shows that valid batches are not those of this segment.
    fn is_another_file(&self, expected: Expected, findings: &Findings) -> bool {
        let is_complete = findings.missing.is_empty();
        if let Some(digest) = expected.digest {
            return expected.size.is_some() || (is_complete && digest != findings.digest);
        }

        (is_complete || findings.has_other_offsets)
            && self.accepted_loss_at().is_none()
            && expected.known_size().is_some_and(|size| size != findings.bytes)
    }

    /// An empty segment cannot be rolled, and only needs a file with its name.
    fn reopen_if_empty(&self, segment: &Segment) -> Result<bool, StorageError> {
        let mut writer = self.writer.lock();
        if segment.size() > 0 {
            return Ok(false);
        }

        segment.log.close();
        segment.log.file_or_create()?;
        writer.new_entries = true;
        Ok(true)
    }

    fn read_findings(
        &self,
        segment: &Segment,
        end: Offset,
        runs: &[Run],
        pace: Pace<'_>,
    ) -> Result<Findings, StorageError> {
        let epochs = self.epochs.read().clone();
        let mut batches = IntactBatches::new(segment, end, self.has_gaps())?;
        batches.bypass_page_cache();

        let mut findings =
            Findings { gaps: GapCheck::new(segment.base, runs), ..Findings::default() };
        let mut paced = 0;
        while let Some(item) = batches.next_item()? {
            match item {
                Item::Batch(batch) => findings.add(&batch, &epochs),
                Item::Missing(offsets) => findings.missing.push(offsets),
            }

            if batches.position() >= paced + PACE_BYTES {
                segment.check_present()?;
                if !pace(batches.position() - paced) {
                    return Err(StorageError::Closed);
                }
                paced = batches.position();
            }
        }

        if findings.missing.is_empty() {
            findings.missing = findings.gaps.changed_offsets(segment.base);
            findings.has_other_offsets = !findings.missing.is_empty();
        }

        let rest = batches.position().saturating_sub(paced).max(SEGMENT_COST_BYTES);
        if pace(rest) { Ok(findings) } else { Err(StorageError::Closed) }
    }

    /// Before each read of a segment, checks that it is the file that this log wrote.
    pub(crate) fn check_before_read(&self, segment: &Segment) -> Result<(), StorageError> {
        if segment.size() > CHECKED_AT_READ_BYTES_MAX {
            return self.check_first_batch(segment);
        }

        self.check_identity(segment)
    }

    fn check_first_batch(&self, segment: &Segment) -> Result<(), StorageError> {
        if segment.is_foreign() && self.check_intact(segment.base..self.end_of(segment)).is_ok() {
            return self.verify_segment(segment, &|_| true);
        }
        Ok(())
    }

    /// [`Log::locate_past_damage`], after correcting a batch that has moved near `offset`.
    pub(crate) fn locate_with_right_offsets(
        &self,
        segment: &Segment,
        offset: Offset,
    ) -> Result<Option<BatchPosition>, StorageError> {
        if segment.runs.lock().is_none() {
            return self.locate_past_damage(segment, offset);
        }

        // A follower checks the CRCs, but would copy a wrong offset.
        segment.distrust_if_overwritten();

        // The lookup comes first, because it notices pages that come from the disk.
        let place = self.locate_past_damage(segment, offset);
        let has_moved = match place {
            Ok(_) => segment.has_moved_batch_near(offset),
            Err(_) => segment.has_moved_batch(&(0..segment.size())),
        };
        if !has_moved {
            return place;
        }

        if !self.correct_offsets(segment)? {
            self.verify_segment(segment, &|_| true)?;
        }
        self.locate_past_damage(segment, offset)
    }

    /// Compaction would make a wrong offset permanent, so it relies on no earlier comparison.
    pub(crate) fn check_before_compaction(&self, segment: &Segment) -> Result<(), StorageError> {
        segment.distrust_runs();
        if segment.has_moved_batch(&(0..segment.size())) {
            return self.verify_segment(segment, &|_| true);
        }

        segment.distrust_runs();
        self.check_identity(segment)
    }

    /// Compares the first batch and the digest of a segment. A difference is noted as damage.
    fn check_identity(&self, segment: &Segment) -> Result<(), StorageError> {
        self.check_first_batch(segment)?;
        if !segment.has_unchecked_digest.load(Ordering::Acquire) {
            return Ok(());
        }

        let found = segment.read_digest().ok();
        if found != segment.expected.lock().digest {
            return self.verify_segment(segment, &|_| true);
        }

        segment.has_unchecked_digest.store(false, Ordering::Release);
        Ok(())
    }
}

impl Segment {
    /// Computes [`Expected::digest`] from the headers.
    pub(crate) fn read_digest(&self) -> Result<u32, StorageError> {
        let mut digest = 0;

        let mut headers = self.headers(0)?;
        while let Some(placed) = headers.next_header()? {
            digest = extend_digest(digest, &placed.header);
        }

        Ok(digest)
    }

    /// The page cache has no checksums. This process changes a file only together with its size,
    /// or seldom enough for another verification.
    fn distrust_if_overwritten(&self) {
        let size = self.size();
        let Ok(modified) = self.log.path().metadata().and_then(|file| file.modified()) else {
            return;
        };

        let last = self.last_look.lock().replace((size, modified));
        let is_in_doubt = match last {
            Some(last) => last.0 == size && last.1 != modified,
            None => self.runs.lock().is_some(),
        };
        if is_in_doubt {
            self.verified.mark_unverified(0..size);
            self.distrust_runs();
        }
    }

    /// Whether an operator has put another file under its name since the start.
    pub(super) fn was_put_back(&self) -> bool {
        self.log
            .path()
            .metadata()
            .is_ok_and(|named| named.len() > self.size() || self.is_unlinked())
    }

    /// Whether the file was removed or replaced while it was open.
    fn is_unlinked(&self) -> bool {
        let Ok(Ok(open)) = self.log.file().map(|file| file.metadata()) else { return false };
        !self.log.path().metadata().is_ok_and(|named| named.ino() == open.ino())
    }
}

fn extend_digest(digest: u32, header: &BatchHeader) -> u32 {
    let digest = crc32c::crc32c_append(digest, &header.base_offset.0.to_be_bytes());
    crc32c::crc32c_append(digest, &header.crc.to_be_bytes())
}

impl Findings {
    fn add(&mut self, batch: &BatchView<'_>, epochs: &EpochCache) {
        let header = &batch.header;
        if self.bytes == 0 && self.missing.is_empty() {
            self.first_crc = Some(header.crc);
        }
        self.digest = extend_digest(self.digest, header);
        self.gaps.add(header);
        self.bytes += header.size() as u64;

        let epoch = epochs.epoch_of(header.base_offset);
        self.wrong_epochs += u64::from(epoch != LeaderEpoch::NONE && epoch != header.leader_epoch);

        if let Some(marker) = EndTransactionMarker::of(header, batch.payload) {
            let first = self.open.remove(&header.producer_id);
            if !marker.commits {
                self.aborts.insert((header.producer_id, header.last_offset()), first);
            }
        } else if header.attributes.is_transactional() {
            self.open.entry(header.producer_id).or_insert(header.base_offset);
        }
    }

    /// Whether `index` fits the abort markers before `end`. An index that an earlier release wrote
    /// may have been damaged before it got a checksum.
    fn matches(&self, index: &[TxnEntry], end: Offset) -> bool {
        let mut indexed = HashSet::new();
        for entry in index.iter().filter(|entry| entry.last_offset < end) {
            let marker = (entry.producer_id, entry.last_offset);
            match self.aborts.get(&marker) {
                Some(first) if first.is_none_or(|first| entry.first_offset <= first) => {}
                _ => return false,
            }
            indexed.insert(marker);
        }

        self.aborts.iter().all(|(marker, first)| first.is_none() || indexed.contains(marker))
    }
}
