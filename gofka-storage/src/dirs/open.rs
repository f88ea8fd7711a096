//! Opens the directories, and checks their owner before it changes anything in them.

use super::broker_epoch::{Registration, UNREGISTERED};
use super::lock::DirLock;
use super::meta::{self, MetaProperties, RESTORE_META};
use super::preflight::preflight;
use super::{Dir, DirOptions, LogDirs, notes, summaries};
use crate::checkpoint;
use crate::disk::{self, Disk};
use crate::error::{OpenError, StorageError};
use crate::health::DirHealth;
use crate::journal::{FoundJournal, Journal, JournalError};
use crate::names;
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};

const CHECK_MOUNTS: &str = "Check that the right disk is mounted for every directory, because a \
    start without the disks creates a new cluster";

impl LogDirs {
    /// Locks and checks the directories, creating those that are missing. A directory that cannot
    /// be used is offline from the start, as long as another one can.
    pub fn open(dirs: &[PathBuf], options: &DirOptions) -> Result<Self, OpenError> {
        Self::open_on(&Disk::new(options.max_open_files), dirs, options)
    }

    /// Opens one directory on a disk that loses its power when a test says so.
    #[cfg(test)]
    pub(crate) fn open_with_power_loss(
        dir: &Path,
        options: &DirOptions,
        power: &Arc<crate::PowerLoss>,
    ) -> Result<Self, OpenError> {
        let disk = Disk::with_faults(Arc::clone(power) as _);
        Self::open_on(&disk, &[dir.to_owned()], options)
    }

    pub(crate) fn open_on(
        disk: &Arc<Disk>,
        dirs: &[PathBuf],
        options: &DirOptions,
    ) -> Result<Self, OpenError> {
        let found: Vec<Option<MetaProperties>> =
            dirs.iter().map(|dir| look(dir, options)).collect::<Result<_, _>>()?;
        let cluster_id = agree(dirs, &found, options)?;
        let locks = lock_existing(dirs)?;
        let (mut summary_files, mut summaries): (Vec<_>, Vec<_>) =
            dirs.iter().map(|dir| summaries::find(dir, options.recovery_threads)).unzip();
        preflight(dirs, &found, &summaries, options.recovery_threads)?;
        disk.watch(dirs);
        let journals = read_journals(dirs)?;
        let mut opened = Vec::with_capacity(dirs.len());
        for (((path, meta), lock), journal) in dirs.iter().zip(found).zip(locks).zip(journals) {
            let health = DirHealth::new(path.clone(), Arc::clone(disk), options.min_free_bytes);
            let is_new = meta.is_none();
            let meta = meta.unwrap_or_else(|| MetaProperties {
                cluster_id: cluster_id.clone(),
                node_id: options.node_id,
                directory_id: meta::new_id(),
            });
            let lock = match prepare(disk, path, &meta, lock) {
                Ok(Some(lock)) => Some(lock),
                Ok(None) => return Err(OpenError::Locked { dir: path.clone() }),
                Err(error) if dirs.len() == 1 => return Err(unusable(path, &error)),
                Err(error) => {
                    health.fail(&error);
                    None
                }
            };
            health.open_file_system();
            let id = meta.directory_id;
            let registration = Registration::read(path).unwrap_or_default();
            opened.push(Dir {
                journal: Journal::new(&health),
                found_journal: Mutex::new(journal),
                found_summaries: Mutex::new(summaries.remove(0)),
                summary_file: Mutex::new(summary_files.remove(0)),
                lacks_summaries: true.into(),
                health,
                id,
                is_new,
                keeps_page_cache: registration.keeps_page_cache,
                is_copy: registration.is_copy,
                was_closed: notes::was_closed(path).unwrap_or(false),
                was_loaded: registration.was_loaded,
                _lock: lock,
                written: Mutex::default(),
                segment_list: Mutex::default(),
                recovery_points: Mutex::default(),
                log_count: AtomicUsize::default(),
            });
        }
        if opened.iter().all(|dir| dir.health.offline().is_some()) {
            let dir = dirs.first().cloned().unwrap_or_default();
            let problem = opened.first().and_then(|dir| dir.health.offline().cloned());
            let problem = problem
                .map_or("no log directory is configured".to_owned(), |reason| reason.to_string());
            return Err(OpenError::Unusable { dir, problem });
        }
        let reports_errors = opened.iter().all(|dir| dir.health.file_system().is_some());
        disk.may_close_unsynced.store(reports_errors, Ordering::Relaxed);
        Ok(Self {
            dirs: opened,
            cluster_id,
            epoch: AtomicI64::new(UNREGISTERED),
            has_lost_synced_records: false.into(),
            has_lost_dir: false.into(),
            ends_of_missing: Mutex::default(),
            is_loaded: false.into(),
            threads: options.recovery_threads.max(1),
            logs: RwLock::default(),
            high_watermarks: RwLock::new(HashMap::new()),
            deleted: Mutex::default(),
            moves: super::Moves::default(),
            cordoned: RwLock::default(),
            places: RwLock::default(),
        })
    }
}

/// Reads `meta.properties` if it exists, and compares it with the options.
fn look(dir: &Path, options: &DirOptions) -> Result<Option<MetaProperties>, OpenError> {
    let foreign = |problem| OpenError::Foreign { dir: dir.to_owned(), problem };
    // A read error recurs, and is handled, when the directory is prepared.
    let Ok(Some(bytes)) = disk::read_file(&dir.join(names::META_PROPERTIES)) else {
        return Ok(None);
    };
    let meta = MetaProperties::parse(&String::from_utf8_lossy(&bytes));
    let advice = format!("{CHECK_MOUNTS}. Only if meta.properties is damaged, {RESTORE_META}");
    let meta = meta.map_err(|problem| foreign(format!("{problem}. {advice}")))?;
    if meta.node_id != options.node_id {
        let (is, wanted) = (meta.node_id, options.node_id);
        let problem = format!(
            "belongs to node {is} according to its meta.properties, but this is node {wanted}. \
             {advice}"
        );
        return Err(foreign(problem));
    }
    Ok(Some(meta))
}

/// The one cluster that all of them belong to.
fn agree(
    dirs: &[PathBuf],
    found: &[Option<MetaProperties>],
    options: &DirOptions,
) -> Result<String, OpenError> {
    let mut agreed = options.cluster_id.clone();
    for (dir, meta) in dirs.iter().zip(found) {
        let Some(meta) = meta else { continue };
        match &agreed {
            Some(cluster) if *cluster != meta.cluster_id => {
                let problem = other_cluster(&meta.cluster_id, cluster, dirs, found);
                return Err(OpenError::Foreign { dir: dir.clone(), problem });
            }
            _ => agreed = Some(meta.cluster_id.clone()),
        }
    }
    Ok(agreed.unwrap_or_else(|| meta::encode_id(meta::new_id())))
}

/// Why a directory with the cluster ID `own` is refused, and what to do.
fn other_cluster(
    own: &str,
    expected: &str,
    dirs: &[PathBuf],
    found: &[Option<MetaProperties>],
) -> String {
    let has_expected = |meta: &Option<MetaProperties>| {
        meta.as_ref().is_some_and(|meta| meta.cluster_id == expected)
    };
    let source = match found.iter().position(has_expected) {
        Some(index) => dirs[index].display().to_string(),
        None => "this node".to_owned(),
    };

    // With the other ID, the partitions of a disk from another cluster would be set aside.
    let advice = if are_nearly_equal(own, expected) {
        format!("The IDs are nearly equal, so a meta.properties is damaged: {RESTORE_META}")
    } else {
        format!("{CHECK_MOUNTS}. Changing the ID of another cluster's disk hides its records")
    };

    format!(
        "belongs to cluster {own} according to its meta.properties, but {source} belongs to \
         cluster {expected}. {advice}"
    )
}

/// Whether one ID is the other with a changed character, or with a missing or added end.
fn are_nearly_equal(one: &str, other: &str) -> bool {
    let is_same = |(one, other): &(char, char)| one == other;
    let prefix = one.chars().zip(other.chars()).take_while(is_same).count();
    let suffix = one.chars().rev().zip(other.chars().rev()).take_while(is_same).count();

    prefix + suffix + 1 >= one.chars().count().min(other.chars().count())
}

/// Takes the locks that there are, so that one that is taken is met before any directory changes.
fn lock_existing(dirs: &[PathBuf]) -> Result<Vec<Option<DirLock>>, OpenError> {
    let lock = |dir: &PathBuf| {
        let path = dir.join(names::LOCK);
        if !path.exists() {
            return Ok(None);
        }
        match DirLock::take(&path) {
            Ok(Some(lock)) => Ok(Some(lock)),
            Ok(None) => Err(OpenError::Locked { dir: dir.clone() }),
            // Met again, and judged, when the directory is prepared.
            Err(_) => Ok(None),
        }
    };
    dirs.iter().map(lock).collect()
}

/// Refuses a journal that is needed but missing or damaged. A read error is left to `load`, which
/// takes only that directory offline.
fn read_journals(dirs: &[PathBuf]) -> Result<Vec<Result<FoundJournal, StorageError>>, OpenError> {
    dirs.iter()
        .map(|dir| match FoundJournal::read(dir) {
            Ok(journal) => Ok(Ok(journal)),
            Err(JournalError::Unreadable(error)) => Ok(Err(error)),
            Err(error @ JournalError::Damaged { .. }) => {
                Err(OpenError::Foreign { dir: dir.clone(), problem: error.to_string() })
            }
        })
        .collect()
}

/// Creates, locks and marks a directory; `None` when another process has it.
fn prepare(
    disk: &Disk,
    path: &Path,
    meta: &MetaProperties,
    lock: Option<DirLock>,
) -> Result<Option<DirLock>, StorageError> {
    disk.create_dir(path)?;
    let lock_path = path.join(names::LOCK);
    let lock = match lock {
        Some(lock) => lock,
        None => match DirLock::take(&lock_path).map_err(|e| StorageError::io(&lock_path, e))? {
            Some(lock) => lock,
            None => return Ok(None),
        },
    };
    let file = path.join(names::META_PROPERTIES);
    if let Some(found) = disk::read_file(&file)? {
        if let Some(text) = meta.add_directory_id(&found) {
            disk.replace(&file, &text, true)?;
        }
    } else {
        // If it is missing later, the synced offsets are unknown.
        checkpoint::write_offsets(disk, &path.join(names::RECOVERY_POINTS), &[])?;
        disk.replace(&file, meta.to_text().as_bytes(), true)?;
    }
    Ok(Some(lock))
}

fn unusable(path: &Path, error: &StorageError) -> OpenError {
    let problem = match error {
        StorageError::Io { source, .. } => match source.kind() {
            ErrorKind::ReadOnlyFilesystem => {
                "its file system is mounted read-only: mount it read-write".to_owned()
            }
            ErrorKind::PermissionDenied => {
                let user = rustix::process::geteuid().as_raw();
                format!(
                    "user {user} has no write permission: change the owner of the directory \
                     (chown), or choose another directory with --log.dir"
                )
            }
            _ => source.to_string(),
        },
        other => other.to_string(),
    };
    OpenError::Unusable { dir: path.to_owned(), problem }
}
