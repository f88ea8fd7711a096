//! A topic with one closed segment in each partition, and the steps that take this segment to the
//! object store and read it again.

use std::net::SocketAddr;
use std::time::Duration;

use compat_tests::broker::Broker;
use compat_tests::process::eventually;
use compat_tests::queue_worker::fields;
use compat_tests::{batch, raw, shell};

use crate::load::{Load, Seen};

/// The size of a record's value.
pub(super) const RECORD_BYTES: usize = 1000;
/// A batch has about 128 KiB.
const BATCH_RECORDS: u64 = 128;
const BACKUP_LIMIT: Duration = Duration::from_secs(300);

pub(super) const TIERED: (&str, &str) = ("remote.storage.enable", "true");
/// Only the active segment stays on the disk.
pub(super) const NO_LOCAL_RETENTION: (&str, &str) = ("local.retention.bytes", "1");

pub(super) struct Topic {
    name: String,
    partitions: u16,
    /// The broker that the clients connect to.
    pub(super) address: SocketAddr,
    /// The records of each closed segment.
    pub(super) records: u64,
    /// The size of all closed segments.
    pub(super) gigabytes: f64,
}

impl Topic {
    /// Creates the topic, and writes to each partition until its first segment is closed.
    pub(super) fn fill(
        broker: &Broker,
        name: &str,
        partitions: u16,
        segment_bytes: u64,
        settings: &[(&str, &str)],
    ) -> Result<Self, String> {
        create(broker, name, partitions, segment_bytes, settings)?;
        let value = [b'x'; RECORD_BYTES];
        let records = [(None, Some(&value[..])); BATCH_RECORDS as usize];
        let mut request = [(0, batch::of(&records, batch::now_ms()))];
        let batch_bytes = request[0].1.len() as u64;
        let (batches, mut client) =
            (segment_bytes / batch_bytes, raw::Client::connect(broker.address()));
        for partition in 0..partitions {
            request[0].0 = partition.into();
            // The last batch begins the next segment.
            for _ in 0..=batches {
                check("produce to", name, client.produce(name, &request)[0].1)?;
            }
        }
        Ok(Self {
            name: name.to_owned(),
            partitions,
            address: broker.address(),
            records: batches * BATCH_RECORDS,
            gigabytes: (batches * batch_bytes * u64::from(partitions)) as f64 / 1e9,
        })
    }

    pub(super) fn alter(&self, settings: &[(&str, &str)]) -> Result<(), String> {
        check("alter", &self.name, raw::Client::connect(self.address).alter(&self.name, settings))
    }

    /// Waits until the closed segments are in the store, and returns the seconds that this took.
    pub(super) fn wait_until_uploaded(&self) -> Result<f64, String> {
        self.run("uploaded", self.records, 1)?.number("seconds")
    }

    /// Waits until a backup has uploaded the active segments too.
    pub(super) fn wait_until_backed_up(&self) -> Result<(), String> {
        let line = format!("storage status {} --output json -b {}", self.name, self.address);
        let end = (self.records + BATCH_RECORDS).to_string();
        let is_done = eventually(BACKUP_LIMIT, || {
            let ends = fields(&shell::run(&line, "").out, &["next_upload_offset"]);
            ends.iter().filter(|it| **it == end).count() == usize::from(self.partitions)
        });
        if is_done { Ok(()) } else { Err(format!("no backup has all of {}", self.name)) }
    }

    /// Waits until the closed segments are only in the store.
    pub(super) fn wait_until_offloaded(&self) -> Result<(), String> {
        self.run("offloaded", self.records, 1).map(drop)
    }

    /// Reads the first `records` of each partition, and returns the seconds that this took.
    pub(super) fn read(&self, records: u64, consumers: u16) -> Result<f64, String> {
        self.run("history", records, consumers)?.number("seconds")
    }

    fn run(&self, command: &str, records: u64, consumers: u16) -> Result<Seen, String> {
        let Self { name, partitions, address, .. } = self;
        let line = format!(
            "--topic {name} --partitions {partitions} --count {records} --consumers {consumers}"
        );
        let words: Vec<&str> = line.split(' ').collect();
        Load::spawn_go(command, &address.to_string(), &words)?.seen()
    }
}

/// Creates an empty topic.
pub(super) fn create(
    broker: &Broker,
    name: &str,
    partitions: u16,
    segment_bytes: u64,
    settings: &[(&str, &str)],
) -> Result<(), String> {
    let segment_bytes = segment_bytes.to_string();
    let settings = [settings, &[("segment.bytes", &segment_bytes)]].concat();
    let mut client = raw::Client::connect(broker.address());
    check("create", name, client.create(name, partitions.into(), &settings))
}

pub(super) fn check(action: &str, topic: &str, code: i16) -> Result<(), String> {
    if code == raw::NONE { Ok(()) } else { Err(format!("cannot {action} {topic}: error {code}")) }
}
