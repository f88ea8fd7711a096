//! `.txnindex`: the aborted transactions whose marker is in the segment.
//!
//! ```text
//! 0 version i16 (0) | 2 producer id i64 | 10 first offset i64 | 18 last offset i64
//! 26 last stable offset when it ended i64
//! ```
//! The file exists only where there are any. Each read compares it with a checksum, which the
//! manifest keeps between processes. Called by `segment`.

use crate::disk::{self, FileSlot};
use crate::error::StorageError;
use crate::producer_state::CompletedTxn;
use gofka_core::ids::{Offset, ProducerId};
use serde::{Deserialize, Serialize};
use std::io::IoSlice;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

const ENTRY_SIZE: usize = 34;
const VERSION: i16 = 0;

/// One aborted transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TxnEntry {
    pub(crate) producer_id: ProducerId,
    /// Its first record.
    pub(crate) first_offset: Offset,
    /// Its marker.
    pub(crate) last_offset: Offset,
    /// Last stable offset once it had ended.
    pub(crate) last_stable_offset: Offset,
}

impl TxnEntry {
    pub(crate) fn new(completed: &CompletedTxn, last_stable_offset: Offset) -> Self {
        Self {
            producer_id: completed.producer_id,
            first_offset: completed.first_offset,
            last_offset: completed.last_offset,
            last_stable_offset,
        }
    }

    pub(crate) fn encode(&self) -> [u8; ENTRY_SIZE] {
        let mut out = [0; ENTRY_SIZE];
        out[..2].copy_from_slice(&VERSION.to_be_bytes());
        out[2..10].copy_from_slice(&self.producer_id.0.to_be_bytes());
        out[10..18].copy_from_slice(&self.first_offset.0.to_be_bytes());
        out[18..26].copy_from_slice(&self.last_offset.0.to_be_bytes());
        out[26..].copy_from_slice(&self.last_stable_offset.0.to_be_bytes());
        out
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let long = |at: usize| {
            let mut word = [0; 8];
            word.copy_from_slice(&bytes[at..at + 8]);
            i64::from_be_bytes(word)
        };
        (bytes[..2] == VERSION.to_be_bytes()).then(|| Self {
            producer_id: ProducerId(long(2)),
            first_offset: Offset(long(10)),
            last_offset: Offset(long(18)),
            last_stable_offset: Offset(long(26)),
        })
    }
}

/// The number of entries of an index in the upper half, and their CRC-32C in the lower half.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TxnChecksum(u64);

impl TxnChecksum {
    pub(crate) const EMPTY: Self = Self(0);
    /// No file has it, even after more entries.
    const INVALID: Self = Self(1);
    /// The file is believed as it is.
    const UNKNOWN: Self = Self(u64::MAX);

    fn extended(self, bytes: &[u8]) -> Self {
        let count = (self.0 >> 32) + (bytes.len() / ENTRY_SIZE) as u64;
        Self(count << 32 | u64::from(crc32c::crc32c_append(self.0 as u32, bytes)))
    }

    const fn file_size(self) -> u64 {
        (self.0 >> 32) * ENTRY_SIZE as u64
    }
}

/// The aborted transactions of one segment.
#[derive(Debug)]
pub(crate) struct TxnIndex {
    slot: Arc<FileSlot>,
    /// A [`TxnChecksum`]. It also saves a file lookup in each read of a log without transactions.
    checksum: AtomicU64,
}

impl TxnIndex {
    pub(crate) fn new(slot: Arc<FileSlot>) -> Self {
        Self { slot, checksum: AtomicU64::new(TxnChecksum::UNKNOWN.0) }
    }

    pub(crate) fn slot(&self) -> &Arc<FileSlot> {
        &self.slot
    }

    fn expected(&self) -> TxnChecksum {
        TxnChecksum(self.checksum.load(Ordering::Acquire))
    }

    pub(crate) fn expect(&self, checksum: TxnChecksum) {
        self.checksum.store(checksum.0, Ordering::Release);
    }

    /// Makes reads fail until the index is replaced.
    pub(crate) fn invalidate(&self) {
        self.expect(TxnChecksum::INVALID);
    }

    pub(crate) fn has_checksum(&self) -> bool {
        self.expected() != TxnChecksum::UNKNOWN
    }

    /// Whether it is known to have no entries.
    pub(crate) fn is_empty(&self) -> bool {
        self.expected() == TxnChecksum::EMPTY
    }

    /// The checksum that the file should have. Without a known one, it is taken from the file.
    pub(crate) fn checksum(&self) -> Result<TxnChecksum, StorageError> {
        if !self.has_checksum() {
            let found = match self.read(u64::MAX)? {
                None => TxnChecksum::EMPTY,
                Some(bytes) if bytes.is_empty() || bytes.len() % ENTRY_SIZE != 0 => {
                    TxnChecksum::INVALID
                }
                Some(bytes) => TxnChecksum::EMPTY.extended(&bytes),
            };

            // An append may have set it meanwhile.
            let (set, failed) = (Ordering::AcqRel, Ordering::Acquire);
            let _ = self.checksum.compare_exchange(TxnChecksum::UNKNOWN.0, found.0, set, failed);
        }

        Ok(self.expected())
    }

    /// Adds one, at the end.
    pub(crate) fn append(&self, entry: &TxnEntry) -> Result<(), StorageError> {
        let before = self.checksum()?;
        let bytes = entry.encode();

        let file = self.slot.file_or_create()?;
        let slices = &mut [IoSlice::new(&bytes)];
        self.slot.disk().write_at(&file, self.slot.path(), slices, before.file_size())?;

        self.expect(before.extended(&bytes));
        Ok(())
    }

    /// All of them. Fails with [`StorageError::Corrupt`] if the file has changed or is missing.
    pub(crate) fn entries(&self) -> Result<Vec<TxnEntry>, StorageError> {
        let expected = self.checksum()?;
        if expected == TxnChecksum::EMPTY {
            return Ok(Vec::new());
        }

        let bytes = self.read(expected.file_size())?.unwrap_or_default();
        let entries: Option<_> = bytes.chunks_exact(ENTRY_SIZE).map(TxnEntry::decode).collect();
        match entries {
            Some(entries) if TxnChecksum::EMPTY.extended(&bytes) == expected => Ok(entries),
            _ => Err(StorageError::corrupt(self.slot.path(), "the file is missing or corrupt")),
        }
    }

    /// The first bytes of the file, if it exists.
    fn read(&self, bytes_max: u64) -> Result<Option<Vec<u8>>, StorageError> {
        let file = match self.slot.file() {
            // A segment that was replaced is another matter: its transactions are elsewhere.
            Err(error) if error.is_not_found() && !self.slot.is_retired() => return Ok(None),
            file => file?,
        };

        let size = file.metadata().map(|metadata| metadata.len().min(bytes_max));
        let bytes = size.and_then(|size| disk::read_at(&file, 0, size as usize));
        bytes.map(Some).map_err(|error| StorageError::io(self.slot.path(), error))
    }

    /// Writes and syncs the file with `entries`.
    pub(crate) fn replace(&self, entries: &[TxnEntry]) -> Result<(), StorageError> {
        let bytes: Vec<u8> = entries.iter().flat_map(TxnEntry::encode).collect();
        self.slot.replace_contents(&bytes)?;

        self.expect(TxnChecksum::EMPTY.extended(&bytes));
        Ok(())
    }

    /// Forgets all.
    pub(crate) fn reset(&self) -> Result<(), StorageError> {
        self.slot.close();
        self.expect(TxnChecksum::EMPTY);
        self.slot.disk().remove(self.slot.path())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Disk;

    fn entry(n: i64) -> TxnEntry {
        TxnEntry {
            producer_id: ProducerId(n),
            first_offset: Offset(n * 10),
            last_offset: Offset(n * 10 + 9),
            last_stable_offset: Offset(n * 10 + 10),
        }
    }

    #[test]
    fn entries_come_back() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::new(8);
        let index = TxnIndex::new(FileSlot::new(&disk, dir.path().join("x.txnindex")));
        assert_eq!(index.entries().unwrap(), []);
        for n in 0..3 {
            index.append(&entry(n)).unwrap();
        }
        assert_eq!(index.entries().unwrap(), [entry(0), entry(1), entry(2)]);
        index.reset().unwrap();
        assert_eq!(index.entries().unwrap(), []);
    }
}
