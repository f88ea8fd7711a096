//! Reads records while their batch is decompressed, in bounded memory: values are skipped, and keys
//! are kept only on request.
//!
//! Called by `validate` for compressed batches that it opens, by storage for lookups by timestamp,
//! and by compaction for batches that do not fit into memory. `iterate` describes the layout.

use super::batch::{BatchError, BatchView};
use super::compression::{Decoder, failure};
use super::header::Compression;
use super::iterate::codec_of;
use super::varint::{read_i32, read_i64, write_i64};
use std::io::{ErrorKind, Read, Write};

/// A compressed batch with a larger key is none that compaction could open.
pub const KEY_BYTES_MAX: usize = 64 << 20;

/// Decompressed at once, at most.
const WINDOW_MAX: usize = 16 << 10;
const WINDOW_MIN: usize = 512;
/// No number takes more.
const NUMBER_MAX: usize = 10;

const SHORT: &str = "the record ends inside a field";
const LONG: &str = "a field is longer than what is left of its record";

/// What is known of a record before its value is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordHead {
    /// Counted from the batch's base timestamp.
    pub timestamp_delta: i64,
    /// Counted from the batch's base offset.
    pub offset_delta: i32,
    /// Bytes of the key; `None` for null.
    pub key_len: Option<usize>,
    /// It is no tombstone.
    pub has_value: bool,
}

/// Walks over the records that `R` gives, and checks that every length adds up.
#[derive(Debug)]
pub struct RecordStream<R> {
    source: R,
    codec: Compression,
    count: i32,
    index: i32,
    /// The last record's value and headers have not been passed yet.
    is_inside: bool,
    attributes: u8,
    value_len: i32,
    /// Bytes of the record after what was read of it.
    left: usize,
    window: Vec<u8>,
    /// The start of the unread part of the window.
    start: usize,
    end: usize,
    /// Bytes that were decompressed, and that may be.
    passed: usize,
    limit: usize,
    record_limit: usize,
}

impl<'a> BatchView<'a> {
    /// The records one after the other. The checksum is the caller's concern.
    pub fn stream(&self) -> Result<RecordStream<impl Read + use<'a>>, BatchError> {
        let codec = codec_of(self.header.attributes)?;
        let source = Decoder::open(codec, self.payload)?;
        Ok(RecordStream::new(source, codec, self.header.record_count, self.payload.len()))
    }
}

impl<R: Read> RecordStream<R> {
    /// Walks over `count` records of `source`, which decompresses as many bytes of `codec`.
    pub(super) fn new(source: R, codec: Compression, count: i32, compressed: usize) -> Self {
        // A small batch is not worth much memory.
        let window = vec![0; (4 * compressed).clamp(WINDOW_MIN, WINDOW_MAX)];
        Self {
            source,
            codec,
            count,
            index: 0,
            is_inside: false,
            attributes: 0,
            value_len: 0,
            left: 0,
            window,
            start: 0,
            end: 0,
            passed: 0,
            limit: usize::MAX,
            record_limit: usize::MAX,
        }
    }

    /// Fails after `limit` bytes, because one request may decompress for hours, and at a record
    /// that is larger than `record`.
    #[must_use]
    pub(super) fn at_most(mut self, limit: usize, record: Option<usize>) -> Self {
        self.limit = limit;
        self.record_limit = record.unwrap_or(usize::MAX);
        self
    }

    /// The next record; `None` when all have been seen and nothing is left over.
    pub fn next_record(&mut self) -> Result<Option<RecordHead>, BatchError> {
        self.next_with(None)
    }

    /// The same, with its key in `key`.
    pub fn next_keyed(&mut self, key: &mut Vec<u8>) -> Result<Option<RecordHead>, BatchError> {
        self.next_with(Some(key))
    }

    fn next_with(&mut self, key: Option<&mut Vec<u8>>) -> Result<Option<RecordHead>, BatchError> {
        if std::mem::take(&mut self.is_inside) {
            self.pass_rest()?;
            self.index += 1;
        }
        if self.index >= self.count {
            self.fill(1)?;
            return if self.start == self.end {
                Ok(None)
            } else {
                Err(self.fail("bytes are left after the last record"))
            };
        }
        self.left = usize::MAX;
        let length = self.number(read_i32, "the batch is truncated in a length field")?;
        self.left = usize::try_from(length).map_err(|_| self.fail("negative record length"))?;
        if self.left > self.record_limit {
            return Err(BatchError::RecordTooLarge { size: self.left, limit: self.record_limit });
        }
        self.attributes = self.byte()?;
        let timestamp_delta = self.number(read_i64, SHORT)?;
        let offset_delta = self.number(read_i32, SHORT)?;
        let key_len = usize::try_from(self.number(read_i32, SHORT)?).ok();
        match key {
            Some(key) => self.take(key_len.unwrap_or(0), key)?,
            None => self.pass(key_len.unwrap_or(0))?,
        }
        self.value_len = self.number(read_i32, SHORT)?;
        self.is_inside = true;
        Ok(Some(RecordHead {
            timestamp_delta,
            offset_delta,
            key_len,
            has_value: self.value_len >= 0,
        }))
    }

    /// Writes the record that was last given to `out`, with `key`, which is its own, and another
    /// timestamp.
    pub fn copy(
        &mut self,
        head: &RecordHead,
        key: &[u8],
        timestamp_delta: i64,
        out: &mut impl Write,
    ) -> Result<(), BatchError> {
        const MEMORY: &str = "writing to memory does not fail";
        let mut front = vec![self.attributes];
        write_i64(&mut front, timestamp_delta);
        write_i64(&mut front, i64::from(head.offset_delta));
        write_i64(&mut front, head.key_len.map_or(-1, |len| len as i64));
        front.extend_from_slice(key);
        write_i64(&mut front, i64::from(self.value_len));
        let mut length = Vec::with_capacity(NUMBER_MAX);
        write_i64(&mut length, (front.len() + self.left) as i64);
        out.write_all(&length).expect(MEMORY);
        out.write_all(&front).expect(MEMORY);
        while self.left > 0 {
            let here = self.available()?.min(self.left);
            out.write_all(&self.window[self.start..self.start + here]).expect(MEMORY);
            self.advance(here);
        }
        self.is_inside = false;
        self.index += 1;
        Ok(())
    }

    /// Returns the source, after all records were read.
    pub(super) fn into_source(self) -> R {
        self.source
    }

    fn pass_rest(&mut self) -> Result<(), BatchError> {
        self.pass(usize::try_from(self.value_len).unwrap_or(0))?;
        let headers = self.number(read_i32, SHORT)?;
        if headers < 0 {
            return Err(self.fail("negative number of headers"));
        }
        for _ in 0..headers {
            let name = usize::try_from(self.number(read_i32, SHORT)?);
            self.pass(name.map_err(|_| self.fail("a header has no name"))?)?;
            let value = self.number(read_i32, SHORT)?;
            self.pass(usize::try_from(value).unwrap_or(0))?;
        }
        if self.left > 0 {
            return Err(self.fail("the record is shorter than its declared length"));
        }
        Ok(())
    }

    fn byte(&mut self) -> Result<u8, BatchError> {
        if self.left == 0 {
            return Err(self.fail(SHORT));
        }
        self.available()?;
        let byte = self.window[self.start];
        self.advance(1);
        Ok(byte)
    }

    fn number<N>(
        &mut self,
        read: impl Fn(&mut &[u8]) -> Option<N>,
        problem: &'static str,
    ) -> Result<N, BatchError> {
        if self.end - self.start < NUMBER_MAX {
            self.fill(NUMBER_MAX)?;
        }
        let mut rest = &self.window[self.start..self.end];
        let before = rest.len();
        let number = read(&mut rest);
        let taken = before - rest.len();
        let number = number.filter(|_| taken <= self.left).ok_or_else(|| self.fail(problem))?;
        self.advance(taken);
        Ok(number)
    }

    /// Skips `len` bytes of the record.
    fn pass(&mut self, mut len: usize) -> Result<(), BatchError> {
        if len > self.left {
            return Err(self.fail(LONG));
        }
        while len > 0 {
            let here = self.available()?.min(len);
            self.advance(here);
            len -= here;
        }
        Ok(())
    }

    /// The same, having put them into `out`.
    fn take(&mut self, mut len: usize, out: &mut Vec<u8>) -> Result<(), BatchError> {
        out.clear();
        if len > self.left {
            return Err(self.fail(LONG));
        }
        if len > KEY_BYTES_MAX {
            return Err(BatchError::TooLarge { limit: KEY_BYTES_MAX });
        }
        while len > 0 {
            let here = self.available()?.min(len);
            out.extend_from_slice(&self.window[self.start..self.start + here]);
            self.advance(here);
            len -= here;
        }
        Ok(())
    }

    fn advance(&mut self, len: usize) {
        self.start += len;
        self.left -= len;
    }

    /// How many bytes are in the window, which are some.
    fn available(&mut self) -> Result<usize, BatchError> {
        if self.start == self.end {
            self.fill(1)?;
        }
        match self.end - self.start {
            0 => Err(self.fail("the record is longer than what is left of its batch")),
            available => Ok(available),
        }
    }

    /// Reads until the window has `wanted` bytes, or the input ends.
    fn fill(&mut self, wanted: usize) -> Result<(), BatchError> {
        if self.end - self.start >= wanted {
            return Ok(());
        }
        self.window.copy_within(self.start..self.end, 0);
        (self.start, self.end) = (0, self.end - self.start);
        while self.end < wanted {
            match self.source.read(&mut self.window[self.end..]) {
                Ok(0) => break,
                Ok(count) => {
                    self.end += count;
                    self.passed += count;
                    if self.passed > self.limit {
                        return Err(BatchError::TooLarge { limit: self.limit });
                    }
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(failure(self.codec, &error)),
            }
        }
        Ok(())
    }

    fn fail(&self, problem: &'static str) -> BatchError {
        BatchError::Record { index: self.index, problem }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Batch, BatchBuilder, NewRecord, TimestampType, records, seal};
    use super::*;
    use crate::ids::Offset;
    use crate::time::TimestampMs;
    use proptest::prelude::*;

    /// Time, key, value, and the value of a header.
    type Input = (i64, Option<Vec<u8>>, Option<Vec<u8>>, Option<Vec<u8>>);

    /// Fields of all sizes, also of more than the window holds.
    fn field() -> impl Strategy<Value = Option<Vec<u8>>> {
        let long = (0usize..3 * WINDOW_MAX, any::<u8>()).prop_map(|(len, byte)| vec![byte; len]);
        prop::option::of(prop_oneof![prop::collection::vec(any::<u8>(), 0..20), long])
    }

    fn batch(codec: Compression, input: &[Input]) -> Batch {
        let mut builder = BatchBuilder::new(Offset(7), codec, TimestampType::CreateTime);
        for (timestamp, key, value, header) in input {
            let (key, value) = (key.as_deref(), value.as_deref());
            let headers: &[(&[u8], _)] = &[(b"name", header.as_deref()), (b"", None)];
            let timestamp = TimestampMs(*timestamp);
            builder.push(&NewRecord { timestamp, key, value, headers });
        }
        builder.build_batch()
    }

    proptest! {
        #[test]
        fn a_stream_returns_the_same_records_as_a_batch_in_memory(
            input in prop::collection::vec((any::<i64>(), field(), field(), field()), 1..12),
            codec in prop::sample::select(&Compression::ALL[..]),
        ) {
            let batch = batch(codec, &input);
            let expected = records(&batch, 1 << 20).unwrap();
            let (mut stream, mut key) = (batch.view().stream().unwrap(), Vec::new());
            let mut copy = Vec::new();
            for record in &expected {
                let head = stream.next_keyed(&mut key).unwrap().unwrap();
                prop_assert_eq!(batch.header.offset_at(head.offset_delta), record.offset);
                prop_assert_eq!(batch.header.timestamp_at(head.timestamp_delta), record.timestamp);
                prop_assert_eq!(head.key_len.map(|_| &key[..]), record.key.as_deref());
                prop_assert_eq!(head.has_value, record.value.is_some());
                stream.copy(&head, &key, head.timestamp_delta, &mut copy).unwrap();
            }
            prop_assert_eq!(stream.next_record(), Ok(None));
            let mut header = batch.header;
            header.attributes = header.attributes.with_compression(Compression::None);
            prop_assert_eq!(records(&seal(header, &copy), 0).unwrap(), expected);
        }

        #[test]
        fn a_stream_refuses_what_is_refused_in_memory(
            at in any::<prop::sample::Index>(), byte: u8, count in 0i32..4,
        ) {
            let field = Some(vec![2; 150]);
            let record = (5, field.clone(), field.clone(), field);
            let mut batch = batch(Compression::None, &[record.clone(), record]);
            let mut payload = batch.payload().to_vec();
            payload[at.index(batch.payload().len())] = byte;
            batch.header.record_count = count;
            let batch = seal(batch.header, &payload);
            let mut stream = batch.view().stream().unwrap();
            let all = std::iter::from_fn(|| stream.next_record().transpose());
            let streamed: Result<Vec<_>, _> = all.collect();
            let expected = records(&batch, 0);
            prop_assert_eq!(streamed.map(|all| all.len()).ok(), expected.map(|all| all.len()).ok());
        }
    }
}
