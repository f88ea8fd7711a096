//! The cache of blocks: its memory limit, its requests, and failures of the store.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use gofka_core::ids::Offset;
use gofka_core::tiered::StoredLog;
use gofka_core::time::MonotonicMs;
use gofka_tiered::store::{Condition, Fault, MemoryStore};
use gofka_tiered::{Operation, Reader, RemoteLog, RemoteRead, RemoteRequest, Store, Wake};
use tokio::sync::Notify;

use crate::leader::{Leader, START_TIME, batch, remote_log, tiered};

const MIB: usize = 1 << 20;
const HANG: Duration = Duration::from_secs(60);

/// Appends `count` batches of about `bytes` each, and uploads them.
fn upload(leader: &mut Leader, count: usize, bytes: usize) {
    for number in 0..count {
        leader.append(batch(b"key", Some(&vec![number as u8; bytes]), START_TIME));
    }
    leader.upload_all();
}

/// A partition with `count` batches in objects of at most `object_bytes`.
fn uploaded(count: usize, bytes: usize, object_bytes: usize) -> Leader {
    let mut leader = Leader::new(tiered(1 << 30), object_bytes as u64);
    upload(&mut leader, count, bytes);
    leader
}

/// A reader whose clock advances by `step_ms` whenever it is read.
fn reader(memory_bytes: usize, step_ms: u64) -> Reader {
    let now = AtomicU64::new(0);
    Reader::new(memory_bytes, Arc::new(move || MonotonicMs(now.fetch_add(step_ms, Relaxed))))
}

/// One client.
struct Consumer<'a> {
    leader: &'a Leader,
    reader: &'a Reader,
    remote: &'a RemoteLog,
    stored: Arc<StoredLog>,
    max_bytes: usize,
    arrived: Arc<Notify>,
    wake: Wake,
}

impl<'a> Consumer<'a> {
    fn new(leader: &'a Leader, reader: &'a Reader, remote: &'a RemoteLog) -> Self {
        let (stored, arrived) = (Arc::new(leader.stored.clone()), Arc::new(Notify::new()));
        let notified = arrived.clone();
        let wake: Wake = Arc::new(move || notified.notify_one());
        Self { leader, reader, remote, stored, max_bytes: MIB, arrived, wake }
    }

    fn try_read(&self, from: Offset) -> RemoteRead {
        self.reader.read(&RemoteRequest {
            remote: self.remote,
            stored: &self.stored,
            offsets: from..self.stored.end,
            max_bytes: self.max_bytes,
            at_least_one_batch: true,
            wake: &self.wake,
        })
    }

    /// Waits for the records at `from`, compares them with the local log, and returns the offset
    /// after them; `None` if their download has failed.
    async fn read(&self, from: Offset) -> Option<Offset> {
        let read = loop {
            match self.try_read(from) {
                RemoteRead::Ready(read) => break read,
                RemoteRead::Failed => return None,
                RemoteRead::Pending => {
                    tokio::time::timeout(HANG, self.arrived.notified()).await.unwrap();
                }
            }
        };
        let next = read.next_offset;
        assert!(next == from.plus(1) || (1..=self.max_bytes).contains(&read.bytes.len()));
        let local = self.leader.log.read(from, 64 * MIB, next, true).unwrap();
        assert!(read.bytes == local.records.load().unwrap(), "{from}..{next}");
        Some(next)
    }

    async fn read_to_end(&self, mut from: Offset) {
        while from < self.stored.end {
            from = self.read(from).await.unwrap();
            tokio::task::yield_now().await;
        }
    }
}

/// Lets `count` consumers read a partition each, and checks the memory at each request and after
/// each download. Returns the downloaded bytes.
async fn read_at_once(leader: &Leader, count: i64, limit: usize, step_ms: u64) -> u64 {
    let (reader, peak) = (reader(limit, step_ms), Arc::new(AtomicUsize::new(0)));
    let (measured, seen) = (reader.clone(), peak.clone());
    let measure = Arc::new(move || seen.fetch_max(measured.memory_bytes(), Relaxed));
    let at_request = measure.clone();
    let remote = remote_log(&leader.store.with_faults(move |_, _| {
        at_request();
        tokio::task::yield_now().map(|()| Fault::None).boxed()
    }));
    let consume = async |number: i64| {
        let mut consumer = Consumer::new(leader, &reader, &remote);
        // The cache takes each generation for another log.
        Arc::make_mut(&mut consumer.stored).generation = Offset(number);
        consumer.max_bytes = [MIB, 4 * MIB, MIB / 3][number as usize % 3];
        let (wake, measure) = (consumer.wake.clone(), measure.clone());
        consumer.wake = Arc::new(move || {
            measure();
            wake();
        });
        consumer.read_to_end(Offset::ZERO).await;
    };
    join_all((0..count).map(consume)).await;
    reader.stop().await;
    assert!((limit / 2..=limit).contains(&peak.load(Relaxed)), "{peak:?} of {limit}");
    remote.bucket.counters().bytes(Operation::Download)
}

#[tokio::test]
async fn sixty_consumers_finish_with_memory_for_eight_blocks() {
    let leader = uploaded(50, 100_000, 3 * MIB);
    let downloaded = read_at_once(&leader, 60, 8 * MIB, 0).await;
    // Every download serves at least one fetch, and a block takes at most four.
    assert!(downloaded <= 4 * 60 * leader.stored.record_bytes, "{downloaded}");
}

#[tokio::test]
async fn batches_that_are_larger_than_a_block_stay_within_the_memory_limit() {
    let mut leader = uploaded(2, 5 * MIB / 2, 16 * MIB);
    for (count, bytes) in [(12, 100_000), (1, 4 * MIB), (3, 100)] {
        upload(&mut leader, count, bytes);
    }
    read_at_once(&leader, 12, 8 * MIB, 20).await;
}

#[tokio::test]
async fn a_sequential_read_takes_two_requests_for_each_object() {
    let leader = uploaded(150, 100_000, 6 * MIB);
    for max_bytes in [1, MIB, 50 * MIB] {
        let (reader, remote) = (reader(64 * MIB, 0), remote_log(&leader.store));
        let consumer = Consumer { max_bytes, ..Consumer::new(&leader, &reader, &remote) };
        consumer.read_to_end(Offset::ZERO).await;
        reader.stop().await;
        let (counters, extents) = (remote.bucket.counters(), &leader.stored.extents);
        assert_eq!((extents.len(), counters.requests(Operation::Download)), (3, 6));
        let sizes = extents.iter().map(|it| it.record_bytes + u64::from(it.index_bytes));
        assert_eq!(counters.bytes(Operation::Download), sizes.sum::<u64>());
    }
}

#[tokio::test]
async fn idle_blocks_and_downloads_are_freed() {
    let leader = uploaded(50, 100_000, 16 * MIB);
    let (reader, remote) = (reader(64 * MIB, 30_000), remote_log(&leader.store));
    let consumer = Consumer { max_bytes: 1, ..Consumer::new(&leader, &reader, &remote) };
    consumer.read(Offset::ZERO).await.unwrap();
    assert!(reader.memory_bytes() > MIB);
    reader.expire();
    assert_eq!(reader.memory_bytes(), 0);
}

#[tokio::test]
async fn blocks_of_a_merged_object_replace_cached_blocks_with_other_boundaries() {
    for first in [0, 4, 7, 10, 13, 22] {
        let mut leader = Leader::new(tiered(1 << 30), 16 << 20);
        (0..7).for_each(|_| upload(&mut leader, 3, 100_000));
        let (reader, remote) = (reader(64 * MIB, 0), remote_log(&leader.store));
        let before = Consumer { max_bytes: 1, ..Consumer::new(&leader, &reader, &remote) };
        for offset in [3, 9, 18] {
            before.read(Offset(offset)).await.unwrap();
        }
        let unmerged = before.stored.clone();
        drop(before);
        upload(&mut leader, 3, 100_000);
        assert_eq!((unmerged.extents.len(), leader.stored.extents.len()), (7, 1));
        assert_eq!(unmerged.generation, leader.stored.generation);
        let after = Consumer::new(&leader, &reader, &remote);
        // A fetch that began before the merge still has the old metadata.
        let late = Consumer { stored: unmerged, ..Consumer::new(&leader, &reader, &remote) };
        tokio::join!(after.read_to_end(Offset(first)), late.read_to_end(Offset::ZERO));
        after.read_to_end(Offset::ZERO).await;
        reader.stop().await;
    }
}

/// `store`, in which the next `count` requests have `fault`.
fn failing_at_first(store: &MemoryStore, fault: Fault, count: usize) -> MemoryStore {
    let requests = AtomicUsize::new(0);
    store.with_faults(move |_, _| {
        ready(if requests.fetch_add(1, Relaxed) < count { fault } else { Fault::None }).boxed()
    })
}

#[tokio::test]
async fn a_failure_is_reported_once_after_three_attempts() {
    let leader = uploaded(3, 1_000, MIB);
    for fault in [Fault::Rejected, Fault::Corrupted] {
        let reader = reader(8 * MIB, 0);
        let remote = remote_log(&failing_at_first(&leader.store, fault, 5));
        let consumer = Consumer::new(&leader, &reader, &remote);
        assert_eq!(consumer.read(Offset::ZERO).await, None);
        let counters = remote.bucket.counters();
        assert_eq!((counters.errors(Operation::Download), reader.memory_bytes()), (3, 0));
        // The next read starts again, and its own two failures do not reach the consumer.
        assert_eq!(consumer.read(Offset::ZERO).await, Some(Offset(3)));
        assert_eq!(counters.errors(Operation::Download), 5);
    }
}

#[tokio::test]
async fn a_corrupt_block_affects_only_its_own_offsets() {
    let leader = uploaded(30, 100_000, 16 * MIB);
    let (reader, remote) = (reader(64 * MIB, 0), remote_log(&leader.store));
    let key = remote.key(&leader.stored.extents[0]);
    let (mut bytes, _) = remote.bucket.get(&key, 16 * MIB).await.unwrap().unwrap();
    bytes[3 * MIB / 2] ^= 1;
    leader.store.put(&key, vec![bytes.into()], Condition::None).await.unwrap();
    let consumer = Consumer::new(&leader, &reader, &remote);
    assert_eq!(consumer.read(Offset(0)).await, Some(Offset(10)));
    assert_eq!(consumer.read(Offset(10)).await, None);
    assert_eq!(consumer.read(Offset(20)).await, Some(Offset(30)));
    reader.stop().await;
}
