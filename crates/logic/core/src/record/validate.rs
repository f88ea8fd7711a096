//! Decides whether a batch may be appended, and brings it into the form that its topic asks for.
//!
//! Called by the partition for each produce and for the broker's own appends. Checks the header,
//! the sizes, the checksum and, without copying, at the lengths of uncompressed records. A batch is
//! decompressed only if the topic is compacted (each record needs a key), limits single records or
//! asks for another codec, or if the header's largest timestamp may be wrong (`is_doubtful`);
//! otherwise the header is trusted, which is a documented difference from Kafka. Errors follow
//! Kafka 4.4.0 (`UnifiedLog.analyzeAndValidateRecords`, `LogValidator`).

use super::batch::{Batch, BatchError};
use super::builder::seal;
use super::compression::{CompressionLevel, Decoder};
use super::header::{BATCH_HEADER_SIZE, BatchHeader, Compression, TimestampType};
use super::iterate::{RecordWalk, codec_of};
use super::recompress::Recompressing;
use super::records_checked::CheckedRecords;
use super::stream::RecordStream;
use crate::error::ErrorCode;
use crate::ids::{Offset, ProducerId};
use crate::time::TimestampMs;

/// A header whose largest timestamp is more recent than this is trusted. Producers of new records
/// are rarely slower, and this bounds the error.
const BELIEVED_MS: i64 = 5_000;
/// A smaller one whose records seem to be of one moment is opened all the same: it takes a few
/// microseconds.
const SMALL: usize = 512;
/// The limit for a decompressed batch: one megabyte of zstd can expand to thirty thousand.
const DECOMPRESSED_MAX: usize = 1 << 30;

/// The origin of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A client's produce: exactly one batch, from offset 0, no control records.
    Client,
    /// The broker itself: coordinators and markers.
    Internal,
}

/// A topic's `compression.type`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TopicCompression {
    /// Stored as the producer sent it.
    #[default]
    Producer,
    /// Stored with this codec; `Compression::None` for `uncompressed`.
    Fixed(Compression, CompressionLevel),
}

/// A topic's rules for its batches.
#[derive(Clone, Copy, Debug)]
pub struct ValidationRules {
    /// Largest batch (`max.message.bytes`), as it is sent and as it is stored.
    pub max_message_bytes: usize,
    /// Largest record of a compressed batch (`max.decompressed.message.bytes`), if there is a
    /// limit.
    pub max_record_bytes: Option<usize>,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// How far a timestamp may be in the past.
    pub timestamp_before_max_ms: i64,
    /// How far a timestamp may be in the future.
    pub timestamp_after_max_ms: i64,
    /// The wall clock.
    pub now: TimestampMs,
    /// `cleanup.policy` contains `compact`: every record needs a key.
    pub compacted: bool,
    /// The origin of an append.
    pub origin: Origin,
    /// `compression.type` and its level.
    pub compression: TopicCompression,
}

/// One record that was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordError {
    /// Position of the record within its batch.
    pub batch_index: i32,
    /// What is wrong with it.
    pub message: String,
}

/// Why nothing was appended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{error}: {message}")]
pub struct BatchRejection {
    /// The code for the producer.
    pub error: ErrorCode,
    /// The sentence for its log.
    pub message: String,
    /// The records at fault, where single records are.
    pub record_errors: Vec<RecordError>,
}

impl BatchRejection {
    /// A refusal of the batch as a whole.
    pub fn new(error: ErrorCode, message: impl Into<String>) -> Self {
        Self { error, message: message.into(), record_errors: Vec::new() }
    }
}

impl From<BatchError> for BatchRejection {
    fn from(error: BatchError) -> Self {
        let code = match &error {
            // The formats of before 0.11 are known, but a produce that is served may not use them.
            BatchError::Magic(0 | 1)
            | BatchError::Truncated { .. }
            | BatchError::Decompression { .. }
            | BatchError::RecordTooLarge { .. }
            | BatchError::Record { .. } => ErrorCode::InvalidRecord,
            BatchError::Magic(_) | BatchError::Length(_) | BatchError::Crc { .. } => {
                ErrorCode::CorruptMessage
            }
            // Kafka has no code of its own for a codec number that does not exist.
            BatchError::Codec(_) => ErrorCode::UnknownServerError,
            // On this error, a producer splits the batch and sends it again.
            BatchError::TooLarge { .. } => ErrorCode::MessageTooLarge,
        };
        Self::new(code, error.to_string())
    }
}

/// Checks `batches` and gives them back as they are to be stored; all or none.
pub fn validate(
    batches: Vec<Batch>,
    rules: &ValidationRules,
) -> Result<Vec<Batch>, BatchRejection> {
    if batches.is_empty() {
        return Err(invalid(
            "a produce request must have one record batch for each partition".to_owned(),
        ));
    }
    if rules.origin == Origin::Client && batches.len() > 1 {
        return Err(invalid(
            "a produce request may have only one record batch for each partition".to_owned(),
        ));
    }
    batches.into_iter().map(|batch| validate_one(batch, rules)).collect()
}

fn validate_one(batch: Batch, rules: &ValidationRules) -> Result<Batch, BatchRejection> {
    let header = batch.header;
    if rules.origin == Origin::Client && header.base_offset != Offset::ZERO {
        return Err(invalid(format!("base offset is {} instead of 0", header.base_offset)));
    }
    check_size(&batch, rules)?;
    batch.check_crc()?;
    let codec = codec_of(header.attributes)?;
    if rules.origin == Origin::Client {
        check_client_header(&batch)?;
    }
    let target = match rules.compression {
        // The broker's transaction code and clients both read markers.
        _ if header.attributes.is_control() => None,
        TopicCompression::Fixed(target, level) if target != codec => Some((target, level)),
        _ => None,
    };
    if let Some(target) = target {
        return recompressed(&batch, codec, target, rules);
    }
    let mut records = CheckedRecords::new(&header, rules);
    let largest = if codec == Compression::None {
        let mut walk = RecordWalk::new(batch.payload(), header.record_count);
        while let Some(record) = walk.next_record()? {
            records.check(
                record.offset_delta,
                record.timestamp_delta,
                record.key.map(<[u8]>::len),
            )?;
        }
        records.largest_timestamp()?
    } else if rules.origin == Origin::Client
        && (rules.compacted || rules.max_record_bytes.is_some() || is_doubtful(&batch, rules))
    {
        let stream = batch.view().stream()?;
        records.check_all(&mut stream.at_most(DECOMPRESSED_MAX, rules.max_record_bytes))?;
        records.largest_timestamp()?
    } else {
        header.max_timestamp
    };
    Ok(with_timestamps(batch, largest, rules))
}

/// Whether the largest timestamp in the header of a compressed batch, or one outside of the limits,
/// is to be compared with the records' own.
///
/// Sarama before 1.45.1 sends -1, KafkaJS leaves out records that got no timestamp from the
/// application, and kafka-go's `Conn` sends that of the last record. In each case the header's
/// timestamp is too low. Future timestamps are rare, so the error is at most the header's distance
/// from the clock. This misses a batch that is not small, seems new, and has records with future
/// timestamps.
fn is_doubtful(batch: &Batch, rules: &ValidationRules) -> bool {
    let BatchHeader { base_timestamp: base, max_timestamp: largest, .. } = batch.header;
    if rules.timestamp_type == TimestampType::LogAppendTime {
        // The broker sets the append time, so a producer may not.
        return batch.header.attributes.timestamp_type() == TimestampType::LogAppendTime;
    }
    if !rules.permits(base) || !rules.permits(largest) {
        return true;
    }
    let is_single = batch.header.record_count == 1 && base == largest;
    !is_single
        && (largest < base
            || largest.0 < rules.now.0.saturating_sub(BELIEVED_MS)
            || largest == base && batch.payload().len() <= SMALL)
}

/// The batch, recompressed with its topic's codec.
fn recompressed(
    batch: &Batch,
    codec: Compression,
    target: (Compression, CompressionLevel),
    rules: &ValidationRules,
) -> Result<Batch, BatchRejection> {
    let (header, max) = (&batch.header, rules.max_message_bytes);
    let source = Decoder::open(codec, batch.payload())?;
    let source = Recompressing::new(source, target, max.saturating_sub(BATCH_HEADER_SIZE));
    let size = batch.payload().len();
    let largest_record = rules.max_record_bytes.filter(|_| codec != Compression::None);
    let mut stream = RecordStream::new(source, codec, header.record_count, size)
        .at_most(DECOMPRESSED_MAX, largest_record);
    let mut records = CheckedRecords::new(header, rules);
    records.check_all(&mut stream)?;
    let mut header = stamped(header, records.largest_timestamp()?, rules);
    let Some(payload) = stream.into_source().finish() else {
        return Err(BatchRejection::new(
            ErrorCode::MessageTooLarge,
            format!(
                "after conversion to {}, the batch exceeds the topic's limit of {max} bytes",
                target.0.name()
            ),
        ));
    };
    header.attributes = header.attributes.with_compression(target.0);
    Ok(seal(header, &payload))
}

fn check_size(batch: &Batch, rules: &ValidationRules) -> Result<(), BatchRejection> {
    let (size, max) = (batch.header.size(), rules.max_message_bytes);
    if size <= max {
        return Ok(());
    }
    Err(BatchRejection::new(
        ErrorCode::MessageTooLarge,
        format!("the batch has {size} bytes, which exceeds the topic's limit of {max}"),
    ))
}

fn check_client_header(batch: &Batch) -> Result<(), BatchRejection> {
    let header = &batch.header;
    if header.record_count <= 0 {
        return Err(invalid(format!(
            "the batch declares an invalid number of records: {}",
            header.record_count
        )));
    }
    if i64::from(header.last_offset_delta) + 1 != i64::from(header.record_count) {
        return Err(invalid(format!(
            "the batch declares {} records, which does not match its last offset of {}",
            header.record_count, header.last_offset_delta
        )));
    }
    if header.attributes.is_control() {
        return Err(invalid("clients may not write control records".to_owned()));
    }
    if header.producer_id != ProducerId::NONE && header.base_sequence.0 < 0 {
        return Err(invalid(format!(
            "sequence number {} is not valid for producer ID {}",
            header.base_sequence, header.producer_id
        )));
    }
    Ok(())
}

impl ValidationRules {
    /// The earliest and the latest timestamp that a producer may set.
    pub(super) fn timestamps(&self) -> (TimestampMs, TimestampMs) {
        let now = self.now.0;
        let earliest = now.saturating_sub(self.timestamp_before_max_ms);
        (TimestampMs(earliest), TimestampMs(now.saturating_add(self.timestamp_after_max_ms)))
    }

    fn permits(&self, timestamp: TimestampMs) -> bool {
        let (earliest, latest) = self.timestamps();
        timestamp == TimestampMs::NONE || (earliest..=latest).contains(&timestamp)
    }
}

/// The header with the timestamp type and largest timestamp that the topic requires.
fn stamped(header: &BatchHeader, largest: TimestampMs, rules: &ValidationRules) -> BatchHeader {
    BatchHeader {
        attributes: header.attributes.with_timestamp_type(rules.timestamp_type),
        max_timestamp: match rules.timestamp_type {
            TimestampType::CreateTime => largest,
            TimestampType::LogAppendTime => rules.now,
        },
        ..*header
    }
}

/// The batch with such a header, and the checksum with it.
fn with_timestamps(mut batch: Batch, largest: TimestampMs, rules: &ValidationRules) -> Batch {
    let header = stamped(&batch.header, largest, rules);
    if header != batch.header {
        batch.header = header;
        batch.header.crc = batch.header.compute_crc(batch.payload());
    }
    batch
}

fn invalid(message: String) -> BatchRejection {
    BatchRejection::new(ErrorCode::InvalidRecord, message)
}

#[cfg(test)]
#[path = "validate_tests.rs"]
mod tests;
