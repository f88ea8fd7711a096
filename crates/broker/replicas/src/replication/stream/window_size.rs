//! Sizes the window of a replication stream or a paced fetch by the time of its frames (ADR 46).
//!
//! Bytes beyond what the link carries wait in its queue, where they delay heartbeats and the
//! records of other partitions. So the window shrinks if its bytes take a `period` more than the
//! shortest round trip, and doubles if they take less than a quarter of that. It keeps its size
//! while the stream is idle.

use std::ops::RangeInclusive;
use std::time::Duration;

use tokio::time::Instant;

/// The size at the start, and the least one of a stream. With less, other traffic could starve it.
pub(super) const WINDOW_BYTES_MIN: u64 = 64 << 10;
const PIECES_PER_WINDOW: u64 = 4;

/// Times one frame in each round trip.
#[derive(Debug)]
pub struct WindowSize {
    period: Duration,
    bytes: u64,
    limits: RangeInclusive<u64>,
    round_trip_min: Duration,
    timed: Option<TimedFrame>,
}

#[derive(Debug)]
struct TimedFrame {
    sent_at: Instant,
    /// All bytes that the stream has sent, up to the end of this frame.
    total: u64,
    /// Those of them that were not confirmed then.
    in_flight: u64,
}

impl WindowSize {
    pub fn new(period: Duration, limits: RangeInclusive<u64>) -> Self {
        let bytes = WINDOW_BYTES_MIN.min(*limits.end());
        Self { period, bytes, limits, round_trip_min: Duration::MAX, timed: None }
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The size of a piece. A batch of up to two pieces may exceed the window.
    pub fn piece_bytes(&self) -> u64 {
        self.bytes.div_ceil(PIECES_PER_WINDOW)
    }

    /// Notes a frame, after which `in_flight` of `total` bytes are not confirmed.
    pub fn sent(&mut self, now: Instant, total: u64, in_flight: u64) {
        // The time of a frame says little about the link unless much is in flight.
        let enough = self.piece_bytes();
        let is_better = |timed: &TimedFrame| {
            timed.in_flight < enough && enough <= in_flight && self.round_trip_min < Duration::MAX
        };

        if self.timed.as_ref().is_none_or(is_better) {
            self.timed = Some(TimedFrame { sent_at: now, total, in_flight });
        }
    }

    /// Whether a frame has been in the link's queue for longer than it should.
    pub(super) fn is_late(&self, now: Instant) -> bool {
        let limit = self.round_trip_min.saturating_add(self.period);
        self.timed.as_ref().is_some_and(|frame| now.duration_since(frame.sent_at) > limit)
    }

    /// Notes that the follower has confirmed `total` bytes.
    pub fn received(&mut self, now: Instant, total: u64) {
        let Some(frame) = self.timed.take_if(|frame| frame.total <= total) else { return };
        let took = now.duration_since(frame.sent_at);
        self.round_trip_min = self.round_trip_min.min(took);
        if frame.in_flight < self.piece_bytes().min(WINDOW_BYTES_MIN) {
            return;
        }

        let queued = took.saturating_sub(self.round_trip_min);
        let share = frame.in_flight as f64 / self.bytes as f64;
        if queued > self.period {
            let fitting = (self.round_trip_min + self.period).div_duration_f64(took);
            let bytes = (frame.in_flight as f64 * fitting) as u64;
            self.bytes = bytes.max(*self.limits.start()).min(self.bytes);
        } else if frame.in_flight >= self.piece_bytes() && queued < self.period.mul_f64(share) / 4 {
            self.bytes = self.bytes.saturating_mul(2).min(*self.limits.end());
        }
    }
}

#[cfg(test)]
mod tests {
    use gofka_node::clock::timer_now;

    use super::*;

    const MB: u64 = 1_000_000;

    struct Link {
        size: WindowSize,
        now: Instant,
        total: u64,
    }

    impl Link {
        fn new() -> Self {
            let size = WindowSize::new(Duration::from_millis(100), WINDOW_BYTES_MIN..=10 * MB);
            Self { size, now: timer_now(), total: 0 }
        }

        fn carry(&mut self, bytes: u64, took_ms: u64) {
            self.total += bytes;
            self.size.sent(self.now, self.total, bytes);

            self.now += Duration::from_millis(took_ms);
            self.size.received(self.now, self.total);
        }

        /// The size after ten full windows.
        fn fill(&mut self, bytes_per_ms: u64, round_trip_ms: u64) -> u64 {
            for _ in 0..10 {
                let bytes = self.size.bytes();
                self.carry(bytes, round_trip_ms + bytes / bytes_per_ms);
            }
            self.size.bytes()
        }
    }

    #[tokio::test]
    async fn the_window_follows_the_rate_of_the_link() {
        let mut link = Link::new();
        link.carry(100, 1);

        assert_eq!(link.fill(1_000, 1), WINDOW_BYTES_MIN);
        assert_eq!(link.fill(10_000, 1), 4 * WINDOW_BYTES_MIN);
        assert_eq!(link.fill(1_000_000, 1), 10 * MB);
        assert_eq!(link.fill(1_000, 1) / 10_000, 10);
        assert_eq!(link.fill(100, 1), WINDOW_BYTES_MIN);
    }

    #[tokio::test]
    async fn a_long_round_trip_is_no_queue() {
        assert_eq!(Link::new().fill(1_000_000, 300), 10 * MB);
    }

    #[tokio::test]
    async fn a_frame_is_late_after_the_round_trip_and_a_period() {
        let mut link = Link::new();
        link.carry(100, 300);
        assert!(!link.size.is_late(link.now + Duration::from_secs(9)));

        link.size.sent(link.now, link.total + 100, 100);
        let after = |ms| link.size.is_late(link.now + Duration::from_millis(ms));
        assert_eq!([after(400), after(401)], [false, true]);
    }

    #[tokio::test]
    async fn small_frames_change_nothing() {
        let mut link = Link::new();
        link.carry(100, 1);
        assert_eq!(link.size.bytes(), WINDOW_BYTES_MIN);

        link.fill(1_000_000, 1);
        link.carry(100, 5_000);
        assert_eq!(link.size.bytes(), 10 * MB);
    }
}
