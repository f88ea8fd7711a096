//! The usage of each client, kept until it has been idle for an hour.
//!
//! Clients choose their ids, so there may be any number of them. Above a limit, the sensors that
//! were idle for longest are evicted.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::time::Duration;

use crate::time::MonotonicMs;

/// How long an unused sensor is kept.
const UNUSED_MAX: Duration = Duration::from_secs(3600);
/// How often unused sensors are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(600);
/// The most that there are.
const SENSORS_MAX: usize = 100_000;

/// A sensor for each client, or for each group of clients that share a quota.
#[derive(Debug, Default)]
pub(super) struct Sensors<S> {
    /// By the hash of their names, which may be long.
    all: HashMap<u64, Sensor<S>>,
    hasher: RandomState,
    swept: MonotonicMs,
}

#[derive(Debug)]
struct Sensor<S> {
    state: S,
    used: MonotonicMs,
}

impl<S: Default> Sensors<S> {
    /// The sensor of `name`, created at its first use.
    pub(super) fn of(&mut self, name: impl Hash, now: MonotonicMs) -> &mut S {
        if now.since(self.swept) >= SWEEP_INTERVAL {
            self.swept = now;
            self.all.retain(|_, sensor| now.since(sensor.used) < UNUSED_MAX);
        }
        let key = self.hasher.hash_one(name);
        if self.all.len() >= SENSORS_MAX && !self.all.contains_key(&key) {
            self.drop_older_half();
        }
        let new = || Sensor { state: S::default(), used: now };
        let sensor = self.all.entry(key).or_insert_with(new);
        sensor.used = now;
        &mut sensor.state
    }

    fn drop_older_half(&mut self) {
        let mut used: Vec<MonotonicMs> = self.all.values().map(|sensor| sensor.used).collect();
        let middle = used.len() / 2;
        let (_, median, _) = used.select_nth_unstable(middle);
        let median = *median;
        self.all.retain(|_, sensor| sensor.used > median);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unused_sensor_is_removed_after_an_hour() {
        let mut sensors = Sensors::<u8>::default();
        let minutes = |count: u64| MonotonicMs(count * 60_000);
        *sensors.of("ann", minutes(0)) = 7;
        *sensors.of("ben", minutes(0)) = 8;
        assert_eq!(*sensors.of("ann", minutes(59)), 7);
        assert_eq!(*sensors.of("ann", minutes(70)), 7);
        assert_eq!(sensors.all.len(), 1);
        assert_eq!(*sensors.of("ben", minutes(70)), 0);
    }

    #[test]
    fn there_are_never_too_many() {
        let mut sensors = Sensors::<u8>::default();
        for client in 0..SENSORS_MAX as u64 + 10 {
            *sensors.of(client, MonotonicMs(client)) = 1;
        }
        assert!(sensors.all.len() <= SENSORS_MAX / 2 + 10);
        let last = SENSORS_MAX as u64 + 9;
        assert_eq!(*sensors.of(last, MonotonicMs(last)), 1);
    }
}
