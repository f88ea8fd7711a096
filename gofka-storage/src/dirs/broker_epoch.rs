//! The broker epoch of the previous process, where the directories still have everything that this
//! process wrote (KIP-966).
//!
//! They have everything where the process closed its logs, and where it was killed while the
//! machine kept running: the kernel keeps the page cache. In both cases a file has the broker epoch
//! with which the process was registered, so that an older copy of a directory does not count as
//! complete.
//!
//! Called by the server when a broker registers, and by `open` and `close`.

use super::{Dir, LogDirs};
use crate::disk;
use crate::error::StorageError;
use crate::names;
use gofka_core::ids::Uuid;
use std::path::Path;
use std::sync::atomic::Ordering;

/// The broker epoch of a process that is not registered.
pub(super) const UNREGISTERED: i64 = -1;

impl LogDirs {
    /// The broker epoch of the previous process, where the directories have everything that it
    /// wrote; an earlier epoch where they are an older copy. Directories that are new or offline do
    /// not count: the broker reports their loss separately. To be called before `load`.
    pub fn previous_epoch(&self) -> Option<i64> {
        let old = self.online().filter(|dir| !dir.is_new);
        let mut epochs = old.map(|dir| {
            complete_epoch(dir).unwrap_or_else(|error| {
                tracing::warn!(
                    %error,
                    "cannot verify that the data written before this start is complete"
                );
                None
            })
        });
        let first = epochs.next().flatten()?;
        epochs.all(|epoch| epoch == Some(first)).then_some(first)
    }

    /// Syncs the writes that the previous process has left in the page cache. False if a file
    /// system cannot be synced as a whole, or has failed.
    pub fn sync_what_was_left(&self) -> bool {
        self.online().all(|dir| {
            let file_system = dir.health.file_system();
            file_system.is_some_and(|all| dir.health.sync_file_system(all).is_ok())
        })
    }

    /// The incarnation id with which this process registers: `fresh`, or the id of the previous
    /// process where that was killed before it knew that it was registered. The previous process
    /// has written nothing then, and the controller, which may have registered it, takes both for
    /// one.
    pub fn incarnation(&self, fresh: Uuid) -> Uuid {
        let file = |dir: &Dir| {
            let page_cache = disk::page_cache_id(dir.health.path())?;
            Some((dir.health.path().join(names::INCARNATION), page_cache))
        };
        let ids: Vec<String> = self.describe().iter().map(|dir| dir.id.to_string()).collect();
        let text = |id: Uuid, page_cache: &str| format!("{id}\n{page_cache}\n{}\n", ids.join(" "));
        let known = |dir: &Dir| {
            let (path, page_cache) = file(dir)?;
            let found = String::from_utf8(disk::read_file(&path).ok()??).ok()?;
            let id = found.lines().next()?.parse().ok()?;
            (found == text(id, &page_cache)).then_some(id)
        };
        let first = self.dirs.first().and_then(known);
        if let Some(id) = first.filter(|id| self.dirs.iter().all(|dir| known(dir) == Some(*id))) {
            return id;
        }
        let noted = self.each_online(|dir| {
            let Some((path, page_cache)) = file(dir) else { return Ok(()) };
            dir.health.disk().replace(&path, text(fresh, &page_cache).as_bytes(), false)
        });
        if let Err(error) = noted {
            tracing::debug!(
                %error,
                "could not save the incarnation ID; the next start will register with a new one"
            );
        }
        fresh
    }

    /// Notes that this process is registered with the broker epoch `epoch`. To be called after the
    /// registration, with which the controller learns whether the previous process has lost writes.
    pub fn note_registration(&self, epoch: i64) -> Result<(), StorageError> {
        self.note_epoch(epoch)?;
        self.each_online(|dir| {
            dir.health.disk().remove(&dir.health.path().join(names::INCARNATION))
        })
    }

    /// Adds an empty line to the registration, which says that the logs are recovered.
    pub(super) fn note_loaded(&self) -> Result<(), StorageError> {
        self.is_loaded.store(true, Ordering::Release);

        match self.epoch.load(Ordering::Acquire) {
            UNREGISTERED => Ok(()),
            epoch => self.note_epoch(epoch),
        }
    }

    fn note_epoch(&self, epoch: i64) -> Result<(), StorageError> {
        self.epoch.store(epoch, Ordering::Release);
        self.each_online(|dir| {
            let health = &dir.health;
            let Some(page_cache) = disk::page_cache_id(health.path()) else { return Ok(()) };
            let mark = if self.is_loaded.load(Ordering::Acquire) { "\n" } else { "" };
            let text = format!("{epoch}\n{page_cache}\n{mark}");
            let path = health.path().join(names::REGISTRATION);
            // Not synced: the next process needs the file only where the page cache is kept.
            match health.disk().replace(&path, text.as_bytes(), false) {
                Ok(()) => Ok(()),
                // The disk may be full. The next process must not find the epoch of an older one.
                Err(error) if error.is_transient() => health.disk().remove(&path),
                Err(error) => Err(health.judge_write(error)),
            }
        })
    }
}

/// The broker epoch of the process that closed the logs of a directory.
fn closed_by(dir: &Dir) -> Result<Option<i64>, StorageError> {
    let marker = disk::read_file(&dir.health.path().join(names::CLEAN_SHUTDOWN))?;
    Ok(marker.and_then(|text| parse_marker(&String::from_utf8_lossy(&text))))
}

/// The broker epoch of the newest process whose writes are all in the directory: it has closed its
/// logs, or the page cache was kept since. A process that was killed before it had opened its logs
/// has written nothing.
fn complete_epoch(dir: &Dir) -> Result<Option<i64>, StorageError> {
    let registration = Registration::read(dir.health.path())?;

    Ok(match closed_by(dir)? {
        Some(closed) => registration.epoch.max(Some(closed)),
        None if registration.keeps_page_cache => registration.epoch,
        None => None,
    })
}

/// What the last process that was registered has noted in a directory.
#[derive(Default)]
pub(super) struct Registration {
    epoch: Option<i64>,
    /// The page cache that it wrote to was kept.
    pub(super) keeps_page_cache: bool,
    /// It wrote to another directory.
    pub(super) is_copy: bool,
    /// It had recovered the logs. Releases up to 0.5.0 never say so.
    pub(super) was_loaded: bool,
}

impl Registration {
    pub(super) fn read(root: &Path) -> Result<Self, StorageError> {
        let bytes = disk::read_file(&root.join(names::REGISTRATION))?.unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let Some((epoch, page_cache)) = text.trim_end().split_once('\n') else {
            return Ok(Self::default());
        };

        let epoch = epoch.parse().ok();
        Ok(Self {
            epoch,
            keeps_page_cache: epoch.is_some()
                && disk::page_cache_id(root).as_deref() == Some(page_cache),
            is_copy: disk::is_of_another_directory(page_cache, root),
            was_loaded: text.ends_with("\n\n"),
        })
    }
}

/// The text of `.kafka_cleanshutdown`, as Kafka writes it.
pub(super) fn marker(epoch: i64) -> String {
    format!("{{\"version\":0,\"brokerEpoch\":{epoch}}}")
}

pub(super) fn parse_marker(text: &str) -> Option<i64> {
    let (_, rest) = text.split_once("\"brokerEpoch\":")?;
    let number = rest.trim_start().split([',', '}']).next()?;
    number.trim_end().parse().ok().filter(|epoch| *epoch != UNREGISTERED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_are_kafkas() {
        assert_eq!(parse_marker(&marker(7)), Some(7));
        assert_eq!(parse_marker("{\"version\": 0, \"brokerEpoch\": 42 }"), Some(42));
        for unknown in [&*marker(UNREGISTERED), "", "{}", "{\"brokerEpoch\":x}"] {
            assert_eq!(parse_marker(unknown), None, "{unknown}");
        }
    }
}
