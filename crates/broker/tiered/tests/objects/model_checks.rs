//! The vector of the model test, and its comparisons with the store and the metadata.

use std::ops::Range;

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::{Batch, records};
use gofka_core::tiered::{Extent, StoredLog};
use gofka_core::time::TimestampMs;
use gofka_storage::AbortedRange;
use gofka_tiered::{Block, RemoteLog, StoreError};

use crate::leader::{Leader, START_TIME, done};
use crate::random::Random;

/// Everything that was ever appended.
#[derive(Default)]
pub(crate) struct Written {
    batches: Vec<Batch>,
    /// The offset and the timestamp of each record.
    times: Vec<(Offset, TimestampMs)>,
    pub(crate) aborted: Vec<AbortedRange>,
}

/// The objects of records and the manifests that end after `from`, in order.
fn objects(remote: &RemoteLog, extents: &[Extent], from: Offset) -> Vec<Extent> {
    let mut found = Vec::new();
    for extent in extents.iter().filter(|extent| extent.end > from) {
        found.push(*extent);
        if extent.level > 0 {
            found.extend(objects(remote, &done(remote.children(extent)).unwrap(), from));
        }
    }
    found
}

impl Written {
    pub(crate) fn push(&mut self, batch: Batch) {
        let records = records(&batch, 1 << 20).unwrap();
        self.times.extend(records.iter().map(|record| (record.offset, record.timestamp)));
        self.batches.push(batch);
    }

    /// The batches whose last record is in `offsets`.
    pub(crate) fn batches_in(&self, offsets: &Range<Offset>) -> &[Batch] {
        let place = |offset| self.batches.partition_point(|it| it.header.last_offset() < offset);
        &self.batches[place(offsets.start)..place(offsets.end.max(offsets.start))]
    }

    pub(crate) fn bytes_in(&self, offsets: &Range<Offset>) -> u64 {
        self.batches_in(offsets).iter().map(|batch| batch.header.size() as u64).sum()
    }

    fn concatenated(&self, offsets: &Range<Offset>) -> Vec<u8> {
        self.batches_in(offsets).iter().map(Batch::to_bytes).collect::<Vec<_>>().concat()
    }

    /// The metadata is small, its objects follow each other, and it counts each byte once.
    pub(crate) fn check_metadata(&self, remote: &RemoteLog, stored: &StoredLog) {
        for run in stored.extents.chunk_by(|one, next| one.level == next.level) {
            assert!(run.len() < if run[0].level == 0 { 32 } else { 16 }, "{stored:?}");
        }
        assert!(stored.extents.is_sorted_by(|one, next| one.level >= next.level), "{stored:?}");
        let Some(oldest) = stored.oldest else {
            assert!(stored.extents.is_empty() && !stored.has_records(), "{stored:?}");
            return assert_eq!(stored.record_bytes, 0);
        };
        let mut objects = objects(remote, &stored.extents, oldest.start);
        objects.retain(|object| object.level == 0);
        assert!(objects[0] == oldest && oldest.start <= stored.start, "{stored:?}");
        assert!(objects.is_sorted_by(|one, next| one.end == next.start), "{objects:?}");
        let end = objects[objects.len() - 1].end;
        assert_eq!(end.max(stored.start), stored.end);
        assert_eq!(stored.record_bytes, self.bytes_in(&(oldest.start..end)), "{stored:?}");
    }

    /// One read and one lookup by time give the vector's result.
    pub(crate) fn check_some_reads(
        &self,
        remote: &RemoteLog,
        stored: &StoredLog,
        random: &mut Random,
    ) {
        if !stored.has_records() {
            return;
        }
        let from = stored.start.plus(random.below(stored.end.0 - stored.start.0));
        let max_bytes = random.below(2_000) as usize;
        let block = done(remote.block(&stored.extents, from)).unwrap();
        let mut read = block.read(from..stored.end, max_bytes, true);
        let offsets = from..read.next_offset;
        let batches = self.batches_in(&offsets);
        assert_eq!(read.bytes, self.concatenated(&offsets), "{offsets:?}");
        assert!(batches.len() == 1 || (1..=max_bytes).contains(&read.bytes.len()), "{offsets:?}");

        let overlaps =
            |it: &&AbortedRange| it.first_offset < offsets.end && it.marker_offset >= from;
        let mut aborted: Vec<_> =
            self.aborted.iter().filter(overlaps).map(AbortedRange::transaction).collect();
        aborted.sort_by_key(|it| it.first_offset);
        read.aborted.sort_by_key(|it| it.first_offset);
        assert_eq!(read.aborted, aborted, "{offsets:?}");

        let (header, epoch) = (batches[0].header, stored.epoch_of(batches[0].header.last_offset()));
        let is_forgotten = epoch == LeaderEpoch::NONE && stored.epochs.len() == 64;
        assert!(epoch == header.leader_epoch || is_forgotten, "{header:?} in {stored:?}");

        let newest = self.times[self.times.len() - 1].1;
        let time = TimestampMs(START_TIME.0 - 100 + random.below(newest.0 - START_TIME.0 + 300));
        let is_wanted = |(offset, timestamp): &(Offset, TimestampMs)| {
            (stored.start..stored.end).contains(offset) && *timestamp >= time
        };
        let found = done(remote.offset_for_timestamp(stored, time, stored.end)).unwrap();
        assert_eq!(found, self.times.iter().copied().find(is_wanted), "{time}");
    }

    /// The objects have all batches from the start to the end of the backup, as a restore needs.
    pub(crate) fn check_all_reads(&self, remote: &RemoteLog, stored: &StoredLog) {
        let parts = [
            (&stored.extents, stored.start..stored.end),
            (&stored.unstable, stored.end..stored.backup_end()),
        ];
        for (extents, offsets) in parts {
            let mut bytes = Vec::new();
            let take = async |block: Block| {
                bytes.extend_from_slice(&block.read(offsets.clone(), usize::MAX, true).bytes);
                Ok::<(), StoreError>(())
            };
            done(remote.for_each_block(extents, offsets.start, take)).unwrap();
            assert!(bytes == self.concatenated(&offsets), "{offsets:?} of {stored:?}");
        }
    }

    /// Each batch that retention has removed was too old, or the log was too large with it.
    pub(crate) fn check_removal(&self, leader: &Leader, removed: Range<Offset>) {
        let (limits, end) = (leader.log.config().retention(), leader.log.log_end_offset());
        for Batch { header, .. } in self.batches_in(&removed) {
            let age = (leader.now.0 - header.max_timestamp.0) as u64;
            let bytes_after = self.bytes_in(&(header.next_offset()..end));
            let is_expired = limits.ms.is_some_and(|ms| age > ms)
                || limits.bytes.is_some_and(|bytes| bytes_after >= bytes);
            assert!(is_expired, "{header:?} with {limits:?}");
        }
    }

    /// Retention has removed every object that it may remove.
    pub(crate) fn check_nothing_is_expired(&self, leader: &Leader) {
        let Some(oldest) = leader.stored.oldest else { return };
        let (limits, end) = (leader.log.config().retention(), leader.log.log_end_offset());
        let batches = self.batches_in(&(oldest.start..oldest.end));
        let newest = batches.iter().map(|batch| batch.header.max_timestamp).max().unwrap();
        assert!(oldest.end > leader.stored.start);
        assert!(limits.ms.is_none_or(|ms| leader.now.0 - newest.0 <= ms as i64), "{oldest:?}");
        assert!(limits.bytes.is_none_or(|bytes| self.bytes_in(&(oldest.end..end)) < bytes));
    }

    /// `keys` are exactly the objects that have records from the start on.
    pub(crate) fn check_keys(remote: &RemoteLog, stored: &StoredLog, keys: &[String]) {
        let used = objects(remote, &stored.extents, stored.start);
        let mut used: Vec<_> =
            used.iter().chain(&stored.unstable).map(|it| remote.key(it)).collect();
        used.sort();
        assert_eq!(keys, used);
    }
}
