//! Divides the copying of replicas that are not in sync into short steps (ADR 46).
//!
//! A step fetches records and syncs them. Its size follows its duration, so a client's write waits
//! for about one step on a link or a disk of any speed. There is no pause between steps, so a copy
//! always advances.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_node::clock::timer_now;

use super::session::Key;
use super::wire::ResponseSize;
use crate::partition::Partition;

/// How much longer a step may take than the quickest one, which shows the mere latency.
const STEP_TIME: Duration = Duration::from_millis(100);
/// A response has at least one whole batch, so it can take much longer than a step should.
const LONG_FETCH: Duration = Duration::from_secs(1);
/// After this many fetches, the next one takes a partition with few new records into the ISR.
const SHORT_FETCHES: u8 = 2;
const STEP_BYTES_MIN: u64 = 64 << 10;
/// Fewer bytes of one partition are not worth a sync of their own.
const SYNCED_BYTES_MIN: u64 = STEP_BYTES_MIN / 4;
/// A disk that hangs must not stop the fetcher's partitions on other disks.
const SYNC_WAIT_MAX: Duration = Duration::from_secs(1);

/// The steps of one fetcher.
#[derive(Debug)]
pub(super) struct CopySteps {
    size: StepSize,
    /// What the current step has fetched, and how long that took.
    bytes: u64,
    time: Duration,
    unsynced: HashMap<Key, Arc<Partition>>,
    short_fetches_left: u8,
}

/// What one response has brought for a replica that is not in sync.
pub(super) struct Copied {
    pub(super) partition: Arc<Partition>,
    pub(super) bytes: u64,
}

impl CopySteps {
    pub(super) fn new() -> Self {
        Self {
            size: StepSize::new(),
            bytes: 0,
            time: Duration::ZERO,
            unsynced: HashMap::new(),
            short_fetches_left: SHORT_FETCHES,
        }
    }

    /// Short fetches come first, and follow each long one. Otherwise a partition with a few small
    /// records would never join the ISR, or would hold up commits while it waits to.
    pub(super) fn response_size(&self) -> ResponseSize {
        if self.short_fetches_left > 0 {
            return ResponseSize::AtMost(STEP_BYTES_MIN as i32);
        }

        ResponseSize::About(i32::try_from(self.size.bytes).unwrap_or(i32::MAX))
    }

    /// Notes a response that was fetched and appended within `time`.
    pub(super) fn note(&mut self, copied: Vec<Copied>, response_bytes: u64, time: Duration) {
        if self.short_fetches_left > 0 {
            self.short_fetches_left -= 1;
        } else if time > LONG_FETCH {
            self.short_fetches_left = SHORT_FETCHES;
        }

        let is_behind = |one: &Copied| one.partition.lacks().is_some_and(|records| records > 0);
        if response_bytes < self.size.bytes / 2 && !copied.iter().any(is_behind) {
            // The replicas have caught up or are throttled, so the time was spent waiting.
            return;
        }

        self.bytes += response_bytes;
        self.time += time;
        for Copied { partition, bytes } in copied {
            if bytes >= SYNCED_BYTES_MIN {
                self.unsynced.insert(partition.id(), partition);
            }
        }
    }

    /// Whether the step has about its size. A response ends before a batch that does not fit.
    pub(super) fn is_step_full(&self) -> bool {
        self.bytes >= self.size.bytes / 2
    }

    /// Syncs the records of the step, and begins the next one.
    pub(super) async fn end_step(&mut self) {
        let began = timer_now();
        let syncs = self.unsynced.values().map(|partition| {
            // A partition whose sync fails has closed, and is not fetched.
            partition.synced(partition.log().log_end_offset())
        });
        drop(tokio::time::timeout(SYNC_WAIT_MAX, futures_util::future::join_all(syncs)).await);

        self.size.adapt(self.bytes, self.time + began.elapsed());
        self.bytes = 0;
        self.time = Duration::ZERO;
        self.unsynced.clear();
    }
}

#[derive(Debug)]
struct StepSize {
    bytes: u64,
    quickest: Duration,
}

impl StepSize {
    fn new() -> Self {
        Self { bytes: STEP_BYTES_MIN, quickest: Duration::MAX }
    }

    /// Learns from a step that has copied `bytes` within `time`.
    fn adapt(&mut self, bytes: u64, time: Duration) {
        let time = time.max(Duration::from_millis(1));
        self.quickest = self.quickest.min(time);

        let fitting = bytes as f64 * (self.quickest + STEP_TIME).div_duration_f64(time);
        self.bytes = (fitting as u64).clamp(STEP_BYTES_MIN, 2 * self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partition::AppendOptions;
    use crate::partition::testing::{NOW, batch};
    use crate::partition::testing_pair::{BOTH, fetch, pair};

    #[tokio::test]
    async fn a_step_ends_with_a_sync_even_if_a_throttle_has_interrupted_it() {
        let (leader, follower) = pair("page-cache", &BOTH).await;
        leader.partition(0).append(batch(1), AppendOptions::client(NOW, true)).unwrap();
        fetch(&leader, &follower).await;
        let partition = follower.partition(0);

        let mut steps = CopySteps::new();
        let copied = Copied { partition: partition.clone(), bytes: STEP_BYTES_MIN };
        steps.note(vec![copied], STEP_BYTES_MIN, Duration::ZERO);
        steps.note(Vec::new(), 0, Duration::ZERO);
        assert!(steps.is_step_full());
        assert!(partition.log().synced_offset() < partition.log().log_end_offset());

        steps.end_step().await;
        assert!(!steps.is_step_full());

        // The step waits for a second at most.
        let mut look = tokio::time::interval(Duration::from_millis(5));
        let synced = async {
            while partition.log().synced_offset() < partition.log().log_end_offset() {
                look.tick().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), synced).await.expect("a sync");
    }

    #[test]
    fn two_short_fetches_come_first_and_follow_a_long_one() {
        let mut steps = CopySteps::new();
        let are_short = [10, 10, 900, 3_000, 3_000, 3_000, 10].map(|time_ms| {
            let is_short = matches!(steps.response_size(), ResponseSize::AtMost(_));
            steps.note(Vec::new(), 100_000, Duration::from_millis(time_ms));
            is_short
        });
        assert_eq!(are_short, [true, true, false, false, true, true, false]);
    }

    /// The duration of the 30th step, in milliseconds.
    fn settle(size: &mut StepSize, latency_ms: u64, bytes_per_ms: u64) -> u64 {
        let mut time_ms = 0;
        for _ in 0..30 {
            time_ms = latency_ms + size.bytes / bytes_per_ms;
            size.adapt(size.bytes, Duration::from_millis(time_ms));
        }
        time_ms
    }

    #[test]
    fn a_step_takes_a_tenth_of_a_second_beyond_the_latency_at_any_speed() {
        for latency_ms in [1, 10, 200] {
            for bytes_per_ms in [20_000, 1_000_000] {
                let time_ms = settle(&mut StepSize::new(), latency_ms, bytes_per_ms);
                assert!((95..=105).contains(&(time_ms - latency_ms)), "{latency_ms}: {time_ms}");
            }
        }
    }

    #[test]
    fn steps_shrink_when_clients_take_the_capacity_but_never_end() {
        let mut size = StepSize::new();
        settle(&mut size, 1, 20_000);
        assert!(size.bytes > 1_900_000);

        settle(&mut size, 1, 10);
        assert_eq!(size.bytes, STEP_BYTES_MIN);
    }
}
