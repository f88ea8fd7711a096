//! The entries of a journal file, each with a copy of batches of one segment.
//!
//! ```text
//! 0 CRC-32C of the rest u32 | 4 tag u64 | 12 length of the batches u32 | 16 topic id
//! 32 partition i32 | 36 segment base offset i64 | 44 position u64 | 52 end offset i64 | 60 batches
//! ```
//! A file is overwritten from its start, each time with a new random generation. That is the tag of
//! its entries, except that the first entry of each commit has a [`commit_tag`].

use bytes::{Buf, BufMut, Bytes};
use gofka_core::ids::{Offset, PartitionIndex, TopicId, Uuid};

pub(super) const HEADER_BYTES: usize = 60;
pub(super) const TAG_AT: usize = 4;

/// The tag of an entry that begins a commit at `position`. It never equals the generation.
pub(super) const fn commit_tag(generation: u64, position: u64) -> u64 {
    generation ^ (position + 1)
}

/// Where the batches of an entry belong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) partition: (TopicId, PartitionIndex),
    /// The base offset of the segment.
    pub(super) base: Offset,
    /// Of the first batch in the segment.
    pub(super) position: u64,
    /// The offset after the last batch.
    pub(super) end: Offset,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) header: Header,
    pub(super) batches: Bytes,
}

impl Header {
    /// Completes `entry`, whose batches follow [`HEADER_BYTES`] free bytes.
    pub(super) fn write(&self, tag: u64, entry: &mut [u8]) {
        let length = (entry.len() - HEADER_BYTES) as u32;
        let (checksum, rest) = entry.split_at_mut(4);
        let mut fields = &mut *rest;
        fields.put_u64(tag);
        fields.put_u32(length);
        fields.put_u128(self.partition.0.0.as_u128());
        fields.put_i32(self.partition.1.0);
        fields.put_i64(self.base.0);
        fields.put_u64(self.position);
        fields.put_i64(self.end.0);
        checksum.copy_from_slice(&crc_fast::crc32_iscsi(rest).to_be_bytes());
    }
}

/// The entries of a file in format 4, which has no header and no commit tags. It ends before the
/// first entry that has a wrong checksum, or another generation than the first entry.
pub(super) fn parse_format_4(mut file: Bytes) -> Vec<Entry> {
    let (mut entries, mut first) = (Vec::new(), None);
    while let Some((generation, entry)) = next(&mut file)
        && *first.get_or_insert(generation) == generation
    {
        entries.push(entry);
    }
    entries
}

/// Takes an entry and its tag from the start of `file`.
pub(super) fn next(file: &mut Bytes) -> Option<(u64, Entry)> {
    let mut fields = file.get(..HEADER_BYTES)?;
    let checksum = fields.get_u32();
    let tag = fields.get_u64();
    let size = HEADER_BYTES.checked_add(fields.get_u32() as usize)?;
    let header = Header {
        partition: (TopicId(Uuid::from_u128(fields.get_u128())), PartitionIndex(fields.get_i32())),
        base: Offset(fields.get_i64()),
        position: fields.get_u64(),
        end: Offset(fields.get_i64()),
    };
    let is_valid = crc_fast::crc32_iscsi(file.get(4..size)?) == checksum
        && header.position.checked_add(size as u64).is_some();
    let batches = file.split_to(size).slice(HEADER_BYTES..);
    is_valid.then_some((tag, Entry { header, batches }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::TOPIC_ID;

    fn entry(generation: u64, position: u64) -> (Entry, Vec<u8>) {
        let partition = (TOPIC_ID, PartitionIndex(2));
        let header = Header { partition, base: Offset(7), position, end: Offset(9) };
        let mut bytes = [&[0; HEADER_BYTES][..], b"batches"].concat();
        header.write(generation, &mut bytes);
        (Entry { header, batches: Bytes::from_static(b"batches") }, bytes)
    }

    #[test]
    fn a_file_ends_before_an_older_generation() {
        let [first, second, old] = [entry(5, 0), entry(5, 7), entry(4, 14)];
        assert_eq!(parse_format_4([first.1, second.1, old.1].concat().into()), [first.0, second.0]);
        assert_eq!(parse_format_4(vec![0; 3 * HEADER_BYTES].into()), []);
    }

    #[test]
    fn a_file_ends_before_any_changed_or_missing_byte() {
        let [first, second] = [entry(5, 0), entry(5, 7)];
        let whole = [first.1.clone(), second.1].concat();
        for at in first.1.len()..whole.len() {
            assert_eq!(parse_format_4(whole[..at].to_vec().into()), std::slice::from_ref(&first.0));
            for bit in 0..8 {
                let mut changed = whole.clone();
                changed[at] ^= 1 << bit;
                assert_eq!(
                    parse_format_4(changed.into()),
                    std::slice::from_ref(&first.0),
                    "{at} {bit}"
                );
            }
        }
    }
}
