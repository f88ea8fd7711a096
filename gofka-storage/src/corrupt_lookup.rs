//! Looks up a batch in a segment that is corrupt, or that was not verified yet.
//!
//! Called by `lookup` when the headers alone do not prove where a batch is, and by reads whose
//! first batch is corrupt. The walk reads whole batches, from an index entry before the offset to
//! one or two batches after it. Three things tell that a batch is intact: its checksum, which
//! covers all but the first 21 bytes and would not fit with another length; the offsets of the
//! batches before and after it, since no checksum covers the base offset; and the index entries,
//! from which the walk continues where a corrupt header has led it astray.

use crate::error::StorageError;
use crate::index::OffsetEntry;
use crate::scan::BatchPosition;
use crate::segment::Segment;
use bytes::Bytes;
use gofka_core::ids::Offset;
use gofka_core::record::{BATCH_HEADER_SIZE, Batch, BatchHeader, LENGTH_PREFIX_SIZE};

/// Index entries read before an offset: the one where the walk begins, and the last one up to the
/// offset.
const ENTRIES_BEFORE: usize = 2;
/// Index entries read after the offset, from which the walk resumes after a corrupt header.
const ENTRIES_AFTER: usize = 3;
/// Batches read after the offset: the one that follows a gap, and the next one.
const BATCHES_AFTER: usize = 2;

/// What the walk has found at a position.
enum Item {
    /// A batch whose checksum fits.
    Whole(BatchPosition),
    /// Anything else.
    Broken { position: u64, problem: String },
}

impl Item {
    const fn whole(&self) -> Option<&BatchHeader> {
        match self {
            Self::Whole(placed) => Some(&placed.header),
            Self::Broken { .. } => None,
        }
    }
}

/// The part of a segment that was walked over, batch by batch.
struct Walk {
    items: Vec<Item>,
    begins_segment: bool,
    ends_segment: bool,
}

impl Segment {
    /// The first batch that ends at `offset` or later, if there is one; an error where corrupt
    /// bytes leave that open.
    pub(crate) fn locate_by_checksums(
        &self,
        offset: Offset,
    ) -> Result<Option<BatchPosition>, StorageError> {
        let look = || {
            let entries = self.offsets.around(self.relative(offset), ENTRIES_BEFORE, ENTRIES_AFTER);
            entries.and_then(|entries| self.locate_by_checksums_from(offset, &entries))
        };
        match look() {
            Err(lie) if self.blames_index(&lie) => match self.rebuild_indexes(&lie) {
                Ok(()) => look(),
                // The log and the index are corrupt: the walk reads all of the segment.
                Err(StorageError::Corrupt { .. }) => self.locate_by_checksums_from(offset, &[]),
                Err(error) => Err(error),
            },
            found => found,
        }
    }

    /// The same, walking from the first of `entries`, those of the index around `offset`.
    pub(crate) fn locate_by_checksums_from(
        &self,
        offset: Offset,
        entries: &[OffsetEntry],
    ) -> Result<Option<BatchPosition>, StorageError> {
        let wanted = offset.max(self.base);
        let walk = self.walk_around(wanted, entries)?;
        // The next offset, where everything before it is known to be intact.
        let mut known = walk.begins_segment.then_some(self.base);
        let mut problem = None;
        for (at, item) in walk.items.iter().enumerate() {
            let placed = match item {
                Item::Whole(placed) if self.is_in_place(&walk, at) => placed,
                Item::Whole(placed) => {
                    let what = "its offsets are out of order with the adjacent batches".to_owned();
                    problem = Some(self.changed(placed.position, &what));
                    known = None;
                    continue;
                }
                Item::Broken { position, problem: what } => {
                    // The error names the position at which the damage begins.
                    if known.is_some() || problem.is_none() {
                        problem = Some(self.changed(*position, what));
                    }
                    known = None;
                    continue;
                }
            };
            self.check_named(placed, entries)?;
            if placed.header.last_offset() < wanted {
                known = Some(placed.header.next_offset());
            } else if placed.header.base_offset <= wanted || known.is_some() {
                return Ok(Some(*placed));
            } else {
                break;
            }
        }
        if walk.ends_segment && known.is_some() && wanted >= known.unwrap_or(wanted) {
            return Ok(None);
        }
        Err(problem.unwrap_or_else(|| {
            let what = format!("no index entry leads to offset {wanted}");
            StorageError::corrupt(self.offsets.slot().path(), what)
        }))
    }

    pub(crate) fn changed(&self, position: u64, problem: &str) -> StorageError {
        let what = format!("the batch at position {position} is corrupt: {problem}");
        StorageError::corrupt(self.log.path(), what)
    }

    /// Reads batch after batch, until `BATCHES_AFTER` of them begin after `wanted`.
    fn walk_around(&self, wanted: Offset, entries: &[OffsetEntry]) -> Result<Walk, StorageError> {
        let size = self.size();
        self.check_order(entries, size)?;
        let up_to = entries.partition_point(|entry| self.offset_of(*entry) <= wanted);
        let start = if up_to < ENTRIES_BEFORE { 0 } else { u64::from(entries[0].position) };
        let mut items = Vec::new();
        let (mut position, mut after) = (start, 0);
        while position < size && after < BATCHES_AFTER {
            let entry = entries.iter().find(|entry| u64::from(entry.position) > position);
            let (item, next) = self.look_at(position, size, entry)?;
            after += usize::from(item.whole().is_some_and(|header| header.base_offset > wanted));
            items.push(item);
            position = next;
        }
        Ok(Walk { items, begins_segment: start == 0, ends_segment: position >= size })
    }

    /// What is at `position`, and the position at which the walk continues. `entry` is the next
    /// index entry that leads past `position`.
    fn look_at(
        &self,
        position: u64,
        size: u64,
        entry: Option<&OffsetEntry>,
    ) -> Result<(Item, u64), StorageError> {
        let limit = entry.map_or(size, |entry| u64::from(entry.position).min(size));
        let head = self.read_bytes(position, BATCH_HEADER_SIZE)?;
        let header = BatchHeader::parse(&head);
        let problem = match header {
            Ok(header) => {
                let placed = BatchPosition { position, header };
                let fits = placed.end() <= limit || !self.leads_to_batch(entry, size)?;
                let whole = if placed.end() > size {
                    Err("it extends past the end of the segment".to_owned())
                } else if fits {
                    self.check_crc(&placed)?
                } else {
                    Err("it overlaps the next batch".to_owned())
                };
                match whole {
                    Ok(()) if placed.end() <= limit => {
                        return Ok((Item::Whole(placed), placed.end()));
                    }
                    Ok(()) => {
                        let what = format!(
                            "an index entry points inside the batch at position {position}"
                        );
                        return Err(StorageError::corrupt(self.offsets.slot().path(), what));
                    }
                    Err(problem) => problem,
                }
            }
            Err(problem) => problem.to_string(),
        };
        let next = self.end_by_length(position, &head, limit)?.unwrap_or(limit);
        Ok((Item::Broken { position, problem }, next))
    }

    /// Where the batch at `position` ends by its length field, if a header or the limit is there.
    fn end_by_length(
        &self,
        position: u64,
        head: &[u8],
        limit: u64,
    ) -> Result<Option<u64>, StorageError> {
        let Some(length) = head.get(LENGTH_PREFIX_SIZE - 4..).and_then(<[u8]>::first_chunk) else {
            return Ok(None);
        };
        let Ok(length) = u64::try_from(i32::from_be_bytes(*length)) else { return Ok(None) };
        let end = position + LENGTH_PREFIX_SIZE as u64 + length;
        if end <= position + BATCH_HEADER_SIZE as u64 || end > limit {
            return Ok(None);
        }
        let is_begin = end == limit
            || BatchHeader::parse(&self.read_bytes(end, BATCH_HEADER_SIZE)?)
                .is_ok_and(|header| end + header.size() as u64 <= limit);
        Ok(is_begin.then_some(end))
    }

    /// Whether an index entry leads to an intact batch with the offset that the entry names.
    fn leads_to_batch(&self, entry: Option<&OffsetEntry>, size: u64) -> Result<bool, StorageError> {
        let Some(entry) = entry else { return Ok(false) };
        let position = u64::from(entry.position);
        let head = self.read_bytes(position, BATCH_HEADER_SIZE)?;
        let Ok(header) = BatchHeader::parse(&head) else { return Ok(false) };
        let placed = BatchPosition { position, header };
        let is_named = header.base_offset <= self.offset_of(*entry) && placed.end() <= size;
        Ok(is_named && self.check_crc(&placed)?.is_ok())
    }

    /// Reads a whole batch and compares its checksum; the inner error says what is wrong.
    pub(crate) fn check_crc(
        &self,
        placed: &BatchPosition,
    ) -> Result<Result<(), String>, StorageError> {
        let bytes = Bytes::from(self.read_bytes(placed.position, placed.header.size())?);
        if bytes.len() < placed.header.size() {
            return Ok(Err("it extends past the end of the file".to_owned()));
        }
        let batch = Batch { header: placed.header, bytes };
        Ok(batch.check_crc().map_err(|problem| problem.to_string()))
    }

    /// Whether the offsets of a batch whose checksum fits can be those that were written: they
    /// adjoin those of the batch before or after it, or lie between both. Where two batches
    /// overlap, only one that adjoins its other neighbour is valid.
    fn is_in_place(&self, walk: &Walk, at: usize) -> bool {
        let items = &walk.items;
        let Some(header) = items[at].whole() else { return false };
        let begins = (at == 0 && walk.begins_segment).then_some(self.base);
        let ends = (at + 1 == items.len() && walk.ends_segment).then(|| self.end_offset());
        let before = match at.checked_sub(1) {
            Some(before) => items[before].whole().map(BatchHeader::next_offset),
            None => begins,
        };
        let after = match items.get(at + 1) {
            Some(after) => after.whole().map(|header| header.base_offset),
            None => ends,
        };
        let meets = before == Some(header.base_offset) || after == Some(header.next_offset());
        // Offsets outside of the segment are corrupt for certain.
        let inside = |item: &Item| item.whole().copied().filter(|other| self.may_hold(other));
        let floor = items[..at].iter().rev().find_map(inside).map(|other| other.next_offset());
        let ceiling = items[at + 1..].iter().find_map(inside).map(|other| other.base_offset);
        let is_between = header.base_offset >= floor.unwrap_or(self.base)
            && header.next_offset() <= ceiling.unwrap_or_else(|| self.end_offset());
        self.may_hold(header) && (meets || is_between)
    }

    /// Whether the offsets of a batch are within those of the segment.
    fn may_hold(&self, header: &BatchHeader) -> bool {
        header.last_offset_delta >= 0
            && header.base_offset >= self.base
            && header.next_offset() <= self.end_offset()
    }

    /// An error where index entries do not rise, or lead past the end of the file.
    fn check_order(&self, entries: &[OffsetEntry], size: u64) -> Result<(), StorageError> {
        let rises = entries
            .windows(2)
            .all(|pair| pair[0].relative < pair[1].relative && pair[0].position < pair[1].position);
        // While a segment grows, an index entry is added before its batch is published.
        let inside = self.offsets.is_growing()
            || entries.iter().all(|entry| u64::from(entry.position) < size);
        if rises && inside {
            return Ok(());
        }
        Err(StorageError::corrupt(self.offsets.slot().path(), "the index entries are out of order"))
    }

    /// An error where the index entry that leads to a batch names an offset before that batch.
    fn check_named(
        &self,
        placed: &BatchPosition,
        entries: &[OffsetEntry],
    ) -> Result<(), StorageError> {
        let entry = entries.iter().find(|entry| u64::from(entry.position) == placed.position);
        match entry {
            Some(entry) if self.offset_of(*entry) < placed.header.base_offset => {
                Err(self.names_another(*entry))
            }
            _ => Ok(()),
        }
    }
}
