//! The node's last hour: a ring of samples, each the difference between two looks at the counters.
//!
//! Filled by `broker/sampler.rs`. Samples end at multiples of `SAMPLE_MS` on the wall clock, so
//! that those of several nodes can be added up.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use gofka_core::time::{MonotonicMs, Now, TimestampMs};
use gofka_core::trace::{GroupLag, SAMPLE_MS, SAMPLES_MAX, Sample, Stage};
use parking_lot::Mutex;

use crate::metrics::Totals;

/// Groups in a sample.
const GROUPS_MAX: usize = 10;
/// Groups with longer names are left out: the ring would keep these for an hour.
const GROUP_NAME_BYTES_MAX: usize = 255;
/// Over less time, a rate says nothing.
const SPAN_MS_MIN: u64 = 1_000;

/// The ring.
#[derive(Debug, Default)]
pub struct History {
    ring: Mutex<Ring>,
    is_watched: AtomicBool,
}

#[derive(Debug, Default)]
struct Ring {
    /// The oldest first.
    samples: VecDeque<StoredSample>,
    /// The last look at the counters.
    last: Option<(MonotonicMs, Totals)>,
    /// The last that were found; they are looked for less often where that is much work.
    lags: Arc<[GroupLag]>,
}

/// A [`Sample`] without the names of the stages.
#[derive(Clone, Debug)]
struct StoredSample {
    time_ms: i64,
    span_ms: u64,
    bytes_in: u64,
    bytes_out: u64,
    requests: u64,
    p99_us: [Option<u32>; Stage::ALL.len()],
    lags: Arc<[GroupLag]>,
}

impl Ring {
    /// What has happened since the last look, as the sample that ends at `time_ms`.
    fn since_last(&self, time_ms: i64, now: MonotonicMs, totals: &Totals) -> Option<StoredSample> {
        let (then, before) = self.last.as_ref()?;
        let span_ms = now.since(*then).as_millis() as u64;
        let new = totals.since(before);
        (span_ms >= SPAN_MS_MIN).then(|| StoredSample {
            time_ms,
            span_ms,
            bytes_in: new.bytes_in,
            bytes_out: new.bytes_out,
            requests: new.requests(),
            p99_us: Stage::ALL.map(|stage| new.p99_us(stage)),
            lags: self.lags.clone(),
        })
    }
}

/// The next end of a sample.
fn end_after(time: TimestampMs) -> i64 {
    (time.0.div_euclid(SAMPLE_MS) + 1) * SAMPLE_MS
}

impl History {
    /// How long it is until the next sample is due.
    pub fn until_due(now: TimestampMs) -> Duration {
        // Timers and the wall clock differ a little: it is not to come just before its time.
        Duration::from_millis((end_after(now) - now.0) as u64 + 20)
    }

    /// Takes the lags of all groups, for the samples from now on.
    pub fn set_lags(&self, mut lags: Vec<GroupLag>) {
        lags.retain(|lag| lag.group.len() <= GROUP_NAME_BYTES_MAX);
        lags.sort_by_key(|lag| Reverse(lag.lag));
        lags.truncate(GROUPS_MAX);
        let mut ring = self.ring.lock();
        for lag in &mut lags {
            if let Some(known) = ring.lags.iter().find(|known| known.group == lag.group) {
                lag.group = known.group.clone();
            }
        }
        if *ring.lags != *lags {
            ring.lags = lags.into();
        }
    }

    /// Ends the sample that was due last; the first call only begins one.
    pub fn sample(&self, now: Now, totals: Totals) {
        let time_ms = end_after(now.wall) - SAMPLE_MS;
        let mut ring = self.ring.lock();
        match ring.since_last(time_ms, now.monotonic, &totals) {
            Some(sample) => {
                // The wall clock may have been set back.
                ring.samples.retain(|earlier| earlier.time_ms < time_ms);
                if ring.samples.len() == SAMPLES_MAX {
                    ring.samples.pop_front();
                }
                ring.samples.push_back(sample);
            }
            // It is part of the next one.
            None if ring.last.is_some() => return,
            None => {}
        }
        ring.last = Some((now.monotonic, totals));
    }

    /// The samples of the last hour, the oldest first, and then the one that has begun.
    pub fn list(&self, now: Now, totals: &Totals) -> Vec<Sample> {
        self.is_watched.store(true, Relaxed);
        let end = end_after(now.wall);
        let hour = end - SAMPLE_MS * SAMPLES_MAX as i64..end;
        let ring = self.ring.lock();
        let begun = ring.since_last(end, now.monotonic, totals);
        let ended = ring.samples.iter().filter(|sample| hour.contains(&sample.time_ms));
        ended.chain(&begun).map(told).collect()
    }

    /// Whether somebody has asked for the list since the last call.
    pub fn was_watched(&self) -> bool {
        self.is_watched.swap(false, Relaxed)
    }
}

fn told(kept: &StoredSample) -> Sample {
    let StoredSample { time_ms, span_ms, bytes_in, bytes_out, requests, .. } = *kept;
    let stages = Stage::ALL.into_iter().zip(kept.p99_us);
    let p99_us = stages.filter_map(|(stage, p99)| Some((stage.name().to_owned(), p99?))).collect();
    Sample { time_ms, span_ms, bytes_in, bytes_out, requests, p99_us, lags: kept.lags.to_vec() }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::TopicPartition;

    use super::*;
    use crate::metrics::Metrics;

    const WALL: i64 = 1_700_000_000_000;

    fn at(ms: u64) -> Now {
        Now { monotonic: MonotonicMs(ms), wall: TimestampMs(WALL + ms as i64) }
    }

    fn requests(metrics: &Metrics, key: i16, count: usize, micros: u32) {
        for _ in 0..count {
            metrics.requests.spent(key, [(Stage::Local, micros)].into_iter());
        }
    }

    fn ends(history: &History, now: Now) -> Vec<i64> {
        let samples = history.list(now, &Totals::default());
        samples.iter().map(|sample| sample.time_ms - WALL).collect()
    }

    #[test]
    fn a_sample_has_what_happened_in_its_own_time() {
        let (history, metrics) = (History::default(), Metrics::new());
        let orders = metrics.partition(&TopicPartition::new("orders", 0));
        requests(&metrics, 0, 500, 9_000_000);
        history.sample(at(3_000), metrics.totals());
        requests(&metrics, 0, 98, 10);
        requests(&metrics, 1, 2, 7_000);
        orders.produced(1, 700);
        orders.consumed("readers", 1, 300);
        metrics.remove_topic(&"orders".into());
        history.sample(at(10_020), metrics.totals());
        let first = Sample {
            time_ms: WALL + 10_000,
            span_ms: 7_020,
            bytes_in: 700,
            bytes_out: 300,
            requests: 100,
            // One of the two between 5 and 10 ms.
            p99_us: [("local".to_owned(), 7_500)].into(),
            lags: Vec::new(),
        };
        assert_eq!(history.list(at(10_500), &metrics.totals()), std::slice::from_ref(&first));
        let begun = Sample { time_ms: WALL + 20_000, span_ms: 2_000, ..Sample::default() };
        assert_eq!(history.list(at(12_020), &metrics.totals()), [first, begun]);
        assert!(history.was_watched() && !history.was_watched());
    }

    #[test]
    fn the_history_keeps_one_hour() {
        let history = History::default();
        let mut now = at(9_900);
        for _ in 0..1_000 {
            history.sample(now, Totals::default());
            now = at(now.monotonic.after(History::until_due(now.wall)).0);
        }
        assert_eq!(history.ring.lock().samples.len(), SAMPLES_MAX);
        let expected: Vec<i64> = (640..1_000).map(|number| number * SAMPLE_MS).collect();
        assert_eq!(ends(&history, at(9_990_500)), expected);
    }

    #[test]
    fn times_rise_also_where_the_clock_is_set_back() {
        let history = History::default();
        for ms in [0, 10_000, 20_000, 30_000] {
            history.sample(at(ms), Totals::default());
        }
        let set_back = Now { wall: at(20_000).wall, ..at(40_000) };
        history.sample(set_back, Totals::default());
        assert_eq!(ends(&history, set_back), [10_000, 20_000]);
    }

    #[test]
    fn the_groups_that_are_furthest_behind_are_kept() {
        let history = History::default();
        let lag = |group: String, lag| GroupLag { group: group.into(), lag, is_partial: false };
        let mut all: Vec<_> = (0..30).map(|number| lag(format!("g{number}"), number)).collect();
        all.push(lag("x".repeat(256), 1_000));
        history.sample(at(0), Totals::default());
        history.set_lags(all);
        let kept = &history.list(at(5_000), &Totals::default())[0].lags;
        let lags: Vec<i64> = kept.iter().map(|it| it.lag).collect();
        assert_eq!(lags, (20..30).rev().collect::<Vec<_>>());
    }
}
