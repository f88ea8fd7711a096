//! Finds the segments whose files another program has removed or replaced, from their inodes.

use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;

use crate::log::Log;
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
}

impl Segment {
    /// Whether an operator has put another file under its name since the start.
    pub(super) fn was_put_back(&self) -> bool {
        self.log
            .path()
            .metadata()
            .is_ok_and(|named| named.len() > self.size() || self.is_unlinked())
    }

    /// Whether the file was removed or replaced while it was open.
    pub(crate) fn is_unlinked(&self) -> bool {
        let Ok(Ok(open)) = self.log.file().map(|file| file.metadata()) else { return false };
        !self.log.path().metadata().is_ok_and(|named| named.ino() == open.ino())
    }
}
