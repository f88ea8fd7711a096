//! Random steps on a tiered partition: appends, uploads that fail or are committed late or never,
//! retention, raised starts and sweeps. After each step, the store is compared with a vector.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gofka_core::config::TopicConfig;
use gofka_core::ids::{Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, Sequence};
use gofka_core::record::{
    Batch, BatchBuilder, Compression, EndTransactionMarker, NewRecord, TimestampType,
};
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_core::time::TimestampMs;
use gofka_storage::AbortedRange;
use gofka_tiered::plan::Step;
use gofka_tiered::store::{Condition, Fault, MemoryStore, Request};
use gofka_tiered::sweep::{PartitionState, Sweep};
use gofka_tiered::upload::UploadError;
use gofka_tiered::{RemoteLog, Store, StoreError};

use crate::leader::{CLUSTER, Commit, Leader, done, failing, remote_log, tiered};
use crate::model_checks::Written;
use crate::random::Random;

const STEPS: usize = 1_500;
/// Nothing is removed before this step, so that manifests of manifests can form.
const FIRST_REMOVAL: usize = 900;

/// An image of the metadata: its offset, and the partition unless its topic was deleted.
type Image = (Offset, Option<PartitionState>);

struct Model {
    leader: Leader,
    /// For the checks after each step, with a warm cache.
    remote: RemoteLog,
    random: Random,
    written: Written,
    /// The first offset of each open transaction.
    open: BTreeMap<ProducerId, Offset>,
    delayed: Option<Commit>,
    /// The image for the next sweep.
    marked: Image,
    /// The cases that have occurred.
    seen: BTreeSet<&'static str>,
}

#[test]
fn the_store_matches_a_vector_of_batches_after_every_step() {
    let mut seen = BTreeSet::new();
    for seed in 0..12 {
        println!("seed {seed}");
        let mut model = Model::new(seed);
        for step in 0..STEPS {
            model.step(step >= FIRST_REMOVAL);
        }
        model.settle();
        model.delete_topic();
        seen.extend(model.seen);
    }
    let expected = [
        "a failed upload",
        "a late commit",
        "a manifest of manifests",
        "a merge",
        "a merge of unstable objects",
        "a rejected commit",
        "a start inside a manifest of manifests",
        "a start past the uploaded records",
        "an expiry",
        "an unstable object",
    ];
    assert_eq!(seen, expected.into());
}

impl Model {
    fn new(seed: u64) -> Self {
        let mut leader = Leader::new(tiered(4_000), [250, 1_500, 8_000][seed as usize % 3]);
        leader.has_backups = seed % 4 != 3;
        Self {
            remote: remote_log(&leader.store),
            leader,
            random: Random::new(seed),
            written: Written::default(),
            open: BTreeMap::new(),
            delayed: None,
            marked: (Offset::ZERO, None),
            seen: BTreeSet::new(),
        }
    }

    fn step(&mut self, removes: bool) {
        match self.random.below(100) {
            0..42 => (0..=self.random.below(3)).for_each(|_| self.append()),
            42..80 => (0..=self.random.below(3)).for_each(|_| self.upload()),
            80..85 => self.commit_delayed(),
            85..88 => self.remove_local_segments(),
            88..92 => self.sweep_marked(),
            92 => self.leader.elect(),
            93 => self.settle(),
            94..97 if removes => self.change_retention(),
            97..100 if removes => self.raise_start(),
            _ => {}
        }
        let stored = &self.leader.stored;
        self.written.check_metadata(&self.remote, stored);
        self.written.check_some_reads(&self.remote, stored, &mut self.random);
        if let Some(first) = stored.extents.first().filter(|first| first.level == 2) {
            self.seen.insert("a manifest of manifests");
            let is_inside = stored.oldest.is_some_and(|oldest| oldest.start > first.start);
            self.seen.extend(is_inside.then_some("a start inside a manifest of manifests"));
        }
    }

    /// Appends as a follower, because that allows the gaps of a topic that was once compacted.
    fn append(&mut self) {
        let gap = if self.random.below(30) == 0 { self.random.below(20) } else { 0 };
        let offset = self.leader.log.log_end_offset().plus(gap);
        self.leader.now.0 += self.random.below(20);
        let mut batch = self.new_batch(offset);
        (batch.header.base_offset, batch.header.leader_epoch) = (offset, self.leader.epoch);
        let Leader { dirs, log, now, .. } = &self.leader;
        let end = dirs.append_as_follower(log, std::slice::from_ref(&batch), *now).unwrap();
        log.note_high_watermark(end);
        self.written.push(batch);
    }

    fn new_batch(&mut self, offset: Offset) -> Batch {
        let (id, epoch) = (ProducerId(self.random.below(2)), ProducerEpoch(0));
        let kind = self.random.below(100);
        if kind < 12
            && let Some(first_offset) = self.open.remove(&id)
        {
            let marker = EndTransactionMarker { commits: kind % 2 == 0, coordinator_epoch: 0 };
            let range = AbortedRange { producer_id: id, first_offset, marker_offset: offset };
            self.written.aborted.extend((!marker.commits).then_some(range));
            return marker.batch(ProducerIdAndEpoch { id, epoch }, self.leader.now);
        }
        let mut batch = BatchBuilder::new(offset, Compression::None, TimestampType::CreateTime);
        if kind >= if self.open.contains_key(&id) { 70 } else { 95 } {
            self.open.entry(id).or_insert(offset);
            batch = batch.producer(id, epoch, Sequence(offset.0 as i32)).transactional();
        }
        for _ in 0..=self.random.below(3) {
            let timestamp = TimestampMs(self.leader.now.0 - self.random.below(100));
            let value = self.random.below(i64::MAX).to_be_bytes();
            batch.push(&NewRecord { timestamp, value: Some(&value), ..NewRecord::default() });
        }
        batch.build_batch()
    }

    /// The store; in one of `one_in` cases, with one of `faults`.
    fn store_with(&mut self, faults: &[(Request, Fault)], one_in: i64) -> MemoryStore {
        let (store, count) = (&self.leader.store, faults.len() as i64);
        let fault = faults.get(self.random.below(count * one_in) as usize);
        fault.map_or_else(|| store.clone(), |fault| failing(store, *fault))
    }

    fn upload(&mut self) {
        let faults = [
            (Request::Put, Fault::Corrupted),
            (Request::Put, Fault::ResponseLost),
            (Request::Get, Fault::Corrupted),
            (Request::Get, Fault::Rejected),
        ];
        let store = self.store_with(&faults, 10);
        let commit = match self.leader.upload(&store, &|| ()) {
            None => return,
            Some(Ok(commit)) => commit,
            Some(Err(error)) => {
                assert!(matches!(error, UploadError::Store(_)), "{error}");
                self.seen.insert("a failed upload");
                return;
            }
        };
        self.written.check_removal(&self.leader, self.leader.stored.start..commit.log.start);
        self.seen.extend(match &commit.step {
            Step::Append(upload) if upload.replaces > 0 => Some("a merge"),
            Step::AppendUnstable(upload) if upload.replaces > 0 => {
                Some("a merge of unstable objects")
            }
            Step::AppendUnstable(_) => Some("an unstable object"),
            Step::Expire(_) => Some("an expiry"),
            _ => None,
        });
        if self.random.below(10) == 0 {
            // The commit that was delayed before is lost.
            self.delayed = Some(commit);
        } else {
            assert!(self.leader.commit(commit));
        }
    }

    /// Commits an upload after sweeps have had their chance to delete it.
    fn commit_delayed(&mut self) {
        let Some(commit) = self.delayed.take() else { return };
        self.sweep_marked();
        self.sweep_marked();
        let is_committed = self.leader.commit(commit);
        self.seen.insert(if is_committed { "a late commit" } else { "a rejected commit" });
        self.written.check_all_reads(&remote_log(&self.leader.store), &self.leader.stored);
    }

    fn remove_local_segments(&self) {
        let Leader { log, stored, .. } = &self.leader;
        log.set_log_start_offset(log.sealed_end(stored.end).max(stored.start)).unwrap();
    }

    /// Sets limits that keep most of the records, or removes the limits.
    fn change_retention(&mut self) {
        let Leader { log, stored, now, .. } = &self.leader;
        let offsets = stored.start..log.log_end_offset();
        let Some(first) = self.written.batches_in(&offsets).first() else { return };
        let age = (now.0 - first.header.max_timestamp.0) as u64;
        let mut limit = |present: u64| {
            let percent = 85 + self.random.below(15) as u64;
            (self.random.below(2) == 0).then_some(1 + present * percent / 100)
        };
        let (retention_ms, retention_bytes) = (limit(age), limit(self.written.bytes_in(&offsets)));
        log.set_config(Arc::new(TopicConfig {
            retention_ms,
            retention_bytes,
            ..TopicConfig::clone(&log.config())
        }));
    }

    /// DeleteRecords, up to any offset, also inside a batch or a transaction.
    fn raise_start(&mut self) {
        let Leader { log, stored, metadata_offset, .. } = &mut self.leader;
        let end = log.log_end_offset();
        let start = match self.random.below(12) {
            0 => end.plus(-self.random.below(6)),
            _ => end.min(stored.start.plus(self.random.below(60))),
        };
        assert_eq!(stored.kind, StoredKind::Tiered);
        self.seen.extend((start > stored.end).then_some("a start past the uploaded records"));
        stored.raise_start(start);
        *metadata_offset = metadata_offset.plus(1);
    }

    fn image(&self) -> Image {
        let Leader { epoch, stored, metadata_offset, .. } = &self.leader;
        let stored = Arc::new(StoredLog::clone(stored));
        (*metadata_offset, Some(PartitionState { epoch: *epoch, stored }))
    }

    /// Sweeps with an older image, in a store that may omit objects or fail.
    fn sweep_marked(&mut self) {
        let faults = [
            (Request::List, Fault::Corrupted),
            (Request::List, Fault::Corrupted),
            (Request::Delete, Fault::Corrupted),
            (Request::Get, Fault::Rejected),
        ];
        let (store, image) = (self.store_with(&faults, 2), self.image());
        // An earlier sweep never has a later image, so no manifest is missing.
        let swept = sweep(&store, &std::mem::replace(&mut self.marked, image));
        assert!(matches!(swept, Ok(_) | Err(StoreError::Failed(_))), "{swept:?}");
    }

    /// Finishes all work without faults. Nothing may be left to upload, to expire or to delete.
    fn settle(&mut self) {
        self.leader.upload_all();
        let Leader { log, stored, has_backups, .. } = &self.leader;
        let (stable, end) = (log.last_stable_offset(), log.log_end_offset());
        let due = if *has_backups { stable } else { log.sealed_end(stable) };
        assert_eq!(self.written.bytes_in(&(stored.end..due)), 0, "{due} in {stored:?}");
        assert!(!has_backups || stored.backup_end() == end, "{end} in {stored:?}");
        self.written.check_nothing_is_expired(&self.leader);
        // A new epoch ends the protection of the uploads that were never committed.
        self.leader.elect();
        self.marked = self.image();
        sweep(&self.leader.store, &self.marked).unwrap();
        let remote = remote_log(&self.leader.store);
        Written::check_keys(&remote, &self.leader.stored, &self.leader.store.keys());
        self.written.check_all_reads(&remote, &self.leader.stored);
    }

    /// A sweep deletes all objects of a deleted topic, and none that Gofka has not written.
    fn delete_topic(&self) {
        let (store, foreign) = (&self.leader.store, format!("{CLUSTER}/logs/notes.records"));
        done(store.put(&foreign, Vec::new(), Condition::None)).unwrap();
        sweep(store, &(self.leader.metadata_offset.plus(1), None)).unwrap();
        assert_eq!(store.keys(), [foreign]);
    }
}

fn sweep(store: &MemoryStore, (offset, state): &Image) -> Result<usize, StoreError> {
    let RemoteLog { bucket, lineage, .. } = &remote_log(store);
    done(Sweep { bucket, lineage, offset: *offset, partition: &|_| state.clone() }.logs(CLUSTER))
}
