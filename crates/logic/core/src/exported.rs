//! The result of `gofka log export`, which the storage produces and the command prints.

use std::path::PathBuf;

use crate::ids::Offset;

/// The result for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exported {
    /// Its directory.
    pub folder: PathBuf,
    /// The first offset.
    pub start: Offset,
    /// The offset after the last one.
    pub end: Offset,
    /// Bytes of its segments.
    pub bytes: u64,
    /// Open transactions that were committed at the end, as had been decided.
    pub committed: usize,
    /// Open transactions that were aborted at the end.
    pub aborted: usize,
    /// It was there already.
    pub was_there: bool,
}
