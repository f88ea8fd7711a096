//! The invariant of the operators' world: a record that could be restored once can always be
//! restored, and every backup is there for as long as its retention says.
//!
//! Exceptions are the objects that the store itself loses, and what an operator gives up with
//! `--force`. The backups of a restored cluster count from its take-over on, because `gofka doctor`
//! warns until then.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::record::split;
use gofka_core::tiered::Extent;
use gofka_core::time::TimestampMs;
use gofka_tiered::backup::Backup;
use gofka_tiered::owner::Owner;
use gofka_tiered::{Block, Bucket, RemoteLog, layout};

use super::site::{RETENTION_MS, Site, image_of, partition_of, remote_log};
use super::{Outside, done};

/// A record, by the checksum of its batch.
type Record = u32;
type Records = BTreeSet<Record>;

/// The records of one backup, by the objects that they need.
type Content = Vec<(Vec<String>, Records)>;

#[derive(Default)]
pub(super) struct Promise {
    promised: Records,
    given_up: Records,
    /// Each backup that an `owner` object has named, by its key.
    backups: BTreeMap<String, Content>,
    /// The backups that must still be whole, each with its time.
    whole: BTreeMap<String, TimestampMs>,
}

fn records_in(blocks: impl IntoIterator<Item = Block>) -> Records {
    let batches = blocks.into_iter().flat_map(|block| split(block.bytes).expect("batches"));
    batches.map(|batch| batch.header.crc).collect()
}

/// Adds what can be read of `extents`, which are found through the manifests `path`.
fn read_extents(remote: &RemoteLog, extents: &[Extent], path: &[String], content: &mut Content) {
    for extent in extents {
        let path = [path, &[remote.key(extent)]].concat();
        if extent.level > 0 {
            read_extents(
                remote,
                &done(remote.children(extent)).unwrap_or_default(),
                &path,
                content,
            );
        } else if let Ok(block) = done(remote.block(&[*extent], extent.start)) {
            content.push((path, records_in([block])));
        }
    }
}

fn content_of(bucket: &Bucket, backup: &Backup) -> Content {
    let (image, mut content) = (image_of(backup), Content::new());
    let partition = partition_of(&image);
    let remote = remote_log(&image, bucket.clone());
    let stored = image.stored_log(partition).expect("every backup has it");
    read_extents(&remote, &stored.extents, &[], &mut content);
    for slice in backup.tail(partition).iter().flat_map(|tail| &tail.slices) {
        let blocks = done(slice.read(bucket, &backup.cluster_id));
        content.extend(blocks.map(|it| (vec![slice.key(&backup.cluster_id)], records_in(it))));
    }
    content
}

/// The records in the objects that the metadata of `site` names.
fn stored_by(outside: &Outside, site: &Site) -> Content {
    let remote = remote_log(&site.image, outside.truth(site.store()));
    let mut content = Content::new();
    read_extents(&remote, &site.stored().extents, &[], &mut content);
    content
}

impl Promise {
    pub(super) fn count(&self) -> usize {
        self.promised.len()
    }

    /// Learns of new backups, and fails if anything that was promised is gone.
    pub(super) fn check(&mut self, outside: &Outside) -> Result<(), String> {
        let (mut restorable, mut whole) = (Records::new(), BTreeSet::new());
        for (number, store) in outside.stores.iter().enumerate() {
            let keys: BTreeSet<String> = store.keys().into_iter().collect();
            for cluster in keys.iter().filter_map(|key| key.strip_suffix("/owner")) {
                self.note_latest(&outside.truth(number), cluster);
            }
            for (key, content) in self.backups.iter().filter(|(key, _)| keys.contains(*key)) {
                let is_there = |path: &[String]| path.iter().all(|key| keys.contains(key));
                restorable.extend(content.iter().filter(|it| is_there(&it.0)).flat_map(|it| &it.1));
                whole.extend(content.iter().all(|it| is_there(&it.0)).then(|| key.clone()));
            }
        }
        self.whole.retain(|_, time| time.0 > outside.now.0 - RETENTION_MS);
        if let Some(key) = self.whole.keys().find(|key| !whole.contains(*key)) {
            return Err(format!("the backup {key} is gone before its retention has passed"));
        }
        self.promised.extend(restorable.difference(&self.given_up));
        match self.promised.difference(&restorable).count() {
            0 => Ok(()),
            lost => Err(format!("{lost} records can no longer be restored")),
        }
    }

    fn note_latest(&mut self, bucket: &Bucket, cluster: &str) {
        let owner = done(Owner::read(bucket, cluster)).expect("it is intact");
        let key = owner.and_then(|(owner, _)| owner.backup);
        let Some(key) = key.filter(|key| !self.backups.contains_key(key)) else { return };
        let Ok(backup) = done(Backup::read(bucket, &key)) else { return };
        let state = image_of(&backup).bucket;
        let is_heir = |origin: &String| {
            let owner = done(Owner::read(bucket, origin)).expect("it is intact");
            owner.is_some_and(|(owner, _)| owner.taken_over_by.as_deref() == Some(cluster))
        };
        if state.origins.iter().all(is_heir) {
            self.backups.insert(key.clone(), content_of(bucket, &backup));
            self.whole.insert(key, backup.taken_at);
        }
    }

    fn give_up(&mut self, records: Records) {
        self.promised.retain(|record| !records.contains(record));
        self.given_up.extend(records);
        self.whole.clear();
    }

    /// Gives up what `site` has neither on its disk nor in an object.
    pub(super) fn give_up_all_but(&mut self, outside: &Outside, site: &Site) {
        let content = stored_by(outside, site);
        let local = site.local_batches().into_iter().map(|batch| batch.header.crc);
        let kept: Records = content.into_iter().flat_map(|(_, it)| it).chain(local).collect();
        // It may lack objects whose records only its disk has.
        let stored_end = site.stored().end;
        let at_risk =
            site.local_batches().into_iter().filter(|it| it.header.base_offset < stored_end);
        let mut lost: Records = self.promised.difference(&kept).copied().collect();
        lost.extend(at_risk.map(|batch| batch.header.crc));
        self.give_up(lost);
    }

    /// Deletes the store `number` after `site` has moved away from it, as the command advises. The
    /// backups of other clusters there are given up.
    pub(super) fn delete_store(&mut self, outside: &Outside, number: usize, site: &Site) {
        let (keys, lineage) = (outside.stores[number].keys(), site.image.lineage());
        let is_other =
            |key: &&String| !lineage.iter().any(|it| key.starts_with(&layout::backups(it)));
        let others = keys.iter().filter(is_other).filter_map(|key| self.backups.get(key));
        let lost: Records = others.flatten().flat_map(|(_, records)| records).copied().collect();
        if !lost.is_empty() {
            self.give_up(lost);
        }
        done(outside.truth(number).delete(&keys)).expect("it has no faults");
    }

    /// Deletes some objects of the store `number`, as a lifecycle rule would.
    pub(super) fn lose_objects(
        &mut self,
        outside: &Outside,
        number: usize,
        sites: &[Site],
    ) -> String {
        let mut keys = outside.stores[number].keys();
        keys.retain(|key| {
            layout::parse_backup(key).is_none() && !key.ends_with("/owner") && outside.below(6) == 0
        });
        let needs_one = |path: &[String]| path.iter().any(|key| keys.contains(key));
        // The next backup will need these objects instead of its tail.
        let live: Vec<Content> = sites.iter().map(|site| stored_by(outside, site)).collect();
        let parts =
            self.backups.values().chain(&live).flatten().filter(|(path, _)| needs_one(path));
        self.give_up(parts.flat_map(|(_, records)| records).copied().collect());
        done(outside.truth(number).delete(&keys)).expect("it has no faults");
        format!("loses {keys:?}")
    }
}
