//! Syncs the partitions of a busy log directory through its journal (ADR 36).
//!
//! Part of that directory's flusher. One thread commits all partitions that wait, while the next
//! round accumulates. A second thread clears the journal, which syncs the segments, and trims it.
//! Neither starts before the directory has been busy.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use gofka_node::log;
use gofka_storage::{Journal, Log, LogDirs};
use parking_lot::{Condvar, Mutex};

use super::journal_choice::PathChoice;
use super::journal_fill::FillLimit;
use super::shared_sync;

/// The time after which a journal with many logs is cleared. Any other waits for its next trim.
const CLEAR_DELAY: Duration = Duration::from_secs(1);
/// With fewer requests in [`TRIM_INTERVAL`], the journal would add more flushes than it saves.
const BUSY_REQUESTS: u32 = 30;
/// A record leaves the journal's files within two such intervals after its commit.
const TRIM_INTERVAL: Duration = Duration::from_secs(15);
/// Once entries of this age are discarded, the recovery points are written at once.
const CHECKPOINT_AGE: Duration = Duration::from_secs(5);

/// What the threads need of a partition.
pub(super) trait Journaled: Send + Sync + 'static {
    /// Notes that a commit begins, and returns the log for it.
    fn begin(&self) -> &Arc<Log>;

    /// Counts a commit that has taken `time`.
    fn count(&self, time: Duration);

    /// Takes the synced offset, or `None` if the log needs a sync of its own files.
    fn end(self: Arc<Self>, synced: Option<Offset>);
}

/// The queue of the journal, and its threads.
#[derive(Debug)]
pub(super) struct JournalThreads<P> {
    /// Weak, because a partition that outlives the broker must not keep the directories locked.
    dirs: Weak<LogDirs>,
    /// The number of the directory in `dirs`.
    dir: usize,
    journal: Arc<Journal>,
    /// For each of the journal's two files; 0 turns the journal off.
    file_bytes_max: u64,
    fill_limit: Mutex<FillLimit>,
    clock: Clock,
    state: Mutex<State<P>>,
    /// Whether `state` has partitions.
    has_queue: AtomicBool,
    has_partitions: Arc<Condvar>,
    has_entries: Condvar,
}

#[derive(Debug)]
struct State<P> {
    partitions: Vec<Arc<P>>,
    activity: Activity,
    clearing: Clearing,
    threads: Vec<JoinHandle<()>>,
    is_stopping: bool,
}

/// When the journal has to be cleared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Clearing {
    #[default]
    Never,
    AtTrim,
    Soon,
    Now,
}

/// Counts the requests for a sync.
#[derive(Debug, Default)]
struct Activity {
    since: MonotonicMs,
    requests: u32,
    busy_until: MonotonicMs,
}

impl Activity {
    /// Counts a request, and returns whether the directory is busy.
    fn note(&mut self, now: MonotonicMs) -> bool {
        if now.since(self.since) >= TRIM_INTERVAL {
            (self.since, self.requests) = (now, 0);
        }
        self.requests = self.requests.saturating_add(1);
        if self.requests >= BUSY_REQUESTS {
            self.busy_until = now.after(TRIM_INTERVAL);
        }
        now < self.busy_until
    }
}

impl<P: Journaled> JournalThreads<P> {
    pub(super) fn new(dirs: &Arc<LogDirs>, dir: usize, bytes_max: u64, clock: Clock) -> Arc<Self> {
        let (partitions, activity, clearing, threads) = Default::default();
        let state =
            Mutex::new(State { partitions, activity, clearing, threads, is_stopping: false });
        let (has_partitions, has_entries) = Default::default();
        let file_bytes_max = bytes_max / 2;
        let fill_limit = Mutex::new(FillLimit::new(file_bytes_max));
        Arc::new(Self {
            journal: dirs.journal(dir),
            dirs: Arc::downgrade(dirs),
            dir,
            file_bytes_max,
            fill_limit,
            clock,
            state,
            has_queue: AtomicBool::new(false),
            has_partitions,
            has_entries,
        })
    }

    /// Queues `partition`, unless the journal is not in use.
    pub(super) fn push(self: &Arc<Self>, partition: &Arc<P>) -> bool {
        if self.file_bytes_max == 0 {
            return false;
        }
        let now = self.clock.monotonic();
        let mut state = self.state.lock();
        if state.is_stopping || !state.activity.note(now) || !self.start(&mut state) {
            return false;
        }
        state.partitions.push(partition.clone());
        self.has_queue.store(true, Ordering::Relaxed);
        drop(state);
        shared_sync::wake(&self.has_partitions);
        true
    }

    /// Wakes the commit thread for partitions that another thread has queued.
    pub(super) fn remind(&self) {
        if self.has_queue.load(Ordering::Relaxed) {
            shared_sync::wake(&self.has_partitions);
        }
    }

    /// Returns whether both threads run.
    fn start(self: &Arc<Self>, state: &mut State<P>) -> bool {
        let threads: [(_, fn(&Self)); 2] =
            [("journal-clear", Self::clear), ("journal", Self::commit)];
        for (name, run) in threads.into_iter().skip(state.threads.len()) {
            let own = self.clone();
            match std::thread::Builder::new().name(name.to_owned()).spawn(move || run(&own)) {
                Ok(thread) => state.threads.push(thread),
                Err(_) => return false,
            }
        }
        true
    }

    fn commit(&self) {
        let mut buffer = Vec::new();
        let mut choice = PathChoice::new(self.clock.monotonic(), self.journal.durable_bytes());

        while let Some(partitions) = self.next_round() {
            let (now, bytes) = (self.clock.monotonic(), self.journal.durable_bytes());
            self.journal.prefer_segments(choice.prefers_segments(now, bytes));

            let watch = self.clock.stopwatch();
            let logs: Vec<&Arc<Log>> = partitions.iter().map(|it| it.begin()).collect();
            let results = self.journal.commit(&logs, self.file_bytes_max, &mut buffer);
            if results.iter().any(Option::is_some) {
                let time = watch.elapsed();
                partitions[0].count(time);
                choice.note_commit(time, self.journal.take_has_medium_entries());
            }
            for (partition, synced) in partitions.into_iter().zip(results) {
                partition.end(synced);
            }

            let log_count = self.journal.log_count();
            let limit = self.fill_limit.lock().bytes(log_count);
            self.want_clearing(if self.journal.used_bytes() >= limit {
                Clearing::Now
            } else if self.journal.has_many_logs() {
                Clearing::Soon
            } else {
                Clearing::AtTrim
            });
        }
    }

    fn next_round(&self) -> Option<Vec<Arc<P>>> {
        let mut state = self.state.lock();
        let is_idle = |it: &mut State<P>| it.partitions.is_empty() && !it.is_stopping;
        self.has_partitions.wait_while(&mut state, is_idle);
        self.has_queue.store(false, Ordering::Relaxed);
        Some(std::mem::take(&mut state.partitions)).filter(|partitions| !partitions.is_empty())
    }

    fn want_clearing(&self, when: Clearing) {
        let mut state = self.state.lock();
        if when > state.clearing {
            state.clearing = when;
            self.has_entries.notify_one();
        }
    }

    fn clear(&self) {
        // `None` while the journal has no files.
        let mut next_trim: Option<MonotonicMs> = None;
        let mut last_clear = self.clock.monotonic();
        loop {
            let mut state = self.state.lock();
            let is_before =
                |when| move |state: &mut State<P>| state.clearing < when && !state.is_stopping;
            if next_trim.is_none() {
                self.has_entries.wait_while(&mut state, is_before(Clearing::AtTrim));
            }
            let now = self.clock.monotonic();
            let due = *next_trim.get_or_insert(now.after(TRIM_INTERVAL));
            let timeout = due.since(now).saturating_sub(CLEAR_DELAY);
            self.has_entries.wait_while_for(&mut state, is_before(Clearing::Soon), timeout);
            self.has_entries.wait_while_for(&mut state, is_before(Clearing::Now), CLEAR_DELAY);
            if state.is_stopping {
                return;
            }
            state.clearing = Clearing::Never;
            drop(state);

            let bytes = self.journal.used_bytes();
            let watch = self.clock.stopwatch();
            match self.journal.clear() {
                Ok(()) => self.fill_limit.lock().note_cleared(bytes, watch.elapsed()),
                Err(error) if error.is_transient() => self.want_clearing(Clearing::Soon),
                // It has taken the directory offline, and was logged.
                Err(_) => {}
            }

            let now = self.clock.monotonic();
            if now >= due {
                let has_files = self.journal.trim().unwrap_or_else(|error| error.is_transient());
                next_trim = has_files.then(|| now.after(TRIM_INTERVAL));
            }

            // Only the discarded entries showed how far the logs have come. After a failure,
            // housekeeping tries again and logs the error.
            if now.since(last_clear) >= CHECKPOINT_AGE
                && let Some(dirs) = self.dirs.upgrade()
            {
                let _retried = dirs.checkpoint_recovery_points(self.dir);
            }
            last_clear = now;
        }
    }

    /// Commits what is queued, and waits for the threads. Closing the logs syncs their segments.
    pub(super) fn stop(&self) {
        let threads = {
            let mut state = self.state.lock();
            state.is_stopping = true;
            std::mem::take(&mut state.threads)
        };
        self.has_partitions.notify_all();
        self.has_entries.notify_all();
        for thread in threads {
            if thread.join().is_err() {
                log::error!("a thread of a log directory's journal panicked");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_busy_from_two_requests_a_second_on() {
        let is_busy = |pause_ms: u64| {
            let mut activity = Activity::default();
            let busy: Vec<_> = (0..500).map(|n| activity.note(MonotonicMs(n * pause_ms))).collect();
            assert!(!activity.note(MonotonicMs(500 * pause_ms + 15_000)), "the load has ended");
            busy.iter().filter(|is_busy| **is_busy).count()
        };
        assert_eq!((is_busy(520), is_busy(500), is_busy(5)), (0, 471, 471));
    }
}
