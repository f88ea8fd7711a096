//! Verifies whole segments against their checksums and the manifest, and notes the result.
//!
//! Called by the server's background check, and after a read has failed. It holds no lock of the
//! log while it reads.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::atomic::Ordering;

use gofka_core::ids::{LeaderEpoch, Offset, ProducerId};
use gofka_core::record::{BatchHeader, BatchView, EndTransactionMarker};

use super::gaps::GapCheck;
use super::intact::{IntactBatches, Item};
use super::spans::Span;
use crate::dirs;
use crate::disk;
use crate::epoch_cache::EpochCache;
use crate::error::StorageError;
use crate::index::TxnEntry;
use crate::log::Log;
use crate::manifest::Manifest;
use crate::names;
use crate::segment::{Expected, Segment};

/// Is called with the bytes that were read, and may wait. False ends the check.
pub type Pace<'a> = &'a dyn Fn(u64) -> bool;

const PACE_BYTES: u64 = 256 << 10;
/// What a segment counts as, at least, for opening its files.
const SEGMENT_COST_BYTES: u64 = 64 << 10;

/// What the batches of one segment have shown.
#[derive(Default)]
struct Findings {
    missing: Vec<Range<Offset>>,
    digest: u32,
    gaps: GapCheck,
    /// All batches are valid, but `missing` has those whose offsets are not the stored ones.
    has_other_offsets: bool,
    /// The file continues with offsets that belong to a later segment, or that were just appended.
    has_later_batch: bool,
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

    pub(super) fn verify_segment(
        &self,
        segment: &Segment,
        pace: Pace<'_>,
    ) -> Result<(), StorageError> {
        // New records must not go into a file that counts as lost.
        let is_active = self.segments.read().last().is_some_and(|last| last.base == segment.base);
        if is_active
            && segment.is_foreign()
            && let Err(error) = self.roll()
        {
            tracing::warn!(partition = %self.partition, %error,
                "could not begin a new segment after the damaged one");
        }

        // In this order: the end then includes the spans, and the size all batches before the end.
        let spans = segment.known_spans();
        let offsets = segment.base..self.end_of(segment);
        let mut findings = self.read_findings(segment, offsets.end, &spans, pace)?;
        if !findings.missing.is_empty() && self.correct_offsets(segment)? {
            findings = self.read_findings(segment, offsets.end, &spans, pace)?;
        }
        if !findings.missing.is_empty() {
            findings
                .missing
                .extend(segment.changed_spans().into_iter().map(|(_, offsets)| offsets));
        }

        let expected = *segment.expected.lock();
        let size = expected.size;
        let is_foreign = segment.first_crc().zip(findings.first_crc).is_some_and(|(a, b)| a != b);
        let is_other_version = self.is_another_file(expected, &findings);
        if is_foreign || is_other_version {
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
                let known = damage.first_in(offsets.clone());
                damage.remove(&offsets);
                findings.missing.iter().for_each(|range| damage.add(range.clone()));

                // Batches that were put back may begin transactions that no index knows of.
                if let Some(known) = known
                    && damage.stale_from.is_some()
                    && !damage.contains(known.start)
                {
                    let last = findings.missing.last().filter(|last| last.end == offsets.end);
                    damage.mark_undecided(known.start..last.map_or(offsets.end, |last| last.start));
                }

                // An accepted loss keeps its batches, which the stored indexes do not describe.
                if is_other_version && self.has_gaps() {
                    damage.mark_stale(offsets.start);
                    damage.mark_undecided(offsets.clone());
                }
            }
        });
        segment.has_unchecked_digest.store(false, Ordering::Release);
        if let Some(spans) = segment.spans.lock().as_mut() {
            spans.is_damaged = !findings.missing.is_empty();
        }
        drop(no_change);

        // All batches of an imported segment can have epochs that the log does not know.
        let has_wrong_epoch = findings.wrong_epochs == 1;
        let overlaps_next = findings.has_later_batch && !is_active;
        let needs_rewrite = has_wrong_epoch || is_unlinked || overlaps_next;
        segment.needs_rewrite.store(needs_rewrite, Ordering::Relaxed);
        if !findings.missing.is_empty() {
            return Ok(());
        }

        if expected.digest.is_none() && segment.first_crc().is_none() {
            self.remember_first_batch(segment, findings.first_crc);
        }
        // An earlier release, a crash or a truncation can leave a gap outside of the spans.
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
    pub(super) fn correct_offsets(&self, segment: &Segment) -> Result<bool, StorageError> {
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
            return expected.is_of_another_file() || (is_complete && digest != findings.digest);
        }

        (is_complete || findings.has_other_offsets)
            && self.accepted_loss_at().is_none()
            && expected.known_size().is_some_and(|size| size != findings.bytes)
    }

    fn reopen_if_empty(&self, segment: &Segment) -> Result<bool, StorageError> {
        let mut writer = self.writer.lock();
        if segment.size() > 0 {
            return Ok(false);
        }

        segment.reopen_by_name(&mut writer)?;
        Ok(true)
    }

    fn read_findings(
        &self,
        segment: &Segment,
        end: Offset,
        spans: &[Span],
        pace: Pace<'_>,
    ) -> Result<Findings, StorageError> {
        let epochs = self.epochs.read().clone();
        let mut batches = IntactBatches::new(segment, end, self.has_gaps())?;
        batches.bypass_page_cache();

        let mut findings =
            Findings { gaps: GapCheck::new(segment.base, spans), ..Findings::default() };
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
            let next = batches.header_at(batches.position())?;
            findings.has_later_batch = next.is_some_and(|next| next.base_offset >= end);
            findings.missing = findings.gaps.changed_offsets(segment.base);
            findings.has_other_offsets = !findings.missing.is_empty();
        }

        let rest = batches.position().saturating_sub(paced).max(SEGMENT_COST_BYTES);
        if pace(rest) { Ok(findings) } else { Err(StorageError::Closed) }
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
