//! The background check: reads all segments of a log directory, so that damage is found while
//! another replica still has the records (ADR 44).
//!
//! `housekeeping` runs one pass at a time for each directory, on a blocking thread.

use std::cell::Cell;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use gofka_core::config::broker_setting;
use gofka_core::ids::Offset;
use gofka_core::time::MonotonicMs;
use gofka_node::log;
use gofka_storage::{RepairError, StorageError};

use super::partitions::Partitions;

/// The longest wait for the first pass.
const FIRST_WAIT: Duration = Duration::from_secs(60);
/// After each read, the check pauses at least this many times as long as the read took. So it slows
/// down when clients keep the disk or the CPU busy.
const PAUSE_FACTOR: u32 = 9;
/// One stalled read must not stop the check for long.
const YIELD_MAX: Duration = Duration::from_secs(10);

/// How many logs one search for removed files looks at.
const FILES_LOGS_MAX: usize = 1_000;

impl Partitions {
    /// How often [`Partitions::find_removed_files`] runs.
    pub(super) const FILES_INTERVAL: Duration = Duration::from_secs(5);

    /// Looks for segments that someone has removed, long before the next pass would.
    /// A removed file that is still open can then be saved even without another replica.
    pub(super) fn find_removed_files(&self, dir: usize) {
        let map = self.snapshot();
        let turns = map.here().count().div_ceil(FILES_LOGS_MAX).max(1);
        let running = self.now().monotonic.since(MonotonicMs::default());
        let turn = (running.as_secs() / Self::FILES_INTERVAL.as_secs()) as usize % turns;

        for partition in map.here().skip(turn).step_by(turns) {
            if self.dirs().number_of(partition.log()) == dir {
                for offset in partition.log().find_removed_segments() {
                    self.repairs().report(partition.name(), Some(offset..offset.plus(1)));
                }
            }
        }
    }

    /// At a stop, saves the records of the open files that were removed since the last search.
    pub(super) fn save_removed_files(&self) {
        let now = self.now().wall;

        for partition in self.snapshot().here() {
            let high_watermark = || partition.high_watermark();
            match self.dirs().save_removed_segments(partition.log(), &high_watermark, now) {
                Ok(()) | Err(RepairError::Storage(StorageError::Offline { .. })) => {}
                Err(error) => log::error!(partition = %partition.name(), %error,
                    "could not save a segment whose file was removed or replaced; the next start \
                     repairs it from another replica, or reports the missing offsets"),
            }
        }
    }

    /// The pause before the next pass.
    pub(super) fn scrub_interval(&self) -> Duration {
        let interval = self.millis_now(broker_setting::LOG_SCRUB_INTERVAL_MS);
        if self.scrub_passes() == 0 { interval.min(FIRST_WAIT) } else { interval }
    }

    /// Checks the logs of the directory `dir`.
    pub(super) fn scrub(&self, dir: usize) {
        let mut replicas: Vec<_> = self
            .snapshot()
            .here()
            .filter(|partition| self.dirs().number_of(partition.log()) == dir)
            .map(Arc::downgrade)
            .collect();
        // In random order, so that a node that often restarts reaches all of them too.
        let random = RandomState::new();
        replicas.sort_by_cached_key(|replica| random.hash_one(replica.as_ptr()));

        let resumed = Cell::new(self.now().monotonic);
        let pace = |bytes| {
            let Some(rate) = rate(self) else { return false };
            let took = self.now().monotonic.since(resumed.get());

            let continues = self.cleaner_throttle().pause(pause(bytes, took, rate));
            resumed.set(self.now().monotonic);
            continues
        };

        for partition in replicas.iter().filter_map(std::sync::Weak::upgrade) {
            if rate(self).is_none() {
                break;
            }

            let log = partition.log();
            match log.verify(Offset::ZERO..log.log_end_offset(), &pace) {
                Ok(()) | Err(StorageError::Closed | StorageError::Offline { .. }) => {}
                Err(error) => log::error!(partition = %partition.name(), %error,
                "the background check could not read a log; the next pass tries again"),
            }
            if log.is_damaged() || log.needs_rewrite() {
                self.repairs().report(partition.name(), None);
            }
        }

        if rate(self).is_some() {
            self.scrub_counter().fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// The limit in bytes per second; `None` if the check is turned off, or the broker stops.
fn rate(partitions: &Partitions) -> Option<u64> {
    if partitions.tasks().1.is_cancelled() {
        return None;
    }

    let rate = partitions.number_now(broker_setting::LOG_SCRUB_IO_MAX_BYTES_PER_SECOND);
    rate.filter(|rate| *rate > 0)
}

/// The pause after a read of `bytes`.
fn pause(bytes: u64, took: Duration, bytes_per_second: u64) -> Duration {
    let allowed = Duration::from_secs_f64(bytes as f64 / bytes_per_second as f64);
    allowed.saturating_sub(took).max((took * PAUSE_FACTOR).min(YIELD_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_check_keeps_to_its_rate_and_slows_down_on_a_busy_disk() {
        for (took_ms, pause_ms) in [(0, 250), (10, 240), (100, 900), (60_000, 10_000)] {
            let pause = pause(1 << 20, Duration::from_millis(took_ms), 4 << 20);
            assert_eq!(pause, Duration::from_millis(pause_ms));
        }
    }
}
