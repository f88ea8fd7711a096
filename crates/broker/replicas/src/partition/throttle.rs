//! How fast the cleaner may go (`log.cleaner.io.max.bytes.per.second`).
//!
//! Used by the cleaner's one thread, and for the pauses of the background check. Waits on a
//! condition, so that a stop need not wait for it.

use std::time::Duration;

use gofka_core::rate::Rate;
use gofka_core::time::MonotonicMs;
use parking_lot::{Condvar, Mutex};

/// What was let through.
#[derive(Debug, Default)]
pub(super) struct Throttle {
    state: Mutex<State>,
    stopped: Condvar,
}

#[derive(Debug, Default)]
struct State {
    rate: Rate,
    stop: bool,
}

impl Throttle {
    /// How often a wait looks whether it is still wanted.
    const SLICE: Duration = Duration::from_millis(100);

    /// Lets `bytes` through once their time has come; false when they are not wanted any more, or
    /// all waiting is over.
    pub(super) fn pass(
        &self,
        bytes: u64,
        per_second: f64,
        now: impl Fn() -> MonotonicMs,
        wanted: &dyn Fn() -> bool,
    ) -> bool {
        let mut state = self.state.lock();
        if state.stop {
            return false;
        }
        let mut wait = state.rate.pass(bytes, per_second, now());
        while !wait.is_zero() && !state.stop && wanted() {
            let slice = wait.min(Self::SLICE);
            self.stopped.wait_for(&mut state, slice);
            wait -= slice;
        }
        let passed = wait.is_zero() && !state.stop;
        if !passed {
            // The next log does not wait for what was not read.
            state.rate.take_back(bytes);
        }
        passed
    }

    /// Waits for `time`, whatever the rate is; false when all waiting is over.
    pub(super) fn pause(&self, time: Duration) -> bool {
        let mut state = self.state.lock();
        self.stopped.wait_while_for(&mut state, |state| !state.stop, time);
        !state.stop
    }

    /// Lets nothing through any more.
    pub(super) fn stop(&self) {
        self.state.lock().stop = true;
        self.stopped.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_limit_never_waits_and_a_stop_ends_the_waiting() {
        let throttle = Throttle::default();
        assert!(throttle.pass(1 << 40, f64::MAX, || MonotonicMs(0), &|| true));
        std::thread::scope(|scope| {
            let waiting = scope.spawn(|| throttle.pass(1 << 40, 1.0, || MonotonicMs(0), &|| true));
            throttle.stop();
            assert!(!waiting.join().unwrap());
        });
    }

    #[test]
    fn a_wait_that_is_not_wanted_any_more_ends_and_costs_nothing() {
        let throttle = Throttle::default();
        let looks = std::cell::Cell::new(0);
        let wanted = || {
            looks.set(looks.get() + 1);
            looks.get() < 3
        };
        assert!(!throttle.pass(1 << 40, 1.0, || MonotonicMs(0), &wanted));
        assert_eq!(looks.get(), 3);
        assert!(throttle.state.lock().rate.pass(0, 1.0, MonotonicMs(0)).is_zero());
    }
}
