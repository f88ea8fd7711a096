//! Notices that the appends of one Produce request take long.

use std::time::Duration;

use gofka_node::clock::{Clock, Stopwatch};

/// After this time, a request defers its other batches, because its thread has other tasks. Batches
/// take long if they have to be decompressed, or if their files have to be opened.
const INLINE_TIME_MAX: Duration = Duration::from_millis(2);
/// The clock is read once for this many batches.
const BATCHES_PER_CHECK: usize = 16;

/// Times a request from its first check on, so a request with few batches reads no clock.
pub(super) struct Pace {
    clock: Clock,
    batches: usize,
    began: Option<Stopwatch>,
    is_slow: bool,
}

impl Pace {
    pub(super) const fn new(clock: Clock) -> Self {
        Self { clock, batches: 0, began: None, is_slow: false }
    }

    /// Counts a batch, and returns whether the request has taken too long for it.
    pub(super) fn is_slow(&mut self) -> bool {
        self.batches += 1;

        if self.batches.is_multiple_of(BATCHES_PER_CHECK) {
            self.check(self.clock.stopwatch());
        }
        self.is_slow
    }

    fn check(&mut self, now: Stopwatch) {
        let began = *self.began.get_or_insert(now);
        self.is_slow = now.since(began) > INLINE_TIME_MAX;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_request_defers_all_batches_from_its_next_check_on() {
        let clock = Clock::start();
        let mut pace = Pace::new(clock);
        pace.check(clock.stopwatch().earlier_by(2 * INLINE_TIME_MAX));

        let inline = (0..5 * BATCHES_PER_CHECK).filter(|_| !pace.is_slow()).count();
        assert_eq!(inline, BATCHES_PER_CHECK - 1);
    }

    #[test]
    fn a_quick_request_defers_nothing() {
        let clock = Clock::start();
        let mut pace = Pace::new(clock);
        let now = clock.stopwatch();

        pace.check(now.earlier_by(INLINE_TIME_MAX / 2));
        pace.check(now);
        assert!(!pace.is_slow());
    }
}
