//! Finds the entries of a journal file, and tells damage from a commit that a power loss has torn.
//!
//! A commit begins only after the previous one is synced. So invalid bytes are damage if the first
//! entry of a commit follows them, or if the file's header says that they were synced.

use bytes::Bytes;

use super::entry::{self, Entry, HEADER_BYTES};
use super::file_header::{FILE_HEADER_BYTES, FileHeader};

/// Why a journal file may lack acknowledged records. The text follows the file's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Damage {
    #[error("is missing")]
    Missing,
    #[error("belongs to another directory or to another copy of this one")]
    Foreign,
    #[error("is incomplete")]
    Incomplete,
    #[error("is damaged at byte {0}")]
    Corrupt(usize),
}

/// Returns the usable entries of `file`, and its damage if it has to be of `journal_id`.
pub(super) fn scan(file: Option<Bytes>, journal_id: Option<u64>) -> (Vec<Entry>, Option<Damage>) {
    let Some(file) = file else { return (Vec::new(), journal_id.and(Some(Damage::Missing))) };
    let Some(header) = FileHeader::parse(&file) else {
        return (entry::parse_format_4(file), journal_id.and(Some(Damage::Corrupt(0))));
    };
    let body = file.slice(FILE_HEADER_BYTES..);
    let (entries, corrupt_at) = scan_entries(&body, &header);
    let damage = match journal_id {
        None => None,
        Some(id) if id != header.journal_id => Some(Damage::Foreign),
        Some(_) if (body.len() as u64) < header.size => Some(Damage::Incomplete),
        Some(_) => corrupt_at.map(|position| Damage::Corrupt(FILE_HEADER_BYTES + position)),
    };
    (entries, damage)
}

/// Returns the entries and the position of the first damage. Entries after damage are included, for
/// an operator who accepts the loss. Those after a gap in a torn commit are not.
fn scan_entries(body: &Bytes, header: &FileHeader) -> (Vec<Entry>, Option<usize>) {
    let mut entries = Vec::new();
    let mut unbroken_count = 0;
    let mut unbroken_end = 0;
    let mut synced_end = header.used;
    let mut from = 0;
    while let Some(position) = find_tag(body, from, header.generation) {
        let Some((tag, entry)) = entry::next(&mut body.slice(position..)) else {
            from = position + 1;
            continue;
        };
        from = position + HEADER_BYTES + entry.batches.len();
        entries.push(entry);
        if tag != header.generation {
            synced_end = synced_end.max(position as u64);
        }
        if position == unbroken_end {
            unbroken_end = from;
            unbroken_count += 1;
        }
    }
    if (unbroken_end as u64) < synced_end {
        return (entries, Some(unbroken_end));
    }
    entries.truncate(unbroken_count);
    (entries, None)
}

/// The first position from `from` on where an entry of `generation` may begin.
fn find_tag(body: &[u8], from: usize, generation: u64) -> Option<usize> {
    let tags = body.get(from + entry::TAG_AT..)?.windows(size_of::<u64>());
    tags.zip(from..).find_map(|(tag, position)| {
        let tag = u64::from_be_bytes(tag.try_into().ok()?);
        let is_match = tag == generation || tag == entry::commit_tag(generation, position as u64);
        is_match.then_some(position)
    })
}
