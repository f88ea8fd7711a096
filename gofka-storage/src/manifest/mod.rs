//! The manifest of a log: a checksummed record of what its directory should contain (ADR 44).
//!
//! **Invariant:** a manifest lists only what is synced, and is replaced before any of that is
//! removed. So a difference between the manifest and the files is never the result of a crash.

mod checksummed;
mod file;
mod new_segments;
mod segment_list;
mod store;

pub(crate) use file::{Manifest, ManifestState};
pub(crate) use new_segments::{LogId, NewLogs, NewSegment, NewSegments, end_of_new};
pub(crate) use segment_list::{ListedLog, ListedLogs, ListedSegment, SegmentList, limit_listed};
