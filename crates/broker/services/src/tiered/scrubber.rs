//! Compares the metadata with the store, at a bounded rate. Each broker checks the partitions that
//! it leads, and the keeper checks the latest backup.
//!
//! A leader removes no uploaded segment before its first check or after one that has failed, and
//! none from the first damaged object on. An object that the store refuses to return counts as
//! damaged. `uploads.rs` uploads such an object again if the disk has its records.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::stream::StreamExt;
use gofka_core::config::broker_setting;
use gofka_core::ids::Offset;
use gofka_core::tiered::{Extent, StoredKind, StoredLog};
use gofka_core::time::MonotonicMs;
use gofka_node::log;
use gofka_raft::MetadataImage;
use gofka_replicas::partition::Partition;
use gofka_tiered::backup::Backup;
use gofka_tiered::history::unless_damaged;
use gofka_tiered::layout::{self, PartitionId};
use gofka_tiered::plan::Step;
use gofka_tiered::store::{Condition, Download, Listing, Response, Store};
use gofka_tiered::upload::Runtime;
use gofka_tiered::verify::{Damage, Verifier};
use gofka_tiered::{Bucket, Quota, StoreError};

use super::ownership;
use super::shared::Shared;
use super::state::Scrubbed;

/// What a request counts as against `remote.storage.scrub.max.bytes.per.second`, at least.
const REQUEST_BYTES: u64 = 64 << 10;
/// How much of the objects a broker reads in one interval.
const READ_BYTES_MAX: u64 = 256 << 20;
const READ_OBJECTS_MAX: u64 = 64;
/// A partition with a damaged object is checked at least this often.
const DAMAGED_INTERVAL: Duration = Duration::from_secs(60);

/// The objects of `partition` that are known to be missing or corrupt.
pub(super) fn damaged(shared: &Shared, partition: PartitionId) -> Vec<Extent> {
    let all = shared.scrubbed.lock();
    all.get(&partition).iter().flat_map(|it| &it.damage).map(|it| it.extent).collect()
}

/// Has `objects` checked soon.
pub(super) fn suspect(shared: &Shared, objects: Vec<(PartitionId, Extent)>) {
    let mut all = shared.scrubbed.lock();
    for (partition, extent) in objects {
        let scrubbed = all.entry(partition).or_default();
        scrubbed.at = None;
        scrubbed.suspects.push(extent);
    }
}

/// Notes that `step` was committed if `is_done`, and else that it has become obsolete.
pub(super) fn note_step(shared: &Shared, partition: PartitionId, step: &Step, is_done: bool) {
    let mut all = shared.scrubbed.lock();
    let Some(scrubbed) = all.get_mut(&partition).filter(|it| !it.damage.is_empty()) else { return };
    match step {
        Step::Repair(lost) if is_done => scrubbed.damage.retain(|it| it.extent != *lost),
        Step::Replace(_) if is_done => scrubbed.damage.clear(),
        Step::Repair(_) | Step::Expire(_) => {}
        _ => return,
    }
    scrubbed.at = None;
}

/// What is left to read in this interval.
struct Budget {
    since: MonotonicMs,
    bytes: u64,
    objects: u64,
}

struct Scrubber {
    shared: Arc<Shared>,
    quota: Arc<Quota>,
    bucket: Bucket,
    budget: Budget,
    backup_checked_at: MonotonicMs,
}

pub(super) async fn run(shared: Arc<Shared>) {
    let (clock, now) = (shared.options.clock, shared.options.clock.monotonic());
    let quota = Arc::new(Quota::new(Arc::new(move || clock.monotonic())));
    let paced = Paced { store: shared.options.connection.clone(), quota: quota.clone() };
    let (bucket, budget) = (shared.bucket().through(Arc::new(paced)), Budget::new(now));
    let mut scrubber = Scrubber { shared, quota, bucket, budget, backup_checked_at: now };
    loop {
        let started = clock.monotonic();
        if let Err(error) = scrubber.round(started).await {
            let why = scrubber.shared.store_failure(&error);
            log::debug!("cannot check the objects in the store: {why}");
        }
        scrubber.shared.pause(started, 1).await;
    }
}

impl Budget {
    fn new(since: MonotonicMs) -> Self {
        Self { since, bytes: READ_BYTES_MAX, objects: READ_OBJECTS_MAX }
    }

    fn take(&mut self, bytes: u64) -> bool {
        let has_room = self.bytes > 0 && self.objects > 0;
        (self.bytes, self.objects) =
            (self.bytes.saturating_sub(bytes), self.objects.saturating_sub(1));
        has_room
    }
}

impl Scrubber {
    /// Checks what is due, the partitions that have never been checked first.
    async fn round(&mut self, now: MonotonicMs) -> Result<(), StoreError> {
        let shared = self.shared.clone();
        let rate = broker_setting::REMOTE_STORAGE_SCRUB_MAX_BYTES_PER_SECOND;
        self.quota.set(shared.options.partitions.number_now(rate).unwrap_or(u64::MAX));
        let interval = shared.millis(broker_setting::REMOTE_STORAGE_SCRUB_INTERVAL_MS);
        if now.since(self.budget.since) >= interval {
            self.budget = Budget::new(now);
        }
        if now.since(self.backup_checked_at) >= interval && shared.keeping.lock().is_some() {
            self.backup_checked_at = now;
            self.check_backup().await?;
        }
        for (is_routine, _, partition) in due(&shared, now, interval) {
            if let Err(error) = self.check(&partition, is_routine).await {
                note_failure(&shared, &partition, error);
            }
            if is_routine && shared.options.clock.monotonic().since(now) > shared.task_interval() {
                break;
            }
        }
        Ok(())
    }

    async fn check(&mut self, partition: &Partition, is_routine: bool) -> Result<(), StoreError> {
        let (shared, id, epoch) = (self.shared.clone(), partition.id(), partition.leader_epoch());
        let image = shared.options.controller.image();
        let stored = image.stored_log(id).cloned().unwrap_or_default();
        let mut damage = Vec::new();
        if !stored.extents.is_empty() {
            damage = self.find_damage(&image, partition, &stored, is_routine).await?;
            // An object that has been replaced meanwhile may have been deleted rightly.
            if !damage.is_empty()
                && shared.options.controller.image().stored_log(id) != Some(&stored)
            {
                let image = shared.options.controller.image();
                let stored = image.stored_log(id).cloned().unwrap_or_default();
                suspect(&shared, damage.iter().map(|it| (id, it.extent)).collect());
                let again = self.find_damage(&image, partition, &stored, false).await?;
                damage.retain(|it| again.iter().any(|other| other.extent == it.extent));
            }
        }
        let on_disk = damage.iter().filter(|it| it.extent.end > partition.log().log_start_offset());
        partition.keep_segments_from(
            epoch,
            on_disk.map(|it| it.extent.start).min().unwrap_or(Offset(i64::MAX)),
        );
        let mut all = shared.scrubbed.lock();
        let known = all.entry(id).or_default();
        if let Some(first) = damage.iter().find(|it| !known.damage.contains(it)) {
            log::error!(partition = %partition.name(), objects = damage.len(),
                "{}. What the disk still has is uploaded again. `gofka storage verify` lists the \
                 offsets that are lost", first.error);
        }
        let at = Some(shared.options.clock.monotonic());
        known.suspects.retain(|it| !damage.iter().any(|found| found.extent == *it));
        let suspects = std::mem::take(&mut known.suspects);
        *known = Scrubbed {
            epoch,
            at: at.filter(|_| suspects.is_empty()),
            damage,
            suspects,
            failure: None,
        };
        Ok(())
    }

    async fn find_damage(
        &mut self,
        image: &MetadataImage,
        partition: &Partition,
        stored: &StoredLog,
        is_routine: bool,
    ) -> Result<Vec<Damage>, StoreError> {
        let id = partition.id();
        let lineage = image.lineage();
        let directories: Vec<String> = lineage.iter().map(|it| layout::partition(it, id)).collect();
        let mut verifier = Verifier::of_directories(&self.bucket, lineage, &directories).await?;
        let mut intact = verifier.log(id, stored).await?;
        let mut suspects = damaged(&self.shared, id);
        if let Some(scrubbed) = self.shared.scrubbed.lock().get(&id) {
            suspects.extend(&scrubbed.suspects);
        }
        let mut on_disk = intact.clone();
        on_disk.retain(|extent| {
            stored.kind == StoredKind::Tiered && extent.end > partition.log().log_start_offset()
        });
        intact.sort_by_cached_key(|_| self.shared.random());
        for extent in intact {
            let is_suspect = suspects.contains(&extent);
            let is_chosen = is_suspect || (is_routine && self.budget.take(extent.record_bytes));
            if is_chosen && let Err(error) = verifier.content(id, extent).await {
                // The next check must not pass because it reads other objects.
                if !is_suspect {
                    suspect(&self.shared, vec![(id, extent)]);
                }
                return Err(error);
            }
        }
        // The first of these leaves the disk next. A store that refuses one often refuses more.
        for extent in on_disk {
            verifier.access(id, extent).await?;
            if !verifier.damage.iter().any(|damage| damage.error.is_refusal()) {
                break;
            }
            partition.keep_segments_from(partition.leader_epoch(), Offset::ZERO);
        }
        if let Some(scrubbed) = self.shared.scrubbed.lock().get_mut(&id) {
            scrubbed.suspects.retain(|extent| !suspects.contains(extent));
        }
        Ok(verifier.damage)
    }

    /// Checks the `owner` object, and the object and the tails of the latest backup. The keeper
    /// writes a new backup if one of those is damaged.
    async fn check_backup(&mut self) -> Result<(), StoreError> {
        let shared = self.shared.clone();
        let _ = ownership::check_now(&shared).await;
        let Some(snapshot) = shared.latest.lock().snapshot.clone() else { return Ok(()) };
        let is_lost = unless_damaged(Backup::read(&self.bucket, &snapshot.key).await)?.is_none();
        let (lineage, directory) =
            (snapshot.image.lineage(), layout::tails(&snapshot.backup.cluster_id));
        let mut verifier = Verifier::of_directories(&self.bucket, lineage, &[directory]).await?;
        let mut tails: Vec<_> = snapshot.backup.cut.iter().flat_map(|cut| &cut.tails).collect();
        tails.sort_by_cached_key(|_| shared.random());
        let mut budget = Budget::new(self.budget.since);
        for (partition, tail) in tails {
            verifier.reads_content =
                tail.slices.iter().all(|it| budget.take(it.extent.record_bytes));
            verifier.tail(*partition, tail).await?;
        }
        note_backup_damage(&shared, &snapshot.key, is_lost, verifier.damage);
        Ok(())
    }
}

/// Keeps all segments of `partition`, whose objects could not be checked. Its check stays due.
fn note_failure(shared: &Shared, partition: &Partition, error: StoreError) {
    partition.keep_segments_from(partition.leader_epoch(), Offset::ZERO);
    let why = shared.store_failure(&error);
    let mut all = shared.scrubbed.lock();
    // A store that is down would otherwise log a line for every partition.
    if all.values().all(|scrubbed| scrubbed.failure.is_none()) {
        log::warn!(partition = %partition.name(),
            "cannot check the uploaded objects, so their segments stay on the disk: {why}");
    }
    all.entry(partition.id()).or_default().failure = Some(error);
}

/// Notes that the backup `key` has lost its own object if `is_lost`, and the slices in `damage`.
pub(super) fn note_backup_damage(shared: &Shared, key: &str, is_lost: bool, damage: Vec<Damage>) {
    let mut latest = shared.latest.lock();
    let Some(snapshot) = latest.snapshot.clone() else { return };
    let is_used = |it: &Damage| {
        let slices = snapshot.backup.tail(it.partition).into_iter().flat_map(|tail| &tail.slices);
        slices.map(|slice| slice.extent).any(|extent| extent == it.extent)
    };
    let damage: Vec<Damage> = damage.into_iter().filter(is_used).collect();
    let is_lost = is_lost && snapshot.key == key;
    if is_lost || !damage.is_empty() {
        let why =
            damage.first().map_or(StoreError::NotFound(key.to_owned()), |it| it.error.clone());
        log::error!("the latest backup is damaged, so a new one is written: {why}");
        (latest.is_lost, latest.damage) = (is_lost, damage);
    }
}

/// The partitions to check, in order: each with whether the check is only routine, and a random
/// number. Forgets the partitions that this broker no longer leads.
fn due(shared: &Shared, now: MonotonicMs, interval: Duration) -> Vec<(bool, u64, Arc<Partition>)> {
    let (image, partitions) =
        (shared.options.controller.image(), shared.options.partitions.snapshot());
    let mut all = shared.scrubbed.lock();
    let (mut before, mut due) = (std::mem::take(&mut *all), Vec::new());
    for partition in partitions.here().filter(|it| it.leads()) {
        let has_objects =
            image.stored_log(partition.id()).is_some_and(|it| it.kind != StoredKind::None);
        if !has_objects && partition.config().tiering.is_none() {
            continue;
        }
        let known = before.remove(&partition.id()).unwrap_or_default();
        let at = known.at.filter(|_| known.epoch == partition.leader_epoch());
        let wait = if known.damage.is_empty() { interval } else { interval.min(DAMAGED_INTERVAL) };
        if at.is_none_or(|at| now.since(at) >= wait) {
            due.push((at.is_some(), shared.random(), partition.clone()));
        }
        all.insert(partition.id(), known);
    }
    due.sort_unstable_by_key(|(is_routine, random, _)| (*is_routine, *random));
    due
}

/// A store whose reads wait for a quota.
#[derive(Debug)]
struct Paced {
    store: Arc<dyn Store>,
    quota: Arc<Quota>,
}

impl Store for Paced {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: Condition) -> Response<'a, ()> {
        self.store.put(key, parts, when)
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Response<'a, Download> {
        let bytes = range.as_ref().map_or(0, |range| range.end - range.start).max(REQUEST_BYTES);
        self.quota.pass(bytes).then(move |()| self.store.get(key, range)).boxed()
    }

    fn list_with_sizes(&self, directory: &str) -> Listing {
        let (quota, keys) = (self.quota.clone(), self.store.list_with_sizes(directory));
        async move { quota.pass(REQUEST_BYTES).map(|()| keys).await }.flatten_stream().boxed()
    }

    fn directories(&self) -> Response<'_, Vec<String>> {
        self.store.directories()
    }

    fn delete(&self, keys: Vec<String>) -> Response<'_, ()> {
        self.store.delete(keys)
    }
}
