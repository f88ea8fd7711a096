//! Keeps a partition's metadata small: older extents move into manifests in the store.
//!
//! A manifest lists 16 extents of one level and never changes. The metadata keeps fewer than 32
//! objects of records and fewer than 16 manifests of each level, so it grows with the logarithm of
//! the number of objects.

use std::ops::Range;

use gofka_core::tiered::{Extent, ObjectId};

use crate::object;
use bytes::Bytes;

pub(crate) const FAN_OUT: usize = 16;
/// The most recent objects stay in the metadata, because a later upload may merge them.
const RECENT_OBJECTS: usize = 16;

/// The positions of the extents that should move into a manifest now, if any.
pub(crate) fn next_to_pack(extents: &[Extent]) -> Option<Range<usize>> {
    let mut start = 0;
    for run in extents.chunk_by(|one, next| one.level == next.level) {
        let kept = if run[0].level == 0 { RECENT_OBJECTS } else { 0 };
        if run.len() >= FAN_OUT + kept {
            return Some(start..start + FAN_OUT);
        }
        start += run.len();
    }
    None
}

/// Whether `manifest` can be the one that lists `children`. They are then in order and one level
/// lower, so every walk through manifests ends.
pub(crate) fn lists(manifest: &Extent, children: &[Extent]) -> bool {
    let is_valid = |child: &Extent| {
        child.start < child.end && manifest.level.checked_sub(1) == Some(child.level)
    };
    children.first().is_some_and(|first| first.start == manifest.start)
        && children.last().is_some_and(|last| last.end == manifest.end)
        && children.is_sorted_by(|one, next| one.end <= next.start)
        && children.iter().all(is_valid)
}

/// The manifest that lists `children`, and its bytes.
pub(crate) fn pack(children: &[Extent], cluster: u16, id: ObjectId) -> (Extent, Bytes) {
    let bytes = object::encode(&children);
    let (first, last) = (children[0], children[children.len() - 1]);
    let extent = Extent {
        start: first.start,
        end: last.end,
        level: first.level + 1,
        cluster,
        id,
        record_bytes: children.iter().map(|child| child.record_bytes).sum(),
        objects: 1 + children.iter().map(|child| child.objects).sum::<u64>(),
        max_timestamp: children
            .iter()
            .map(|it| it.max_timestamp)
            .fold(first.max_timestamp, Ord::max),
        index_bytes: bytes.len() as u32,
        index_checksum: crc32c::crc32c(&bytes),
    };
    (extent, bytes)
}
