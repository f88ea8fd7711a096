//! Counts repeated events, so that each is logged once a minute.
//!
//! Owned by `audit.rs`. The number of tracked events is limited; further ones share one count.

use std::collections::HashMap;
use std::fmt::Display;
use std::hash::Hash;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;

use crate::log;

/// How long what is the same counts into one line.
pub(super) const WINDOW: Duration = Duration::from_secs(60);

/// Something that a client does.
pub(super) trait Event: Clone + Eq + Hash {
    /// What several of them are called.
    const PLURAL: &'static str;

    /// Writes a line. `again` says how often it was done since the last one.
    fn tell(&self, peer: &dyn Display, again: Option<u64>);
}

/// Events of one kind, by the machine of the client.
#[derive(Debug)]
pub(super) struct Tally<E> {
    places: usize,
    counts: Mutex<Counts<E>>,
}

#[derive(Debug)]
struct Counts<E> {
    seen: HashMap<(IpAddr, E), Seen>,
    /// Events that found no place.
    left_out: u64,
}

#[derive(Debug)]
struct Seen {
    told: MonotonicMs,
    /// How often since then.
    again: u64,
}

/// What was done again, and how often.
type Repeated<E> = Vec<((IpAddr, E), u64)>;

impl<E: Event> Tally<E> {
    /// Remembers so many events that differ.
    pub(super) fn new(places: usize) -> Self {
        let counts = Counts { seen: HashMap::new(), left_out: 0 };
        Self { places, counts: Mutex::new(counts) }
    }

    /// Writes a line about what the client at `peer` does, or counts it where there was one.
    pub(super) fn note(&self, now: MonotonicMs, peer: SocketAddr, event: E) {
        let done = (peer.ip(), event);
        if self.is_news(now, &done) {
            done.1.tell(&peer, None);
        }
    }

    /// Writes a line about each event that was counted, a minute after its last one.
    pub(super) fn sum_up(&self, now: MonotonicMs) {
        let (repeated, left_out) = self.due(now);
        for ((machine, event), again) in repeated {
            event.tell(&machine, Some(again));
        }
        if left_out > 0 {
            let many = E::PLURAL;
            log::warn!(
                target: super::TARGET,
                left_out,
                "there were too many {many} to log each one, so some were left out of the audit log"
            );
        }
    }

    fn is_news(&self, now: MonotonicMs, done: &(IpAddr, E)) -> bool {
        let mut counts = self.counts.lock();
        if let Some(seen) = counts.seen.get_mut(done) {
            seen.again += 1;
            return false;
        }
        if counts.seen.len() >= self.places {
            counts.left_out += 1;
            return false;
        }
        counts.seen.insert(done.clone(), Seen { told: now, again: 0 });
        true
    }

    /// What was repeated, and how often; and how much found no place. What was not is forgotten.
    fn due(&self, now: MonotonicMs) -> (Repeated<E>, u64) {
        let mut counts = self.counts.lock();
        let mut repeated = Vec::new();
        counts.seen.retain(|done, seen| {
            if now.since(seen.told) < WINDOW {
                return true;
            }
            if seen.again > 0 {
                repeated.push((done.clone(), seen.again));
            }
            let goes_on = seen.again > 0;
            *seen = Seen { told: now, again: 0 };
            goes_on
        });
        (repeated, std::mem::take(&mut counts.left_out))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Event for &'static str {
        const PLURAL: &'static str = "tests";

        fn tell(&self, _: &dyn Display, _: Option<u64>) {}
    }

    #[test]
    fn a_repeated_event_is_logged_once_a_minute_and_then_forgotten() {
        let tally = Tally::new(2);
        let by = |machine: u8, event: &'static str| (IpAddr::from([10, 0, 0, machine]), event);
        let at = |seconds: u64| MonotonicMs(seconds * 1_000);
        let is_news = |seconds, machine, event| tally.is_news(at(seconds), &by(machine, event));
        assert!(is_news(0, 1, "a") && is_news(1, 2, "a"));
        assert!(!is_news(2, 1, "a") && !is_news(3, 1, "a"), "it is counted");
        assert!(!is_news(4, 1, "b"), "there is no place");
        assert_eq!(tally.due(at(59)), (vec![], 1));
        assert_eq!(tally.due(at(60)), (vec![(by(1, "a"), 2)], 0));
        assert!(!is_news(61, 1, "a"), "the minute after a sum is one sum");
        assert_eq!(tally.due(at(61)), (vec![], 0));
        assert!(is_news(62, 2, "a"), "it was done once, and is forgotten");
        assert_eq!(tally.due(at(120)), (vec![(by(1, "a"), 1)], 0));
        assert_eq!(tally.due(at(180)), (vec![], 0));
        assert!(is_news(181, 1, "a"));
    }
}
