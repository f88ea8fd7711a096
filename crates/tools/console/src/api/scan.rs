//! Reads ranges of one topic's committed records, for pages and searches.
//!
//! Records are visited where they lie in the response. A partition that cannot be read is reported
//! with the reason, and does not hide the others.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use gofka_admin::range_reader::{Event, RangeReader};
use gofka_admin::record_json::{Data, Record};
use gofka_admin::{OffsetSpec, Result, clock, fail, offsets};
use gofka_client::blocking::Client;
use gofka_client::fetch::FetchOptions;
use gofka_client::name_of;
use gofka_core::record::{BatchHeader, RecordView, RecordWalk};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use serde_json::{Value, json};

use super::decoding::Decoding;
use super::request::{ClientSettings, invalid, one_topic, remove_unreadable, silent_nodes};
use super::unavailable;

const OPTIONS: FetchOptions = FetchOptions {
    is_committed: true,
    round_bytes: 8 << 20,
    partition_bytes: (256 << 10)..=(2 << 20),
    not_retried: unavailable::CODES,
};
/// The maximum size of a batch after decompression.
const BATCH_BYTES_MAX: usize = 64 << 20;
/// The size of a record in a response, excluding its key, value and headers.
const RECORD_OVERHEAD_BYTES: usize = 1 << 10;
/// The size of a header in a response, excluding its name and value.
const HEADER_OVERHEAD_BYTES: usize = 128;
/// The maximum number of one record's headers in a response.
const HEADERS_MAX: usize = 1_000;

/// The offsets that are still to be read, by partition.
pub(super) type Ranges = BTreeMap<i32, Range<i64>>;

/// One record of a scan.
pub(super) struct Scanned<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) header: &'a BatchHeader,
    pub(super) record: RecordView<'a>,
}

impl Scanned<'_> {
    /// The record in the format of `gofka consume --output json`, and its size in a response.
    /// `omitted_headers` counts the headers after the first [`HEADERS_MAX`], if there are any.
    /// `decoded` has the JSON of a key or value that has a schema id.
    pub(super) fn to_json(&self, decoding: &mut Decoding) -> (Value, usize) {
        let Self { topic, partition, header, record } = self;
        let length = |data: Option<&[u8]>| data.map_or(0, <[u8]>::len);
        let kept = || record.headers().take(HEADERS_MAX);
        let headers: usize =
            kept().map(|(name, value)| HEADER_OVERHEAD_BYTES + name.len() + length(value)).sum();
        let named = |(name, value)| (String::from_utf8_lossy(name), Option::map(value, Data::of));
        let shown = Record {
            topic: Some((*topic).into()),
            partition: Some(*partition),
            offset: Some(header.offset_of(record).0),
            timestamp: Some(header.timestamp_of(record).0).filter(|ms| *ms != -1),
            key: record.key.map(Data::of),
            value: record.value.map(Data::of),
            headers: kept().map(named).collect(),
        };
        let mut shown = json!(shown);
        let omitted = record.headers().skip(HEADERS_MAX).count();
        if omitted > 0 {
            shown["omitted_headers"] = omitted.into();
        }
        let data = length(record.key) + length(record.value) + decoding.add_to(&mut shown, record);
        (shown, RECORD_OVERHEAD_BYTES + data + headers)
    }
}

/// How a scan continues after a record.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Flow {
    Continue,
    SkipPartition,
    Stop,
}

/// Receives the records of a scan.
pub(super) trait Sink {
    /// Whether these uncompressed records of one batch are worth visiting one by one.
    fn wants_batch(&mut self, _records: &[u8], _count: i32, _decoding: &Decoding) -> bool {
        true
    }

    /// Whether a single record can take so long that the deadline is checked after each.
    fn is_slow(&self) -> bool {
        false
    }

    fn take(&mut self, record: &Scanned<'_>, decoding: &mut Decoding) -> Flow;
}

/// The state of a scan.
pub(super) struct Scan {
    client: Client,
    /// The topic, with only the selected partitions whose leaders respond.
    topic: MetadataResponseTopic,
    pub(super) ranges: Ranges,
    /// Why partitions cannot be read.
    pub(super) unreadable: BTreeMap<i32, String>,
    /// The partitions whose range ends early, at an open transaction.
    pub(super) open: Vec<i32>,
    /// The uncompressed size of the batches that were read.
    pub(super) bytes: u64,
    /// Selects which of the partitions with unread records is read first.
    pub(super) turn: usize,
    decoding: Decoding,
}

impl Scan {
    /// Prepares a scan of one partition or of all. Fails if none of them can be read.
    pub(super) fn new(
        settings: &ClientSettings,
        decoding: Decoding,
        name: &str,
        partition: Option<i32>,
    ) -> Result<Self> {
        let mut client = settings.connect()?;
        let mut topics = [one_topic(&mut client, name)?];
        offsets::choose(&mut topics, partition.as_slice()).map_err(invalid)?;
        let [mut topic] = topics;
        let mut unreadable = remove_unreadable(&mut topic, &silent_nodes(&mut client)?);
        unreadable.extend(unavailable::remove(&mut client, &mut topic)?);
        if let (true, Some((index, why))) = (topic.partitions.is_empty(), unreadable.iter().next())
        {
            return fail!("partition {name}-{index} cannot be read: {why}");
        }
        let (ranges, open) = (Ranges::new(), Vec::new());
        Ok(Self { client, topic, ranges, unreadable, open, bytes: 0, turn: 0, decoding })
    }

    /// Sets the ranges to the offsets from `from` to the end of the committed records.
    pub(super) fn start_at(&mut self, from: OffsetSpec) -> Result<()> {
        let (client, topics) = (&mut self.client, std::slice::from_ref(&self.topic));
        let mut ends = offsets::resolve(client, topics, OffsetSpec::End)?;
        // A consumer gets no records from the first offset of an open transaction on.
        for (partition, stable) in offsets::stable(client, topics)? {
            if let Some(end) = ends.get_mut(&partition).filter(|end| stable < **end) {
                *end = stable;
                self.open.push(partition.1);
            }
        }
        let begins = offsets::before(client, topics, from.at(clock::now()), ends.clone())?;
        let range = |(partition, end): ((String, i32), i64)| {
            (partition.1, begins.get(&partition).copied().unwrap_or(end)..end)
        };
        self.ranges = ends.into_iter().map(range).collect();
        Ok(())
    }

    /// The number of offsets in the ranges.
    pub(super) fn remaining(&self) -> i64 {
        let lengths = self.ranges.values().map(|it| it.end.saturating_sub(it.start).max(0));
        lengths.fold(0, i64::saturating_add)
    }

    /// Passes records to `sink`, and advances the ranges past them. Returns `true` when no readable
    /// range is left, and `false` if the sink has stopped the scan or `time_max` has passed.
    pub(super) fn run(&mut self, sink: &mut impl Sink, time_max: Duration) -> Result<bool> {
        let deadline = clock::timer_now() + time_max;
        let name = name_of(&self.topic).to_owned();
        let readable = self.ranges.iter().filter(|(index, _)| !self.unreadable.contains_key(index));
        let ranges = readable.map(|(index, range)| ((name.clone(), *index), range.clone()));
        let mut reader = RangeReader::new(vec![self.topic.clone()], ranges.collect(), OPTIONS);
        (reader.turn, reader.skips_deleted) = (self.turn, true);
        let (bytes, decoding) = (&mut self.bytes, &mut self.decoding);
        let is_complete = reader.run(&mut self.client, &mut |event| {
            let Event::Batch((topic, partition), batch, range) = event else {
                return Ok(!decoding.is_past(deadline));
            };
            let (header, records) = (&batch.header, batch.view().uncompressed(BATCH_BYTES_MAX)?);
            *bytes += records.len() as u64;
            let mut walk = RecordWalk::new(&records, header.record_count);
            let is_wanted = sink.wants_batch(&records, header.record_count, decoding);
            while is_wanted && let Some(record) = walk.next_record()? {
                let offset = header.offset_of(&record).0;
                if !range.contains(&offset) {
                    continue;
                }
                range.start = offset + 1;
                match sink.take(&Scanned { topic, partition: *partition, header, record }, decoding)
                {
                    Flow::Continue => {}
                    Flow::SkipPartition => range.start = range.end,
                    Flow::Stop => return Ok(false),
                }
                // Decoding one batch can take much longer than reading it.
                if (decoding.is_in_use || sink.is_slow()) && decoding.is_past(deadline) {
                    return Ok(false);
                }
            }
            range.start = range.start.max(header.next_offset().0.min(range.end));
            Ok(!decoding.is_past(deadline))
        })?;
        self.ranges.extend(reader.ranges.into_iter().map(|((_, index), range)| (index, range)));
        let failure = reader.failures.values().find(|error| error.is_denial());
        failure.cloned().map_or(Ok(()), Err)?;
        self.unreadable.extend(reader.failures.into_iter().map(|(name, it)| (name.1, it.message)));
        Ok(is_complete)
    }
}
