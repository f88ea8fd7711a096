//! The line in `meta.properties` that says that a directory needs its journal.
//!
//! It is a second `version`, which overrides the first. So Kafka and releases that cannot read the
//! journal refuse the directory. It is the last line, so a full disk cannot prevent its removal.

use std::fs::File;
use std::path::Path;

use crate::disk;
use crate::error::StorageError;
use crate::health::DirHealth;
use crate::names;

/// The journal's id follows, in hexadecimal. `gofka log dump` looks for this text too.
pub(crate) const PREFIX: &str = "version=needs-gofka-journal-";

/// The id of the journal that the directory `root` needs. An invalid id is 0, which none has.
pub(crate) fn read(root: &Path) -> Result<Option<u64>, StorageError> {
    let bytes = disk::read_file(&root.join(names::META_PROPERTIES))?.unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let id = text.lines().find_map(|line| line.strip_prefix(PREFIX));
    Ok(id.map(|id| u64::from_str_radix(id.trim(), 16).unwrap_or(0)))
}

/// Adds the line, and syncs it.
pub(super) fn add(health: &DirHealth, id: u64) -> Result<(), StorageError> {
    let path = health.path().join(names::META_PROPERTIES);
    let found = std::fs::read(&path).map_err(|error| StorageError::io(&path, error))?;
    let mut text = without_marker(&found);
    if !text.ends_with(b"\n") {
        text.push(b'\n');
    }
    text.extend(format!("{PREFIX}{id:016x}\n").bytes());
    health.disk().replace(&path, &text, true)
}

/// Returns when the line is not on the disk.
pub(super) fn remove(health: &DirHealth) -> Result<(), StorageError> {
    let disk = health.disk();
    let path = health.path().join(names::META_PROPERTIES);
    let Some(found) = disk::read_file(&path)? else { return Ok(()) };
    let text = without_marker(&found);
    if !found.starts_with(&text) {
        return disk.replace(&path, &text, true);
    }
    let file = if text.len() < found.len() {
        let file = disk.open(&path, false)?;
        disk.set_len(&file, &path, text.len() as u64)?;
        file
    } else {
        // An operator or a killed process may have removed the line without a sync.
        File::open(&path).map_err(|error| StorageError::io(&path, error))?
    };
    disk.sync_file(&file, &path).map_err(|error| health.judge_sync(error))
}

/// A power loss during the removal can leave zeros in place of the line.
fn without_marker(text: &[u8]) -> Vec<u8> {
    text.split_inclusive(|byte| *byte == b'\n')
        .filter(|line| !line.starts_with(PREFIX.as_bytes()) && !line.starts_with(&[0]))
        .flatten()
        .copied()
        .collect()
}
