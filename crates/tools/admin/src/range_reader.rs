//! The fetch loop: reads ranges of offsets, and passes on the batches that a consumer gets.
//!
//! A partition that cannot be read is set aside with the reason, and does not hide the others.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::{Client, wait};
use gofka_client::fetch::{FetchOptions, next_batch};
use gofka_client::{PartitionName, name_of};
use gofka_core::error::ErrorCode;
use gofka_core::record::{Batch, BatchError, BatchHeader};
use kafka_protocol::messages::FetchResponse;
use kafka_protocol::messages::fetch_response::{AbortedTransaction, PartitionData};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use crate::{Error, OffsetSpec, Result, check_operation, offsets};

/// The end of a range that reaches as far as a consumer can read.
pub(crate) const OPEN_END: i64 = i64::MAX;
/// The pause after a response that a quota or a download from tiered storage has left empty.
const EMPTY_PAUSE: Duration = Duration::from_millis(100);

/// The offsets that are still to be read.
pub type Ranges = BTreeMap<PartitionName, Range<i64>>;

/// What a reader tells its caller, who returns whether to continue.
pub enum Event<'a> {
    /// A batch and its partition's range. The range passes the batch if the caller continues.
    Batch(&'a PartitionName, &'a Batch, &'a mut Range<i64>),
    /// Every leader has responded once more.
    RoundEnded(&'a Ranges),
}

type Visitor<'a> = dyn FnMut(Event<'_>) -> Result<bool, BatchError> + 'a;

/// The state of a read.
pub struct RangeReader {
    pub topics: Vec<MetadataResponseTopic>,
    options: FetchOptions,
    pub ranges: Ranges,
    /// Why partitions cannot be read.
    pub failures: BTreeMap<PartitionName, Error>,
    /// Selects which of a topic's unfinished partitions is read first.
    pub turn: usize,
    /// Whether a range passes the records that retention has deleted, instead of failing.
    pub skips_deleted: bool,
}

impl RangeReader {
    pub fn new(topics: Vec<MetadataResponseTopic>, ranges: Ranges, options: FetchOptions) -> Self {
        Self { topics, options, ranges, failures: BTreeMap::new(), turn: 0, skips_deleted: false }
    }

    /// Reads until `visit` stops it, or no readable range is left. Returns whether none is left.
    pub fn run(&mut self, client: &mut Client, visit: &mut Visitor<'_>) -> Result<bool> {
        'rounds: loop {
            let left = self.unfinished();
            let Some(topic) = left.first() else { return Ok(true) };
            let from = self.ranges.iter().map(|(name, it)| (name.clone(), it.start)).collect();
            let mut responses = wait(client.fetch(&left, &from, &self.options))?;
            responses.sort_by_key(|response| {
                let mut all = response.responses.iter().flat_map(|it| &it.partitions);
                !all.any(|it| it.partition_index == topic.partitions[0].partition_index)
            });
            for response in responses {
                if !self.read_response(client, response, visit)? {
                    break 'rounds;
                }
            }
            if !visit(Event::RoundEnded(&self.ranges)).unwrap_or(false) {
                break;
            }
        }
        Ok(self.unfinished().is_empty())
    }

    fn unfinished(&self) -> Vec<MetadataResponseTopic> {
        let mut left = self.only(|name| {
            self.ranges.get(name).is_some_and(|it| !it.is_empty())
                && !self.failures.contains_key(name)
        });
        for topic in &mut left {
            let skipped = self.turn % topic.partitions.len();
            topic.partitions.rotate_left(skipped);
        }
        left
    }

    /// The topics with only the wanted partitions.
    fn only(&self, is_wanted: impl Fn(&PartitionName) -> bool) -> Vec<MetadataResponseTopic> {
        let mut topics = self.topics.clone();
        topics.retain_mut(|topic| {
            let name = name_of(topic).to_owned();
            topic.partitions.retain(|it| is_wanted(&(name.clone(), it.partition_index)));
            !topic.partitions.is_empty()
        });
        topics
    }

    /// Returns whether the read continues.
    fn read_response(
        &mut self,
        client: &mut Client,
        response: FetchResponse,
        visit: &mut Visitor<'_>,
    ) -> Result<bool> {
        check_operation(Operation::Read, "cannot fetch records", response.error_code, None)?;
        // The partitions that should have had records, and whether any partition had some.
        let (mut waiting, mut has_records) = (BTreeMap::new(), false);
        for topic in response.responses {
            let what = format!("topic {}", topic.topic.as_str());
            for data in topic.partitions {
                let name = (topic.topic.to_string(), data.partition_index);
                if let Err(error) = check_operation(Operation::Read, &what, data.error_code, None) {
                    if !(error.is(ErrorCode::OffsetOutOfRange)
                        && self.skip_deleted(client, &name)?)
                    {
                        self.failures.insert(name, error);
                    }
                    continue;
                }
                let Some(range) = self.ranges.get_mut(&name) else { continue };
                let is_committed = self.options.is_committed;
                if range.end == OPEN_END {
                    range.end =
                        if is_committed { data.last_stable_offset } else { data.high_watermark };
                }
                has_records |= data.records.as_ref().is_some_and(|it| !it.is_empty());
                waiting.extend((!range.is_empty()).then(|| (name.clone(), range.start)));
                match read_batches(&name, data, range, visit) {
                    Ok(true) => {}
                    Ok(false) => return Ok(false),
                    Err(error) => drop(self.failures.insert(name, error.to_string().into())),
                }
            }
        }
        // Only the first partition with records is sure to get a batch.
        if has_records || waiting.is_empty() {
            return Ok(true);
        }
        let is_remote =
            |(name, local): (PartitionName, i64)| waiting.get(&name).is_some_and(|it| *it < local);
        let topics = self.only(|name| waiting.contains_key(name));
        if response.throttle_time_ms > 0
            || offsets::local_starts(client, &topics).into_iter().any(is_remote)
        {
            std::thread::park_timeout(EMPTY_PAUSE);
            return Ok(true);
        }
        let empty = |offset| format!("the leader returned no records at offset {offset}").into();
        self.failures.extend(waiting.into_iter().map(|(name, offset)| (name, empty(offset))));
        Ok(true)
    }

    /// Advances a range to its partition's first record. Returns whether that is further on.
    fn skip_deleted(&mut self, client: &mut Client, name: &PartitionName) -> Result<bool> {
        let topics = self.only(|it| it == name && self.skips_deleted);
        let begin = offsets::resolve(client, &topics, OffsetSpec::Beginning)?.remove(name);
        match (self.ranges.get_mut(name), begin) {
            (Some(range), Some(begin)) if range.start < begin => range.start = begin,
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// Visits the whole batches of one partition. Returns whether the read continues.
fn read_batches(
    name: &PartitionName,
    data: PartitionData,
    range: &mut Range<i64>,
    visit: &mut Visitor<'_>,
) -> Result<bool, BatchError> {
    let mut aborted = data.aborted_transactions.unwrap_or_default();
    let mut records = data.records.unwrap_or_default();
    while !range.is_empty()
        && let Some(batch) = next_batch(&mut records)?
    {
        let next = batch.header.next_offset().0;
        let is_wanted = is_visible(&batch.header, &mut aborted) && next > range.start;
        if is_wanted && !visit(Event::Batch(name, &batch, range))? {
            return Ok(false);
        }
        range.start = range.start.max(next.min(range.end));
    }
    Ok(true)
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
