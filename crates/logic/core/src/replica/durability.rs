//! Which records of a replica count as stored, by the durability mode of its topic.

use crate::config::{Durability, TopicConfig};
use crate::ids::Offset;

/// Whether unsynced records count as stored, in a log that is synced up to `synced` and ends at
/// `end`. As in Kafka, an append that reaches `flush.messages` is acknowledged after the sync.
pub fn counts_unsynced(config: &TopicConfig, synced: Offset, end: Offset) -> bool {
    let unsynced = end.0.saturating_sub(synced.0);
    let is_full = u64::try_from(unsynced).is_ok_and(|unsynced| unsynced >= config.flush_messages);
    config.durability == Durability::PageCache && !is_full
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_counts_in_page_cache_mode_until_flush_messages_is_full() {
        let check = |durability: Durability, unsynced: i64, expected: bool| {
            let config = TopicConfig { durability, flush_messages: 10, ..TopicConfig::default() };
            let counts = counts_unsynced(&config, Offset(20), Offset(20 + unsynced));
            assert_eq!(counts, expected, "{durability:?}, {unsynced} unsynced");
        };
        check(Durability::PageCache, 0, true);
        check(Durability::PageCache, 9, true);
        check(Durability::PageCache, 10, false);
        // The log was synced further after its end was read.
        check(Durability::PageCache, -1, true);
        check(Durability::Fsync, 0, false);
    }
}
