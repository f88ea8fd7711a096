//! The times of a connection's last activity, and the timeouts that follow from them.
//!
//! Written by the reader and writer, read by the watchdog and on close; all on the same task.

use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use gofka_core::time::MonotonicMs;

/// The time allowed to receive a started frame. Each received byte extends it.
const FRAME_GRACE: Duration = Duration::from_secs(30);
/// The minimum average rate of a sender after the grace period.
const FRAME_BYTES_PER_MS_MIN: u64 = 16;
/// The grace period while request memory is low.
const FRAME_GRACE_WHEN_SHORT: Duration = Duration::from_secs(5);
/// How long a client may leave its responses unread while response memory is low.
const UNREAD_WHEN_SHORT: Duration = Duration::from_secs(10);
/// The same limit while other responses wait for that memory.
const UNREAD_WHEN_AWAITED: Duration = Duration::from_secs(1);
/// How long responses are still sent after the client has closed its side or was rejected.
const DRAIN: Duration = Duration::from_secs(5);
/// A client that leaves a connection unused for longer has opened it in reserve.
const NEW: Duration = Duration::from_secs(30);

/// In the timestamps below, zero means that the state does not apply.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    /// When the last byte was received or sent, or the last request completed.
    last_ms: AtomicU64,
    /// When the wait for the rest of a started frame began.
    frame_since_ms: AtomicU64,
    frame_bytes: AtomicU64,
    /// Since when the client has not read any of its pending bytes.
    unread_since_ms: AtomicU64,
    /// Since when completed responses have been queued behind an incomplete one.
    parked_since_ms: AtomicU64,
    draining_since_ms: AtomicU64,
    /// When the last bytes arrived. It wraps around after 71 minutes, to keep the field small.
    received_us: AtomicU32,
    /// A request is fully received, and its stage one has not finished.
    in_stage_one: AtomicBool,
    /// A request other than ApiVersions has had its stage one.
    in_use: AtomicBool,
}

/// Why a connection is closed for taking too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Overdue {
    Idle,
    SlowSender,
    SlowReader,
    Drained,
}

/// Which memory budgets are low.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MemoryPressure {
    pub(crate) requests: bool,
    pub(crate) replies: bool,
    /// Responses are waiting for memory.
    pub(crate) replies_awaited: bool,
}

fn point(now: MonotonicMs) -> u64 {
    now.0.max(1)
}

impl Activity {
    pub(crate) fn touch(&self, now: MonotonicMs) {
        self.last_ms.store(point(now), Relaxed);
    }

    /// Records that bytes arrived, or count as having arrived, at `uptime`.
    pub(crate) fn received(&self, uptime: Duration) {
        self.touch(MonotonicMs(0).after(uptime));
        self.received_us.store(uptime.as_micros() as u32, Relaxed);
    }

    /// The time since bytes last arrived. A complete frame has waited that long, because nothing is
    /// read while one is buffered.
    pub(crate) fn since_received(&self, uptime: Duration) -> Duration {
        let micros = (uptime.as_micros() as u32).wrapping_sub(self.received_us.load(Relaxed));
        Duration::from_micros(micros.into())
    }

    /// Records that `bytes` of a frame have arrived and the rest is pending.
    pub(crate) fn frame_waits(&self, now: MonotonicMs, bytes: usize) {
        self.frame_bytes.store(bytes as u64, Relaxed);
        let _ = self.frame_since_ms.compare_exchange(0, point(now), Relaxed, Relaxed);
    }

    /// Records that no frame is pending: it is complete, or the broker has stopped reading.
    pub(crate) fn frame_rests(&self) {
        self.frame_since_ms.store(0, Relaxed);
    }

    pub(crate) fn stage_one(&self, runs: bool) {
        self.in_stage_one.store(runs, Relaxed);
    }

    pub(crate) fn is_in_stage_one(&self) -> bool {
        self.in_stage_one.load(Relaxed)
    }

    pub(crate) fn used(&self) {
        self.in_use.store(true, Relaxed);
    }

    /// Whether the first request other than ApiVersions may be in flight.
    pub(crate) fn is_new(&self, now: MonotonicMs) -> bool {
        !self.in_use.load(Relaxed) && now < MonotonicMs(self.last_ms.load(Relaxed)).after(NEW)
    }

    /// Records that the client has just read some bytes and more are pending.
    pub(crate) fn unread(&self, now: MonotonicMs) {
        self.unread_since_ms.store(point(now), Relaxed);
    }

    pub(crate) fn all_read(&self) {
        self.unread_since_ms.store(0, Relaxed);
    }

    /// Records whether completed responses use memory behind an incomplete one.
    pub(crate) fn parks(&self, parks: bool, now: MonotonicMs) {
        if parks {
            let _ = self.parked_since_ms.compare_exchange(0, point(now), Relaxed, Relaxed);
        } else {
            self.parked_since_ms.store(0, Relaxed);
        }
    }

    pub(crate) fn drains(&self, now: MonotonicMs) {
        let _ = self.draining_since_ms.compare_exchange(0, point(now), Relaxed, Relaxed);
    }

    /// When and why the connection times out if nothing happens before. `answers_wait` means that
    /// requests are in flight.
    pub(crate) fn deadline(
        &self,
        idle_max: Option<Duration>,
        answers_wait: bool,
        short: MemoryPressure,
    ) -> Option<(MonotonicMs, Overdue)> {
        let at = |cell: &AtomicU64| Some(cell.load(Relaxed)).filter(|ms| *ms > 0).map(MonotonicMs);
        let drained =
            at(&self.draining_since_ms).map(|since| (since.after(DRAIN), Overdue::Drained));
        let frame = at(&self.frame_since_ms).map(|since| {
            let earned = self.frame_bytes.load(Relaxed) / FRAME_BYTES_PER_MS_MIN;
            let grace = if short.requests { FRAME_GRACE_WHEN_SHORT } else { FRAME_GRACE };
            (since.after(grace + Duration::from_millis(earned)), Overdue::SlowSender)
        });
        let unread_max = match short {
            MemoryPressure { replies_awaited: true, .. } => Some(UNREAD_WHEN_AWAITED),
            MemoryPressure { replies: true, .. } => Some(UNREAD_WHEN_SHORT),
            _ => idle_max,
        };
        let held = [&self.unread_since_ms, &self.parked_since_ms].into_iter().filter_map(at).min();
        let unread =
            held.zip(unread_max).map(|(since, max)| (since.after(max), Overdue::SlowReader));
        let idle = match (unread, answers_wait) {
            (None, false) => at(&self.last_ms).zip(idle_max),
            _ => None,
        }
        .map(|(since, max)| (since.after(max), Overdue::Idle));
        [drained, frame, unread, idle].into_iter().flatten().min_by_key(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDLE: Option<Duration> = Some(Duration::from_secs(600));

    fn deadline(activity: &Activity) -> Option<(u64, Overdue)> {
        activity.deadline(IDLE, false, MemoryPressure::default()).map(|(at, why)| (at.0, why))
    }

    #[test]
    fn an_idle_connection_ends_after_its_last_byte() {
        let activity = Activity::default();
        activity.touch(MonotonicMs(5_000));
        assert_eq!(deadline(&activity), Some((605_000, Overdue::Idle)));
        assert_eq!(
            activity.deadline(IDLE, true, MemoryPressure::default()),
            None,
            "a request is in work"
        );
        assert_eq!(
            activity.deadline(None, false, MemoryPressure::default()),
            None,
            "no limit is set"
        );
    }

    #[test]
    fn a_frame_earns_time_by_its_bytes_but_not_by_starting_again() {
        let activity = Activity::default();
        activity.frame_waits(MonotonicMs(1_000), 1);
        activity.frame_waits(MonotonicMs(20_000), 16_000);
        assert_eq!(deadline(&activity), Some((32_000, Overdue::SlowSender)));
        let short = MemoryPressure { requests: true, ..MemoryPressure::default() };
        let hurried = activity.deadline(IDLE, false, short);
        assert_eq!(hurried, Some((MonotonicMs(7_000), Overdue::SlowSender)));
        activity.frame_rests();
        assert_eq!(deadline(&activity), None);
    }

    #[test]
    fn a_client_that_does_not_read_has_less_time_when_memory_is_short() {
        let activity = Activity::default();
        activity.touch(MonotonicMs(1_000));
        activity.unread(MonotonicMs(1_000));
        assert_eq!(deadline(&activity), Some((601_000, Overdue::SlowReader)));
        let mut short = MemoryPressure { replies: true, ..MemoryPressure::default() };
        let deadline_if = |short| activity.deadline(IDLE, true, short);
        assert_eq!(deadline_if(short), Some((MonotonicMs(11_000), Overdue::SlowReader)));
        short.replies_awaited = true;
        assert_eq!(deadline_if(short), Some((MonotonicMs(2_000), Overdue::SlowReader)));
        activity.all_read();
        assert_eq!(deadline(&activity), Some((601_000, Overdue::Idle)));
        activity.parks(true, MonotonicMs(5_000));
        activity.parks(true, MonotonicMs(6_000));
        assert_eq!(deadline_if(short), Some((MonotonicMs(6_000), Overdue::SlowReader)));
        activity.parks(false, MonotonicMs(6_000));
        assert_eq!(deadline_if(short), None);
    }

    #[test]
    fn a_frame_has_waited_since_the_last_bytes_however_old_the_broker_is() {
        let (activity, wait) = (Activity::default(), Duration::from_micros(70));
        for uptime in [0, u64::from(u32::MAX) - 5, 1 << 50].map(Duration::from_micros) {
            activity.received(uptime);
            assert_eq!(activity.since_received(uptime + wait), wait);
        }
    }

    #[test]
    fn draining_is_short() {
        let activity = Activity::default();
        activity.drains(MonotonicMs(1_000));
        activity.drains(MonotonicMs(4_000));
        assert_eq!(deadline(&activity), Some((6_000, Overdue::Drained)));
    }

    #[test]
    fn a_connection_is_new_until_it_is_used_or_has_waited_long() {
        let (activity, opened) = (Activity::default(), MonotonicMs(5));
        activity.touch(opened);
        assert!(activity.is_new(opened.after(NEW / 2)));
        assert!(!activity.is_new(opened.after(NEW)));
        activity.used();
        assert!(!activity.is_new(opened));
    }
}
