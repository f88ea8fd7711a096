//! A copy of stopped partitions for another cluster, Kafka's or Gofka's (`gofka log export`).
//!
//! The files themselves would be valid there, but their contents refer to this cluster. A batch
//! names its producer, whose id the other cluster assigns again, and that producer's batches would
//! count as duplicates. A batch names its leader epoch, and Java's consumers wait for metadata with
//! that epoch. And no coordinator there would end an open transaction. So the copy has
//!
//! - producers with ids that no cluster gives out (`log::retired`), and no snapshots of them,
//! - the leader epoch 0 everywhere, which no partition is below,
//! - an end for each open transaction: the one that was decided, else it is aborted,
//! - nothing from before the log's start, so that no checkpoint has to record it.
//!
//! Called by the server's `cli/commands.rs`, from one thread. Every batch is checked on its way,
//! and one at a time is in memory. A partition appears atomically, and one with records is never
//! replaced. An existing copy is compared, so an interrupted export resumes.

mod destination;
mod error;
mod log;
mod old;
mod prepared_commits;
mod present;
mod source;
#[cfg(test)]
mod tests;
mod write;

use crate::dirs::DirLock;
use crate::disk::Disk;
use crate::journal::{FoundJournal, JournalError, marker};
use crate::names;
use destination::Destination;
pub use error::ExportError;
use gofka_core::exported::Exported;
use gofka_core::ids::TopicPartition;
use prepared_commits::PreparedCommits;
use source::Source;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The partitions to copy and their destinations. All possible checks run before the first write.
#[derive(Debug)]
pub struct Export {
    disk: Arc<Disk>,
    partitions: Vec<(Source, Destination)>,
    prepared: PreparedCommits,
    /// No broker uses the directories meanwhile.
    _locks: Vec<DirLock>,
}

impl Export {
    /// Finds the partitions that are `wanted` in the directories `from`, and their destinations in
    /// `to`: log directories of a stopped broker that has the topics, or one new directory.
    pub fn prepare(
        from: &[PathBuf],
        to: &[PathBuf],
        wanted: impl Fn(&TopicPartition) -> bool,
    ) -> Result<Self, ExportError> {
        const OPEN_FILES: usize = 16;
        let mut locks = Vec::new();
        let mut sources = BTreeMap::new();
        for dir in from {
            locks.extend(lock(dir)?);
            check_closed(dir)?;
            for mut source in source::find(dir, &wanted)? {
                if let Some(offset) = source.compare_with_manifest()? {
                    let problem = format!(
                        "has missing or corrupt records at or after offset {offset}: start its \
                         node and run gofka doctor, or export from another replica"
                    );
                    return Err(ExportError::refused(&source.folder, problem));
                }
                if let Some(other) = sources.insert(source.partition.clone(), source) {
                    let problem = format!(
                        "contains a partition that also exists in {}: export from only one of them",
                        dir.display()
                    );
                    return Err(ExportError::refused(&other.folder, problem));
                }
            }
        }
        let destinations = destination::Destinations::new(to)?;
        for dir in to {
            let same = |from: &PathBuf| from.canonicalize().ok() == dir.canonicalize().ok();
            if dir.exists() && from.iter().any(same) {
                return Err(ExportError::refused(
                    dir,
                    "is both a source and a destination of the export",
                ));
            }
            locks.extend(lock(dir)?);
        }
        let mut partitions = Vec::with_capacity(sources.len());
        for source in sources.into_values() {
            let destination = destinations.find(&source.partition)?;
            partitions.push((source, destination));
        }
        // An existing copy may be rejected, which must happen before anything is written.
        partitions.sort_by_key(|(_, destination)| !destination.holds_records);
        let (disk, prepared) = (Disk::new(OPEN_FILES), PreparedCommits::new(from));
        Ok(Self { disk, partitions, prepared, _locks: locks })
    }

    /// The partitions in the order in which they are to be copied.
    pub fn partitions(&self) -> Vec<TopicPartition> {
        self.partitions.iter().map(|(source, _)| source.partition.clone()).collect()
    }

    /// Whether a broker finds the copies when it starts.
    pub fn is_in_place(&self) -> bool {
        self.partitions.iter().all(|(_, destination)| destination.is_brokers)
    }

    /// Copies one of [`Self::partitions`], or verifies that it was copied before.
    pub fn copy(&self, index: usize) -> Result<Exported, ExportError> {
        let (source, destination) = &self.partitions[index];
        let copy = |target: &mut dyn log::Target| log::copy(source, &self.prepared, target);
        let copied = if destination.holds_records {
            copy(&mut present::ExistingCopy::open(destination)?)?
        } else {
            write::write(&self.disk, destination, copy)?
        };
        Ok(Exported {
            folder: destination.folder(),
            was_there: destination.holds_records,
            ..copied
        })
    }
}

/// Keeps brokers out of a directory, where one has been.
fn lock(dir: &Path) -> Result<Option<DirLock>, ExportError> {
    let path = dir.join(names::LOCK);
    if !path.exists() {
        return Ok(None);
    }
    match DirLock::take(&path) {
        Ok(Some(lock)) => Ok(Some(lock)),
        Ok(None) => Err(ExportError::refused(dir, "is in use by a broker: stop the broker first")),
        // A user without write permission can still read.
        Err(_) => Ok(None),
    }
}

/// The files of a killed broker need a recovery first, which only a start does.
fn check_closed(dir: &Path) -> Result<(), ExportError> {
    if !dir.is_dir() {
        return Err(ExportError::refused(dir, "is not a directory"));
    }
    if let Err(error @ JournalError::Damaged { .. }) = FoundJournal::read(dir) {
        return Err(ExportError::refused(dir, error.to_string()));
    }
    let is_clean = dir.join(names::CLEAN_SHUTDOWN).exists() && marker::read(dir)?.is_none();
    if dir.join(names::META_PROPERTIES).exists() && !is_clean {
        let problem = "belongs to a broker that did not shut down cleanly: start that broker \
                       again, then stop it with Ctrl-C or SIGTERM";
        return Err(ExportError::refused(dir, problem));
    }
    Ok(())
}
