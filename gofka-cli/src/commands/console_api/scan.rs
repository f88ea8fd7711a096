//! Reads ranges of one topic's committed records with Fetch requests, for pages and searches.
//!
//! Records are visited where they lie in the response. A partition that cannot be read is reported
//! with the reason, and does not hide the others.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use gofka_auth::authorizer::Operation;
use gofka_core::error::ErrorCode;
use gofka_core::record::{
    BATCH_HEADER_SIZE, BatchError, BatchHeader, BatchView, RecordView, RecordWalk,
};
use kafka_protocol::messages::FetchResponse;
use kafka_protocol::messages::fetch_response::{AbortedTransaction, PartitionData};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use serde_json::{Value, json};

use super::decoding::{Decoding, Schemas};
use super::request::{ClientSettings, invalid, one_topic, remove_unreadable, silent_nodes};
use super::unavailable;
use crate::clock;
use crate::commands::errors::check_operation;
use crate::commands::nodes::{Nodes, name_of};
use crate::commands::offset_spec::OffsetSpec;
use crate::commands::offsets::{self, Offsets};
use crate::commands::records::{Data, Record};
use crate::commands::unread;

/// The size of the responses of all leaders to one round of fetches. A larger batch still arrives.
const ROUND_BYTES: usize = 8 << 20;
/// The limits for one partition's share of a round.
const PARTITION_BYTES: Range<usize> = (256 << 10)..(2 << 20);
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
    topic: &'a str,
    pub(super) partition: i32,
    header: &'a BatchHeader,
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

    fn take(&mut self, record: &Scanned<'_>, decoding: &mut Decoding) -> Flow;
}

/// The state of a scan.
pub(super) struct Scan {
    nodes: Nodes,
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
        schemas: Schemas,
        name: &str,
        partition: Option<i32>,
    ) -> Result<Self, String> {
        let mut nodes = settings.connect()?;
        let mut topics = [one_topic(&mut nodes, name)?];
        offsets::choose(&mut topics, partition.as_slice()).map_err(invalid)?;
        let [mut topic] = topics;
        let mut unreadable = remove_unreadable(&mut topic, &silent_nodes(&mut nodes)?);
        unreadable.extend(unavailable::remove(&mut nodes, &mut topic)?);
        if let (true, Some((index, why))) = (topic.partitions.is_empty(), unreadable.iter().next())
        {
            return Err(format!("partition {name}-{index} cannot be read: {why}"));
        }
        let (ranges, open) = (Ranges::new(), Vec::new());
        let decoding = Decoding::new(schemas, name);
        Ok(Self { nodes, topic, ranges, unreadable, open, bytes: 0, turn: 0, decoding })
    }

    /// Sets the ranges to the offsets from `from` to the end of the committed records.
    pub(super) fn start_at(&mut self, from: OffsetSpec) -> Result<(), String> {
        let (nodes, topics) = (&mut self.nodes, std::slice::from_ref(&self.topic));
        let mut ends = offsets::resolve(nodes, topics, OffsetSpec::End)?;
        // A consumer gets no records from the first offset of an open transaction on.
        for (partition, stable) in offsets::stable(nodes, topics)? {
            if let Some(end) = ends.get_mut(&partition).filter(|end| stable < **end) {
                *end = stable;
                self.open.push(partition.1);
            }
        }
        let begins = offsets::before(nodes, topics, from.at(clock::now()), ends.clone())?;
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
    pub(super) fn run(&mut self, sink: &mut impl Sink, time_max: Duration) -> Result<bool, String> {
        let deadline = clock::timer_now() + time_max;
        loop {
            let mut left = self.topic.clone();
            left.partitions.retain(|it| self.has_work(it.partition_index));
            if left.partitions.is_empty() {
                return Ok(true);
            }
            let skipped = self.turn % left.partitions.len();
            left.partitions.rotate_left(skipped);
            let first = left.partitions[0].partition_index;
            let mut responses = self.fetch(left)?;
            responses.sort_by_key(|response| {
                let mut all = response.responses.iter().flat_map(|it| &it.partitions);
                !all.any(|it| it.partition_index == first)
            });
            for response in responses {
                if !self.read_response(response, sink, deadline)? {
                    let mut all = self.topic.partitions.iter();
                    return Ok(!all.any(|it| self.has_work(it.partition_index)));
                }
            }
        }
    }

    fn has_work(&self, partition: i32) -> bool {
        self.ranges.get(&partition).is_some_and(|range| !range.is_empty())
            && !self.unreadable.contains_key(&partition)
    }

    fn fetch(&mut self, left: MetadataResponseTopic) -> Result<Vec<FetchResponse>, String> {
        let name = name_of(&self.topic);
        let start = |(index, range): (&i32, &Range<i64>)| ((name.to_owned(), *index), range.start);
        let from: Offsets = self.ranges.iter().map(start).collect();
        let count = left.partitions.len();
        let share = (ROUND_BYTES / count).clamp(PARTITION_BYTES.start, PARTITION_BYTES.end);
        let request = |partitions: BTreeMap<&str, Vec<i32>>| {
            let of_leader: usize = partitions.values().map(Vec::len).sum();
            let mut request = unread::fetch(partitions, &from);
            for partition in request.topics.iter_mut().flat_map(|it| &mut it.partitions) {
                partition.partition_max_bytes = share as i32;
            }
            request.with_max_bytes((ROUND_BYTES * of_leader / count) as i32)
        };
        let codes = |response: &FetchResponse| unavailable::others(unread::error_codes(response));
        offsets::ask_leaders(&mut self.nodes, &[left], 12, request, codes)
    }

    /// Returns whether the scan continues.
    fn read_response(
        &mut self,
        response: FetchResponse,
        sink: &mut impl Sink,
        deadline: Instant,
    ) -> Result<bool, String> {
        let what = format!("topic {}", name_of(&self.topic));
        check_operation(Operation::Read, &what, response.error_code, None)?;
        let all: Vec<_> = response.responses.into_iter().flat_map(|it| it.partitions).collect();
        let has_records = |it: &PartitionData| it.records.as_ref().is_some_and(|it| !it.is_empty());
        // Only the first partition with records is sure to get a batch.
        let is_empty = !all.iter().any(has_records);
        let is_delayed = is_empty && (response.throttle_time_ms > 0 || self.is_downloading(&all));
        if is_delayed {
            std::thread::park_timeout(unread::EMPTY_PAUSE);
        }
        for data in all {
            let index = data.partition_index;
            let Some(offset) = self.ranges.get(&index).map(|range| range.start) else { continue };
            if data.error_code == ErrorCode::OffsetOutOfRange.code() && self.skip_deleted(index)? {
                continue;
            }
            let read = match check_operation(Operation::Read, &what, data.error_code, None) {
                Err(why) if data.error_code == ErrorCode::TopicAuthorizationFailed.code() => {
                    return Err(why);
                }
                Err(why) => Err(why),
                Ok(()) if is_empty && !is_delayed => {
                    Err(format!("the leader returned no records at offset {offset}"))
                }
                Ok(()) => self.read_batches(data, sink, deadline).map_err(|it| it.to_string()),
            };
            match read {
                Ok(true) => {}
                Ok(false) => return Ok(false),
                Err(why) => drop(self.unreadable.insert(index, why)),
            }
        }
        Ok(!self.decoding.is_past(deadline))
    }

    /// Whether the next record of any of these partitions is only in tiered storage.
    fn is_downloading(&mut self, partitions: &[PartitionData]) -> bool {
        let mut topic = self.topic.clone();
        topic.partitions.retain(|wanted| {
            let index = wanted.partition_index;
            partitions.iter().any(|it| it.partition_index == index && it.error_code == 0)
        });
        let is_below = |((_, index), start): (&(String, i32), &i64)| {
            self.ranges.get(index).is_some_and(|range| range.start < *start)
        };
        offsets::local_starts(&mut self.nodes, &[topic]).iter().any(is_below)
    }

    /// Advances a range past the records that retention has deleted. Returns whether there are any.
    fn skip_deleted(&mut self, index: i32) -> Result<bool, String> {
        let mut topics = [self.topic.clone()];
        offsets::choose(&mut topics, &[index])?;
        let begins = offsets::resolve(&mut self.nodes, &topics, OffsetSpec::Beginning)?;
        match (self.ranges.get_mut(&index), begins.into_values().next()) {
            (Some(range), Some(begin)) if range.start < begin => range.start = begin,
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Reads the whole batches of one partition. Returns whether the scan continues.
    fn read_batches(
        &mut self,
        data: PartitionData,
        sink: &mut impl Sink,
        deadline: Instant,
    ) -> Result<bool, BatchError> {
        let (topic, partition) = (name_of(&self.topic), data.partition_index);
        let Some(range) = self.ranges.get_mut(&partition) else { return Ok(true) };
        let mut aborted = data.aborted_transactions.unwrap_or_default();
        let mut rest = data.records.as_deref().unwrap_or_default();
        while !range.is_empty() {
            let header = match BatchHeader::parse(rest) {
                Err(BatchError::Truncated { .. }) => break,
                header => header?,
            };
            let Some((batch, after)) = rest.split_at_checked(header.size()) else { break };
            rest = after;
            if is_visible(&header, &mut aborted) {
                let view = BatchView { header, payload: &batch[BATCH_HEADER_SIZE..] };
                let records = view.uncompressed(BATCH_BYTES_MAX)?;
                self.bytes += records.len() as u64;
                let mut walk = RecordWalk::new(&records, header.record_count);
                let is_wanted = sink.wants_batch(&records, header.record_count, &self.decoding);
                while is_wanted && let Some(record) = walk.next_record()? {
                    let offset = header.offset_of(&record).0;
                    if !range.contains(&offset) {
                        continue;
                    }
                    range.start = offset + 1;
                    let scanned = Scanned { topic, partition, header: &header, record };
                    match sink.take(&scanned, &mut self.decoding) {
                        Flow::Continue => {}
                        Flow::SkipPartition => range.start = range.end,
                        Flow::Stop => return Ok(false),
                    }
                    // Decoding one batch can take much longer than reading it.
                    if self.decoding.is_in_use && self.decoding.is_past(deadline) {
                        return Ok(false);
                    }
                }
            }
            range.start = range.start.max(header.next_offset().0.min(range.end));
            if self.decoding.is_past(deadline) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Whether a `read_committed` consumer gets the records of this batch. A transaction marker ends
/// its producer's entry in `aborted`.
fn is_visible(header: &BatchHeader, aborted: &mut Vec<AbortedTransaction>) -> bool {
    let contains_batch = |it: &AbortedTransaction| {
        it.producer_id.0 == header.producer_id.0 && it.first_offset <= header.base_offset.0
    };
    if header.attributes.is_control() {
        aborted.retain(|it| !contains_batch(it));
        return false;
    }
    !(header.attributes.is_transactional() && aborted.iter().any(contains_batch))
}
