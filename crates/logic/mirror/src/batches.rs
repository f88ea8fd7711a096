//! Splits the records of a Fetch response into checked batches. The source is not trusted.

use bytes::Bytes;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::{
    Batch, BatchBuilder, BatchError, BatchHeader, NewRecord, OldMessage, OldRecords,
};

/// The limit for one batch when it is decompressed.
pub(crate) const DECOMPRESSED_BYTES_MAX: usize = 128 << 20;
/// No log reaches these. Higher numbers could overflow.
const OFFSET_MAX: Offset = Offset(1 << 62);
pub(crate) const EPOCH_MAX: LeaderEpoch = LeaderEpoch(1 << 29);

/// Why the source's records cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error("{0}")]
    Batch(#[from] BatchError),
    #[error("a message in an old format does not match its checksum")]
    OldChecksum,
    #[error("a batch has invalid offsets or an invalid leader epoch")]
    Numbers,
}

/// The whole batches at the start of `records`, in the current format. If the first batch is
/// malformed, that is an error; a later one ends the list, and is the first of the next fetch.
pub fn split(mut records: Bytes) -> Result<Vec<Batch>, Malformed> {
    let mut batches: Vec<Batch> = Vec::new();
    loop {
        let from = batches.last().map_or(Offset::ZERO, |last| last.header.next_offset());
        match next(&mut records, from) {
            Ok(Some(batch)) => batches.push(batch),
            Err(error) if batches.is_empty() => return Err(error),
            Ok(None) | Err(_) => return Ok(batches),
        }
    }
}

fn next(records: &mut Bytes, from: Offset) -> Result<Option<Batch>, Malformed> {
    if let Some(old) = OldMessage::parse(records) {
        let is_whole = old.size <= records.len();
        return is_whole.then(|| convert(old, &records.split_to(old.size), from)).transpose();
    }
    let header = match BatchHeader::parse(records) {
        Ok(header) if header.size() <= records.len() => header,
        Ok(_) | Err(BatchError::Truncated { .. }) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let batch = Batch { header, bytes: records.split_to(header.size()) };
    batch.check_crc()?;
    let is_valid = (from..OFFSET_MAX).contains(&header.base_offset)
        && (0..i32::MAX).contains(&header.last_offset_delta)
        && (0..=header.last_offset_delta + 1).contains(&header.record_count)
        && header.leader_epoch < EPOCH_MAX;
    if is_valid { Ok(Some(batch)) } else { Err(Malformed::Numbers) }
}

/// One batch for each message of format 0 or 1, so that the result does not depend on the fetch.
fn convert(head: OldMessage, message: &Bytes, from: Offset) -> Result<Batch, Malformed> {
    if !head.is_whole(message) {
        return Err(Malformed::OldChecksum);
    }
    let old = OldRecords::read(message, DECOMPRESSED_BYTES_MAX)?;
    let base = old.records.first().ok_or(Malformed::Numbers)?.offset;
    let mut builder =
        BatchBuilder::new(base, old.codec, old.timestamps).leader_epoch(LeaderEpoch::NONE);
    let mut next = from;
    for record in &old.records {
        if !(next..OFFSET_MAX).contains(&record.offset) {
            return Err(Malformed::Numbers);
        }
        let delta = i32::try_from(record.offset.0 - base.0).or(Err(Malformed::Numbers))?;
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        builder
            .push_at(delta, &NewRecord { timestamp: record.timestamp, key, value, headers: &[] });
        next = record.offset.plus(1);
    }
    Ok(builder.build_batch())
}
