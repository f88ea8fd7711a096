//! Keeps what one broker reads from a source within `--rate`. Its fetchers share the rate with
//! `gofka mirror verify`.
//!
//! The size of a response is known only when it has arrived, so a reader pauses afterwards. Idle
//! time earns no credit, and each reader is ahead of the rate by one response at most.

use std::time::Duration;

use tokio::time::Instant;

#[derive(Debug, Default)]
pub(super) struct Pacer {
    /// When the rate has caught up with all responses so far.
    busy_until: Option<Instant>,
    /// When `gofka mirror verify` may read its next page.
    next_page_at: Option<Instant>,
}

impl Pacer {
    /// Counts the response to a request that was `sent` then. Returns when its reader may continue.
    pub(super) fn count(&mut self, bytes: usize, rate: Option<u64>, sent: Instant) -> Instant {
        let Some(rate) = rate.filter(|_| bytes > 0) else { return sent };
        let start = self.busy_until.map_or(sent, |until| until.max(sent));
        let end = start + Duration::from_secs_f64(bytes as f64 / rate.max(1) as f64);
        self.busy_until = Some(end);
        end
    }

    /// Counts a page of `gofka mirror verify`, which pauses in its next request.
    pub(super) fn count_page(&mut self, bytes: usize, rate: Option<u64>, sent: Instant) {
        let end = self.count(bytes, rate, sent);
        self.next_page_at = self.next_page_at.max(Some(end));
    }

    pub(super) fn pause_before_page(&self, now: Instant) -> Duration {
        self.next_page_at.map_or(Duration::ZERO, |time| time.saturating_duration_since(now))
    }
}

#[cfg(test)]
mod tests {
    use gofka_node::clock::timer_now;

    use super::*;

    const RATE: Option<u64> = Some(1000);
    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_reader_gets_exactly_the_rate_from_its_first_request() {
        let mut pacer = Pacer::default();
        let start = timer_now();
        let mut now = start;
        for _ in 0..8 {
            now = pacer.count(250, RATE, now);
        }
        assert_eq!(now - start, 2 * SECOND);
    }

    #[test]
    fn idle_time_earns_no_credit() {
        for idle in [SECOND / 2, 60 * SECOND] {
            let mut pacer = Pacer::default();
            let now = pacer.count(125, RATE, timer_now()) + idle;
            assert_eq!(pacer.count(1000, RATE, now), now + SECOND);
        }
    }

    #[test]
    fn fetchers_and_pages_take_turns() {
        let mut pacer = Pacer::default();
        let now = timer_now();
        assert_eq!(pacer.count(1000, RATE, now), now + SECOND);
        pacer.count_page(1000, RATE, now);
        assert_eq!(pacer.count(1000, RATE, now + SECOND), now + 3 * SECOND);
        assert_eq!(pacer.pause_before_page(now + SECOND), SECOND);
        assert_eq!(pacer.pause_before_page(now + 2 * SECOND), Duration::ZERO);
    }

    #[test]
    fn there_is_no_pause_without_a_rate_or_without_records() {
        let mut pacer = Pacer::default();
        let now = timer_now();
        assert_eq!(pacer.count(1 << 30, None, now), now);
        pacer.count(1 << 30, RATE, now);
        assert_eq!(pacer.count(0, RATE, now), now);
    }
}
