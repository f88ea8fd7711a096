//! The slowest requests of each of the last minutes.
//!
//! A request that is not among the slowest of its minute costs a comparison and at most one atomic
//! load. Each minute has its own slots, so that one stall does not hide all others.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gofka_auth::principal::Principal;
use gofka_core::time::{MonotonicMs, Now};
use gofka_core::trace::SlowRequest;
use gofka_wire::ApiKey;
use parking_lot::Mutex;

use super::CompletedRequest;
use crate::audit;

/// Whole minutes that are kept, beside the one that has begun.
const MINUTES: u64 = 10;
const PER_MINUTE: usize = 16;
/// What is quicker is not slow, whatever the others are.
const SLOW_FROM_US: u32 = 1_000;

/// The slowest requests.
#[derive(Debug, Default)]
pub struct Slowest {
    /// The [`rank`] that a request has to be above. Any of a later minute is.
    bar: AtomicU64,
    /// The oldest first.
    minutes: Mutex<VecDeque<Minute>>,
}

#[derive(Debug)]
struct Minute {
    number: u64,
    /// The slowest first, each with when it was done.
    requests: Vec<(MonotonicMs, SlowRequest)>,
}

fn minute_of(time: MonotonicMs) -> u64 {
    time.0 / 60_000
}

fn rank(minute: u64, total_us: u32) -> u64 {
    minute << 32 | u64::from(total_us)
}

impl Slowest {
    /// Keeps a request that is done `now`, if it is among the slowest.
    #[inline]
    pub fn offer(
        &self,
        now: MonotonicMs,
        done: &CompletedRequest,
        principal: Option<&Principal>,
        peer: SocketAddr,
    ) {
        let total_us = done.times.total_us();
        if total_us >= SLOW_FROM_US && rank(minute_of(now), total_us) > self.bar.load(Relaxed) {
            self.keep(now, described(done, principal, peer));
        }
    }

    #[cold]
    fn keep(&self, now: MonotonicMs, request: SlowRequest) {
        let mut minutes = self.minutes.lock();
        let number = minute_of(now);
        // Another thread may have begun the next minute already: then it counts for that.
        if minutes.back().is_none_or(|last| last.number < number) {
            minutes.retain(|minute| minute.number + MINUTES >= number);
            minutes.push_back(Minute { number, requests: Vec::with_capacity(PER_MINUTE + 1) });
        }
        let Minute { number, requests } = minutes.back_mut().expect("there is one by now");
        let place = requests.partition_point(|(_, other)| other.total_us >= request.total_us);
        requests.insert(place, (now, request));
        requests.truncate(PER_MINUTE);
        if let Some((_, quickest)) = requests.get(PER_MINUTE - 1) {
            self.bar.store(rank(*number, quickest.total_us), Relaxed);
        }
    }

    /// All that are kept, the slowest first.
    pub fn list(&self, now: Now) -> Vec<SlowRequest> {
        let minutes = self.minutes.lock();
        let recent = minutes.iter().filter(|it| it.number + MINUTES >= minute_of(now.monotonic));
        let dated = recent.flat_map(|minute| &minute.requests).map(|(done, request)| {
            let age_ms = now.monotonic.since(*done).as_millis() as i64;
            SlowRequest { time_ms: now.wall.0 - age_ms, ..request.clone() }
        });
        let mut all: Vec<SlowRequest> = dated.collect();
        drop(minutes);
        all.sort_by_key(|request| Reverse(request.total_us));
        all
    }
}

/// It gets its time when it is listed: the wall clock is not read for a request.
#[cold]
fn described(
    done: &CompletedRequest,
    principal: Option<&Principal>,
    peer: SocketAddr,
) -> SlowRequest {
    let principal = principal.unwrap_or(Principal::anonymous());
    SlowRequest {
        time_ms: 0,
        api: ApiKey::of(done.key).map_or_else(|| done.key.to_string(), |api| format!("{api:?}")),
        version: done.version,
        client_id: done.client_id.as_deref().map(|id| audit::shown(id).to_owned()),
        principal: audit::shown(&principal.to_string()).to_owned(),
        peer: peer.to_string(),
        request_bytes: done.request_bytes as u64,
        response_bytes: done.response_bytes as u64,
        error: done.error.map(|error| error.name().to_owned()),
        total_us: done.times.total_us(),
        stages_us: done.times.by_name(),
        long_poll_us: done.times.long_poll_us(),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use gofka_core::error::ErrorCode;
    use gofka_core::time::TimestampMs;
    use gofka_core::trace::Stage;

    use super::*;
    use crate::trace::StageTimes;

    const MINUTE: u64 = 60_000;
    const WALL: i64 = 1_700_000_000_000;

    fn offer(slowest: &Slowest, at: u64, micros: u64) {
        let peer = "192.0.2.7:4711".parse().unwrap();
        let mut times = StageTimes::default();
        times.spend(Stage::Sync, Duration::from_micros(micros));
        let done = CompletedRequest {
            key: 0,
            version: 9,
            client_id: Some("é".repeat(10_000).into()),
            request_bytes: 70,
            response_bytes: 30,
            error: Some(ErrorCode::RequestTimedOut),
            times,
        };
        slowest.offer(MonotonicMs(at), &done, Some(&Principal::user("ann".to_owned())), peer);
    }

    fn list(slowest: &Slowest, at: u64) -> Vec<SlowRequest> {
        slowest.list(Now { monotonic: MonotonicMs(at), wall: TimestampMs(WALL + at as i64) })
    }

    fn totals(slowest: &Slowest, at: u64) -> Vec<u32> {
        list(slowest, at).iter().map(|request| request.total_us).collect()
    }

    #[test]
    fn an_entry_says_who_and_when_and_keeps_little_of_a_long_name() {
        let slowest = Slowest::default();
        offer(&slowest, 500, 999);
        offer(&slowest, 700, 1_000);
        let expected = SlowRequest {
            time_ms: WALL + 700,
            api: "Produce".to_owned(),
            version: 9,
            client_id: Some("é".repeat(128)),
            principal: "User:ann".to_owned(),
            peer: "192.0.2.7:4711".to_owned(),
            request_bytes: 70,
            response_bytes: 30,
            error: Some("REQUEST_TIMED_OUT".to_owned()),
            total_us: 1_000,
            stages_us: [("sync".to_owned(), 1_000)].into(),
            long_poll_us: 0,
        };
        assert_eq!(list(&slowest, 9_000), [expected]);
    }

    #[test]
    fn a_minute_keeps_its_slowest_and_others_take_no_lock() {
        let slowest = Slowest::default();
        for number in 0..100 {
            offer(&slowest, 5, 2_000 + number * 37 % 100);
        }
        assert_eq!(totals(&slowest, 5), (2_084..2_100).rev().collect::<Vec<_>>());
        let _held = slowest.minutes.lock();
        offer(&slowest, MINUTE - 1, 2_084);
    }

    #[test]
    fn a_stall_hides_no_other_minute_and_is_forgotten_in_time() {
        let slowest = Slowest::default();
        for _ in 0..100 {
            offer(&slowest, 0, 9_000_000);
        }
        offer(&slowest, MINUTE, 1_500);
        assert_eq!(totals(&slowest, 11 * MINUTE - 1)[PER_MINUTE - 1..], [9_000_000, 1_500]);
        assert_eq!(totals(&slowest, 11 * MINUTE), [1_500]);
        assert!(totals(&slowest, 12 * MINUTE).is_empty());
    }

    #[test]
    fn the_list_stays_bounded_when_threads_are_late() {
        let slowest = Slowest::default();
        for minute in 1..100 {
            for number in 0..40 {
                offer(&slowest, minute * MINUTE - number % 2, 2_000 + number);
            }
        }
        let kept: usize = slowest.minutes.lock().iter().map(|it| it.requests.len()).sum();
        assert_eq!(kept, 11 * PER_MINUTE);
    }
}
