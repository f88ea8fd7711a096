//! Compares the segments in a directory with the log's manifest, or with the segment list.
//!
//! A missing segment is replaced by an empty file. So the log keeps its start and the segment's
//! other files, and a missing segment is just a shortened one.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use gofka_core::ids::Offset;

use super::RecoveryInput;
use crate::damage::FirstBatches;
use crate::error::StorageError;
use crate::index::TxnChecksum;
use crate::log::LogLocation;
use crate::manifest::Manifest;
use crate::names;
use crate::segment::{Expected, Segment};
use crate::truncated_records;

/// The segment list is written every few seconds, so it is newer than files that stay this long.
const LIST_AGE_MAX_MS: u64 = 30_000;

/// The files that recovery has found.
pub(super) struct FoundFiles<'a> {
    pub(super) place: &'a LogLocation,
    /// Sorted.
    pub(super) names: &'a [String],
    pub(super) segments: &'a mut Vec<Arc<Segment>>,
}

impl FoundFiles<'_> {
    /// The manifest, unless the segments show that it is older than they are. That happens if an
    /// old copy of it is restored, or if Kafka or an earlier release has used the directory.
    pub(super) fn unless_outdated(
        &self,
        manifest: Option<Manifest>,
        before: &RecoveryInput,
    ) -> Option<Manifest> {
        let manifest = manifest?;

        // A clean shutdown lists all segments.
        let listed_end = if before.clean { Offset(i64::MAX) } else { before.recovery_point };
        let unlisted = manifest.outline.sealed_end.plus(1)..listed_end;
        let has_rolled = self.segments.iter().any(|segment| unlisted.contains(&segment.base));
        if has_rolled
            || self.differs_from_list_at(manifest.outline.sealed_end, before)
            || listed_bases(&manifest).any(|base| self.is_inside_a_segment(base))
        {
            tracing::warn!(dir = %self.place.dir.display(),
                "the manifest is older than the log's segments; rebuilding it from them. If \
                 records now count as missing because Kafka or an earlier release has used the \
                 directory, see \"Downgrading\" in the upgrade guide");
            return None;
        }

        Some(manifest)
    }

    /// Whether the list has a segment after `base`, and none of the listed size begins at `base`.
    fn differs_from_list_at(&self, base: Offset, before: &RecoveryInput) -> bool {
        let is_sealed = before.listed.last().is_some_and(|last| last.base > base);
        let listed = before.listed.iter().find(|listed| listed.base == base);
        let found = self.find(base).ok().map(|index| self.segments[index].size());

        is_sealed && (found.is_none() || listed.and_then(|listed| listed.size) != found)
    }

    /// The log start offset by `manifest`. An operator can undo retention by renaming the
    /// `.deleted` files of a stopped node.
    pub(super) fn start(&self, manifest: &Manifest, before: &RecoveryInput) -> Offset {
        let start = manifest.outline.start;
        let is_undone =
            before.clean && before.start < start && self.find(start).is_ok_and(|index| index > 0);
        if !is_undone {
            return start;
        }

        tracing::warn!(dir = %self.place.dir.display(), %start,
            "segments below the log start offset were put back, so their records are served again");
        Offset::ZERO
    }

    /// Replaces the missing segments from `start` on, and tells all what they should contain.
    pub(super) fn apply(&mut self, manifest: &Manifest, start: Offset) -> Result<(), StorageError> {
        for record in manifest.sealed.iter().filter(|record| record.end > start) {
            let segment = self.find_or_replace(record.base)?;
            record.apply(&segment);
            self.find_or_replace(record.end)?;

            let has_index = self.has(&names::file(record.base, names::TXN_INDEX));
            if has_index && segment.txns.is_empty() {
                segment.txns.invalidate();
            }
        }

        let sealed_end = manifest.outline.sealed_end;
        if self.segments.first().is_none_or(|first| first.base > start) {
            self.find_or_replace(sealed_end)?;
        }
        Ok(())
    }

    /// Finds the segments that begin inside a known one: compaction had merged them, and an older
    /// copy has brought them back. Beside the whole merged file they are renamed. Otherwise they
    /// count as damaged, and an accepted loss keeps their records.
    pub(super) fn distrust_merged(
        &mut self,
        manifest: Option<&Manifest>,
        before: &RecoveryInput,
    ) -> Result<(), StorageError> {
        let known: Vec<(Range<Offset>, Option<u64>)> = match manifest {
            Some(manifest) if manifest.outline.has_gaps => {
                let offsets = |record| manifest.merged_offsets(record);
                manifest.sealed.iter().map(|record| (offsets(record), Some(record.size))).collect()
            }
            None if self.is_compacted_as_listed(before) => {
                let pairs = before.listed.windows(2);
                pairs.map(|pair| (pair[0].base..pair[1].base, pair[0].size)).collect()
            }
            _ => return Ok(()),
        };

        for (offsets, size) in known {
            let first = self.segments.partition_point(|segment| segment.base <= offsets.start);
            let end = self.segments.partition_point(|segment| segment.base < offsets.end);
            let merged = self.find(offsets.start).ok().map(|index| self.segments[index].size());
            if merged != size {
                self.segments[first..end].iter().for_each(|one| one.expect(Expected::OTHER));
                continue;
            }

            for segment in self.segments.drain(first..end) {
                let problem = "is from before a compaction, and would revive deleted records";
                set_aside(self.place, &segment, problem)?;
            }
        }
        Ok(())
    }

    /// Whether the log is compacted, and no other program has begun a segment since the list was
    /// written.
    ///
    /// After a crash, the list can lack the last seconds of compaction. That counts as damage too,
    /// because nothing else tells it from lost or older segments once the manifest is gone.
    fn is_compacted_as_listed(&self, before: &RecoveryInput) -> bool {
        let last = self.segments.iter().rfind(|segment| segment.base < before.recovery_point);
        let last_listed = before.listed.last().map(|listed| listed.base);

        self.has_gaps(before) && last.map(|last| last.base) <= last_listed
    }

    /// The stored checksums of the segments' first batches.
    pub(super) fn first_batches<'a>(
        &self,
        manifest: Option<&'a Manifest>,
        before: &RecoveryInput<'a>,
    ) -> FirstBatches<'a> {
        let is_current = before.clean && !self.is_list_outdated(before);
        let may_be_rewritten = manifest.is_none() && self.has_gaps(before) && !is_current;
        let unchanged_from = match self.segments.last() {
            Some(last) if may_be_rewritten => last.base,
            _ => Offset::ZERO,
        };

        let new = if before.knows_new_segments { before.new_segments } else { &[] };
        FirstBatches { manifest, listed: before.listed, new, unchanged_from }
    }

    /// Renames the files of other logs that recovery would read: the newest known segment, and
    /// those that reach past the `recovery_point`. They then count as missing. Older ones are
    /// checked at their first read. If the log has lost its last segment, returns its base offset.
    pub(super) fn set_aside_foreign(
        &mut self,
        known: &FirstBatches<'_>,
        recovery_point: Offset,
    ) -> Result<Option<Offset>, StorageError> {
        let is_known = |segment: &Arc<Segment>| known.crc_at(segment.base).is_some();
        let Some(newest) = self.segments.iter().rposition(is_known) else { return Ok(None) };
        let after_point = self.segments.partition_point(|segment| segment.base <= recovery_point);
        let oldest = newest.min(after_point.saturating_sub(1));

        let mut lost_last = None;
        for index in (oldest..=newest).rev() {
            let segment = Arc::clone(&self.segments[index]);
            let is_last = index + 1 == self.segments.len();
            segment.set_first_crc(known.crc_at(segment.base));
            if !segment.is_foreign() {
                // Recovery reads the last segment next.
                if !is_last {
                    segment.log.close();
                }
                continue;
            }

            let problem = "has other records than this partition has there, so the segment counts \
                           as missing. It may be another partition's, or from before an \
                           accepted loss";
            set_aside(self.place, &segment, problem)?;
            self.segments.remove(index);
            if is_last {
                lost_last = lost_last.or(Some(segment.base));
            } else {
                self.find_or_replace(segment.base)?.expect(Expected::LONGER);
            }
        }
        Ok(lost_last)
    }

    /// Whether the last segment has other records where a later one had begun and was synced. An
    /// older copy of the whole directory can be longer than the log that it replaces.
    pub(super) fn has_replaced_end(&self, before: &RecoveryInput) -> bool {
        let mut listed = before.listed.iter().rev();
        let newest = listed.find_map(|listed| Some((listed.base, listed.first_crc?)));
        let Some(((base, crc), last)) = newest.zip(self.segments.last()) else { return false };

        let is_replaced = before.expects_manifest
            && base > last.base
            && matches!(last.locate(base), Ok(Some(batch)) if batch.header.crc != crc);
        if is_replaced {
            tracing::error!(partition = %self.place.partition, offset = %base,
                "the segment that began at this offset is missing, and other records have its \
                 offsets. If you have replaced the partition's directory, stop the node, bring \
                 the newer one back, and copy only the .log files into it");
        }
        is_replaced
    }

    pub(super) fn expect_first_batches(&self, known: &FirstBatches<'_>) {
        for segment in self.segments.iter() {
            segment.set_first_crc(known.crc_at(segment.base));
        }
    }

    /// After a power loss, an entry for a new segment can be outdated, so it decides nothing.
    pub(super) fn warn_if_new_segment_differs(&self, before: &RecoveryInput) {
        if before.knows_new_segments {
            return;
        }

        let last = self.segments.iter().rfind(|segment| segment.size() > 0).map(|last| last.base);
        if let Some(missing) = before.new_segments.iter().find(|new| Some(new.base) > last) {
            tracing::warn!(partition = %self.place.partition, base = %missing.base,
                "a segment that began just before the crash is missing or empty. A power loss \
                 can explain that. If its file was deleted or emptied, stop the node and \
                 put the file back, because it may have acknowledged records");
        }

        let newest: HashMap<_, _> =
            before.new_segments.iter().map(|new| (new.base, new.first_crc)).collect();
        for segment in self.segments.iter().filter(|segment| segment.first_crc().is_none()) {
            if newest.get(&segment.base).is_some_and(|crc| segment.begins_with_other_than(*crc)) {
                tracing::warn!(file = %segment.log.path().display(),
                    "a segment may have other records than this partition wrote before the crash; \
                     if the file was copied here, stop the node and remove the file");
            }
        }
    }

    /// Without a manifest, the segment list shows missing and shortened segments.
    pub(super) fn apply_list(&mut self, before: &RecoveryInput) -> Result<(), StorageError> {
        let Some(first) = self.segments.first().map(|first| first.base) else { return Ok(()) };
        let last = self.segments.last().map_or(first, |last| last.base);
        if self.is_list_outdated(before) {
            return Ok(());
        }

        // Missing segments leave no trace in a compacted log.
        let is_exact = before.clean || self.is_compacted_as_listed(before);
        for (index, listed) in before.listed.iter().enumerate() {
            let base = listed.base;
            let end = before.listed.get(index + 1).map_or(last, |next| next.base);
            // Before a crash, retention may have removed segments.
            let should_exist =
                if base < first { before.clean || !self.may_have_expired(base) } else { is_exact };

            if !should_exist || base >= last || end <= before.start {
                continue;
            }

            if let Ok(found) = self.find(base) {
                let segment = &self.segments[found];
                let size = listed.size.filter(|size| *size != segment.size());
                // Compaction leaves no checksum in the list.
                let is_rewritten = self.has_gaps(before)
                    && match listed.first_crc {
                        Some(crc) => !before.clean && segment.begins_with_other_than(crc),
                        None => size.is_some(),
                    };
                segment.expect(if is_rewritten {
                    Expected::OTHER
                } else {
                    Expected { size, digest: None }
                });
            } else if listed.size != Some(0) && !self.is_inside_a_segment(base) {
                self.find_or_replace(base)?.expect(Expected::LONGER);
            }
        }
        Ok(())
    }

    /// Whether the list is older than the log, as after Kafka or an earlier release has used it.
    fn is_list_outdated(&self, before: &RecoveryInput) -> bool {
        let Some(first) = before.listed.first() else { return false };
        if self.is_compacted_as_listed(before) {
            return false;
        }

        self.segments.iter().any(|segment| {
            (first.base..before.recovery_point).contains(&segment.base)
                && before.listed.binary_search_by_key(&segment.base, |one| one.base).is_err()
        })
    }

    /// Whether retention or DeleteRecords may have removed a segment after the list was written.
    fn may_have_expired(&self, base: Offset) -> bool {
        let config = &self.place.config;
        let is_trimmed = config.cleanup_policy.delete || config.tiering.is_some();
        let leaves_no_file = is_trimmed && config.file_delete_delay_ms < LIST_AGE_MAX_MS;

        leaves_no_file || self.has(&format!("{}.{}", names::file(base, names::LOG), names::DELETED))
    }

    /// Without a manifest, an index that a clean shutdown has left shows a missing segment.
    pub(super) fn apply_indexes(&mut self, start: Offset) -> Result<(), StorageError> {
        let Some(last) = self.segments.last().map(|last| last.base) else { return Ok(()) };

        for name in self.names {
            if let Some((base, names::INDEX)) = names::parse_file(name)
                && (start..last).contains(&base)
                && self.find(base).is_err()
                && !self.is_inside_a_segment(base)
            {
                self.find_or_replace(base)?.expect(Expected::LONGER);
            }
        }
        Ok(())
    }

    /// Whether a log without a usable manifest may have had one.
    pub(super) fn had_manifest(&self, before: &RecoveryInput) -> bool {
        let has_index =
            |segment: &Arc<Segment>| self.has(&names::file(segment.base, names::TXN_INDEX));
        // The list can be older than the log.
        let is_simple = before.is_listed_as_simple
            && self.segments.len() <= 1
            && !self.segments.iter().any(has_index);
        let was_synced = before.recovery_point > Offset::ZERO || before.lacks_recovery_points;

        before.expects_manifest && (self.has(names::MANIFEST) || was_synced && !is_simple)
    }

    /// The checksums of the indexes of aborted transactions are lost with the manifest, so each
    /// index is rebuilt before its first use.
    pub(super) fn note_lost_manifest(&self, before: &RecoveryInput) {
        self.segments.iter().for_each(|segment| segment.txns.invalidate());

        let has_sealed = self.segments.get(1).is_some_and(|next| next.base < before.recovery_point);
        if has_sealed && before.listed.is_empty() {
            tracing::warn!(dir = %self.place.dir.display(),
                "cannot verify that the segments are this partition's own, because its manifest \
                 and the list of segments are both lost; if files were copied here, check them");
        }
    }

    /// For a compacted log that has lost its manifest, the end of the segments that it had listed.
    pub(super) fn unverified_end(&self, before: &RecoveryInput) -> Option<Offset> {
        if !self.has_gaps(before) {
            return None;
        }

        let may_all_be_listed =
            before.clean || before.lacks_recovery_points || self.has(names::MANIFEST);
        let mut ends = self.segments.iter().skip(1).map(|segment| segment.base);
        ends.rfind(|end| may_all_be_listed || *end < before.recovery_point)
    }

    /// Notes the segments without an index of aborted transactions, unless all their indexes were
    /// deleted.
    pub(super) fn note_absent_indexes(&self) {
        for segment in self.segments.iter().filter(|segment| !segment.txns.has_checksum()) {
            let has = |extension| self.has(&names::file(segment.base, extension));
            if !has(names::TXN_INDEX) && (has(names::INDEX) || has(names::TIME_INDEX)) {
                segment.txns.expect(TxnChecksum::EMPTY);
            }
        }
    }

    fn has_gaps(&self, before: &RecoveryInput) -> bool {
        before.compacted || self.place.config.cleanup_policy.compact
    }

    fn has(&self, name: &str) -> bool {
        self.names.binary_search_by(|found| found.as_str().cmp(name)).is_ok()
    }

    fn find(&self, base: Offset) -> Result<usize, usize> {
        self.segments.binary_search_by_key(&base, |segment| segment.base)
    }

    /// Whether an earlier segment has batches from `base` on, and no segment begins there.
    fn is_inside_a_segment(&self, base: Offset) -> bool {
        let Err(after @ 1..) = self.find(base) else { return false };
        matches!(self.segments[after - 1].locate(base), Ok(Some(_)))
    }

    fn find_or_replace(&mut self, base: Offset) -> Result<Arc<Segment>, StorageError> {
        let index = match self.find(base) {
            Ok(index) => index,
            Err(index) => {
                let LogLocation { health, dir, .. } = self.place;
                let segment = Segment::in_place_of_missing(health.disk(), dir, base)?;
                self.segments.insert(index, Arc::new(segment));
                index
            }
        };

        Ok(Arc::clone(&self.segments[index]))
    }
}

fn set_aside(place: &LogLocation, segment: &Segment, problem: &str) -> Result<(), StorageError> {
    let saved = truncated_records::set_aside(segment, &place.dir)?;

    tracing::error!(partition = %place.partition, file = %saved.display(),
        "a segment file {problem}. It was renamed");
    Ok(())
}

fn listed_bases(manifest: &Manifest) -> impl Iterator<Item = Offset> {
    manifest.sealed.iter().flat_map(|record| [record.base, record.end])
}
