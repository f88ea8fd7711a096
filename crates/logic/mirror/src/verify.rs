//! Compares a partition with its source, by offset and checksum.
//!
//! Each side compacts by itself, so a compacted topic is compared by record: one that only one side
//! has is in order if it is a tombstone, or if its key has a later record.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::ops::Range;

use bytes::Bytes;
use gofka_core::ids::{Offset, ProducerId};
use gofka_core::record::{Record, records};
use serde::{Deserialize, Serialize};

use crate::batches::{self, DECOMPRESSED_BYTES_MAX, Malformed};

/// A page ends with the batch that reaches this number.
const DIGESTS_MAX: usize = 50_000;

/// The checksum of a batch, or of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    /// The last offset.
    pub offset: Offset,
    pub crc: u32,
    /// For a record: a hash of its key, and whether it is a tombstone.
    pub key: Option<(u64, bool)>,
}

/// The digests of one fetch response.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Page {
    pub digests: Vec<Digest>,
    /// Where the next page begins.
    pub next: Offset,
}

impl Page {
    /// From the `fetched` records at `from`. With the `aborted` transactions of a `read_committed`
    /// response, the digests are those of the committed records; otherwise those of the batches.
    pub fn of(
        fetched: Bytes,
        from: Offset,
        mut aborted: Option<Vec<(ProducerId, Offset)>>,
    ) -> Result<Self, Malformed> {
        let mut page = Self { digests: Vec::new(), next: from };
        for batch in batches::split(fetched)? {
            if page.digests.len() >= DIGESTS_MAX {
                break;
            }
            let header = batch.header;
            page.next = page.next.max(header.next_offset());
            let Some(aborted) = &mut aborted else {
                let digest = Digest { offset: header.last_offset(), crc: header.crc, key: None };
                page.digests.extend((header.record_count > 0).then_some(digest));
                continue;
            };
            let has_begun = |(id, first): &(ProducerId, Offset)| {
                *id == header.producer_id && *first <= header.last_offset()
            };
            if header.attributes.is_control() {
                aborted.retain(|it| !has_begun(it));
            } else if header.record_count > 0 && !aborted.iter().any(has_begun) {
                page.digests.extend(records(&batch, DECOMPRESSED_BYTES_MAX)?.iter().map(digest));
            }
        }
        page.digests.retain(|digest| digest.offset >= from);
        Ok(page)
    }
}

fn digest(record: &Record) -> Digest {
    let mut crc = crc32c::crc32c(&record.timestamp.0.to_be_bytes());
    let headers = record.headers.iter().flat_map(|(name, value)| [Some(name), value.as_ref()]);
    for part in [record.key.as_ref(), record.value.as_ref()].into_iter().chain(headers) {
        let length = part.map_or(-1, |bytes| bytes.len() as i64);
        crc = crc32c::crc32c_append(crc, &length.to_be_bytes());
        crc = crc32c::crc32c_append(crc, part.map_or(&[], |bytes| bytes));
    }
    // FNV-1a, which is the same in every build.
    let fold = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    let key = record.key.iter().flatten().fold(0xcbf2_9ce4_8422_2325, fold);
    // Compaction removes a record without a key, as it does a tombstone.
    let may_go = record.value.is_none() || record.key.is_none();
    Digest { offset: record.offset, crc, key: Some((key, may_go)) }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The batches or records that both sides have.
    pub equal: u64,
    pub different: u64,
    pub first_difference: Option<Offset>,
}

impl Outcome {
    fn differs(&mut self, offset: Offset) {
        self.different += 1;
        self.first_difference = Some(self.first_difference.map_or(offset, |it| it.min(offset)));
    }
}

/// Reads one side, page by page.
struct Side<F> {
    read: F,
    digests: std::vec::IntoIter<Digest>,
    rest: Range<Offset>,
}

impl<E, F: FnMut(Offset) -> Result<Page, E>> Side<F> {
    fn new(read: F, rest: Range<Offset>) -> Self {
        Self { read, digests: Vec::new().into_iter(), rest }
    }

    /// Removes the keys that have a record in `offsets` from `missing`.
    fn remove_compacted(
        self,
        offsets: Range<Offset>,
        missing: &mut HashMap<u64, Offset>,
    ) -> Result<(), E> {
        let mut side = Self::new(self.read, offsets);
        while !missing.is_empty()
            && let Some(digest) = side.next()?
        {
            if let Some((key, _)) = digest.key {
                missing.remove(&key);
            }
        }
        Ok(())
    }

    fn next(&mut self) -> Result<Option<Digest>, E> {
        while self.digests.len() == 0 && !self.rest.is_empty() {
            let page = (self.read)(self.rest.start)?;
            (self.digests, self.rest.start) = (page.digests.into_iter(), page.next);
        }
        Ok(self.digests.next().filter(|digest| digest.offset < self.rest.end))
    }
}

/// Compares these `offsets`. Each side has a function that returns the page at an offset and must
/// advance, and the end of its log. Its records past `offsets` may have replaced earlier ones.
pub fn compare<E>(
    offsets: Range<Offset>,
    (source, source_end): (impl FnMut(Offset) -> Result<Page, E>, Offset),
    (copy, copy_end): (impl FnMut(Offset) -> Result<Page, E>, Offset),
) -> Result<Outcome, E> {
    let mut source = Side::new(source, offsets.clone());
    let mut copy = Side::new(copy, offsets.clone());
    let mut outcome = Outcome::default();
    let (mut not_in_source, mut not_in_copy) = (HashMap::new(), HashMap::new());
    let (mut theirs, mut ours) = (source.next()?, copy.next()?);
    loop {
        let (order, digest) = match (theirs, ours) {
            (Some(a), Some(b)) => {
                (a.offset.cmp(&b.offset), if a.offset < b.offset { a } else { b })
            }
            (Some(only), None) => (Ordering::Less, only),
            (None, Some(only)) => (Ordering::Greater, only),
            (None, None) => break,
        };
        if let Some((key, _)) = digest.key {
            not_in_source.remove(&key);
            not_in_copy.remove(&key);
        }
        match digest.key {
            _ if theirs == ours => outcome.equal += 1,
            Some((_, true)) if order.is_ne() => {}
            Some((key, false)) if order.is_lt() => drop(not_in_copy.insert(key, digest.offset)),
            Some((key, false)) if order.is_gt() => drop(not_in_source.insert(key, digest.offset)),
            _ => outcome.differs(digest.offset),
        }
        if order.is_le() {
            theirs = source.next()?;
        }
        if order.is_ge() {
            ours = copy.next()?;
        }
    }
    source.remove_compacted(offsets.end..source_end, &mut not_in_source)?;
    copy.remove_compacted(offsets.end..copy_end, &mut not_in_copy)?;
    for offset in not_in_source.into_values().chain(not_in_copy.into_values()) {
        outcome.differs(offset);
    }
    Ok(outcome)
}
