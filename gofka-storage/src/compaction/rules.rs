//! The rules that decide which records one run of the cleaner keeps.

use super::offset_map::OffsetMap;
use super::transactions::Aborted;
use crate::producer_state::LastRecords;
use gofka_core::ids::{Offset, ProducerId};
use gofka_core::record::{BatchHeader, RecordView};
use gofka_core::time::TimestampMs;
use std::collections::HashMap;

/// The inputs that decide whether a record stays.
pub(super) struct Rules {
    pub(super) now: TimestampMs,
    pub(super) delete_retention_ms: i64,
    /// Another replica is copying the log, and may need tombstones and markers past their horizon.
    pub(super) keeps_tombstones: bool,
    pub(super) offset_map: OffsetMap,
    pub(super) aborted: Aborted,
    pub(super) producers: HashMap<ProducerId, LastRecords>,
    /// The end of the sealed segments that consumers can read. Part of the last batch stays, so
    /// that followers reach it.
    pub(super) sealed_end: Offset,
}

impl Rules {
    /// Until when tombstones stay that this run is the first to meet.
    pub(super) fn horizon(&self) -> TimestampMs {
        TimestampMs(self.now.0.saturating_add(self.delete_retention_ms))
    }

    /// A record stays when it is the last of its key; a tombstone only until its batch's horizon,
    /// which the first run that meets it sets (KIP-534).
    ///
    /// The last record always stays, because nothing may follow it, and many consumers move their
    /// position only past a record. Kafka has it in the active segment, but Gofka rolls idle logs.
    pub(super) fn keep(&self, header: &BatchHeader, record: &Found<'_>) -> bool {
        if record.offset.plus(1) == self.sealed_end {
            return true;
        }

        let Some(key) = record.key else { return false };
        if self.offset_map.is_superseded(key, record.hash, record.offset) {
            return false;
        }
        record.has_value || !self.has_expired(header)
    }

    /// Whether the tombstones or the marker of a batch may be removed.
    pub(super) fn has_expired(&self, header: &BatchHeader) -> bool {
        !self.keeps_tombstones
            && header.attributes.has_delete_horizon()
            && self.now >= header.base_timestamp
    }
}

/// The fields of a record that decide whether it stays.
pub(super) struct Found<'a> {
    pub(super) key: Option<&'a [u8]>,
    pub(super) hash: u64,
    pub(super) offset: Offset,
    pub(super) has_value: bool,
}

impl<'a> Found<'a> {
    pub(super) fn of(header: &BatchHeader, record: &RecordView<'a>, hash: u64) -> Self {
        let (offset, has_value) = (header.offset_of(record), record.value.is_some());
        Self { key: record.key, hash, offset, has_value }
    }
}
