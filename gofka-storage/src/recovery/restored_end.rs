//! Takes back a last segment that was lost after a crash, so that the log did not know its end.
//!
//! The log has continued at the last offset that it knew. If only transaction markers have got
//! offsets since, they move behind the restored records, which they follow in time too. Otherwise
//! the restored file ends at that offset.

use std::collections::HashSet;
use std::sync::Arc;

use gofka_core::ids::Offset;
use gofka_core::record::BatchHeader;
use gofka_core::time::TimestampMs;

use super::RecoveryInput;
use crate::damage::Replay;
use crate::disk;
use crate::error::StorageError;
use crate::log::LogLocation;
use crate::manifest::Manifest;
use crate::names;
use crate::scan::Headers;
use crate::segment::Segment;
use crate::truncated_records::LogTail;

/// A larger segment has more than markers.
const MARKER_BYTES_MAX: u64 = 16 << 20;

/// Returns whether it has changed the files. Each step can be repeated after a crash.
pub(super) fn take_back(
    place: &LogLocation,
    segments: &[Arc<Segment>],
    manifest: &mut Manifest,
    before: &mut RecoveryInput,
) -> Result<bool, StorageError> {
    let Some(known_end) = manifest.damage.uncertain_end else { return Ok(false) };
    let Some(index) = segments.windows(2).position(|pair| pair[1].base == known_end) else {
        return Ok(false);
    };
    let (restored, next) = (&segments[index], &segments[index + 1]);

    let first_crc = manifest.record_at(restored.base).and_then(|record| record.first_crc);
    let (end, is_whole) = end_of(restored);
    if end < known_end || first_crc.is_some_and(|crc| restored.begins_with_other_than(crc)) {
        return Ok(false);
    }

    let is_last = index + 2 == segments.len();
    let markers = if is_last && end > known_end { markers_at(next, end)? } else { None };
    let Some(markers) = markers.filter(|markers| is_whole || markers.is_empty()) else {
        return end_before(place, &segments[..=index], next, end);
    };

    tracing::warn!(partition = %place.partition, %end,
        "the lost last segment was put back, so the log continues after its records");
    move_markers(place, next, &markers, end)?;

    manifest.forget_from(restored.base);
    place.health.disk().replace(&place.dir.join(names::MANIFEST), &manifest.encode(), true)?;
    before.clean = false;
    before.recovery_point = before.recovery_point.min(restored.base);
    before.listed = &before.listed[..before.listed.partition_point(|one| one.base < restored.base)];
    before.new_segments = &[];
    Ok(true)
}

/// Saves and removes the batches of the last of `earlier` that reach into `next`. If a marker may
/// have been among them, or after them, one more batch goes. The log then stays damaged, and only
/// an accepted loss ends the transaction.
fn end_before(
    place: &LogLocation,
    earlier: &[Arc<Segment>],
    next: &Segment,
    end: Offset,
) -> Result<bool, StorageError> {
    let restored = &earlier[earlier.len() - 1..];
    let segment = &restored[0];
    let mut first_removed = next.base;
    if may_lack_marker(place, earlier, next, end > next.base)? {
        first_removed = first_removed.plus(-1);
    }

    let mut headers = Headers::new(&segment.log, 0, segment.size(), segment.base)?;
    while let Ok(Some(batch)) = headers.next_header() {
        if batch.header.next_offset() > first_removed {
            let offset = batch.header.base_offset;
            tracing::warn!(partition = %place.partition, %offset,
                "the lost last segment was put back, but its batches from this offset on are only \
                 saved, because new records have their offsets or a transaction lacks its marker");

            let disk = place.health.disk();
            LogTail { offset, segments: restored, position: batch.position }
                .keep(disk, &place.dir)?;
            let file = segment.log.file()?;
            disk.set_len(&file, segment.log.path(), batch.position)?;
            disk.sync_file(&file, segment.log.path())?;
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether a transaction is open where `next` begins. If no batch `has_followed` in the lost file,
/// a marker at the start of `next` shows that the transaction was still open at the crash.
fn may_lack_marker(
    place: &LogLocation,
    earlier: &[Arc<Segment>],
    next: &Segment,
    has_followed: bool,
) -> Result<bool, StorageError> {
    let (mut replay, first) = Replay::from_snapshot(&place.dir, earlier, true, TimestampMs::NONE)?;
    for (index, segment) in earlier.iter().enumerate().skip(first) {
        replay.segment(segment, earlier.get(index + 1).map_or(next.base, |later| later.base))?;
    }
    let mut open: HashSet<_> = replay.producers.open_transactions().map(|(id, _)| id).collect();

    if !has_followed && let Ok(mut headers) = Headers::new(&next.log, 0, next.size(), next.base) {
        while let Ok(Some(batch)) = headers.next_header()
            && batch.header.attributes.is_control()
        {
            open.remove(&batch.header.producer_id);
        }
    }
    Ok(!open.is_empty())
}

/// The offset after its last batch, and whether the file ends with that batch.
fn end_of(segment: &Segment) -> (Offset, bool) {
    let mut end = segment.base;
    let mut bytes = 0;

    if let Ok(mut headers) = Headers::new(&segment.log, 0, segment.size(), segment.base) {
        while let Ok(Some(batch)) = headers.next_header() {
            end = batch.header.next_offset();
            bytes = batch.position + batch.header.size() as u64;
        }
    }
    (end, bytes == segment.size())
}

/// The batches of `segment` with the offsets from `first` on; `None` unless all are markers.
fn markers_at(segment: &Segment, first: Offset) -> Result<Option<Vec<u8>>, StorageError> {
    if segment.size() > MARKER_BYTES_MAX {
        return Ok(None);
    }
    let mut bytes = disk::read_file(segment.log.path())?.unwrap_or_default();

    let mut rest = &mut bytes[..];
    let mut offset = first;
    while !rest.is_empty() {
        let size = match BatchHeader::parse(rest) {
            Ok(header) if header.attributes.is_control() && header.size() <= rest.len() => {
                header.size()
            }
            _ => return Ok(None),
        };

        // No checksum covers the base offset.
        rest[..8].copy_from_slice(&offset.0.to_be_bytes());
        rest = &mut rest[size..];
        offset = offset.plus(1);
    }
    Ok(Some(bytes))
}

/// Replaces `segment` by one at `base` with these `markers`, if there are any.
fn move_markers(
    place: &LogLocation,
    segment: &Segment,
    markers: &[u8],
    base: Offset,
) -> Result<(), StorageError> {
    let disk = place.health.disk();
    disk.remove(&place.dir.join(names::file(segment.base, names::SNAPSHOT)))?;

    if !markers.is_empty() {
        disk.replace(segment.log.path(), markers, true)?;
        disk.rename(segment.log.path(), &place.dir.join(names::file(base, names::LOG)))?;
    }
    segment.remove()?;
    disk.sync_dir(&place.dir)
}
