//! The partitions with a sync deadline: those in `page-cache` mode, whose records are due after
//! `flush.ms`, and those whose sync could not begin.
//!
//! Appends and the flusher add partitions. The flush task sleeps until the first is due, so idle
//! partitions cost nothing. Deadlines are rounded down to a grid. A few partitions are staggered,
//! because a burst of writes delays requests; many are aligned, so that they share one sync of
//! their file system (ADR 19).

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use gofka_node::clock::timer_now;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::sync_policy::LOGS_MIN;

/// A time that far away never comes.
const NEVER: Duration = Duration::from_secs(365 * 24 * 3600);
/// Cells of the grid in the time that a partition waits, and how large they may be.
const CELLS: u32 = 4;
const CELL_MAX: Duration = Duration::from_millis(250);
/// Few partitions have cells of half that size, and choose among the last ones: so many.
const TURNS: u32 = 2 * CELLS;
/// The longest time that these cover.
const TURNS_SPAN_MAX: Duration = CELL_MAX.saturating_mul(CELLS);

/// The list of these partitions, which all partitions share. It keeps partitions and asks nothing
/// of them, so that it need not know what they are.
#[derive(Debug)]
pub(super) struct Unsynced<P> {
    started: Instant,
    /// `log.flush.scheduler.interval.ms`
    look_ms: i64,
    waiting: Mutex<Waiting<P>>,
    /// The first of the times has changed: mostly, to an earlier one.
    earlier: Notify,
}

#[derive(Debug)]
struct Waiting<P> {
    /// By time and a number that tells those of one time apart.
    partitions: BTreeMap<(Instant, u64), Entry<P>>,
    added: u64,
    /// Until then they count as many: a sync that they share empties the list for a moment.
    many_until: Duration,
}

#[derive(Debug)]
struct Entry<P> {
    /// One that is deleted meanwhile is not kept.
    partition: Weak<P>,
    /// When it is due as one of many.
    with_many: Instant,
}

impl<P> Waiting<P> {
    fn next(&self) -> Option<Instant> {
        self.partitions.first_key_value().map(|((next, _), _)| *next)
    }

    /// The first of those `turns` in which the fewest are due.
    fn emptiest(&self, turns: impl Iterator<Item = Instant>) -> Option<Instant> {
        turns.min_by_key(|at| self.partitions.range((*at, 0)..(*at, u64::MAX)).count())
    }

    /// Takes back the turns that were given.
    fn gather(&mut self) {
        let all = std::mem::take(&mut self.partitions).into_iter();
        self.partitions = all.map(|((_, number), it)| ((it.with_many, number), it)).collect();
    }
}

impl<P> Unsynced<P> {
    /// `look_ms` is `log.flush.scheduler.interval.ms`.
    pub(super) fn new(look_ms: i64) -> Self {
        let waiting = Waiting { partitions: BTreeMap::new(), added: 0, many_until: Duration::ZERO };
        Self { started: timer_now(), look_ms, waiting: Mutex::new(waiting), earlier: Notify::new() }
    }

    /// How long records may wait where `flush.ms` is `flush_ms`; `None` where time is no reason to
    /// sync.
    pub(super) fn wait(&self, flush_ms: u64) -> Option<Duration> {
        shorter(flush_ms, self.look_ms)
    }

    /// Adds a partition that is to be synced within `wait`; its own flag keeps it from being added
    /// twice.
    pub(super) fn add(&self, partition: &Arc<P>, wait: Duration) {
        self.add_at(self.uptime(), partition, wait.min(NEVER));
    }

    fn add_at(&self, now: Duration, partition: &Arc<P>, wait: Duration) {
        let with_many = self.started + on_grid(now, wait, cell(wait));
        let mut waiting = self.waiting.lock();
        let next = waiting.next();
        let count = waiting.partitions.len() + 1;
        if count == LOGS_MIN {
            waiting.gather();
        }
        if count >= LOGS_MIN {
            waiting.many_until = now + 2 * TURNS_SPAN_MAX;
        }
        let turns = turns(now, wait).map(|turn| self.started + turn);
        let turn = if now < waiting.many_until { None } else { waiting.emptiest(turns) };
        waiting.added += 1;
        let key = (turn.unwrap_or(with_many), waiting.added);
        waiting.partitions.insert(key, Entry { partition: Arc::downgrade(partition), with_many });
        let has_moved = waiting.next() != next;
        drop(waiting);
        if has_moved {
            self.earlier.notify_one();
        }
    }

    /// The number of the turn that it is now, for partitions that may `wait` so long. `None` where
    /// turns do not cover the wait: who sets a long one wants few syncs.
    pub(super) fn turn(&self, wait: Duration) -> Option<u64> {
        let turn = self.uptime().as_millis() / (wait / TURNS).as_millis().max(1);
        (wait <= TURNS_SPAN_MAX).then_some(turn as u64)
    }

    fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// Hands those that are due at `now` to `sync`; when the next one is.
    pub(super) fn flush_due(&self, now: Instant, sync: impl Fn(&Arc<P>)) -> Option<Instant> {
        let (due, next) = {
            let mut waiting = self.waiting.lock();
            let later = waiting.partitions.split_off(&(now, u64::MAX));
            let due = std::mem::replace(&mut waiting.partitions, later);
            (due, waiting.next())
        };
        for partition in due.into_values().filter_map(|entry| entry.partition.upgrade()) {
            sync(&partition);
        }
        next
    }

    /// Hands all of them to `sync`.
    pub(super) fn flush(&self, sync: impl Fn(&Arc<P>)) {
        self.flush_due(timer_now() + 2 * NEVER, sync);
    }

    /// Waits until adding one has changed when the next is due.
    pub(super) async fn earlier(&self) {
        self.earlier.notified().await;
    }
}

/// The shorter of the age in ms at which records are synced and the pause in ms between two looks
/// for such. As in Kafka, nobody looks again where the pause is not positive; where both never
/// come, the operating system decides.
fn shorter(flush_ms: u64, look_ms: i64) -> Option<Duration> {
    let look = u64::try_from(look_ms).ok().filter(|look| *look > 0);
    let wait = Duration::from_millis(look.unwrap_or(u64::MAX).min(flush_ms));
    Some(wait).filter(|wait| *wait < NEVER)
}

fn cell(wait: Duration) -> Duration {
    (wait / CELLS).min(CELL_MAX)
}

/// The times within `wait` from `now` at which one of few may be synced, the last one first.
fn turns(now: Duration, wait: Duration) -> impl Iterator<Item = Duration> {
    let cell = cell(wait) / 2;
    let turns = (0..TURNS).map(move |turn| on_grid(now, wait.saturating_sub(cell * turn), cell));
    turns.take_while(move |turn| *turn > now)
}

/// The last time on the grid that is within `wait` from `now`.
fn on_grid(now: Duration, wait: Duration, cell: Duration) -> Duration {
    let cell = cell.as_millis().max(1);
    let due = (now + wait).as_millis();
    Duration::from_millis(u64::try_from(due - due % cell).unwrap_or(u64::MAX)).max(now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_synced_by_age_or_look_and_never_where_neither_asks_for_it() {
        let cases = [
            (1_000, i64::MAX, Some(1_000)),
            (1_000, 200, Some(200)),
            (0, i64::MAX, Some(0)),
            (u64::MAX, 500, Some(500)),
            (u64::MAX, 0, None),
            (u64::MAX, -1, None),
            (700, 0, Some(700)),
        ];
        for (age, look, expected) in cases {
            assert_eq!(shorter(age, look), expected.map(Duration::from_millis), "{age} {look}");
        }
    }

    #[test]
    fn times_on_the_grid_are_within_the_wait_and_shared() {
        let ms = Duration::from_millis;
        let on_grid = |now, wait| on_grid(now, wait, cell(wait));
        let mut times = Vec::new();
        for now in 0..1000 {
            let due = on_grid(ms(now), ms(1000));
            assert!(due <= ms(now + 1000) && due > ms(now + 750));
            times.push(due);
        }
        times.dedup();
        assert!(times.len() <= 5, "{times:?}");
        assert_eq!(on_grid(ms(77), ms(0)), ms(77));
        assert_eq!(on_grid(ms(77), ms(3)), ms(80));
        let late = on_grid(ms(77), NEVER);
        assert!(late <= ms(77) + NEVER && late + ms(250) > NEVER);
    }

    /// How many are synced at once, in the fifth `wait` of partitions that are always written.
    fn synced_at_once(partitions: usize, wait: Duration) -> Vec<usize> {
        let unsynced = Unsynced::new(i64::MAX);
        let all: Vec<_> = (0..partitions).map(|_| Arc::new(Mutex::new(None))).collect();
        let mut counts = Vec::new();
        for now in (0..5 * wait.as_millis() as u64).map(Duration::from_millis) {
            unsynced.flush_due(unsynced.started + now, |since: &Arc<Mutex<Option<Duration>>>| {
                assert!(now <= since.lock().take().unwrap() + wait);
            });
            let synced: Vec<_> = all.iter().filter(|since| since.lock().is_none()).collect();
            for since in &synced {
                *since.lock() = Some(now);
                unsynced.add_at(now, since, wait);
            }
            counts.extend(Some(synced.len()).filter(|count| *count > 0 && now >= 4 * wait));
        }
        counts
    }

    #[test]
    fn few_partitions_take_turns_and_are_synced_no_more_often_for_it() {
        for wait in [80, 400, 1000].map(Duration::from_millis) {
            assert_eq!(synced_at_once(1, wait), [1], "{wait:?}");
            assert_eq!(synced_at_once(6, wait), [1; 6], "{wait:?}");
            assert_eq!(synced_at_once(56, wait), [7; 8], "{wait:?}");
        }
    }

    #[test]
    fn a_long_wait_is_shortened_by_a_second_at_most() {
        let (now, wait) = (Duration::from_millis(77), Duration::from_secs(600));
        let turns: Vec<_> = turns(now, wait).map(|turn| turn.as_millis()).collect();
        assert_eq!((turns.len(), turns[0], turns[7]), (8, 600_000, 599_125));
    }

    #[test]
    fn many_partitions_share_one_sync() {
        for partitions in [LOGS_MIN, 100, 500] {
            assert_eq!(synced_at_once(partitions, Duration::from_secs(1)), [partitions]);
        }
    }

    #[test]
    fn a_wait_that_has_no_room_for_turns_is_kept() {
        for wait in (1..20).map(Duration::from_millis) {
            assert!(synced_at_once(10, wait).iter().sum::<usize>() >= 10, "{wait:?}");
        }
    }
}
