//! A compact encoding of state batches: about 8 bytes for a waiting record, instead of 40.
//!
//! Used in memory by `stored_batches`, in the parts of a large snapshot, and in the pages that a
//! coordinator sends to a leader. Each batch is a sequence of unsigned varints: the gap after the
//! previous batch, its length minus 1, its delivery count and state, and, if it has one, the
//! difference between its due time and the previous one, in zigzag encoding.

use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;

use super::{DeliveryState, StateBatch};

/// The largest size of one packed batch.
pub(super) const PACKED_BYTES_MAX: usize = 33;

/// The third number is `count << 4 | has_due << 3 | state`.
const COUNT_SHIFT: u32 = 4;
const HAS_DUE: u64 = 8;

/// Packs valid batches that are in order and do not overlap.
pub fn pack(batches: &[StateBatch]) -> Vec<u8> {
    let (mut bytes, mut end, mut previous_due) = (Vec::with_capacity(8 * batches.len()), 0, 0);
    for batch in batches {
        let has_due = if batch.due.is_some() { HAS_DUE } else { 0 };
        let count = u64::from(batch.count as u16);
        put(&mut bytes, (batch.first.0 - end) as u64);
        put(&mut bytes, (batch.last.0 - batch.first.0) as u64);
        put(&mut bytes, (count << COUNT_SHIFT) | has_due | batch.state as u64);
        end = batch.last.0 + 1;
        if let Some(TimestampMs(due)) = batch.due {
            let step = due.wrapping_sub(previous_due);
            put(&mut bytes, ((step << 1) ^ (step >> 63)) as u64);
            previous_due = due;
        }
    }
    bytes
}

/// The batches in `bytes`; `None` if they are malformed.
pub fn unpack(mut bytes: &[u8]) -> Option<Vec<StateBatch>> {
    let (mut batches, mut end, mut previous_due) = (Vec::new(), 0_i64, 0_i64);
    while !bytes.is_empty() {
        let first = end.checked_add_unsigned(take(&mut bytes)?)?;
        let last = first.checked_add_unsigned(take(&mut bytes)?)?;
        end = last.checked_add(1)?;
        let flags = take(&mut bytes)?;
        let state = DeliveryState::from_code((flags % HAS_DUE) as i8)?;
        let count = u16::try_from(flags >> COUNT_SHIFT).ok()? as i16;
        let mut due = None;
        if flags & HAS_DUE != 0 {
            let zigzag = take(&mut bytes)?;
            previous_due = previous_due.wrapping_add((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            due = Some(TimestampMs(previous_due));
        }
        batches.push(StateBatch { first: Offset(first), last: Offset(last), state, count, due });
    }
    Some(batches)
}

fn put(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

fn take(bytes: &mut &[u8]) -> Option<u64> {
    let (mut number, mut shift) = (0, 0);
    while let [byte, rest @ ..] = *bytes {
        *bytes = rest;
        number |= u64::from(byte & 0x7f).checked_shl(shift)?;
        if *byte < 0x80 {
            return Some(number);
        }
        shift += 7;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extreme_values_survive_and_truncated_bytes_are_rejected() {
        let batch = |first, last, count, due: Option<i64>| StateBatch {
            first: Offset(first),
            last: Offset(last),
            state: DeliveryState::Archived,
            count,
            due: due.map(TimestampMs),
        };
        let widest = batch(1 << 61, i64::MAX - 1, -1, Some(-1));
        let all = [batch(0, 0, 0, Some(i64::MIN)), batch(1, 9, i16::MAX, None), widest];
        let bytes = pack(&all);
        assert_eq!(unpack(&bytes), Some(all.to_vec()));
        assert!(bytes.len() - pack(&all[..2]).len() <= PACKED_BYTES_MAX);
        assert_eq!(unpack(&bytes[..bytes.len() - 1]), None);
        assert_eq!(unpack(&[0xff; 40]), None);
    }
}
