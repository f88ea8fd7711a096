//! Decides whether the stored leader epochs of a log are right, before they order any truncation.
//!
//! `leader-epoch-checkpoint` has no checksum, and the manifest's copy may be older. They count if
//! they agree. Otherwise a copy counts that the batches confirm.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::{BATCH_HEADER_SIZE, BatchHeader};

use super::epochs::RecoveredEpochs;
use crate::damage::{IntactBatches, Item};
use crate::epoch_cache::EpochCache;
use crate::error::StorageError;
use crate::names;
use crate::segment::Segment;

/// The epochs of the `synced` offsets; `None` if they have to be read from the batches.
pub(super) fn load(
    dir: &Path,
    segments: &[Arc<Segment>],
    in_manifest: Option<&EpochCache>,
    synced: &Range<Offset>,
) -> Result<Option<EpochCache>, StorageError> {
    let path = dir.join(names::LEADER_EPOCHS);
    let in_file = EpochCache::load(&path)?;
    if in_file.as_ref().zip(in_manifest).is_some_and(|(one, other)| one.agrees(other, synced)) {
        return Ok(in_file);
    }

    if let Some(epochs) = in_manifest.filter(|epochs| fit_batches(epochs, segments, synced)) {
        if !synced.is_empty() {
            tracing::warn!(path = %path.display(), "restoring the leader epochs from the manifest");
        }
        let mut epochs = epochs.clone();
        epochs.dirty = true;
        return Ok(Some(epochs));
    }

    let Some(mut epochs) = in_file else { return Ok(None) };
    let is_confirmed = match segments {
        // The usual log without a manifest. A lookup would need its index.
        [only] if in_manifest.is_none() && epochs.starts().count() <= 1 => {
            fits_first_batches(&epochs, only, synced)?
        }
        _ => fit_batches(&epochs, segments, synced),
    };
    if !is_confirmed {
        tracing::warn!(path = %path.display(),
            "the stored leader epochs do not match the log; rebuilding them from its batches");
        return Ok(None);
    }

    epochs.dirty |= in_manifest.is_some();
    Ok(Some(epochs))
}

/// Compares `epochs` with the first and the last batch of the log and of each epoch.
fn fit_batches(epochs: &EpochCache, segments: &[Arc<Segment>], synced: &Range<Offset>) -> bool {
    // If the log has lost its end, the last segment's start shows the epochs that a copy lacks.
    let last_base = segments.last().map(|last| last.base);
    let borders = epochs.starts().chain([synced.start, synced.end]).chain(last_base);
    let offsets = borders.flat_map(|border| [border.plus(-1), border]);

    offsets.filter(|offset| synced.contains(offset)).all(|offset| {
        let after = segments.partition_point(|segment| segment.base <= offset);
        match segments[..after].last().map(|segment| segment.locate(offset)) {
            Some(Ok(Some(placed))) => fits_batch(epochs, &placed.header, synced),
            _ => true,
        }
    })
}

/// Compares a single epoch with the first batch. If they differ, the second batch decides.
fn fits_first_batches(
    epochs: &EpochCache,
    segment: &Segment,
    synced: &Range<Offset>,
) -> Result<bool, StorageError> {
    let Ok(first) = BatchHeader::parse(&segment.read_bytes(0, BATCH_HEADER_SIZE)?) else {
        return Ok(true);
    };
    if fits_batch(epochs, &first, synced) {
        return Ok(true);
    }

    let second = BatchHeader::parse(&segment.read_bytes(first.size() as u64, BATCH_HEADER_SIZE)?);
    Ok(second.is_ok_and(|second| second.leader_epoch == epochs.epoch_of(synced.start)))
}

fn fits_batch(epochs: &EpochCache, header: &BatchHeader, synced: &Range<Offset>) -> bool {
    header.leader_epoch == LeaderEpoch::NONE
        || [header.base_offset, header.last_offset()]
            .iter()
            .filter(|offset| synced.contains(offset))
            .all(|offset| epochs.epoch_of(*offset) == header.leader_epoch)
}

/// Shows `epochs` the batches of `segment`, which ends at `end`.
pub(super) fn observe_segment(
    epochs: &mut RecoveredEpochs,
    segment: &Segment,
    end: Offset,
) -> Result<(), StorageError> {
    let mut batches = IntactBatches::new(segment, end, true)?;
    while let Some(item) = batches.next_item()? {
        if let Item::Batch(batch) = item {
            epochs.observe(batch.header.leader_epoch, batch.header.base_offset);
        }
    }

    Ok(())
}

/// Reads the epochs of `offsets` from the batches. None is above `newest`, if that is an epoch.
pub(crate) fn read_epochs(
    dir: &Path,
    segments: &[Arc<Segment>],
    offsets: Range<Offset>,
    newest: LeaderEpoch,
) -> Result<EpochCache, StorageError> {
    let newest = (newest != LeaderEpoch::NONE).then_some(newest);
    let mut epochs = RecoveredEpochs::new(dir, EpochCache::default(), Offset::ZERO, newest);
    for segment in segments {
        observe_segment(&mut epochs, segment, segment.end_offset().min(offsets.end))?;
    }

    Ok(epochs.finish(offsets.start, offsets.end))
}
