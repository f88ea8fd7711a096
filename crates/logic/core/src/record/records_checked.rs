//! Checks a batch's records against the rules of their topic, and finds the largest timestamp.
//!
//! Called by `validate`, for records in memory and for records that are being decompressed.

use super::batch::BatchError;
use super::header::{BatchHeader, TimestampType};
use super::stream::{KEY_BYTES_MAX, RecordStream};
use super::validate::{BatchRejection, Origin, RecordError, ValidationRules};
use crate::error::ErrorCode;
use crate::time::TimestampMs;
use std::io::Read;

/// More bad records than these are refused without being listed.
pub(super) const RECORD_ERRORS_MAX: usize = 100;

/// A batch's records, as they are held against the rules one after the other.
pub(super) struct CheckedRecords<'a> {
    header: &'a BatchHeader,
    rules: &'a ValidationRules,
    /// The earliest and the latest timestamp that a producer may set.
    earliest: TimestampMs,
    latest: TimestampMs,
    index: i32,
    largest: TimestampMs,
    faults: Faults,
}

impl<'a> CheckedRecords<'a> {
    pub(super) fn new(header: &'a BatchHeader, rules: &'a ValidationRules) -> Self {
        let (earliest, latest) = rules.timestamps();
        let (index, largest, faults) = (0, TimestampMs::NONE, Faults::default());
        Self { header, rules, earliest, latest, index, largest, faults }
    }

    pub(super) fn check_all(
        &mut self,
        stream: &mut RecordStream<impl Read>,
    ) -> Result<(), BatchError> {
        while let Some(record) = stream.next_record()? {
            self.check(record.offset_delta, record.timestamp_delta, record.key_len)?;
        }
        Ok(())
    }

    #[expect(clippy::inline_always, reason = "a tenth of what a batch costs to check")]
    #[inline(always)]
    pub(super) fn check(
        &mut self,
        offset_delta: i32,
        timestamp_delta: i64,
        key_len: Option<usize>,
    ) -> Result<(), BatchError> {
        let index = self.index;
        self.index += 1;
        let timestamp = TimestampMs(self.header.base_timestamp.0.saturating_add(timestamp_delta));
        self.largest = self.largest.max(timestamp);
        if self.rules.origin != Origin::Client {
            return Ok(());
        }
        if offset_delta != index {
            let problem = "its offset does not follow the offset of the previous record";
            return Err(BatchError::Record { index, problem });
        }
        if self.rules.compacted {
            self.check_key(index, key_len);
        }
        self.check_timestamp(index, timestamp);
        Ok(())
    }

    fn check_key(&mut self, index: i32, len: Option<usize>) {
        let problem = match len {
            None => "a compacted topic cannot accept a record without a key",
            Some(len) if len > KEY_BYTES_MAX => "the key is too long for a compacted topic",
            Some(_) => return,
        };
        self.faults.add(ErrorCode::InvalidRecord, index, || problem.to_owned());
    }

    #[inline]
    fn check_timestamp(&mut self, index: i32, timestamp: TimestampMs) {
        let (earliest, latest) = (self.earliest, self.latest);
        if self.rules.timestamp_type == TimestampType::CreateTime && timestamp != TimestampMs::NONE
        {
            if timestamp < earliest || timestamp > latest {
                self.faults.add(ErrorCode::InvalidTimestamp, index, || {
                    format!("timestamp {timestamp} is not within [{earliest}, {latest}]")
                });
            }
        } else if self.header.attributes.timestamp_type() == TimestampType::LogAppendTime {
            self.faults.add(ErrorCode::InvalidTimestamp, index, || {
                "a producer may not set the timestamp type to LogAppendTime".to_owned()
            });
        }
    }

    /// The largest timestamp of all, where nothing was wrong.
    pub(super) fn largest_timestamp(self) -> Result<TimestampMs, BatchRejection> {
        self.faults.into_result()?;
        Ok(self.largest)
    }
}

/// The records at fault; the texts of the first ones only, so that a batch of millions of bad
/// records costs no more than a good one.
#[derive(Default)]
struct Faults {
    count: usize,
    timestamp: bool,
    listed: Vec<RecordError>,
}

impl Faults {
    fn add(&mut self, code: ErrorCode, batch_index: i32, message: impl FnOnce() -> String) {
        self.count += 1;
        self.timestamp |= code == ErrorCode::InvalidTimestamp;
        if self.listed.len() < RECORD_ERRORS_MAX {
            self.listed.push(RecordError { batch_index, message: message() });
        }
    }

    fn into_result(self) -> Result<(), BatchRejection> {
        if self.count == 0 {
            return Ok(());
        }
        let (error, message) = if self.timestamp {
            let message = "One or more records have been rejected due to invalid timestamp";
            (ErrorCode::InvalidTimestamp, message.to_owned())
        } else {
            let count = self.count;
            (ErrorCode::InvalidRecord, format!("{count} records of the batch are not valid"))
        };
        Err(BatchRejection { error, message, record_errors: self.listed })
    }
}
