//! Decides how many bytes the journal may have before it is cleared (ADR 46).
//!
//! Clearing writes all these bytes into their segments, and commits wait for the same disk. So a
//! slow disk has to clear less at a time. Used by `journal_threads.rs`.

use std::time::Duration;

/// For about this long, clearing may delay the commits.
const CLEAR_TIME: Duration = Duration::from_millis(500);
const BYTES_MIN: u64 = 4 << 20;
/// The sync of a segment takes several operations, however few bytes it has.
const BYTES_PER_LOG_MIN: u64 = 128 << 10;

/// The limit of one log directory.
#[derive(Debug)]
pub(super) struct FillLimit {
    /// What the disk clears within [`CLEAR_TIME`].
    bytes: u64,
    bytes_max: u64,
}

impl FillLimit {
    pub(super) const fn new(file_bytes_max: u64) -> Self {
        // The rest of the file is for the commits until the files have changed places.
        Self { bytes: BYTES_MIN, bytes_max: file_bytes_max / 4 * 3 }
    }

    /// The limit for a file with entries of so many logs.
    pub(super) fn bytes(&self, log_count: usize) -> u64 {
        self.bytes.max(log_count as u64 * BYTES_PER_LOG_MIN).min(self.bytes_max)
    }

    /// Learns from a clearing of `bytes` that has taken `time`.
    pub(super) fn note_cleared(&mut self, bytes: u64, time: Duration) {
        // A small clearing shows the disk's latency, and not its rate.
        if bytes < self.bytes(0) / 2 {
            return;
        }

        let fitting = bytes as f64 * CLEAR_TIME.div_duration_f64(time);
        self.bytes = (fitting as u64).min(2 * bytes).max(BYTES_MIN);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: u64 = 1_000_000;

    /// The limit after ten clearings.
    fn settle(limit: &mut FillLimit, megabytes_per_second: u64) -> u64 {
        for _ in 0..10 {
            let bytes = limit.bytes(1);
            limit.note_cleared(bytes, Duration::from_micros(bytes / megabytes_per_second));
        }
        limit.bytes(1)
    }

    #[test]
    fn the_journal_holds_half_a_second_of_its_disk_within_bounds() {
        let mut limit = FillLimit::new(32 * MB);

        assert_eq!(settle(&mut limit, 500), 24 * MB);
        assert!(settle(&mut limit, 20).abs_diff(10 * MB) < 1_000);
        assert_eq!(settle(&mut limit, 1), BYTES_MIN);
        assert_eq!(limit.bytes(1_000), 24 * MB);
        assert_eq!(FillLimit::new(4_000).bytes(1), 3_000);
    }

    #[test]
    fn a_light_load_does_not_lower_the_limit() {
        let mut limit = FillLimit::new(32 * MB);
        settle(&mut limit, 500);

        limit.note_cleared(10_000, Duration::from_millis(20));
        assert_eq!(limit.bytes(1), 24 * MB);
    }
}
