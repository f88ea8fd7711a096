//! Reads committed records where they lie in the fetch responses.
//!
//! librdkafka allocates and queues each record, which takes longer than a filter needs to reject
//! it. A scan handles no failure: it leaves the rest of the range to librdkafka, which waits for
//! the cluster or reports the cause.

use std::ops::Range;

use gofka_admin::range_reader::{Event, RangeReader};
use gofka_client::blocking::Client;
use gofka_client::fetch::FetchOptions;
use gofka_client::{Offsets, PartitionName};
use gofka_core::record::{Batch, BatchError, RecordWalk, TimestampType};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use rdkafka::Timestamp;

use crate::consumed::Consumed;
use crate::{Stop, progress};

const OPTIONS: FetchOptions = FetchOptions {
    is_committed: true,
    round_bytes: 8 << 20,
    partition_bytes: (256 << 10)..=(2 << 20),
    not_retried: &[],
};
/// librdkafka reads a batch that is larger than this after decompression.
const BATCH_BYTES_MAX: usize = 64 << 20;

/// Receives each record, and `None` between batches. Returns whether the scan continues.
type Visitor<'a> = dyn FnMut(Option<&Consumed<'_>>) -> Result<bool, Stop> + 'a;

/// Visits the records between these stable offsets, and advances `from` past them.
pub(super) fn run(
    client: &mut Client,
    topics: &[MetadataResponseTopic],
    from: &mut Offsets,
    to: &Offsets,
    visit: &mut Visitor<'_>,
) -> Result<(), Stop> {
    let ranges = from.iter().map(|(partition, start)| (partition.clone(), *start..to[partition]));
    let mut reader = RangeReader::new(topics.to_vec(), ranges.collect(), OPTIONS);

    let mut stop = None;
    let mut continues = |record: Option<&Consumed<'_>>| {
        visit(record).unwrap_or_else(|error| {
            stop = Some(error);
            false
        })
    };
    // After a failure, the ranges say what is left for librdkafka.
    let _ = reader.run(client, &mut |event| match event {
        Event::Batch(partition, batch, range) => {
            Ok(read_batch(partition, batch, range, &mut continues)? && continues(None))
        }
        Event::RoundEnded(_) => Ok(continues(None)),
    });

    from.extend(reader.ranges.into_iter().map(|(partition, range)| (partition, range.start)));
    stop.map_or(Ok(()), Err)
}

/// Returns whether the scan continues.
fn read_batch(
    (topic, partition): &PartitionName,
    batch: &Batch,
    range: &mut Range<i64>,
    continues: &mut impl FnMut(Option<&Consumed<'_>>) -> bool,
) -> Result<bool, BatchError> {
    let header = &batch.header;
    let records = batch.view().uncompressed(BATCH_BYTES_MAX)?;
    let timestamp = match header.attributes.timestamp_type() {
        TimestampType::CreateTime => Timestamp::CreateTime,
        TimestampType::LogAppendTime => Timestamp::LogAppendTime,
    };

    let first = range.start;
    let mut walk = RecordWalk::new(&records, header.record_count);
    while let Some(record) = walk.next_record()? {
        let offset = header.offset_of(&record).0;
        if !range.contains(&offset) {
            continue;
        }

        range.start = offset + 1;
        let consumed = Consumed {
            topic,
            partition: *partition,
            offset,
            timestamp: timestamp(header.timestamp_of(&record).0),
            key: record.key,
            value: record.value,
            headers: record.headers().collect(),
        };
        if !continues(Some(&consumed)) {
            return Ok(false);
        }
    }

    progress::advance_by(range.start.abs_diff(first));
    Ok(true)
}
