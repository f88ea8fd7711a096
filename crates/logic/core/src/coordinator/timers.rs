//! The deadlines of one state machine, on the monotonic clock.
//!
//! Owned by the machine; its runtime asks for the next deadline and calls back when it has passed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::time::MonotonicMs;

/// The pending deadlines, earliest first; a `Timer` says what one is for.
#[derive(Debug)]
pub struct Timers<Timer> {
    due: BTreeSet<(MonotonicMs, Timer)>,
    deadlines: BTreeMap<Timer, MonotonicMs>,
}

impl<Timer> Default for Timers<Timer> {
    fn default() -> Self {
        Self { due: BTreeSet::new(), deadlines: BTreeMap::new() }
    }
}

impl<Timer: Ord + Clone> Timers<Timer> {
    /// Sets `timer` to fire `delay` after `now`, replacing an earlier setting.
    pub fn schedule(&mut self, timer: Timer, now: MonotonicMs, delay: Duration) {
        let deadline = now.after(delay);
        if let Some(old) = self.deadlines.insert(timer.clone(), deadline) {
            self.due.remove(&(old, timer.clone()));
        }
        self.due.insert((deadline, timer));
    }

    /// Whether `timer` is going to fire.
    pub fn is_set(&self, timer: &Timer) -> bool {
        self.deadlines.contains_key(timer)
    }

    /// Forgets `timer`.
    pub fn cancel(&mut self, timer: &Timer) {
        if let Some((timer, deadline)) = self.deadlines.remove_entry(timer) {
            self.due.remove(&(deadline, timer));
        }
    }

    /// The earliest deadline.
    pub fn next(&self) -> Option<MonotonicMs> {
        self.due.first().map(|(deadline, _)| *deadline)
    }

    /// Takes the earliest timer whose deadline has been reached.
    pub fn pop_due(&mut self, now: MonotonicMs) -> Option<Timer> {
        if self.next()? > now {
            return None;
        }
        let (_, timer) = self.due.pop_first()?;
        self.deadlines.remove(&timer);
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rescheduling_moves_a_deadline() {
        let mut timers = Timers::default();
        timers.schedule("a", MonotonicMs(0), Duration::from_millis(10));
        timers.schedule("b", MonotonicMs(0), Duration::from_millis(20));
        timers.schedule("a", MonotonicMs(0), Duration::from_millis(30));
        assert_eq!(timers.next(), Some(MonotonicMs(20)));
        assert_eq!(timers.pop_due(MonotonicMs(19)), None);
        assert_eq!(timers.pop_due(MonotonicMs(30)), Some("b"));
        assert_eq!(timers.pop_due(MonotonicMs(30)), Some("a"));
        assert_eq!(timers.next(), None);
    }

    #[test]
    fn a_cancelled_timer_never_fires() {
        let mut timers = Timers::default();
        timers.schedule("a", MonotonicMs(0), Duration::ZERO);
        timers.cancel(&"a");
        assert_eq!(timers.pop_due(MonotonicMs(1)), None);
    }
}
