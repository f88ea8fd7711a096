//! Rolls a new segment when the active one is full or old enough.
//!
//! Called by `append` under the writer lock, and by the partition's housekeeping for idle logs.

use crate::error::StorageError;
use crate::log::{IndexFiles, Log, Writer};
use crate::segment::{Growth, Segment};
use gofka_core::config::TopicConfig;
use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

impl Log {
    /// Seals the active segment and starts one at `base`. An error leaves the active one as it is.
    pub(crate) fn roll_to(
        &self,
        writer: &mut Writer,
        base: Offset,
    ) -> Result<Arc<Segment>, StorageError> {
        let active = self.segments.read().last().cloned();
        if let Some(active) = &active {
            writer.index_files = IndexFiles::Unknown;
            active.write_indexes(&writer.growth)?;
            active.give_back()?;
        }
        self.snapshot_producers(writer, base)?;
        let next = self.start_segment(writer, base)?;
        if let Some(active) = active {
            active.mark_sealed();
            for slot in [active.offsets.slot(), active.times.slot()] {
                writer.note_dirty(slot);
            }
        }
        Ok(next)
    }

    /// Starts the segment at `base`, after all others.
    pub(crate) fn start_segment(
        &self,
        writer: &mut Writer,
        base: Offset,
    ) -> Result<Arc<Segment>, StorageError> {
        let segment = Arc::new(Segment::create(self.health.disk(), &self.dir, base)?);
        writer.growth = Growth::default();
        writer.index_files = IndexFiles::Missing;
        writer.active_is_dirty = false;
        writer.new_entries = true;
        self.segments.write().push(Arc::clone(&segment));
        Ok(segment)
    }

    /// Starts a new segment where the active one is older than its settings let it be.
    pub fn roll_if_old(&self, now: TimestampMs) -> Result<bool, StorageError> {
        let mut writer = self.writer.lock();
        self.check_usable()?;
        let config = self.config();
        let active = self.segments.read().last().cloned();
        let Some(active) = active.filter(|active| active.size() > 0) else { return Ok(false) };
        // By the broker's clock, not the records': these may be of any year.
        let Some(since) = writer.growth.first_append else { return Ok(false) };
        if !self.is_old(since, &config, &active, now) {
            return Ok(false);
        }
        let end = self.log_end_offset();
        self.roll_to(&mut writer, end).map_err(|error| self.health.judge_write(error))?;
        Ok(true)
    }

    /// Where the last segment ends that is full, and wholly below `bound`.
    pub fn sealed_end(&self, bound: Offset) -> Offset {
        let segments = self.segments.read();
        let ends = segments.iter().skip(1).map(|next| next.base);
        ends.take_while(|end| *end <= bound).last().unwrap_or(Offset::ZERO)
    }

    /// Starts a new segment, unless the active one is empty.
    pub fn roll(&self) -> Result<(), StorageError> {
        let mut writer = self.writer.lock();
        self.check_usable()?;
        let active = self.segments.read().last().cloned();
        if active.is_some_and(|active| active.size() > 0) {
            let end = self.log_end_offset();
            self.roll_to(&mut writer, end).map_err(|error| self.health.judge_write(error))?;
        }
        Ok(())
    }

    /// Whether the segment spans more from `first` to `now` than it may.
    pub(crate) fn is_old(
        &self,
        first: TimestampMs,
        config: &TopicConfig,
        segment: &Segment,
        now: TimestampMs,
    ) -> bool {
        let limit = age_limit(config);
        let age = u64::try_from(now.0.saturating_sub(first.0)).unwrap_or(0);
        let jitter_max = config.segment_jitter_ms.min(limit);
        if age <= limit - jitter_max {
            return false;
        }
        // Spreads the rolls of partitions that began together. Never all of the limit: each append
        // would find the segment old.
        let jitter = self.spread_of(segment).checked_rem(jitter_max).unwrap_or(0);
        age > limit - jitter
    }

    /// A number that other segments and partitions are unlikely to have.
    fn spread_of(&self, segment: &Segment) -> u64 {
        let mut hasher = DefaultHasher::new();
        (&self.partition, segment.base).hash(&mut hasher);
        hasher.finish()
    }
}

/// How old a segment may become. Only what is sealed is compacted, so that `max.compaction.lag.ms`
/// bounds it as well.
fn age_limit(config: &TopicConfig) -> u64 {
    if config.cleanup_policy.compact {
        config.segment_ms.min(config.max_compaction_lag_ms)
    } else {
        config.segment_ms
    }
}

impl Growth {
    /// Takes the age of a segment that was found at a start from its first batch, whose timestamp
    /// may be of any year. Otherwise a broker that often restarts would never roll it.
    pub(crate) fn remember_age(&mut self) {
        if let (Some(found), Some(first)) = (self.first_append, self.first_timestamp)
            && first >= TimestampMs(0)
        {
            self.first_append = Some(found.min(first));
        }
    }
}

/// Whether an index of the segment is full.
pub(crate) fn index_is_full(segment: &Segment, config: &TopicConfig) -> bool {
    // An entry of the time index is the larger one, and the last slot is kept for the entry that
    // sealing adds; both files have the same size limit.
    const TIME_ENTRY: usize = 12;
    (segment.offsets.growing_len() + 1) * TIME_ENTRY >= config.segment_index_bytes as usize
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Home, NOW, append, batch_of, compacted, config, no_watermark};
    use gofka_core::ids::TopicPartition;

    const MINUTE: u64 = 60_000;

    /// Batches a second apart, in segments that have space for all of them.
    fn segments_of_ten_minutes(config: TopicConfig) -> usize {
        let home = Home::new(TopicConfig { segment_bytes: 1 << 20, ..config });
        let (_dirs, log) = home.open();
        for second in 0..600 {
            append(&log, &batch_of(&[("k", Some("v"), NOW.0 + second * 1000)]));
        }
        log.segment_count()
    }

    #[test]
    fn a_segment_ends_with_its_time_or_the_time_that_its_records_may_wait_to_be_compacted() {
        let plain = TopicConfig { segment_ms: MINUTE, ..config() };
        assert_eq!(segments_of_ten_minutes(plain.clone()), 10);
        let lag = TopicConfig { max_compaction_lag_ms: MINUTE / 2, ..plain };
        assert_eq!(segments_of_ten_minutes(lag.clone()), 10, "it is not compacted");
        let lag = TopicConfig { cleanup_policy: compacted().cleanup_policy, ..lag };
        assert_eq!(segments_of_ten_minutes(lag), 20);
    }

    #[test]
    fn jitter_takes_off_a_part_of_the_time_and_never_all_of_it() {
        for segment_jitter_ms in [MINUTE, 100 * MINUTE, u64::MAX] {
            let config = TopicConfig { segment_ms: MINUTE, segment_jitter_ms, ..config() };
            let count = segments_of_ten_minutes(config);
            assert!((11..=40).contains(&count), "{count} segments by {segment_jitter_ms} ms");
        }
    }

    #[test]
    fn partitions_that_began_together_do_not_all_roll_at_once() {
        let config =
            TopicConfig { segment_ms: MINUTE, segment_jitter_ms: MINUTE, ..TopicConfig::default() };
        let home = Home::new(config.clone());
        let (dirs, _log) = home.open();
        let is_old = |partition: i32| {
            let name = TopicPartition::new("many", partition);
            let topic_id = crate::testing::TOPIC_ID;
            let log = dirs.create(&name, topic_id, Arc::new(config.clone())).unwrap();
            append(&log, &batch_of(&[("k", Some("v"), NOW.0)]));
            log.roll_if_old(TimestampMs(NOW.0 + 30_000)).unwrap()
        };
        let old = (0..40).filter(|partition| is_old(*partition)).count();
        assert!((8..=32).contains(&old), "{old} of 40 after half of the time");
    }

    #[test]
    fn a_segment_does_not_become_young_by_a_restart() {
        let home = Home::new(TopicConfig { segment_ms: MINUTE, ..config() });
        for is_clean in [true, false] {
            let (dirs, log) = home.open();
            append(&log, &batch_of(&[("k", Some("v"), NOW.0 - 40_000)]));
            if is_clean {
                dirs.close(no_watermark).unwrap();
            }
            drop((dirs, log));
            let (_dirs, log) = home.open();
            assert!(!log.roll_if_old(TimestampMs(NOW.0 + 20_000)).unwrap());
            assert!(log.roll_if_old(TimestampMs(NOW.0 + 20_001)).unwrap());
        }
    }
}
