//! Finds the partitions to export, and the segment files of a partition.

use crate::checkpoint;
use crate::disk;
use crate::error::StorageError;
use crate::manifest::Manifest;
use crate::names::{self, DirKind};
use gofka_core::ids::{Offset, TopicPartition};
use std::path::{Path, PathBuf};

/// A partition that is stopped.
#[derive(Debug)]
pub(super) struct Source {
    pub(super) partition: TopicPartition,
    pub(super) folder: PathBuf,
    /// Before it, records were deleted.
    pub(super) start: Offset,
}

/// The partitions in a directory.
pub(super) fn find(
    dir: &Path,
    wanted: &impl Fn(&TopicPartition) -> bool,
) -> Result<Vec<Source>, StorageError> {
    let starts = checkpoint::read_offsets(&dir.join(names::LOG_STARTS))?.unwrap_or_default();
    let mut found = Vec::new();
    for name in disk::list(dir)? {
        let folder = dir.join(&name);
        let DirKind::Log(partition) = names::parse_folder(&name) else { continue };
        if folder.is_dir() && wanted(&partition) {
            let start = starts.get(&partition).copied().unwrap_or(Offset::ZERO);
            found.push(Source { partition, folder, start });
        }
    }
    Ok(found)
}

impl Source {
    /// Takes the log start offset from the manifest too. Returns the first offset of the records
    /// that the directory should have and lacks, which a copy would hide.
    pub(super) fn compare_with_manifest(&mut self) -> Result<Option<Offset>, StorageError> {
        let bytes = disk::read_file(&self.folder.join(names::MANIFEST))?;
        let Some(manifest) = bytes.as_deref().and_then(Manifest::decode) else { return Ok(None) };
        self.start = self.start.max(manifest.outline.start);

        let shortened = manifest.sealed.iter().chain(&manifest.active).find(|record| {
            let file = self.folder.join(names::file(record.base, names::LOG)).metadata();
            file.map_or(0, |file| file.len()) < record.size
        });
        let damaged = manifest.damage.ranges().first().map(|range| range.start);
        Ok(damaged.or(shortened.map(|record| record.base)))
    }
}

/// The segments in a directory, in offset order.
pub(super) fn segments(folder: &Path) -> Result<Vec<(Offset, PathBuf)>, StorageError> {
    let names = disk::list(folder)?;
    let segments = names.iter().filter_map(|name| match names::parse_file(name) {
        Some((base, names::LOG)) => Some((base, folder.join(name))),
        _ => None,
    });
    Ok(segments.collect())
}
