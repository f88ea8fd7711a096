//! Decides whether medium writes go through the journal, or sync their segments (ADR 36).
//!
//! The journal saves operations, and writes each byte twice. No single write shows which of the two
//! a disk is short of, because cloud disks enforce their limits over time. So a busy journal tries
//! the segments, and they keep the load for as long as they make more bytes durable. Used by
//! `journal_threads.rs`.

use std::time::Duration;

use gofka_core::time::MonotonicMs;

/// After a change, the journal's backlog of unsynced segments grows or shrinks, which distorts the
/// rate.
const SETTLE: Duration = Duration::from_millis(500);
const MEASURE: Duration = Duration::from_secs(1);
/// The journal is the limit if commits take this share of the time.
const BUSY_SHARE: f64 = 0.5;
/// The segments have to be so much faster.
const GAIN_MIN: f64 = 1.05;
/// After this time, the journal is measured again, because the load may have changed.
const SEGMENTS_TIME: Duration = Duration::from_secs(60);
/// The pause after a failed trial doubles between these bounds.
const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug)]
enum Path {
    Journal { next_trial: MonotonicMs },
    Segments { rate_to_beat: f64, until: MonotonicMs },
}

/// The choice for one log directory.
#[derive(Debug)]
pub(super) struct PathChoice {
    path: Path,
    pause: Duration,
    /// The start of the current period, and the durable bytes at that time.
    since: (MonotonicMs, u64),
    is_settling: bool,
    commit_time: Duration,
    /// Without such entries in this period, a trial would fail, and only delay the next one.
    has_medium_entries: bool,
}

impl PathChoice {
    pub(super) const fn new(now: MonotonicMs, durable_bytes: u64) -> Self {
        Self {
            path: Path::Journal { next_trial: now },
            pause: PAUSE_MIN,
            since: (now, durable_bytes),
            is_settling: true,
            commit_time: Duration::ZERO,
            has_medium_entries: false,
        }
    }

    pub(super) fn note_commit(&mut self, time: Duration, has_medium_entries: bool) {
        self.commit_time += time;
        self.has_medium_entries |= has_medium_entries;
    }

    /// The choice for the next commit. `durable_bytes` counts both paths.
    pub(super) fn prefers_segments(&mut self, now: MonotonicMs, durable_bytes: u64) -> bool {
        let time = now.since(self.since.0);

        if time >= MEASURE {
            let rate = (durable_bytes - self.since.1) as f64 / time.as_secs_f64();
            let is_busy = self.commit_time.div_duration_f64(time) >= BUSY_SHARE;
            let next = self.next_path(now, rate, is_busy && self.has_medium_entries);

            self.path = next.unwrap_or(self.path);
            self.begin_period(now, durable_bytes, next.is_some());
        } else if self.is_settling && time >= SETTLE {
            self.begin_period(now, durable_bytes, false);
        }
        matches!(self.path, Path::Segments { .. })
    }

    fn begin_period(&mut self, now: MonotonicMs, durable_bytes: u64, is_settling: bool) {
        self.since = (now, durable_bytes);
        self.is_settling = is_settling;
        self.commit_time = Duration::ZERO;
        self.has_medium_entries = false;
    }

    /// `None` if the path stays.
    fn next_path(&mut self, now: MonotonicMs, rate: f64, may_gain: bool) -> Option<Path> {
        match self.path {
            Path::Journal { next_trial } => (may_gain && now >= next_trial).then(|| {
                Path::Segments { rate_to_beat: rate * GAIN_MIN, until: now.after(SEGMENTS_TIME) }
            }),
            Path::Segments { rate_to_beat, .. } if rate <= rate_to_beat => {
                let next_trial = now.after(self.pause);
                self.pause = (2 * self.pause).min(PAUSE_MAX);
                Some(Path::Journal { next_trial })
            }
            Path::Segments { until, .. } => {
                self.pause = (self.pause / 2).max(PAUSE_MIN);
                (now >= until).then_some(Path::Journal { next_trial: now })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_millis(10);

    struct Directory {
        choice: PathChoice,
        now: MonotonicMs,
        bytes: u64,
        has_medium_entries: bool,
    }

    impl Directory {
        fn new() -> Self {
            let now = MonotonicMs(0);
            Self { choice: PathChoice::new(now, 0), now, bytes: 0, has_medium_entries: true }
        }

        /// Offers a load for ten minutes, and returns the share of the segments in percent. The
        /// other arguments are the most that each path can take.
        fn run(&mut self, offered: u64, journal: u64, segments: u64) -> u32 {
            let mut steps_with_segments = 0;

            for _ in 0..60_000 {
                if self.choice.prefers_segments(self.now, self.bytes) {
                    self.bytes += offered.min(segments);
                    steps_with_segments += 1;
                } else {
                    self.bytes += offered.min(journal);
                    let time = STEP * offered.min(journal) as u32 / journal as u32;
                    self.choice.note_commit(time, self.has_medium_entries);
                }
                self.now = self.now.after(STEP);
            }
            steps_with_segments / 600
        }
    }

    #[test]
    fn the_faster_path_takes_the_load_also_after_the_disk_has_changed() {
        let mut directory = Directory::new();

        assert_eq!(directory.run(200, 60, 110), 97);
        assert_eq!(directory.run(200, 60, 20), 3);
        assert!(directory.run(200, 60, 110) > 85);
    }

    #[test]
    fn a_load_of_small_entries_does_not_delay_the_trial_for_a_later_load() {
        let mut directory = Directory { has_medium_entries: false, ..Directory::new() };
        assert_eq!(directory.run(200, 60, 60), 0);

        directory.has_medium_entries = true;
        assert!(directory.run(200, 60, 110) >= 97);
    }

    #[test]
    fn a_light_load_stays_in_the_journal() {
        assert_eq!(Directory::new().run(20, 60, 110), 0);
    }

    #[test]
    fn the_first_write_after_a_pause_goes_through_the_journal() {
        let mut directory = Directory::new();
        directory.run(200, 60, 110);
        assert!(directory.choice.prefers_segments(directory.now, directory.bytes));

        let later = directory.now.after(Duration::from_secs(3));
        assert!(!directory.choice.prefers_segments(later, directory.bytes));
    }
}
