//! Finds the records that Redpanda's registry has written, but ignores.
//!
//! Any Redpanda node may write to `_schemas`. It puts the offset that it expects into the key, as
//! `seq`. A value at another offset has lost a race, and does not count. Tombstones always count.
//!
//! A mirror keeps the offsets, but MirrorMaker may shift them, and that rule would then drop every
//! schema. So a record is dropped only if the log shows that it has lost: an earlier record has the
//! same `seq`, or a later record is at its expected offset.

use std::collections::BTreeMap;

use bytes::Bytes;
use gofka_core::ids::Offset;
use serde::Deserialize;

use crate::record::Record;

/// What the position of a record says about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placement {
    /// It counts at any offset.
    Unchecked,
    /// It is at its expected offset, so the `Late` records before it have lost.
    Exact,
    /// It has lost, or the offsets are shifted. It counts until an `Exact` record follows.
    Late,
    /// It does not count.
    Lost,
}

/// The `seq` numbers in one log.
#[derive(Debug, Default)]
pub(crate) struct Sequences {
    /// The key of the first record with each number.
    first_keys: BTreeMap<i64, Bytes>,
    /// The number of the last record that had one.
    previous: Option<i64>,
    /// The log does not have Redpanda's offsets, so a record is at its `seq` only by chance.
    is_shifted: bool,
}

#[derive(Deserialize)]
struct SequencedKey {
    seq: i64,
}

impl Sequences {
    /// Redpanda's registry uses no transactions, but MirrorMaker does in its exactly-once mode.
    pub(crate) const fn note_transaction(&mut self) {
        self.is_shifted = true;
    }

    pub(crate) fn replay(&mut self, at: Offset, record: &Record) -> Placement {
        let Some(key) = record.spelling.as_ref().filter(|_| record.value.is_some()) else {
            return Placement::Unchecked;
        };
        let Ok(SequencedKey { seq }) = serde_json::from_slice(key) else {
            return Placement::Unchecked;
        };
        let previous = self.previous.replace(seq);
        if *self.first_keys.entry(seq).or_insert_with(|| key.clone()) != *key {
            // A Redpanda that was itself given a shifted log uses the numbers again.
            let is_reused = seq == at.0 && previous != Some(seq);
            return if is_reused { Placement::Unchecked } else { Placement::Lost };
        }
        // A race can only delay a record.
        self.is_shifted |= seq > at.0;
        if self.is_shifted {
            Placement::Unchecked
        } else if seq == at.0 {
            Placement::Exact
        } else {
            Placement::Late
        }
    }
}
