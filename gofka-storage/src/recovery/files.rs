//! Finds the segments in a log's directory, and removes the files that a crash has left there.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use crate::disk::Disk;
use crate::error::StorageError;
use crate::names;
use crate::segment::Segment;

/// The segments in a directory, sorted.
pub(super) fn find_segments(
    disk: &Arc<Disk>,
    dir: &Path,
    names: &[String],
) -> Result<Vec<Arc<Segment>>, StorageError> {
    let is_log = |name: &String| matches!(names::parse_file(name), Some((_, names::LOG)));
    let mut segments = Vec::new();
    for name in names.iter().filter(|name| is_log(name)) {
        let Some((base, _)) = names::parse_file(name) else { continue };
        let path = dir.join(name);
        let metadata = std::fs::metadata(&path).map_err(|e| StorageError::io(&path, e))?;
        let segment = Segment::on_disk(disk, dir, base, metadata.len());
        segment.note_found(metadata.blocks().saturating_mul(512));
        segments.push(Arc::new(segment));
    }
    Ok(segments)
}

/// Removes the files that belong to none of `segments`.
pub(super) fn remove_leftovers(
    disk: &Disk,
    dir: &Path,
    names: &[String],
    segments: &[Arc<Segment>],
) -> Result<(), StorageError> {
    for name in names {
        let leftover = match names::parse_file(name) {
            Some((base, names::INDEX | names::TIME_INDEX | names::TXN_INDEX)) => {
                segments.binary_search_by_key(&base, |segment| segment.base).is_err()
            }
            Some((_, extension)) => extension.ends_with(names::DELETED),
            None => false,
        };
        if (leftover || name.ends_with(names::TEMPORARY)) && names::is_own_file(name) {
            disk.remove(&dir.join(name))?;
        }
    }
    Ok(())
}
