//! The start of a journal file, which tells a file without entries from a damaged one.
//!
//! ```text
//! 0 CRC-32C of the rest u32 | 4 magic | 12 journal id u64 | 20 generation u64 | 28 used u64
//! 36 size u64 | 44 zeros | 64 entries
//! ```
//! It is within one sector, so a power loss leaves the old header or the new one.

use bytes::{Buf, BufMut};

pub(super) const FILE_HEADER_BYTES: usize = 64;
const MAGIC: &[u8; 8] = b"GOFKAJ05";

/// The lengths exclude the header, and were synced before it was written. Both are lower bounds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct FileHeader {
    /// As in `meta.properties`.
    pub(super) journal_id: u64,
    /// Entries of other generations are invalid.
    pub(super) generation: u64,
    /// The length of the valid entries.
    pub(super) used: u64,
    /// The length of the file.
    pub(super) size: u64,
}

impl FileHeader {
    pub(super) fn to_bytes(self) -> [u8; FILE_HEADER_BYTES] {
        let mut bytes = [0; FILE_HEADER_BYTES];
        let (checksum, rest) = bytes.split_at_mut(4);
        let mut fields = &mut *rest;
        fields.put_slice(MAGIC);
        fields.put_u64(self.journal_id);
        fields.put_u64(self.generation);
        fields.put_u64(self.used);
        fields.put_u64(self.size);
        checksum.copy_from_slice(&crc_fast::crc32_iscsi(rest).to_be_bytes());
        bytes
    }

    pub(super) fn parse(file: &[u8]) -> Option<Self> {
        let mut rest = file.get(..FILE_HEADER_BYTES)?;
        let checksum = rest.get_u32();
        let mut fields = rest.strip_prefix(MAGIC)?;
        (crc_fast::crc32_iscsi(rest) == checksum).then(|| Self {
            journal_id: fields.get_u64(),
            generation: fields.get_u64(),
            used: fields.get_u64(),
            size: fields.get_u64(),
        })
    }
}
