//! Finds the segments whose files another program has removed or replaced, from their inodes.

use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;

use crate::error::StorageError;
use crate::log::{Log, Writer};
use crate::segment::Segment;

impl Log {
    /// The first offsets of the segments whose files were removed or replaced since the last call.
    /// It reads only the inodes of the directory and of the growing segments, unless the directory
    /// has changed. A segment that another program has written to is verified at its next read.
    pub fn find_removed_segments(&self) -> Vec<Offset> {
        if self.segment_count() == 0 || self.check_usable().is_err() {
            return Vec::new();
        }
        for segment in self.all_segments() {
            segment.end_watch_if_idle();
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
                || segment.is_open_without_name()
                || segment.needs_rewrite.load(Ordering::Relaxed)
        };
        let start = self.log_start_offset();
        self.all_segments()
            .iter()
            .filter(is_removed)
            .map(|segment| segment.base.max(start))
            .collect()
    }

    /// The first offsets of the segments whose records only this process can still reach.
    pub(crate) fn segments_without_name(&self) -> Vec<Offset> {
        let start = self.log_start_offset();

        let mut segments = self.all_segments();
        segments.retain(|segment| segment.is_open_without_name());
        segments.iter().map(|segment| segment.base.max(start)).collect()
    }
}

impl Segment {
    /// Whether an operator has put another file under its name since the start.
    pub(super) fn was_put_back(&self) -> bool {
        self.log
            .path()
            .metadata()
            .is_ok_and(|named| named.len() > self.size() || self.is_unlinked())
    }

    /// For an empty segment that has lost its name. It cannot be rolled, and only needs a file.
    #[cold]
    pub(crate) fn reopen_by_name(&self, writer: &mut Writer) -> Result<(), StorageError> {
        self.log.close();
        self.log.file_or_create()?;
        writer.new_entries = true;
        Ok(())
    }

    pub(crate) fn is_open_without_name(&self) -> bool {
        self.log.is_open() && self.is_unlinked()
    }

    /// Whether the file was removed or replaced while it was open.
    pub(crate) fn is_unlinked(&self) -> bool {
        let Ok(Ok(open)) = self.log.file().map(|file| file.metadata()) else { return false };
        !self.log.path().metadata().is_ok_and(|named| named.ino() == open.ino())
    }
}
