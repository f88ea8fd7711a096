//! Reads and writes the records of single partitions, one request at a time.

use std::time::Duration;

use gofka_client::PartitionName;
use gofka_client::blocking::{Client, wait};
use gofka_client::fetch::FetchOptions;
use gofka_client::produce::Producer;
use gofka_core::error::ErrorCode;
use gofka_core::record::{self, Batch, BatchError, HeaderRef, NewRecord, Record};

use crate::range_reader::{Event, OPEN_END, RangeReader};
use crate::{Error, Result, clock, fail};

/// The size limit of a batch after decompression.
const DECOMPRESSED_BYTES_MAX: usize = 256 << 20;

const OPTIONS: FetchOptions = FetchOptions {
    is_committed: false,
    round_bytes: 256 << 10,
    partition_bytes: (256 << 10)..=(256 << 10),
    not_retried: &[],
};
/// How long a read waits for a download from tiered storage.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(60);

/// The records of a batch, after its checksum is verified. A transaction marker has none.
pub fn records(batch: &Batch) -> Result<Vec<Record>, BatchError> {
    batch.check_crc()?;
    if batch.header.attributes.is_control() {
        return Ok(Vec::new());
    }
    record::records(batch, DECOMPRESSED_BYTES_MAX)
}

/// Consecutive batches of a partition.
#[derive(Default)]
pub struct Fetched {
    /// The offsets that were read. An offset without a record has none in the log.
    pub offsets: std::ops::Range<i64>,
    pub records: Vec<Record>,
}

/// Reads one response from the offset `from` on. The result is empty if the log has nothing there.
pub fn read(client: &mut Client, partition: &PartitionName, from: i64) -> Result<Fetched> {
    let (name, index) = partition;
    let ranges = [(partition.clone(), from..OPEN_END)].into();
    let mut reader =
        RangeReader::new(client.topics(Some(std::slice::from_ref(name)))?, ranges, OPTIONS);
    let (since, mut all) = (clock::timer_now(), Vec::new());
    let is_done = reader.run(client, &mut |event| match event {
        Event::Batch(_, batch, _) => {
            all.extend(records(batch)?.into_iter().filter(|record| record.offset.0 >= from));
            Ok(true)
        }
        Event::RoundEnded(ranges) => {
            Ok(ranges[partition].start == from && since.elapsed() < DOWNLOAD_TIMEOUT)
        }
    })?;
    let what = format!("cannot read {name}-{index} at offset {from}: ");
    let offsets = from..reader.ranges[partition].start;
    match reader.failures.remove(partition) {
        Some(error) if !error.is(ErrorCode::OffsetOutOfRange) => Err(error.after(what)),
        None if offsets.is_empty() && !is_done => fail!(
            "{what}the leader has not downloaded it from tiered storage within {} s; run gofka \
             doctor to check the object store",
            DOWNLOAD_TIMEOUT.as_secs()
        ),
        _ => Ok(Fetched { offsets, records: all }),
    }
}

/// An idempotent producer. Brokers give it to users who may write to any topic, but their refusal
/// names the cluster, so the error names `topics` instead.
pub(super) fn producer(client: &mut Client, topics: &str) -> Result<Producer> {
    wait(Producer::idempotent(client)).map_err(Error::from).map_err(|error| {
        if !error.is(ErrorCode::ClusterAuthorizationFailed) {
            return error;
        }
        let why = format!("the current user lacks Write permission on {topics}");
        Error::new(ErrorCode::TopicAuthorizationFailed, why)
    })
}

/// Appends `records` as one batch with the current time. `index` wraps around if the topic has
/// fewer partitions.
pub fn write(
    client: &mut Client,
    producer: &mut Producer,
    (name, index): (&str, i32),
    records: &[Record],
) -> Result<()> {
    let topic = client.topics(Some(&[name.to_owned()]))?.pop().unwrap_or_default();
    let index = index % topic.partitions.len().max(1) as i32;
    let headers = records.iter().map(|record| {
        record.headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect()
    });
    let (headers, timestamp): (Vec<Vec<HeaderRef<'_>>>, _) = (headers.collect(), clock::now());
    let records = records.iter().zip(&headers).map(|(Record { key, value, .. }, headers)| {
        NewRecord { timestamp, key: key.as_deref(), value: value.as_deref(), headers }
    });
    wait(producer.send(client, (&topic, index), &records.collect::<Vec<_>>()))?;
    Ok(())
}
