//! The keys that another registry has written with other bytes than Gofka's.
//!
//! Compaction compares the bytes of keys. If a tombstone is spelled differently from the record
//! that it deletes, compaction keeps that record and later removes the tombstone, and the schema
//! comes back. So each change is written in every spelling that the log has for its key.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::record::{Key, Record};

/// The foreign spellings in one log.
#[derive(Debug, Default)]
pub(crate) struct Spellings {
    /// For each key, the foreign spellings whose last record is not a tombstone.
    live: BTreeMap<Key, BTreeSet<Bytes>>,
    /// Deleted keys for which the log may still have a value in some spelling.
    half_deleted: BTreeSet<Key>,
}

impl Spellings {
    pub(crate) fn replay(&mut self, record: &Record) {
        let Record { key, spelling, value } = record;
        if value.is_some() {
            self.half_deleted.remove(key);
            if let Some(spelling) = spelling {
                self.live.entry(key.clone()).or_default().insert(spelling.clone());
            }
            return;
        }
        if let (Some(spelling), Some(live)) = (spelling, self.live.get_mut(key)) {
            live.remove(spelling);
            if live.is_empty() {
                self.live.remove(key);
            }
        }
        // Records in Gofka's own spelling are not tracked, so one of them may exist.
        if spelling.is_some() || self.live.contains_key(key) {
            self.half_deleted.insert(key.clone());
        } else {
            self.half_deleted.remove(key);
        }
    }

    /// Notes that the log deletes `key` without a tombstone.
    pub(crate) fn lacks_tombstone(&mut self, key: Key) {
        self.half_deleted.insert(key);
    }

    /// `records`, each preceded by its copies in the foreign spellings.
    pub(crate) fn in_all(&self, records: Vec<Record>) -> Vec<Record> {
        let mut all = Vec::with_capacity(records.len());
        for record in records {
            for spelling in self.live.get(&record.key).into_iter().flatten() {
                all.push(Record { spelling: Some(spelling.clone()), ..record.clone() });
            }
            all.push(record);
        }
        all
    }

    /// The tombstones that complete another registry's deletions.
    pub(crate) fn missing_tombstones(&self) -> impl Iterator<Item = Record> {
        self.half_deleted.iter().cloned().map(Record::tombstone)
    }
}
