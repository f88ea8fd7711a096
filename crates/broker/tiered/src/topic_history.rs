//! Finds the topics that have had one name, without reading every backup.
//!
//! The name of a backup has a checksum of its list of topics, so only one of each series with the
//! same checksum is read. And a topic is in every backup between two that have it, so its first one
//! is found by bisection. Up to release 0.4.0 the names have random bits there, which only means
//! that more backups are read.

use gofka_core::ids::TopicId;
use gofka_core::time::TimestampMs;

use crate::history::{self, Entry};

/// The number for the name of a backup with these `topics`, in a stable order.
pub fn name_number(topics: impl IntoIterator<Item = TopicId>, random: u64) -> u64 {
    let checksum =
        topics.into_iter().fold(0, |sum, id| crc32c::crc32c_append(sum, id.0.as_bytes()));
    u64::from(checksum) << 32 | random & u64::from(u32::MAX)
}

fn checksum(entry: &Entry) -> Option<&str> {
    entry.key.rsplit('/').next()?.split('-').nth(1)?.get(..8)
}

/// What a backup has under the name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    /// This topic.
    Topic(TopicId),
    /// No topic.
    Nothing,
    /// The backup is missing or corrupt.
    Damaged,
}

/// One topic, with the indexes of its backups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// Its ID.
    pub id: TopicId,
    /// The last backup that has it and can be read.
    pub newest: usize,
    /// The first backup that has it.
    pub oldest: usize,
}

/// The caller reads the backup that [`Self::next`] names, and passes what it finds to
/// [`Self::found`].
#[derive(Debug)]
pub struct Search<'a> {
    /// The backups of one cluster, the newest first.
    entries: &'a [Entry],
    /// All backups before this index are accounted for.
    position: usize,
    /// While the first backup of the last span is searched: an index that is not part of it.
    bound: usize,
    /// From this index on, backups may come from several copies of the cluster. A topic can
    /// disappear and return there, so bisection would skip topics.
    mixed_from: usize,
    /// The result, the newest first. A topic that has returned can have several spans.
    pub spans: Vec<Span>,
}

impl<'a> Search<'a> {
    /// `entries` come from [`crate::history::list`]. `history_since` is when the cluster last took
    /// its directory in the store over from a copy of itself.
    pub fn new(entries: &'a [Entry], history_since: Option<TimestampMs>) -> Self {
        let is_own = |entry: &&Entry| history::is_own(entry.taken_at, history_since);
        let mixed_from = entries.iter().take_while(is_own).count();
        Self { entries, position: 0, bound: 0, mixed_from, spans: Vec::new() }
    }

    /// The index of the backup to read; `None` at the end.
    pub fn next(&self) -> Option<usize> {
        let index = self.position.midpoint(self.bound.max(self.position));
        (index < self.entries.len()).then_some(index)
    }

    /// Takes in what the backup at `index` has.
    pub fn found(&mut self, index: usize, seen: Seen) {
        let same = checksum(&self.entries[index]);
        let later = self.entries[..index].iter().rev().take_while(|entry| checksum(entry) == same);
        let earlier = self.entries[index..].iter().take_while(|entry| checksum(entry) == same);
        let series = index - later.count()..index + earlier.count();
        match (seen, self.spans.last_mut()) {
            (Seen::Topic(id), Some(span)) if span.id == id => {
                span.oldest = series.end - 1;
                self.position = series.end;
            }
            _ if self.position < self.bound => self.bound = series.start,
            (Seen::Topic(id), _) => {
                self.spans.push(Span { id, newest: index, oldest: series.end - 1 });
                self.position = series.end;
                self.bound = self.mixed_from;
            }
            (Seen::Nothing, _) => self.position = series.end,
            (Seen::Damaged, _) => self.position += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::{Offset, Uuid};

    use super::*;
    use crate::layout;

    fn id(number: u8) -> TopicId {
        TopicId(Uuid::from_u128(number.into()))
    }

    /// A letter is a backup with that topic, a capital is a damaged one, and `-` has no topic.
    /// Returns the spans, and the number of reads.
    fn search(history: &str, has_checksums: bool) -> (Vec<Span>, usize) {
        search_since(history, has_checksums, None)
    }

    fn search_since(
        history: &str,
        has_checksums: bool,
        since: Option<TimestampMs>,
    ) -> (Vec<Span>, usize) {
        let mut entries = Vec::new();
        for (index, letter) in (0..).zip(history.to_lowercase().bytes()) {
            let number = if has_checksums { name_number([id(letter)], index) } else { index << 32 };
            let key = layout::backup("a-b", Offset(1), number, TimestampMs(1));
            entries.push(Entry { taken_at: TimestampMs(1), offset: Offset(1), key });
        }
        let mut search = Search::new(&entries, since);
        let mut reads = 0;
        while let Some(index) = search.next() {
            reads += 1;
            let seen = match history.as_bytes()[index] {
                b'-' => Seen::Nothing,
                letter @ b'a'..=b'z' => Seen::Topic(id(letter)),
                _ => Seen::Damaged,
            };
            search.found(index, seen);
        }
        (search.spans, reads)
    }

    #[test]
    fn every_order_of_creations_and_deletions_is_found() {
        for mut choices in 0..3_u32.pow(7) {
            let mut history = String::new();
            let mut expected: Vec<Span> = Vec::new();
            let mut letter = b'-';
            for index in 0..7 {
                letter = [letter, b'-', b'a' + index as u8][choices as usize % 3];
                choices /= 3;
                history.push(letter.into());
                match expected.last_mut() {
                    Some(span) if span.id == id(letter) => span.oldest = index,
                    _ if letter == b'-' => {}
                    _ => expected.push(Span { id: id(letter), newest: index, oldest: index }),
                }
            }
            for has_checksums in [false, true] {
                assert_eq!(search(&history, has_checksums).0, expected, "{history}");
            }
        }
    }

    #[test]
    fn a_topic_that_only_a_copy_of_the_cluster_had_is_found() {
        let (spans, _) = search_since("aaabaaaaa", true, Some(TimestampMs(1)));
        let found: Vec<_> = spans.iter().map(|span| (span.id, span.newest)).collect();
        assert_eq!(found, [(id(b'a'), 0), (id(b'b'), 3), (id(b'a'), 4)]);
    }

    #[test]
    fn a_day_of_backups_takes_a_few_reads() {
        let history = ["-".repeat(900), "a".into(), "-".repeat(900), "b".repeat(1_000)].concat();
        let (spans, reads) = search(&history, true);
        assert_eq!((spans.len(), reads), (2, 6));
        assert!(search(&"a".repeat(2_880), false).1 <= 13);
    }

    #[test]
    fn a_damaged_backup_hides_no_topic_that_another_one_has() {
        for has_checksums in [false, true] {
            let (spans, _) = search("AaaAAaBb", has_checksums);
            let found: Vec<_> = spans.iter().map(|span| (span.newest, span.oldest)).collect();
            assert_eq!(found, [(1, 5), (7, 7)]);
        }
    }
}
