//! What shows that a file or a directory has not changed.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

/// Some file systems count whole seconds, so a second change may leave the same time.
const SETTLED_AFTER_SECONDS: i64 = 2;

/// No program can set the change time, so a copy or a restored file has another stamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stamp {
    inode: u64,
    pub(super) size: u64,
    changed_seconds: i64,
    changed_nanos: i64,
}

impl Stamp {
    /// `None` after any error, which recovery then meets and handles.
    pub(super) fn read(path: &Path) -> Option<Self> {
        let found = path.symlink_metadata().ok()?;
        Some(Self {
            inode: found.ino(),
            size: found.len(),
            changed_seconds: found.ctime(),
            changed_nanos: found.ctime_nsec(),
        })
    }

    /// Whether any change after `now` gives another stamp.
    pub(super) fn is_settled(&self, now: TimestampMs) -> bool {
        self.changed_seconds < now.0 / 1_000 - SETTLED_AFTER_SECONDS
    }
}
