//! Whether the log directories are exactly as a clean shutdown has left them (ADR 29).
//!
//! A backup that is copied over a directory leaves the marker of the last clean shutdown in place.
//! So a broker in a cluster adds a checksum of the names and sizes of its segments to the marker.
//! Kafka and earlier releases ignore that field.

use std::path::Path;
use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;

use super::broker_epoch::parse_marker;
use super::{Dir, LogDirs};
use crate::disk;
use crate::error::StorageError;
use crate::names::{self, DirKind};

impl LogDirs {
    /// Adds the checksum to the markers. To be called after [`LogDirs::close`] has succeeded.
    pub fn note_segment_sizes(&self) -> Result<(), StorageError> {
        let epoch = self.epoch.load(Ordering::Acquire);
        self.each_online(|dir| {
            let (root, disk) = (dir.health.path(), dir.health.disk());
            disk.replace(&root.join(names::CLEAN_SHUTDOWN), marker(dir, epoch)?.as_bytes(), true)
        })
    }

    /// The broker epoch of the process that has closed all directories, if no segment has changed
    /// its size since. To be called before `load`.
    pub fn clean_shutdown_epoch(&self) -> Option<i64> {
        let mut epochs = self.dirs.iter().map(unchanged_since);
        let first = epochs.next().flatten()?;
        epochs.all(|epoch| epoch == Some(first)).then_some(first)
    }

    /// Whether `load` has found a log that ends before records that were synced.
    pub fn has_lost_synced_records(&self) -> bool {
        self.has_lost_synced_records.load(Ordering::Relaxed)
    }
}

fn unchanged_since(dir: &Dir) -> Option<i64> {
    let root = dir.health.path();
    dir.health.check().ok()?;
    let text = String::from_utf8(disk::read_file(&root.join(names::CLEAN_SHUTDOWN)).ok()??).ok()?;
    let epoch = parse_marker(&text).filter(|_| text.contains(FIELD))?;
    (marker(dir, epoch).ok()? == text).then_some(epoch)
}

const FIELD: &str = "segmentSizes";

/// The base offset and the size of each segment of the log in `dir`.
fn segment_sizes(dir: &Path) -> Result<Vec<(Offset, u64)>, StorageError> {
    let mut sizes = Vec::new();
    for name in disk::list(dir)? {
        if let Some((base, names::LOG)) = names::parse_file(&name) {
            let path = dir.join(&name);
            let size = path.metadata().map_err(|error| StorageError::io(&path, error))?.len();
            sizes.push((base, size));
        }
    }
    Ok(sizes)
}

fn marker(dir: &Dir, epoch: i64) -> Result<String, StorageError> {
    let root = dir.health.path();
    let summaries = dir.found_summaries.lock();
    let mut checksum = 0_u32;
    for log in disk::list(root)? {
        let path = root.join(&log);
        let sizes = match (names::parse_folder(&log), summaries.get(&log)) {
            (_, Some(summary)) => summary.segment_sizes().collect(),
            (DirKind::Log(_), None) if path.is_dir() => segment_sizes(&path)?,
            _ => continue,
        };
        for (base, size) in sizes {
            let name = names::file(base, names::LOG);
            let segment = crc32c::crc32c(format!("{log}/{name} {size}").as_bytes());
            checksum = checksum.wrapping_add(segment);
        }
    }
    Ok(format!("{{\"version\":0,\"brokerEpoch\":{epoch},\"{FIELD}\":{checksum}}}"))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::PathBuf;
    use std::sync::Arc;

    use gofka_core::ids::Offset;

    use crate::names;
    use crate::testing::{Home, NOW, append, batch, claim, config, no_watermark, open_dirs};

    /// A directory that the broker with epoch 7 has closed, and its only segment.
    fn closed(notes_sizes: bool) -> (Home, PathBuf) {
        let home = Home::new(config());
        let (dirs, log) = home.open();
        dirs.note_registration(7).unwrap();
        append(&log, &batch("a", 1));
        append(&log, &batch("b", 1));
        dirs.close(no_watermark).unwrap();
        if notes_sizes {
            dirs.note_segment_sizes().unwrap();
        }
        let segment = home.log_dir().join(names::file(Offset::ZERO, names::LOG));
        (home, segment)
    }

    #[test]
    fn a_shutdown_counts_only_while_the_segments_have_their_sizes() {
        let epoch = |home: &Home| open_dirs(home.root.path()).clean_shutdown_epoch();
        assert_eq!(epoch(&closed(false).0), None, "an earlier release wrote the marker");
        let (home, segment) = closed(true);
        assert_eq!(epoch(&home), Some(7));
        assert_eq!(open_dirs(home.root.path()).previous_epoch(), Some(7));
        let bytes = fs::read(&segment).unwrap();
        fs::write(&segment, &bytes[..bytes.len() / 2]).unwrap();
        assert_eq!(epoch(&home), None, "an older copy has replaced the segment");
    }

    #[test]
    fn a_corrupt_end_of_a_closed_log_is_reported() {
        for is_corrupt in [false, true] {
            let (home, segment) = closed(true);
            let mut bytes = fs::read(&segment).unwrap();
            let second_batch = bytes.len() / 2;
            if is_corrupt {
                bytes[second_batch..].fill(0xff);
            }
            fs::write(&segment, bytes).unwrap();
            let dirs = open_dirs(home.root.path());
            dirs.load(claim(&Arc::new(config())), NOW).unwrap();
            assert_eq!(dirs.has_lost_synced_records(), is_corrupt);
            assert_eq!(dirs.clean_shutdown_epoch(), None, "the logs are open");
        }
    }
}
