//! Checks of the log directories before a start changes anything in them: directories that the
//! broker cannot repair by itself are refused, in one line that tells the operator what to do.
//!
//! Called by `open`. Errors of reading a file are ignored here: opening that file meets them again,
//! and handles them.

use super::inspect::read_topic_id;
use super::meta::{MetaProperties, RESTORE_META};
use super::parallel;
use crate::error::OpenError;
use crate::names::{self, DirKind};
use crate::own_files::is_foreign;
use crate::scan;
use crate::summary::FoundSummaries;
use gofka_core::ids::{TopicId, TopicPartition};
use std::collections::HashMap;
use std::fs::{self, DirEntry};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// An error for directories that have partitions but no `meta.properties`, that have symbolic links
/// or segments in formats from before Kafka 0.11, or of which two have the same partition.
pub(super) fn preflight(
    dirs: &[PathBuf],
    found: &[Option<MetaProperties>],
    summaries: &[FoundSummaries],
    threads: usize,
) -> Result<(), OpenError> {
    let mut seen: HashMap<TopicPartition, PathBuf> = HashMap::new();
    for ((dir, meta), summaries) in dirs.iter().zip(found).zip(summaries) {
        let foreign = |problem| OpenError::Foreign { dir: dir.clone(), problem };
        let closed = closed_at(dir);
        let mut old = Vec::new();
        let mut duplicates = Vec::new();
        let is_marked = meta.is_some() || dir.join(names::META_PROPERTIES).exists();
        let check = |entry: &DirEntry| check_entry(entry, is_marked, closed, summaries);
        for checked in parallel::map(threads, &entries(dir).collect::<Vec<_>>(), check) {
            let Some(log) = checked.map_err(foreign)? else { continue };
            let (partition, name) = (log.partition.clone(), log.partition);
            old.extend(log.old_format.map(|problem| format!("{name}: {problem}")));
            // `load` knows what to do with the copy that a move has left.
            if dirs.len() == 1 || log.is_unused_copy {
                continue;
            }
            let folder = dir.join(name.to_string());
            if let Some(other) = seen.insert(partition, folder.clone())
                && may_be_same(&folder, &other)
            {
                duplicates.push(format!(
                    "{name} has {} bytes of records here, and {} in {}",
                    record_bytes(&folder),
                    record_bytes(&other),
                    other.display()
                ));
            }
        }
        if !duplicates.is_empty() {
            duplicates.sort_unstable();
            return Err(foreign(format!(
                "contains partitions that another log directory has too ({}). Move one copy of \
                 each elsewhere. Keep the one with the right records, which `gofka log dump DIR` \
                 shows. It can be the older one",
                duplicates.join("; ")
            )));
        }
        if !old.is_empty() {
            old.sort_unstable();
            return Err(foreign(format!(
                "contains partitions in an unsupported format ({}). Nothing was changed: move \
                 them out of the directory, then convert and copy them back with `gofka log \
                 export`",
                old.join("; ")
            )));
        }
    }
    Ok(())
}

/// The size of the segments in a partition's directory.
fn record_bytes(folder: &Path) -> u64 {
    let is_segment = |file: &DirEntry| {
        matches!(names::parse_file(&file.file_name().to_string_lossy()), Some((_, names::LOG)))
    };

    let segments = entries(folder).filter(is_segment);
    segments.filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len()).sum()
}

/// A partition's directory that has passed [`check_entry`].
struct CheckedLog {
    partition: TopicPartition,
    old_format: Option<String>,
    is_unused_copy: bool,
}

/// Checks one entry of a log directory, which `is_marked` if it has a `meta.properties`. The error
/// says what is wrong with that directory.
fn check_entry(
    entry: &DirEntry,
    is_marked: bool,
    closed: Option<FileTime>,
    summaries: &FoundSummaries,
) -> Result<Option<CheckedLog>, String> {
    let (name, folder) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
    let partition = match names::parse_folder(&name) {
        DirKind::Log(partition) if is_marked && summaries.contains_key(&name) => {
            return Ok(Some(CheckedLog { partition, old_format: None, is_unused_copy: false }));
        }
        DirKind::Log(partition) => Some(partition),
        _ if names::is_metadata_log(&name) => None,
        _ => return Ok(None),
    };
    let files: Vec<DirEntry> = entries(&folder).collect();
    let is_own = |file: &DirEntry| names::is_own_file(&file.file_name().to_string_lossy());
    if partition.is_some() && !files.is_empty() && !files.iter().any(is_own) {
        return Ok(None);
    }
    if let Some(link) = link_in(entry, &files) {
        let link = folder.parent().and_then(|dir| link.strip_prefix(dir).ok()).unwrap_or(&link);
        return Err(format!(
            "contains the symbolic link {}, where a regular file or directory is required: replace \
             the link with the file or directory that it points to",
            link.display()
        ));
    }
    if files.is_empty() && !folder.is_dir() {
        return Ok(None);
    }
    if !is_marked {
        return Err(format!(
            "contains {name} but no meta.properties, which identifies the node and cluster: \
             {RESTORE_META}. To give up the directory's records instead, move its contents away"
        ));
    }
    // Moving a directory here changes its own time, but not those of its files.
    let is_older = |closed: &FileTime| {
        entry.metadata().is_ok_and(|it| (it.ctime(), it.ctime_nsec()) < *closed)
    };
    Ok(partition.map(|partition| CheckedLog {
        partition,
        old_format: old_in(&files, closed.filter(is_older)),
        is_unused_copy: files.iter().any(|file| file.file_name() == names::UNUSED_COPY),
    }))
}

/// The directory of any partition in `dirs`, if there is one.
pub fn any_log(dirs: &[PathBuf]) -> Option<PathBuf> {
    let is_log = |entry: &DirEntry| {
        let name = entry.file_name();
        matches!(names::parse_folder(&name.to_string_lossy()), DirKind::Log(_))
            && !is_foreign(&entry.path())
    };
    // Directories without `meta.properties` are checked when they are opened.
    let marked = dirs.iter().filter(|dir| dir.join(names::META_PROPERTIES).exists());
    marked.flat_map(|dir| entries(dir)).find(is_log).map(|entry| entry.path())
}

/// Whether two directories of the same name may be of the same topic: a directory of another topic
/// with that name is renamed later on, and a directory without a topic id may be of any topic.
pub(super) fn may_be_same(folder: &Path, other: &Path) -> bool {
    let id = |folder| read_topic_id(folder).unwrap_or(TopicId::NONE);
    let (id, other) = (id(folder), id(other));
    id == other || id == TopicId::NONE || other == TopicId::NONE
}

/// The symbolic link among the directory itself and the `files` in it, if there is one.
fn link_in(folder: &DirEntry, files: &[DirEntry]) -> Option<PathBuf> {
    let is_link = |entry: &&DirEntry| entry.file_type().is_ok_and(|kind| kind.is_symlink());
    let mut all = std::iter::once(folder).chain(files);
    all.find(is_link).map(DirEntry::path)
}

/// Seconds and nanoseconds of a file's time.
type FileTime = (i64, i64);

/// When a broker last used the directory: when it closed the directory, or else when it wrote the
/// recovery points.
fn closed_at(dir: &Path) -> Option<FileTime> {
    let mut known = [names::CLEAN_SHUTDOWN, names::RECOVERY_POINTS].into_iter();
    let marker = known.find_map(|name| fs::metadata(dir.join(name)).ok())?;
    Some((marker.mtime(), marker.mtime_nsec()))
}

/// A description of the first segment that begins with a message in an old format. Only files that
/// were copied or moved here since the directory was `closed` are opened: both set the time of a
/// file's last change. Where recovery meets such a message later, it truncates nothing either.
fn old_in(files: &[DirEntry], closed: Option<FileTime>) -> Option<String> {
    files.iter().find_map(|entry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        let Some((_, names::LOG)) = names::parse_file(&name) else { return None };
        let found = entry.metadata().ok()?;
        if closed.is_some_and(|closed| (found.ctime(), found.ctime_nsec()) < closed) {
            return None;
        }
        let file = fs::File::open(entry.path()).ok()?;
        let magic = scan::old_format(&file, 0..found.len()).ok()??;
        Some(format!("{name} {}", scan::old_format_problem(magic)))
    })
}

fn entries(dir: &Path) -> impl Iterator<Item = DirEntry> {
    fs::read_dir(dir).into_iter().flatten().flatten()
}
