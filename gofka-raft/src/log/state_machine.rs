//! openraft's state machine: committed entries become images, images become snapshots.
//!
//! The image lives in memory; at start it comes from the newest snapshot and the log after it.

use std::collections::HashSet;
use std::io::{self, Cursor};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::ids::TopicId;
use gofka_core::time::Now;
use gofka_storage::error::is_transient;
use openraft::storage::{RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder, StorageIOError};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::snapshot::{self, Newest, Stored};
use super::{LogStore, entry};
use crate::image::MetadataImage;
use crate::long_work;
use crate::raft::{Applied, Entry, LogId, SnapshotMeta, StorageError, StoredMembership, Types};
use crate::record::MetadataRecord;
use crate::start_error::StartError;

/// The metadata on this node.
pub(crate) struct StateMachine {
    dir: PathBuf,
    clock: Arc<dyn Fn() -> Now + Send + Sync>,
    log: LogStore,
    image: MetadataImage,
    applied: Option<LogId>,
    membership: StoredMembership,
    newest: Arc<Newest>,
    images: watch::Sender<Arc<MetadataImage>>,
    removed: RemovedTopics,
    /// The entries from this index on have arrived since the start.
    first_new_index: u64,
}

/// Topics whose removal this process has seen, live or in the log that it began with. A log of
/// theirs that is found is what a crash has left, not what was lost from the metadata.
#[derive(Clone, Debug, Default)]
pub struct RemovedTopics(Arc<Mutex<HashSet<TopicId>>>);

impl RemovedTopics {
    /// More than the log holds between two snapshots in practice; beyond, nothing is noted.
    const MAX: usize = 100_000;

    fn note(&self, id: TopicId) {
        let mut ids = self.0.lock();
        if ids.len() < Self::MAX {
            ids.insert(id);
        }
    }

    /// Whether this topic was removed.
    pub fn contains(&self, id: TopicId) -> bool {
        self.0.lock().contains(&id)
    }
}

/// Writes a snapshot of the metadata as it was when this was made.
pub(crate) struct SnapshotBuilder {
    dir: PathBuf,
    log: LogStore,
    clock: Arc<dyn Fn() -> Now + Send + Sync>,
    image: MetadataImage,
    applied: Option<LogId>,
    membership: StoredMembership,
    newest: Arc<Newest>,
}

impl StateMachine {
    /// Loads the newest snapshot in `dir`; the receiver gets each new image.
    pub(crate) fn open(
        dir: &Path,
        cluster_id: &str,
        log: LogStore,
        clock: Arc<dyn Fn() -> Now + Send + Sync>,
    ) -> Result<(Self, watch::Receiver<Arc<MetadataImage>>), StartError> {
        let cluster_id: Arc<str> = Arc::from(cluster_id);
        let loaded = snapshot::load(dir, &cluster_id)?;
        let (stored, image) = match loaded {
            Some((stored, image)) => (Some(stored), image),
            None => (None, MetadataImage { cluster_id, ..MetadataImage::default() }),
        };
        let start = log.purged_end();
        if image.offset < start {
            let what = format!("the log starts at offset {start}, and no snapshot reaches it");
            return Err(StartError::Corrupt { path: dir.join("*.checkpoint"), what });
        }
        if let Some(Stored { meta: SnapshotMeta { last_log_id: Some(id), .. }, end, .. }) = &stored
        {
            log.note_snapshot(id.index, *end);
        }
        let (images, receiver) = watch::channel(Arc::new(image.clone()));
        let machine = Self {
            dir: dir.to_owned(),
            clock,
            first_new_index: log.last_id().map_or(0, |last| last.index + 1),
            log,
            image,
            applied: stored.as_ref().and_then(|stored| stored.meta.last_log_id),
            membership: stored
                .as_ref()
                .map(|stored| stored.meta.last_membership.clone())
                .unwrap_or_default(),
            newest: Arc::new(Newest::new(stored)),
            images,
            removed: RemovedTopics::default(),
        };
        Ok((machine, receiver))
    }

    /// The topics that are removed from here on.
    pub(crate) fn removed(&self) -> RemovedTopics {
        self.removed.clone()
    }

    /// The leader has replayed each record that it sends, so one that does not fit here shows that
    /// the metadata before it differs.
    fn note_misfit(&self, entry: &Entry, why: &str) {
        if entry.log_id.index >= self.first_new_index && self.log.follows_another() {
            let image = self.images.borrow().clone();
            self.log.divergence().report(why, &image, &self.membership);
        }
    }

    fn apply_one(&mut self, entry: &Entry) -> Result<Applied, String> {
        match &entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
            }
            EntryPayload::Normal(command) => {
                for value in &command.records {
                    let record =
                        MetadataRecord::decode(value).map_err(|error| error.to_string())?;
                    if let Err(error) = self.image.replay(&record) {
                        self.note_misfit(entry, &error.to_string());
                        return Err(error.to_string());
                    }
                    if let MetadataRecord::RemoveTopic { id } = record {
                        self.removed.note(id);
                    }
                }
            }
        }
        self.image.offset = self.image.offset.plus(entry::offsets_of(entry));
        self.applied = Some(entry.log_id);
        Ok(Applied { end_offset: self.image.offset.0 })
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Applied>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let records = usize::try_from(entries.iter().map(entry::offsets_of).sum::<i64>());
        // A change of one partition copies its whole topic.
        let items = records.unwrap_or(0) + self.image.partition_count();
        let results = long_work::run(items, || {
            let apply = |entry: &Entry| self.apply_one(entry).map_err(|what| (entry.log_id, what));
            entries.iter().map(apply).collect::<Result<Vec<_>, _>>()
        });
        let results =
            results.map_err(|(id, what)| StorageIOError::apply(id, &io::Error::other(what)))?;
        self.images.send_replace(Arc::new(self.image.clone()));
        Ok(results)
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            dir: self.dir.clone(),
            log: self.log.clone(),
            clock: Arc::clone(&self.clock),
            image: self.image.clone(),
            applied: self.applied,
            membership: self.membership.clone(),
            newest: Arc::clone(&self.newest),
        }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let failed = |error: &io::Error| {
            StorageError::from(StorageIOError::write_snapshot(Some(meta.signature()), error))
        };
        let bytes = Bytes::from(snapshot.into_inner());
        let decode = || snapshot::decode(bytes.clone(), &self.image.cluster_id);
        let (inner, image) = long_work::blocking(decode)
            .map_err(|what| failed(&io::Error::new(io::ErrorKind::InvalidData, what)))?;
        let store = || {
            let stored = snapshot::store(&self.dir, &bytes, &inner, image.offset)?;
            self.newest.replace(&self.dir, stored)
        };
        self.log
            .disk_space()
            .wait_for(|| long_work::blocking(store))
            .await
            .map_err(|error| failed(&error))?;
        if let Some(id) = inner.last_log_id {
            self.log.note_snapshot(id.index, image.offset);
            self.log.purge_covered().await.map_err(|error| failed(&error))?;
        }
        self.applied = inner.last_log_id;
        self.membership = inner.last_membership;
        self.image = image;
        self.images.send_replace(Arc::new(self.image.clone()));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, StorageError> {
        let read = || self.newest.read(&self.image.cluster_id);
        let items = self.image.partition_count();
        let read = self.log.disk_space().wait_for(|| long_work::run(items, read)).await;
        let read = match read {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                tracing::warn!("{error}. Replacing it with a new snapshot");
                let mut builder = self.get_snapshot_builder().await;
                let built = builder.build_snapshot().await?;
                if built.meta.last_log_id.is_some() {
                    return Ok(Some(built));
                }
                // There was no space for it on the disk.
                let meta = builder.meta();
                let bytes = snapshot::encode(&self.image, &meta, (self.clock)().wall);
                Ok(Some((meta, bytes)))
            }
            read => read,
        };
        let read = read.map_err(|error| StorageIOError::read_snapshot(None, &error))?;
        Ok(read.map(|(meta, bytes)| Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) }))
    }
}

impl SnapshotBuilder {
    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: self.applied,
            last_membership: self.membership.clone(),
            snapshot_id: format!("{}", self.image.offset),
        }
    }
}

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, StorageError> {
        let meta = self.meta();
        let failed = |error: &io::Error| {
            StorageError::from(StorageIOError::write_snapshot(Some(meta.signature()), error))
        };
        let (dir, image, now) = (self.dir.clone(), self.image.clone(), (self.clock)().wall);
        let (writing, newest) = (meta.clone(), Arc::clone(&self.newest));
        let written = tokio::task::spawn_blocking(move || {
            let bytes = snapshot::encode(&image, &writing, now);
            let stored = snapshot::store(&dir, &bytes, &writing, image.offset)?;
            newest.replace(&dir, stored)?;
            Ok(bytes)
        });
        let written = written.await.unwrap_or_else(|error| Err(io::Error::other(error)));
        let bytes = match written {
            Err(error) if is_transient(&error) => {
                tracing::warn!("failed to write a metadata snapshot: {error}");
                // Raft ends with an error, and passes by what is older than what it has.
                return Ok(Snapshot { meta: SnapshotMeta::default(), snapshot: Box::default() });
            }
            other => other.map_err(|error| failed(&error))?,
        };
        if let Some(id) = meta.last_log_id {
            self.log.note_snapshot(id.index, self.image.offset);
            self.log.purge_covered().await.map_err(|error| failed(&error))?;
        }
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) })
    }
}
