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
use gofka_storage::StorageError;

use super::partitions::Partitions;

/// The longest wait for the first pass.
const FIRST_WAIT: Duration = Duration::from_secs(60);
/// After each read, the check pauses at least this many times as long as the read took. So it slows
/// down when clients keep the disk or the CPU busy.
const PAUSE_FACTOR: u32 = 9;
/// One stalled read must not stop the check for long.
const YIELD_MAX: Duration = Duration::from_secs(10);

/// How often [`find_removed_files`] runs, and how many logs it looks at.
pub(super) const FILES_INTERVAL: Duration = Duration::from_secs(5);
const FILES_LOGS_MAX: usize = 1_000;

/// Looks for segments that someone has removed, long before the next pass would. A file that is
/// still open can then be saved even without another replica.
pub(super) fn find_removed_files(partitions: &Partitions, dir: usize) {
    let map = partitions.snapshot();
    let turns = map.here().count().div_ceil(FILES_LOGS_MAX).max(1);
    let running = partitions.now().monotonic.since(MonotonicMs::default());
    let turn = (running.as_secs() / FILES_INTERVAL.as_secs()) as usize % turns;

    for partition in map.here().skip(turn).step_by(turns) {
        if partitions.dirs().number_of(partition.log()) == dir {
            for offset in partition.log().find_removed_segments() {
                partitions.repairs().report(partition.name(), Some(offset..offset.plus(1)));
            }
        }
    }
}

/// The pause before the next pass.
pub(super) fn interval(partitions: &Partitions) -> Duration {
    let interval = partitions.millis_now(broker_setting::LOG_SCRUB_INTERVAL_MS);
    if partitions.scrub_passes() == 0 { interval.min(FIRST_WAIT) } else { interval }
}

/// Checks the logs of the directory `dir`.
pub(super) fn run(partitions: &Partitions, dir: usize) {
    let mut replicas: Vec<_> = partitions
        .snapshot()
        .here()
        .filter(|partition| partitions.dirs().number_of(partition.log()) == dir)
        .map(Arc::downgrade)
        .collect();
    // In random order, so that a node that often restarts reaches all of them too.
    let random = RandomState::new();
    replicas.sort_by_cached_key(|replica| random.hash_one(replica.as_ptr()));

    let resumed = Cell::new(partitions.now().monotonic);
    let pace = |bytes| {
        let Some(rate) = rate(partitions) else { return false };
        let took = partitions.now().monotonic.since(resumed.get());

        let continues = partitions.cleaner_throttle().pause(pause(bytes, took, rate));
        resumed.set(partitions.now().monotonic);
        continues
    };

    for partition in replicas.iter().filter_map(std::sync::Weak::upgrade) {
        if rate(partitions).is_none() {
            break;
        }

        let log = partition.log();
        match log.verify(Offset::ZERO..log.log_end_offset(), &pace) {
            Ok(()) | Err(StorageError::Closed | StorageError::Offline { .. }) => {}
            Err(error) => log::error!(partition = %partition.name(), %error,
                "the background check could not read a log; the next pass tries again"),
        }
        if log.is_damaged() || log.needs_rewrite() {
            partitions.repairs().report(partition.name(), None);
        }
    }

    if rate(partitions).is_some() {
        partitions.scrub_counter().fetch_add(1, Ordering::Relaxed);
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
