//! The `owner` object and the backups of the metadata: races between writers, and corrupt bytes.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::FutureExt;
use gofka_core::ids::{Offset, Uuid};
use gofka_tiered::backup::Backup;
use gofka_tiered::owner::Owner;
use gofka_tiered::store::{Condition, Fault, MemoryStore, Request};
use gofka_tiered::sweep::Sweep;
use gofka_tiered::{Bucket, Operation, StoreError, layout};

use crate::leader::{CLUSTER, START_TIME, done, failing};

fn bucket(store: &MemoryStore) -> Bucket {
    Bucket::new(Arc::new(store.clone()))
}

fn owner(claim: u128) -> Owner {
    Owner {
        claim: Uuid::from_u128(claim),
        metadata_offset: Offset(42),
        backup: Some(layout::backup(CLUSTER, Offset(42), 7, START_TIME)),
        taken_over_by: None,
    }
}

fn backup(offset: i64) -> Backup {
    Backup {
        cluster_id: CLUSTER.to_owned(),
        metadata_offset: Offset(offset),
        taken_at: START_TIME,
        has_authorizer: true,
        records: vec![b"first".to_vec(), Vec::new(), vec![0xff; 200]],
        cut: None,
    }
}

/// Stores each truncation and each change of one bit of the object `key`, and calls `check` with
/// whether it is a truncation.
fn for_each_corruption(bucket: &Bucket, key: &str, check: impl Fn(bool)) {
    let (bytes, _) = done(bucket.get(key, 1 << 20)).unwrap().unwrap();
    let changed = (0..bytes.len() * 8).map(|bit| {
        let mut changed = bytes.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        changed
    });
    for corrupt in changed.chain((0..bytes.len()).map(|len| bytes[..len].to_vec())) {
        let is_truncated = corrupt.len() < bytes.len();
        done(bucket.store().put(key, vec![corrupt.into()], Condition::None)).unwrap();
        check(is_truncated);
    }
}

#[test]
fn only_one_of_two_writers_replaces_the_owner() {
    let bucket = bucket(&MemoryStore::default());
    let write = |claim, when| done(owner(claim).write(&bucket, CLUSTER, when));
    let conflict = Err(StoreError::Conflict(layout::owner(CLUSTER)));
    assert_eq!(done(Owner::read(&bucket, CLUSTER)), Ok(None));
    assert_eq!(write(1, Condition::Absent), Ok(()));
    assert_eq!(write(2, Condition::Absent), conflict);
    let (first, version) = done(Owner::read(&bucket, CLUSTER)).unwrap().unwrap();
    assert_eq!(first, owner(1));
    assert_eq!(write(3, Condition::Unchanged(version.clone())), Ok(()));
    assert_eq!(write(4, Condition::Unchanged(version)), conflict);
    assert_eq!(done(Owner::read(&bucket, CLUSTER)).unwrap().unwrap().0, owner(3));
}

#[test]
fn the_owner_survives_a_changed_bit_and_is_never_read_as_another_one() {
    let bucket = bucket(&MemoryStore::default());
    done(owner(0xabc).write(&bucket, CLUSTER, Condition::Absent)).unwrap();
    for_each_corruption(&bucket, &layout::owner(CLUSTER), |is_truncated| {
        match done(Owner::read(&bucket, CLUSTER)) {
            Ok(read) => assert_eq!(read.unwrap().0, owner(0xabc)),
            Err(error) => assert!(is_truncated && matches!(error, StoreError::Corrupt { .. })),
        }
    });
}

#[test]
fn the_owner_is_read_again_after_a_corrupt_response() {
    let (store, requests) = (MemoryStore::default(), AtomicUsize::new(0));
    let (reliable, key) = (bucket(&store), layout::owner(CLUSTER));
    done(owner(1).write(&reliable, CLUSTER, Condition::Absent)).unwrap();
    // Only one of its two copies is left.
    let (mut bytes, _) = done(reliable.get(&key, 1 << 20)).unwrap().unwrap();
    bytes.truncate(bytes.len() / 2);
    done(reliable.store().put(&key, vec![bytes.into()], Condition::None)).unwrap();
    let unreliable = bucket(&store.with_faults(move |_, _| {
        let is_early = requests.fetch_add(1, Ordering::Relaxed) < 2;
        ready(if is_early { Fault::Corrupted } else { Fault::None }).boxed()
    }));
    assert_eq!(done(Owner::read(&unreliable, CLUSTER)).unwrap().unwrap().0, owner(1));
    assert_eq!(unreliable.counters().requests(Operation::Download), 3);
}

#[test]
fn every_corruption_of_a_backup_is_detected() {
    let bucket = bucket(&MemoryStore::default());
    let key = done(backup(42).write(&bucket, 7)).unwrap();
    assert_eq!(done(Backup::read(&bucket, &key)), Ok(backup(42)));
    assert_eq!(layout::parse_backup(&key), Some(Offset(42)));
    for_each_corruption(&bucket, &key, |_| {
        let read = done(Backup::read(&bucket, &key));
        assert!(matches!(read, Err(StoreError::Corrupt { .. })), "{read:?}");
    });
    let missing = layout::backup(CLUSTER, Offset(43), 7, START_TIME);
    assert_eq!(done(Backup::read(&bucket, &missing)), Err(StoreError::NotFound(missing)));
}

#[test]
fn a_write_fails_if_the_store_changes_a_byte() {
    let bucket = bucket(&failing(&MemoryStore::default(), (Request::Put, Fault::Corrupted)));
    let of_owner = done(owner(1).write(&bucket, CLUSTER, Condition::None));
    for written in [of_owner, done(backup(42).write(&bucket, 7)).map(drop)] {
        assert!(matches!(written, Err(StoreError::Corrupt { .. })), "{written:?}");
    }
}

#[test]
fn a_sweep_deletes_only_the_earlier_backups_of_its_cluster() {
    let store = MemoryStore::default();
    let (bucket, lineage) = (&bucket(&store), &[CLUSTER.to_owned()].into());
    let other = Backup { cluster_id: format!("{CLUSTER}2"), ..backup(1) };
    let keys = [backup(9), backup(10), backup(100), other].map(|it| done(it.write(bucket, 7)));
    let sweep = Sweep { bucket, lineage, offset: Offset(10), partition: &|_| None };
    assert_eq!(done(sweep.backups(CLUSTER, Offset(10))), Ok(1));
    assert_eq!(store.keys(), keys.map(Result::unwrap)[1..]);
}
