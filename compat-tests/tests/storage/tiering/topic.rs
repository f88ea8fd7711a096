//! One partition of a test's topic. Each record is a batch of its own, whose value is its offset.
//!
//! With [`TIERED`], each record also fills a segment, and so becomes one object. "Old" records have
//! passed `local.retention.ms` and leave the disk after their upload. "New" records stay.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;

use compat_tests::batch::{self, now_ms};
use compat_tests::broker::Broker;
use compat_tests::object_store::TestStore;
use compat_tests::raw::{Client, Fetched, NONE};

use super::test_bed::{RECORDS, wait_for, wait_until};

pub(super) const TIERED: [(&str, &str); 3] = [
    ("remote.storage.enable", "true"),
    ("internal.segment.bytes", "1024"),
    ("local.retention.ms", "3600000"),
];

pub(super) const HOUR_MS: i64 = 3_600_000;
/// The size of each record's batch.
pub(super) const BATCH_BYTES: i64 = 670;

// The special timestamps of ListOffsets.
pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST: i64 = -2;
pub(super) const MAX_TIMESTAMP: i64 = -3;
pub(super) const EARLIEST_LOCAL: i64 = -4;
pub(super) const LATEST_TIERED: i64 = -5;
pub(super) const EARLIEST_PENDING_UPLOAD: i64 = -6;

pub(super) struct Topic {
    pub(super) name: &'static str,
    pub(super) client: Client,
    partition: i32,
    /// The offset of the next record.
    pub(super) end: i64,
}

pub(super) fn value(offset: i64) -> String {
    format!("{offset:0600}")
}

pub(super) fn record(offset: i64, timestamp: i64) -> Vec<u8> {
    batch::of(&[(None, Some(value(offset).as_bytes()))], timestamp)
}

pub(super) fn two_hours_ago() -> i64 {
    now_ms() - 2 * HOUR_MS
}

/// The offsets of the fetched records, each of which must have its own value.
#[track_caller]
pub(super) fn offsets_in(fetched: &Fetched) -> Vec<i64> {
    assert_eq!(fetched.error, NONE);
    let batches = batch::split(&fetched.records);
    for batch in &batches {
        let expected = &record(batch.base_offset, 0)[batch::HEADER..];
        assert_eq!(&batch.bytes[batch::HEADER..], expected, "offset {}", batch.base_offset);
    }
    batches.iter().map(|batch| batch.base_offset).collect()
}

/// The offsets of objects with one record each.
pub(super) fn one_each(offsets: Range<i64>) -> Vec<Range<i64>> {
    offsets.map(|offset| offset..offset + 1).collect()
}

impl Topic {
    /// Creates a topic and opens its partition 0. The last value of a setting applies.
    pub(super) fn create(
        node: &Broker,
        name: &'static str,
        partitions: i32,
        settings: &[(&str, &str)],
    ) -> Self {
        let settings: BTreeMap<_, _> = settings.iter().copied().collect();
        let settings: Vec<_> = settings.into_iter().collect();
        assert_eq!(Client::connect(node.address()).create(name, partitions, &settings), NONE);
        Self::open(node, name, 0)
    }

    /// Waits until `node` leads the partition.
    pub(super) fn open(node: &Broker, name: &'static str, partition: i32) -> Self {
        let mut topic = Self { name, client: Client::connect(node.address()), partition, end: 0 };
        wait_until(|| {
            topic.end = topic.offset(LATEST);
            topic.end >= 0
        });
        topic
    }

    #[track_caller]
    pub(super) fn alter(&mut self, settings: &[(&str, &str)]) {
        assert_eq!(self.client.alter(self.name, settings), NONE, "{settings:?}");
    }

    #[track_caller]
    pub(super) fn append(&mut self, batch: Vec<u8>) {
        let results = self.client.produce(self.name, &[(self.partition, batch)]);
        assert_eq!(results, [(self.partition, NONE, self.end)]);
        self.end += 1;
    }

    #[track_caller]
    pub(super) fn write_at(&mut self, count: i64, timestamp: i64) {
        for _ in 0..count {
            self.append(record(self.end, timestamp));
        }
    }

    #[track_caller]
    pub(super) fn write_old(&mut self, count: i64) {
        self.write_at(count, two_hours_ago());
    }

    #[track_caller]
    pub(super) fn write_new(&mut self, count: i64) {
        self.write_at(count, now_ms());
    }

    /// The result of ListOffsets; -1 after an error.
    pub(super) fn offset(&mut self, time: i64) -> i64 {
        self.client.list_offset(self.name, self.partition, time).offset
    }

    pub(super) fn start(&mut self) -> i64 {
        self.offset(EARLIEST)
    }

    #[track_caller]
    pub(super) fn wait_for_local_start(&mut self, offset: i64) {
        wait_for(&offset, || self.offset(EARLIEST_LOCAL));
    }

    /// Waits until exactly the records before `offset` are uploaded.
    #[track_caller]
    pub(super) fn wait_for_uploads(&mut self, offset: i64) {
        wait_for(&(offset - 1), || self.offset(LATEST_TIERED));
    }

    /// Sends one fetch.
    pub(super) fn poll(&mut self, offset: i64) -> Fetched {
        self.client.poll(self.name, &[(self.partition, offset)], 1 << 20).remove(0)
    }

    /// Fetches until there are records or an error.
    #[track_caller]
    pub(super) fn fetch(&mut self, offset: i64) -> Fetched {
        let mut fetched = self.poll(offset);
        wait_until(|| {
            let is_done = fetched.error != NONE || !fetched.records.is_empty();
            if !is_done {
                fetched = self.poll(offset);
            }
            is_done
        });
        fetched
    }

    /// Asserts that a consumer gets these records once and in order.
    #[track_caller]
    pub(super) fn assert_records(&mut self, mut offsets: Range<i64>) {
        while !offsets.is_empty() {
            for offset in offsets_in(&self.fetch(offsets.start)) {
                assert_eq!(offset, offsets.start);
                offsets.start += 1;
            }
        }
    }

    /// A part of the keys of this topic's objects: the first 32 bits of its id, in hexadecimal.
    pub(super) fn directory(&self, node: &Broker) -> String {
        const BASE64: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
        let file = node.data_dir().join(format!("{}-0/partition.metadata", self.name));
        let text = fs::read_to_string(file).expect("the node has a replica");
        let id = text.split_whitespace().last().expect("the topic id");
        let digits = id.chars().take(6).map(|it| BASE64.find(it).expect("Base64"));
        format!("/logs/{:08x}-", digits.fold(0, |bits, digit| bits << 6 | digit) >> 4)
    }
}

/// The offsets of each object of records whose key contains `directory`, in order.
pub(super) fn objects(store: &TestStore, directory: &str) -> Vec<Range<i64>> {
    let offsets = |key: &String| {
        let name = key.strip_suffix(RECORDS)?.rsplit('/').next()?;
        let mut numbers = name.split('-').map(|number| number.parse().expect("an offset"));
        Some(numbers.next()?..numbers.next()?)
    };
    store.keys(directory).iter().filter_map(offsets).collect()
}
