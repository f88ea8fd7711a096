//! What the cluster's metadata records about a partition's objects in the object store.
//!
//! The partition's leader changes a [`StoredLog`] through the controller. `gofka-tiered` reads and
//! writes the objects. Both the metadata log and the manifests store these types with `postcard`,
//! so a change of a field is a change of the on-disk format.

use serde::{Deserialize, Serialize};

use crate::ids::{LeaderEpoch, Offset};
use crate::time::TimestampMs;

/// Older leader epochs are dropped. Clients ask only about recent ones.
const EPOCHS_MAX: usize = 64;

/// The part of an object's name that makes it unique. No name is ever used twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ObjectId {
    /// The offset of the metadata from which the leader planned the upload.
    pub planned_at: Offset,
    /// The epoch of that leader.
    pub epoch: LeaderEpoch,
    /// A random number.
    pub random: u64,
}

/// One object: either records with their index, or a manifest that lists other extents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    /// The first offset that it covers.
    pub start: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// 0 for records. A manifest lists extents of the level below its own.
    pub level: u8,
    /// Which cluster wrote it: a position in the list of the clusters that this one was restored
    /// from, followed by this cluster.
    pub cluster: u16,
    /// Its name.
    pub id: ObjectId,
    /// The size of the record batches that it covers.
    pub record_bytes: u64,
    /// The number of objects that it stands for, including itself.
    pub objects: u64,
    /// The largest timestamp of its records, or the time of the upload if they have none.
    pub max_timestamp: TimestampMs,
    /// The size of the index that follows the records, or of the whole manifest.
    pub index_bytes: u32,
    /// The CRC-32C of those bytes.
    pub index_checksum: u32,
}

/// Why a partition has objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoredKind {
    /// It has none.
    #[default]
    None,
    /// Tiered storage: clients read the objects, and the records may leave the disks.
    Tiered,
    /// A backup of a compacted topic, which only a restore reads.
    Backup,
}

/// The part of a partition that is in the object store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredLog {
    /// The metadata offset of the last commit. The controller rejects a commit that was planned
    /// before it.
    pub version: Offset,
    /// Changes whenever an offset may stand for another record than before.
    pub generation: Offset,
    /// Why there are objects.
    pub kind: StoredKind,
    /// The log start offset. Extents may begin before it.
    pub start: Offset,
    /// The first offset that `extents` do not cover. It is never below `start`.
    pub end: Offset,
    /// In offset order: manifests, then the most recent objects.
    pub extents: Vec<Extent>,
    /// The first object that retention has not removed yet. Retention needs no request to see it.
    pub oldest: Option<Extent>,
    /// The size of the records from `oldest` on.
    pub record_bytes: u64,
    /// Backups of the committed records from `end` on, where transactions were still open.
    pub unstable: Vec<Extent>,
    /// The leader epoch of the record before [`StoredLog::backup_end`].
    pub backup_epoch: LeaderEpoch,
    /// The most recent leader epochs below `end`, each with its first offset.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
}

impl StoredLog {
    /// A log of this kind without objects, which continues at `start`.
    pub fn empty(kind: StoredKind, start: Offset) -> Self {
        Self { kind, start, end: start, ..Self::default() }
    }

    /// Whether any record can be read from the store.
    pub fn has_records(&self) -> bool {
        self.start < self.end
    }

    /// The log end offset after a restore.
    pub fn backup_end(&self) -> Offset {
        self.unstable.last().map_or(self.end, |last| last.end.max(self.end))
    }

    /// Raises the log start offset. The leader removes the extents below it later.
    pub fn raise_start(&mut self, start: Offset) {
        self.start = self.start.max(start);
        self.end = self.end.max(start);
        let end = self.end;
        self.unstable.retain(|extent| extent.end > end);
        let older = self.epochs.partition_point(|(_, first)| *first <= start);
        self.epochs.drain(..older.saturating_sub(1));
    }

    /// Adds an object of records, which covers the last `replaced` extents too.
    pub fn append(&mut self, extent: Extent, replaced: usize) {
        let kept = self.extents.len() - replaced;
        let removed: u64 = self.extents.drain(kept..).map(|it| it.record_bytes).sum();
        self.record_bytes = self.record_bytes.saturating_sub(removed) + extent.record_bytes;
        if self.oldest.is_none_or(|oldest| oldest.end > extent.start) {
            self.oldest = Some(extent);
        }
        self.extents.push(extent);
        self.end = extent.end;
        self.unstable.retain(|it| it.end > extent.end);
    }

    /// Notes that the record at `offset` has `epoch`. Calls come in offset order.
    pub fn note_epoch(&mut self, epoch: LeaderEpoch, offset: Offset) {
        if epoch > self.last_epoch() {
            self.epochs.push((epoch, offset));
            self.epochs.drain(..self.epochs.len().saturating_sub(EPOCHS_MAX));
        }
    }

    /// The epoch of the last record, or -1.
    pub fn last_epoch(&self) -> LeaderEpoch {
        self.epochs.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch)
    }

    /// The epoch of the record at `offset`, or -1 if it is not known.
    pub fn epoch_of(&self, offset: Offset) -> LeaderEpoch {
        let after = self.epochs.partition_point(|(_, first)| *first <= offset);
        after.checked_sub(1).map_or(LeaderEpoch::NONE, |at| self.epochs[at].0)
    }

    /// The last epoch at or before `epoch`, and where it ends. `None` unless a later epoch begins
    /// in the store.
    pub fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        let after = self.epochs.partition_point(|(known, _)| *known <= epoch);
        let (_, end) = self.epochs.get(after).filter(|_| epoch != LeaderEpoch::NONE)?;
        Some((after.checked_sub(1).map_or(epoch, |at| self.epochs[at].0), *end))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn extent(start: i64, end: i64) -> Extent {
        Extent {
            start: Offset(start),
            end: Offset(end),
            level: 0,
            cluster: 0,
            id: ObjectId { planned_at: Offset(1), epoch: LeaderEpoch(0), random: 7 },
            record_bytes: (end - start) as u64,
            objects: 1,
            max_timestamp: TimestampMs(0),
            index_bytes: 0,
            index_checksum: 0,
        }
    }

    #[test]
    fn a_merged_object_is_counted_once() {
        let mut log = StoredLog::empty(StoredKind::Tiered, Offset(0));
        log.append(extent(0, 10), 0);
        log.append(extent(10, 20), 0);
        log.unstable = vec![extent(20, 25), extent(25, 40)];
        log.append(extent(0, 30), 2);
        assert_eq!((log.record_bytes, log.oldest), (30, Some(extent(0, 30))));
        assert_eq!((log.unstable.len(), log.backup_end()), (1, Offset(40)));
    }

    #[test]
    fn epochs_end_where_the_next_one_begins() {
        let mut log = StoredLog::empty(StoredKind::Tiered, Offset(0));
        log.append(extent(0, 50), 0);
        for (epoch, offset) in [(2, 0), (2, 5), (4, 10), (7, 30)] {
            log.note_epoch(LeaderEpoch(epoch), Offset(offset));
        }
        let end_of = |log: &StoredLog, epoch| {
            log.end_of_epoch(LeaderEpoch(epoch)).map(|(epoch, end)| (epoch.0, end.0))
        };
        let ends = [-1, 1, 3, 4, 7].map(|epoch| end_of(&log, epoch));
        assert_eq!(ends, [None, Some((1, 0)), Some((2, 10)), Some((4, 30)), None]);
        log.raise_start(Offset(20));
        assert_eq!((log.epoch_of(Offset(20)), end_of(&log, 2)), (LeaderEpoch(4), Some((2, 10))));
    }
}
