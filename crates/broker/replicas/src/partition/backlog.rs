//! Holds producers back while too many bytes wait for followers or for a disk (ADR 46).
//!
//! Partitions that wait for the same followers and the same disk share a [`Backlog`]. It accepts as
//! many uncommitted bytes as it commits within `produce.backlog.max.ms`. An append only counts its
//! bytes. When that allowance is used up, the first waiting request measures the partitions again.

use std::collections::{HashMap, VecDeque};
use std::fmt::Debug;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use gofka_core::ids::{NodeId, Offset};
use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use gofka_node::metrics::Resource;
use gofka_node::transport::{FairQueue, Turn, Usage};
use parking_lot::Mutex;

use super::allowance::{Allowance, Rate, Shares};

/// What an idle leader accepts before it has committed anything.
const WINDOW_BYTES_MIN: i64 = 128 << 10;
/// Followers that take this many bytes within [`STEP_TIME_MAX`] are busy, and not broken.
const STEP_BYTES: i64 = 512 << 10;
const STEP_TIME_MAX: Duration = Duration::from_secs(4);
const FIRST_PAUSE: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(16);
/// The pause after a measurement is a millisecond for this many partitions.
const PARTITIONS_PER_MS: usize = 200;
const SAMPLES_PER_PERIOD: u32 = 10;

/// What a backlog has to know of a partition. Neither method takes a lock.
pub(super) trait Member: Debug + Send + Sync {
    /// Zero unless waiting can help.
    fn uncommitted_bytes(&self) -> i64;

    /// Whether the first uncommitted record waits for a sync, and not only for followers.
    fn waits_for_disk(&self) -> bool;
}

/// The backlogs of this broker.
#[derive(Debug)]
pub(super) struct Backlogs {
    /// `produce.backlog.max.ms`. With zero, no producer ever waits.
    period: Duration,
    clock: Clock,
    all: Mutex<HashMap<Awaited, Weak<Backlog>>>,
}

/// What the records of a partition wait for.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct Awaited {
    /// Sorted.
    pub(super) isr: Vec<NodeId>,
    /// The log directory, if records are synced before they are committed.
    pub(super) dir: Option<usize>,
}

/// The uncommitted bytes of the partitions that wait for the same things.
#[derive(Debug)]
pub struct Backlog {
    clock: Clock,
    /// The bytes of all counted appends.
    appended: AtomicI64,
    /// The value of `appended` from which producers wait.
    limit: AtomicI64,
    /// The value of `appended` from which they do not pass the requests in `queue`.
    half_limit: AtomicI64,
    /// The bytes of all pieces of large batches that streams have sent.
    piece_bytes: AtomicI64,
    /// Until then, producers wait although the backlog moves.
    busy_until_ms: AtomicU64,
    queued: AtomicUsize,
    queue: FairQueue,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    /// The partitions that may have uncommitted bytes.
    listed: Vec<Weak<Membership>>,
    window: Window,
    /// The window's size at the last measurement.
    rate: Rate,
    shares: Shares,
    progress: Progress,
    next_measurement: MonotonicMs,
    bottleneck: Resource,
}

/// Links a partition to its backlog, until its ISR or its settings change.
#[derive(Debug)]
pub(super) struct Membership {
    backlog: Arc<Backlog>,
    partition: Weak<dyn Member>,
    is_listed: AtomicBool,
    /// A high watermark, and when it was first seen.
    last_commit: Mutex<(Offset, MonotonicMs)>,
}

/// Counts a request as queued until it is dropped.
struct Queued<'a>(&'a AtomicUsize);

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Backlogs {
    pub(super) fn new(period: Duration, clock: Clock) -> Self {
        Self { period, clock, all: Mutex::default() }
    }

    pub(super) fn is_enabled(&self) -> bool {
        !self.period.is_zero()
    }

    /// Whether producers wait for any backlog that moves.
    pub(super) fn is_any_busy(&self, now: MonotonicMs) -> bool {
        self.all.lock().values().filter_map(Weak::upgrade).any(|backlog| backlog.is_busy(now))
    }

    pub(super) fn join(&self, awaited: Awaited, partition: Weak<dyn Member>) -> Arc<Membership> {
        Arc::new(Membership {
            backlog: self.find_or_create(awaited),
            partition,
            is_listed: AtomicBool::new(false),
            last_commit: Mutex::new((Offset::NONE, MonotonicMs(0))),
        })
    }

    fn find_or_create(&self, awaited: Awaited) -> Arc<Backlog> {
        let mut all = self.all.lock();
        if let Some(backlog) = all.get(&awaited).and_then(Weak::upgrade) {
            return backlog;
        }

        let backlog = Arc::new(Backlog::new(self.period, self.clock));
        all.retain(|_, other| other.strong_count() > 0);
        all.insert(awaited, Arc::downgrade(&backlog));
        backlog
    }
}

impl Membership {
    /// The backlog, if the next batch has to wait for it.
    pub(super) fn full_backlog(&self) -> Option<&Arc<Backlog>> {
        self.backlog.is_full().then_some(&self.backlog)
    }

    /// Whether producers wait although the backlog moves.
    pub(super) fn is_busy(&self, now: MonotonicMs) -> bool {
        self.backlog.is_busy(now)
    }

    /// For how long these calls have seen `high_watermark`.
    pub(super) fn unchanged_for(&self, high_watermark: Offset, now: MonotonicMs) -> Duration {
        let mut last_commit = self.last_commit.lock();
        if last_commit.0 != high_watermark {
            *last_commit = (high_watermark, now);
        }
        now.since(last_commit.1)
    }

    pub(super) fn add(self: &Arc<Self>, bytes: u64) {
        self.backlog.appended.fetch_add(bytes.cast_signed(), Ordering::Relaxed);

        if !self.is_listed.load(Ordering::SeqCst) && !self.is_listed.swap(true, Ordering::SeqCst) {
            self.backlog.state.lock().listed.push(Arc::downgrade(self));
        }
    }

    /// Has `bytes` count for the partition's `new` membership instead.
    pub(super) fn move_to(&self, new: &Arc<Self>, bytes: i64) {
        self.backlog.appended.fetch_sub(bytes, Ordering::Relaxed);
        new.add(bytes.cast_unsigned());
    }

    /// Counts a piece of a batch as progress, because the whole batch can take many seconds.
    pub(super) fn note_piece(&self, bytes: usize) {
        self.backlog.piece_bytes.fetch_add(bytes as i64, Ordering::Relaxed);
        self.backlog.measure();
    }

    /// The bytes of all pieces that were sent for its backlog.
    pub(super) fn piece_bytes(&self) -> i64 {
        self.backlog.piece_bytes.load(Ordering::Relaxed)
    }

    /// Returns false if an append has come just now, and has found the partition still listed.
    fn unlist(&self, partition: &dyn Member) -> bool {
        self.is_listed.store(false, Ordering::SeqCst);
        partition.uncommitted_bytes() == 0 || self.is_listed.swap(true, Ordering::SeqCst)
    }
}

impl Backlog {
    fn new(period: Duration, clock: Clock) -> Self {
        let state = State {
            listed: Vec::new(),
            window: Window::new(period, clock.monotonic()),
            rate: Rate { bytes: WINDOW_BYTES_MIN, period },
            shares: Shares::default(),
            progress: Progress::default(),
            next_measurement: MonotonicMs(0),
            bottleneck: Resource::Replication,
        };
        Self {
            clock,
            appended: AtomicI64::new(0),
            limit: AtomicI64::new(WINDOW_BYTES_MIN),
            half_limit: AtomicI64::new(WINDOW_BYTES_MIN / 2),
            piece_bytes: AtomicI64::new(0),
            busy_until_ms: AtomicU64::new(0),
            queued: AtomicUsize::new(0),
            queue: FairQueue::new(1),
            state: Mutex::new(state),
        }
    }

    /// What the partitions were waiting for at the last measurement.
    pub fn bottleneck(&self) -> Resource {
        self.state.lock().bottleneck
    }

    /// Whether a batch of `bytes` may be appended without waiting, by its connection's `allowance`.
    pub fn lets_pass(&self, allowance: &Allowance, bytes: usize) -> bool {
        // Otherwise the backlog would stay full for as long as all batches pass.
        self.measure();
        let now = self.clock.monotonic();

        let State { shares, rate, .. } = &mut *self.state.lock();
        let excess = self.appended.load(Ordering::Relaxed) - self.limit.load(Ordering::Relaxed);
        shares.take(allowance, bytes, (*rate, excess), now)
    }

    /// Counts a batch that has waited against its connection's `allowance`.
    pub fn charge(&self, allowance: &Allowance, bytes: usize) {
        let mut state = self.state.lock();
        state.shares.note_turn(bytes);

        allowance.charge(bytes, state.rate, self.clock.monotonic());
    }

    /// Waits until a batch of `bytes` may be appended. The caller keeps the turn until it has done
    /// that, so that the next request sees these bytes.
    pub async fn wait(&self, usage: &Usage, bytes: usize) -> Turn<'_> {
        self.queued.fetch_add(1, Ordering::Relaxed);
        let _queued = Queued(&self.queued);
        let turn = self.queue.take_turn(usage, bytes).await;

        let mut pause = FIRST_PAUSE;
        loop {
            self.measure();
            if self.appended.load(Ordering::Relaxed) < self.limit.load(Ordering::Relaxed) {
                return turn;
            }

            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }

    fn is_busy(&self, now: MonotonicMs) -> bool {
        now.0 < self.busy_until_ms.load(Ordering::Relaxed)
    }

    /// With much room, requests pass the queue. Otherwise it would never empty on a busy broker.
    fn is_full(&self) -> bool {
        let has_queue = self.queued.load(Ordering::Relaxed) > 0;
        let limit = if has_queue { &self.half_limit } else { &self.limit };
        self.appended.load(Ordering::Relaxed) >= limit.load(Ordering::Relaxed)
    }

    /// Updates the limit, unless that was just done.
    fn measure(&self) {
        let now = self.clock.monotonic();
        let mut state = self.state.lock();
        if now < state.next_measurement {
            return;
        }

        let appended = self.appended.load(Ordering::Relaxed);
        let mut for_disk = 0;
        let mut for_followers = 0;
        state.listed.retain(|membership| {
            let Some(membership) = membership.upgrade() else { return false };
            let Some(partition) = membership.partition.upgrade() else { return false };

            let bytes = partition.uncommitted_bytes();
            if partition.waits_for_disk() {
                for_disk += bytes;
            } else {
                for_followers += bytes;
            }
            bytes > 0 || !membership.unlist(&*partition)
        });

        let committed = appended - for_disk - for_followers;
        let window = state.window.bytes(Sample { at: now, appended, committed });
        state.rate.bytes = window;
        self.limit.store(committed + window, Ordering::Relaxed);
        self.half_limit.store(committed + window / 2, Ordering::Relaxed);
        if appended >= committed + window {
            let moved = committed + self.piece_bytes.load(Ordering::Relaxed);
            let busy_until = state.progress.note_wait(moved, now);
            self.busy_until_ms.store(busy_until.0, Ordering::Relaxed);
        } else if self.queued.load(Ordering::Relaxed) == 0 {
            state.shares = Shares::default();
        }

        if for_disk != for_followers {
            state.bottleneck =
                if for_disk > for_followers { Resource::Disk } else { Resource::Replication };
        }
        state.next_measurement.0 = now.0 + (state.listed.len() / PARTITIONS_PER_MS) as u64;
    }
}

/// Tells a backlog that moves from one that is stuck, while producers wait.
#[derive(Debug, Default)]
struct Progress {
    last_wait: Option<MonotonicMs>,
    /// A total of committed bytes and pieces, and when it was reached.
    step: (i64, MonotonicMs),
}

impl Progress {
    /// Notes that a producer waits. Returns until when the backlog counts as moving.
    fn note_wait(&mut self, moved: i64, now: MonotonicMs) -> MonotonicMs {
        let is_first = self.last_wait.replace(now).is_none_or(|at| now.since(at) > STEP_TIME_MAX);
        if is_first || moved >= self.step.0 + STEP_BYTES {
            self.step = (moved, now);
        }

        self.step.1.after(STEP_TIME_MAX)
    }
}

/// How many bytes may be uncommitted: those that are committed in one `period`.
///
/// The rate is measured over that period, or over the time that the newest committed bytes have
/// taken, if that is longer. Followers and disks commit in bursts. A burst that counted in full
/// would allow a larger one each time, until the link drops packets.
#[derive(Debug)]
struct Window {
    period: Duration,
    /// In order. The measurement begins at the first.
    samples: VecDeque<Sample>,
}

/// The totals of a backlog at one moment.
#[derive(Clone, Copy, Debug)]
struct Sample {
    at: MonotonicMs,
    appended: i64,
    committed: i64,
}

impl Window {
    fn new(period: Duration, at: MonotonicMs) -> Self {
        Self { period, samples: VecDeque::from([Sample { at, appended: 0, committed: 0 }]) }
    }

    fn bytes(&mut self, now: Sample) -> i64 {
        let is_new = self.samples.back().is_none_or(|last| {
            (last.appended, last.committed) != (now.appended, now.committed)
                && now.at.since(last.at) >= self.period / SAMPLES_PER_PERIOD
        });
        if is_new {
            self.samples.push_back(now);
        }

        while self.samples.get(1).is_some_and(|next| {
            now.at.since(next.at) >= self.period && next.appended < now.committed
        }) {
            self.samples.pop_front();
        }

        // The first sample can be from before an idle time, so the second one counts too.
        let mut window = WINDOW_BYTES_MIN;
        for before in self.samples.iter().take(2) {
            let share = self.period.div_duration_f64(now.at.since(before.at).max(self.period));
            window = window.max(((now.committed - before.committed) as f64 * share) as i64);
        }
        window
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: i64 = 1_000_000;

    #[test]
    fn the_window_is_what_was_committed_in_the_last_period() {
        let mut window = Window::new(Duration::from_secs(1), MonotonicMs(0));
        let mut bytes = |total, now| {
            let total = total * MB;
            window.bytes(Sample { at: MonotonicMs(now), appended: total, committed: total })
        };

        assert_eq!(bytes(0, 0), WINDOW_BYTES_MIN);
        assert_eq!(bytes(5, 500), 5 * MB);
        assert_eq!(bytes(10, 1_000), 10 * MB);
        assert_eq!(bytes(14, 3_000), 2 * MB);
        assert_eq!(bytes(15, 60_000), WINDOW_BYTES_MIN);
        assert_eq!(bytes(35, 60_010), 20 * MB);
    }

    /// The last burst, if each is appended in batches of 60 kB and committed as a whole.
    fn settled_burst(bytes_per_ms: i64, round_trip_ms: u64) -> i64 {
        let mut window = Window::new(Duration::from_millis(200), MonotonicMs(0));
        let mut sample = Sample { at: MonotonicMs(60_000), appended: 0, committed: 0 };

        let mut burst = 0;
        for _ in 0..100 {
            sample.committed = sample.appended;
            burst = (window.bytes(sample) / 60_000 + 1) * 60_000;
            sample.appended += burst;

            for _ in 0..round_trip_ms + (burst / bytes_per_ms) as u64 {
                window.bytes(sample);
                sample.at.0 += 1;
            }
        }
        burst
    }

    #[test]
    fn bursts_grow_only_until_they_take_a_period() {
        assert_eq!(settled_burst(600, 1), 180_000);
        assert!((150 * 10_000..=250 * 10_000).contains(&settled_burst(10_000, 1)));
        assert!((80 * 100_000..=150 * 100_000).contains(&settled_burst(100_000, 100)));
    }

    #[test]
    fn a_backlog_counts_as_moving_only_while_enough_is_committed() {
        let mut progress = Progress::default();
        let mut moves_until = |committed, now| progress.note_wait(committed, MonotonicMs(now)).0;

        assert_eq!(moves_until(0, 1_000), 5_000);
        assert_eq!(moves_until(MB, 3_000), 7_000);
        assert_eq!(moves_until(MB + 1_000, 6_000), 7_000);
        assert_eq!(moves_until(MB + 2_000, 9_000), 7_000);
        assert_eq!(moves_until(MB + 3_000, 60_000), 64_000);
    }
}
