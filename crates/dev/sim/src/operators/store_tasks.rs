//! The background work of a site with its store: backups, uploads, checks, sweeps and recovery.

use std::sync::Arc;

use gofka_core::ids::{Offset, Uuid};
use gofka_core::record::split;
use gofka_core::tiered::StoredLog;
use gofka_core::time::TimestampMs;
use gofka_raft::{ConfigResource, TieringChange};
use gofka_tiered::backup::{Backup, Cut};
use gofka_tiered::history::{self, Kept, Oldest, unless_damaged};
use gofka_tiered::owner::Owner;
use gofka_tiered::plan::{Backups, Situation, Step};
use gofka_tiered::store::Condition;
use gofka_tiered::sweep::{PartitionState, Sweep};
use gofka_tiered::tail::{Source, TailWriter};
use gofka_tiered::upload::{Runtime, Uploader};
use gofka_tiered::verify::Verifier;
use gofka_tiered::{RemoteLog, StoreError};

use super::deleted_topics::backup_number;
use super::site::{RETENTION, Site, Stopped, image_of, partition_of, remote_log};
use super::{Outside, Shortcut, Violation, done};

const OBJECT_BYTES_MAX: u64 = 400;

impl Site {
    /// Whether the cluster knows the claim in `owner`, or has never written one.
    pub(super) fn knows(&self, owner: Option<&Owner>) -> bool {
        let claims = &self.image.bucket.claims;
        claims.contains(&owner.map_or(Uuid::nil(), |it| it.claim))
            || (claims.is_empty() && owner.is_none())
    }

    /// The `owner` object, if this node may write to the store.
    pub(super) fn check(&self, outside: &Outside) -> Result<Option<Owner>, Stopped> {
        let owner = done(Owner::read(&outside.bucket(self.store()), &self.image.cluster_id))?;
        let owner = owner.map(|(owner, _)| owner);
        if !self.knows(owner.as_ref()) || !self.is_accepted() {
            return Err(Stopped::Refused("not the owner"));
        }
        Ok(owner)
    }

    /// Records a claim that follows `seen`, and returns the `owner` object that has it.
    pub(super) fn claim(&mut self, seen: Uuid) -> Owner {
        let claim = Uuid::from_u128(self.process.random().into());
        self.change(TieringChange::Claim { seen, next: claim });
        Owner { claim, metadata_offset: self.image.offset, backup: None, taken_over_by: None }
    }

    pub(super) fn back_up(&mut self, outside: &mut Outside) -> Result<(), Stopped> {
        let (found, bucket) = (self.check(outside)?, outside.bucket(self.store()));
        let mut previous = None;
        if let Some(key) = found.as_ref().and_then(|owner| owner.backup.clone()) {
            let is_own =
                |found: &Backup| history::is_own(found.taken_at, self.image.bucket.history_since);
            previous = unless_damaged(done(Backup::read(&bucket, &key)))?
                .filter(is_own)
                .map(|it| (key, it));
        }
        let owner = self.claim(found.as_ref().map_or(Uuid::nil(), |owner| owner.claim));
        let (mut image, partition) = (self.image.clone(), partition_of(&self.image));
        let stored = self.upload(outside)?;
        let tail = previous
            .as_ref()
            .and_then(|(_, it)| it.tail(partition))
            .filter(|_| !self.has_damaged_tail);
        let (log, offsets) = (self.log.clone(), stored.end..self.log.log_end_offset());
        let source = Source {
            log,
            offsets,
            tail: tail.cloned().unwrap_or_default(),
            is_private: false,
            error: None,
        };
        let writer = TailWriter {
            runtime: &self.process,
            bucket: &bucket,
            cluster: &image.cluster_id,
            planned_at: image.offset,
            object_bytes_max: OBJECT_BYTES_MAX,
            now: outside.now,
        };
        let Source { tail, error, .. } = done(writer.write(vec![source]))?.remove(0);
        assert!(error.is_none(), "{error:?}");
        image.set_stored_log(partition, &Arc::new(stored));
        let previous = previous.map(|(key, _)| key);
        let backup = Backup {
            cluster_id: image.cluster_id.to_string(),
            metadata_offset: image.offset,
            taken_at: outside.now,
            has_authorizer: false,
            records: image.backup_records(),
            cut: Some(Cut { previous, tails: [(partition, tail)].into(), ..Cut::default() }),
        };
        outside.backed_up.insert(outside.now, self.written.clone());
        let number = backup_number(outside, &image, self.process.random());
        let backup = Some(done(backup.write(&bucket, number))?);
        let claim = owner.claim;
        done(Owner { backup, ..owner }.write(&bucket, &image.cluster_id, Condition::None))?;
        self.has_damaged_tail = false;
        if found.is_none() {
            self.claim(claim);
        }
        Ok(())
    }

    /// Uploads and repairs the partition's own objects, and returns its state.
    fn upload(&mut self, outside: &mut Outside) -> Result<StoredLog, Stopped> {
        let (partition, bucket) = (partition_of(&self.image), outside.bucket(self.store()));
        loop {
            let (log, end, now) = (&self.log, self.log.log_end_offset(), outside.now);
            let situation = Situation {
                log,
                config: &log.config(),
                stored: &self.stored(),
                high_watermark: end,
                backups: Backups::Cuts { ceiling: end, is_due: true },
                object_bytes_max: OBJECT_BYTES_MAX,
                now,
            };
            let repair = situation.next_repair(self.damaged.as_deref().unwrap_or_default());
            let Some(step) = repair.or(situation.next_step().expect("the disk works")) else {
                return Ok(situation.base());
            };
            let epoch = self.image.partition_by_id(partition).expect("it exists").leader_epoch;
            let (planned_at, lineage) = (self.image.offset, self.image.lineage());
            let remote = &RemoteLog { bucket: bucket.clone(), lineage, partition };
            let (runtime, object_bytes_max) = (&self.process, OBJECT_BYTES_MAX);
            let uploader =
                Uploader { runtime, remote, log, planned_at, epoch, object_bytes_max, now };
            let log =
                done(uploader.run(step.clone(), situation.base())).map_err(|_| Stopped::Failed)?;
            self.change(TieringChange::Commit { partition, epoch, planned_at, log: log.into() });
            if let (Step::Repair(lost), Some(damaged)) = (step, &mut self.damaged) {
                damaged.retain(|extent| *extent != lost);
                outside.summary.repairs += 1;
            }
        }
    }

    /// Checks the objects of the metadata in the store `number`.
    pub(super) fn verify(&self, outside: &Outside, number: usize) -> Result<Verifier, StoreError> {
        let mut verifier =
            done(Verifier::of_cluster(&outside.bucket(number), self.image.lineage()))?;
        done(verifier.find_refusals())?;
        done(verifier.log(partition_of(&self.image), &self.stored()))?;
        Ok(verifier)
    }

    /// Returns the number of damaged objects.
    pub(super) fn scrub(&mut self, outside: &Outside) -> Result<usize, Stopped> {
        let mut verifier = self.verify(outside, self.store())?;
        let damaged =
            self.damaged.insert(verifier.take_damage().iter().map(|it| it.extent).collect()).len();
        if let Some(key) = self.check(outside)?.and_then(|owner| owner.backup)
            && let Some(backup) =
                unless_damaged(done(Backup::read(&outside.bucket(self.store()), &key)))?
            && let Some(tail) = backup.tail(partition_of(&self.image))
        {
            done(verifier.tail(partition_of(&self.image), tail))?;
            self.has_damaged_tail = !verifier.damage.is_empty();
        }
        Ok(damaged + verifier.damage.len())
    }

    /// Fails if a record that has left the disk cannot be read from the store.
    pub(super) fn remove_uploaded_segments(
        &self,
        outside: &mut Outside,
    ) -> Result<String, Violation> {
        let Some(damaged) = &self.damaged else { return Ok("keeps its segments".to_owned()) };
        let start = self.log.log_start_offset();
        let stored = self.stored();
        let on_disk = damaged.iter().filter(|object| object.end > start);
        let intact_end = on_disk.map(|object| object.start).fold(stored.end, Offset::min);
        let mut end = self.log.sealed_end(intact_end);
        let remote = remote_log(&self.image, outside.bucket(self.store()));
        if outside.shortcut != Some(Shortcut::RemovalsTrustTheLastCheck)
            && let Some(object) = done(remote.first_unreadable(&stored.extents, start..end))
        {
            end = self.log.sealed_end(object.start);
            outside.summary.kept_segments += 1;
        }
        self.log.set_log_start_offset(end).expect("the disk works");
        let remote = remote_log(&self.image, outside.bucket_with_failures(self.store(), 0));
        for offset in (start.0..self.log.log_start_offset().0).map(Offset) {
            let read = done(remote.block(&stored.extents, offset));
            read.map_err(|cause| Violation::LastCopyRemoved(offset, cause))?;
        }
        Ok(format!("keeps its disk from {}", self.log.log_start_offset()))
    }

    /// Returns the number of deleted objects.
    pub(super) fn sweep(&self, outside: &Outside) -> Result<usize, Stopped> {
        let (bucket, own) = (&outside.bucket(self.store()), &*self.image.cluster_id);
        let latest = self
            .check(outside)?
            .and_then(|owner| owner.backup)
            .ok_or(Stopped::Refused("no backup"))?;
        let entries = done(history::list(bucket, own, Some(&latest)))?;
        let retention = self.image.configs_of(&ConfigResource::all_brokers())[RETENTION].parse();
        let retention =
            retention.ok().filter(|_| outside.shortcut != Some(Shortcut::SweepsIgnoreRetention));
        let kept = Kept {
            latest: Some(&latest),
            since: TimestampMs(outside.now.0 - retention.unwrap_or(0)),
            from_offset: self.image.offset,
            history_since: self.image.bucket.history_since,
        };
        let Oldest::Backup(oldest) = done(kept.oldest(bucket, &entries))? else { return Ok(0) };
        let image = &image_of(&oldest);
        let partition = |id| {
            let epoch = image.partition_by_id(id)?.leader_epoch;
            Some(PartitionState {
                epoch,
                stored: image.stored_log(id).cloned().unwrap_or_default(),
            })
        };
        let sweep = Sweep {
            bucket,
            lineage: &image.lineage(),
            offset: image.offset,
            partition: &partition,
        };
        let mut deleted = done(sweep.directory(own, image.offset, oldest.cut.as_ref()))?;
        for origin in image.bucket.origins.iter().filter(|_| image.bucket.has_taken_over) {
            let owner = done(Owner::read(bucket, origin))?;
            if owner.is_some_and(|(owner, _)| owner.taken_over_by.as_deref() == Some(own)) {
                deleted += done(sweep.directory(origin, Offset(i64::MAX), None))?;
            }
        }
        let foreign: Vec<String> =
            entries.into_iter().filter(|it| kept.is_foreign(it)).map(|it| it.key).collect();
        done(bucket.delete(&foreign))?;
        Ok(deleted + foreign.len())
    }

    /// Replaces the log with the tail of the latest backup, and returns its end. The server tries
    /// until the store responds, so the loss happens here only if it does.
    pub(super) fn lose_log(&mut self, outside: &Outside) -> Result<Offset, Stopped> {
        let bucket = outside.bucket(self.store());
        let key = self.check(outside)?.and_then(|owner| owner.backup);
        let backup = done(Backup::read(&bucket, &key.ok_or(Stopped::Refused("no backup"))?))?;
        let is_foreign = !history::is_own(backup.taken_at, self.image.bucket.history_since);
        if is_foreign || !self.verify(outside, self.store())?.damage.is_empty() {
            return Err(Stopped::Refused("the disk has the only copy of some records"));
        }
        let stored = self.stored();
        let mut batches = Vec::new();
        if let Some((start, tail)) = backup.tail_after(partition_of(&self.image), &stored)
            && outside.shortcut != Some(Shortcut::LostLogsIgnoreTails)
        {
            for slice in &tail.slices {
                for block in done(slice.read(&bucket, &backup.cluster_id))? {
                    batches.extend(split(block.bytes).expect("batches"));
                }
            }
            batches.retain(|batch| batch.header.last_offset() >= start);
        }
        let start = batches.first().map_or(stored.end, |first| first.header.base_offset);
        self.replace_log(outside, start, batches);
        Ok(self.log.log_end_offset())
    }
}
