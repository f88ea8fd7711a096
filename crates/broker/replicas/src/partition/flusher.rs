//! Group commit: syncs the changed logs of one directory, on dedicated threads.
//!
//! A partition is queued by its first append after a sync began, and all appends until its turn
//! share one sync. Partitions sync in parallel, up to a limit of threads. If very many are queued,
//! one thread syncs their whole file system while the next round accumulates. In a busy directory,
//! partitions in `fsync` mode try the journal first (`journal_threads`).
//!
//! `Partitions` owns one flusher per directory, so that a slow disk does not delay writes to
//! another. At shutdown, the queued partitions are synced before the threads are joined.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use gofka_core::config::Durability;
use gofka_core::ids::Offset;
use gofka_node::clock::Clock;
use gofka_node::log;
use gofka_storage::{Log, sync_together};
use parking_lot::{Condvar, Mutex};

use super::journal_threads::{JournalThreads, Journaled};
use super::replica::Partition;
use super::sync_policy::SyncPolicy;

const IDLE: u8 = 0;
const QUEUED: u8 = 1;
const SYNCING: u8 = 2;
const SYNCING_AND_DIRTY: u8 = 3;

/// Where one partition stands with the flusher.
#[derive(Debug, Default)]
pub(super) struct FlushState(AtomicU8);

impl FlushState {
    /// Notes an append; whether the partition must be queued for it.
    fn note_append(&self) -> bool {
        let next = |state| match state {
            IDLE => Some(QUEUED),
            SYNCING => Some(SYNCING_AND_DIRTY),
            _ => None,
        };
        self.0.fetch_update(Ordering::AcqRel, Ordering::Acquire, next) == Ok(IDLE)
    }

    fn begin(&self) {
        self.0.store(SYNCING, Ordering::Release);
    }

    /// Notes the end of a sync; whether the partition must be queued again.
    fn end(&self) -> bool {
        let next = |state| Some(if state == SYNCING_AND_DIRTY { QUEUED } else { IDLE });
        self.0.fetch_update(Ordering::AcqRel, Ordering::Acquire, next) == Ok(SYNCING_AND_DIRTY)
    }
}

/// A cheap handle; clones share the threads.
#[derive(Clone, Debug)]
pub(super) struct Flusher {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    threads_max: usize,
    clock: Clock,
    journal: Arc<JournalThreads<Partition>>,
    queue: Mutex<Queue>,
    work: Condvar,
}

#[derive(Debug)]
struct Queue {
    partitions: VecDeque<Arc<Partition>>,
    policy: SyncPolicy,
    /// A round is under way.
    in_round: bool,
    idle: usize,
    threads: Vec<JoinHandle<()>>,
    stopping: bool,
}

/// What a thread does next.
enum Work {
    One(Arc<Partition>),
    Round(VecDeque<Arc<Partition>>),
}

impl Flusher {
    /// No thread starts before there is work. `in_rounds` where the file system can be synced as a
    /// whole.
    pub(super) fn new(
        threads_max: usize,
        in_rounds: bool,
        journal: Arc<JournalThreads<Partition>>,
        clock: Clock,
    ) -> Self {
        let queue = Queue {
            partitions: VecDeque::new(),
            policy: SyncPolicy::new(in_rounds),
            in_round: false,
            idle: 0,
            threads: Vec::new(),
            stopping: false,
        };
        let (queue, work) = (Mutex::new(queue), Condvar::new());
        Self { shared: Arc::new(Shared { threads_max, clock, journal, queue, work }) }
    }

    /// Has `partition` synced soon. Whatever was appended to it before this call is covered.
    pub(super) fn request(&self, partition: &Arc<Partition>) {
        if partition.flush_state().note_append() {
            self.push(partition);
        } else {
            self.shared.journal.remind();
        }
    }

    /// Queues a partition whose state says so already.
    fn push(&self, partition: &Arc<Partition>) {
        if !self.push_to_journal(partition) {
            self.push_to_threads(partition.clone());
        }
    }

    fn push_to_journal(&self, partition: &Arc<Partition>) -> bool {
        partition.config.load().durability == Durability::Fsync
            && self.shared.journal.push(partition)
    }

    /// The same for a sync of the partition's own files.
    fn push_to_threads(&self, partition: Arc<Partition>) {
        let mut queue = self.shared.queue.lock();
        queue.partitions.push_back(partition);
        if queue.idle >= queue.partitions.len() || queue.threads.len() >= self.shared.threads_max {
            self.shared.work.notify_one();
            return;
        }
        let flusher = self.clone();
        let name = format!("sync-{}", queue.threads.len());
        match std::thread::Builder::new().name(name).spawn(move || flusher.run()) {
            Ok(thread) => queue.threads.push(thread),
            Err(error) if queue.threads.is_empty() => {
                // Nobody would ever sync, and every producer would wait for its time-out.
                log::error!(%error, "could not start a thread to sync logs to disk");
            }
            Err(_) => {
                self.shared.work.notify_one();
            }
        }
    }

    fn run(&self) {
        while let Some(work) = self.next() {
            match work {
                Work::One(partition) => {
                    partition.flush_state().begin();
                    let watch = self.shared.clock.stopwatch();
                    let synced = partition.log().sync();
                    partition.metrics().synced(watch.elapsed());
                    partition.note_sync(synced);
                    if !partition.flush_state().end() {
                        continue;
                    }
                    if !Arc::ptr_eq(&partition.flusher().shared, &self.shared) {
                        partition.flusher().push(&partition);
                    } else if !self.push_to_journal(&partition) {
                        // Nobody is woken: this thread takes it next, or what waits before it.
                        self.shared.queue.lock().partitions.push_back(partition);
                    }
                }
                Work::Round(partitions) => self.round(partitions),
            }
        }
    }

    fn round(&self, partitions: VecDeque<Arc<Partition>>) {
        let watch = self.shared.clock.stopwatch();
        for partition in &partitions {
            partition.flush_state().begin();
        }
        let logs: Vec<&Log> = partitions.iter().map(|partition| &**partition.log()).collect();
        let results = sync_together(&logs);
        if let Some(first) = partitions.front() {
            first.metrics().synced(watch.elapsed());
        }
        {
            let mut queue = self.shared.queue.lock();
            queue.in_round = false;
            let now = self.shared.clock.monotonic();
            queue.policy.round_ended(partitions.len(), watch.elapsed(), now);
        }
        self.shared.work.notify_all();
        for (partition, result) in partitions.into_iter().zip(results) {
            partition.note_sync(result);
            if partition.flush_state().end() {
                partition.flusher().push(&partition);
            }
        }
    }

    fn next(&self) -> Option<Work> {
        let mut queue = self.shared.queue.lock();
        loop {
            if !queue.in_round {
                let waiting = queue.partitions.len();
                if queue.policy.wants_round(waiting, || self.shared.clock.monotonic()) {
                    queue.in_round = true;
                    return Some(Work::Round(std::mem::take(&mut queue.partitions)));
                }
                if let Some(partition) = queue.partitions.pop_front() {
                    return Some(Work::One(partition));
                }
                if queue.stopping {
                    return None;
                }
            }
            queue.idle += 1;
            self.shared.work.wait(&mut queue);
            queue.idle -= 1;
        }
    }

    /// Nothing is taken from the queue while this is held.
    #[cfg(test)]
    pub(super) fn hold(&self) -> impl Drop + use<'_> {
        self.shared.queue.lock()
    }

    /// Syncs what is queued, then ends the threads and waits for them. Blocks.
    pub(super) fn stop(&self) {
        self.shared.journal.stop();
        loop {
            let threads = {
                let mut queue = self.shared.queue.lock();
                queue.stopping = true;
                std::mem::take(&mut queue.threads)
            };
            self.shared.work.notify_all();
            if threads.is_empty() {
                return;
            }
            for thread in threads {
                if thread.join().is_err() {
                    log::error!("a thread that syncs logs to disk panicked");
                }
            }
        }
    }
}

impl Journaled for Partition {
    fn begin(&self) -> &Arc<Log> {
        self.flush_state().begin();
        self.log()
    }

    fn count(&self, time: Duration) {
        self.metrics().synced(time);
    }

    fn end(self: Arc<Self>, synced: Option<Offset>) {
        let Some(synced) = synced else { return self.flusher().push_to_threads(self.clone()) };
        self.note_sync(Ok(synced));
        if self.flush_state().end() {
            self.flusher().push(&self);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partition::AppendOptions;
    use crate::partition::testing::{NOW, batch};
    use crate::partition::testing_pair::{BOTH, fetch, pair};

    #[tokio::test]
    async fn records_have_waited_for_the_sync_or_for_followers_whichever_came_last() {
        let (leader, follower) = pair("fsync", &BOTH).await;
        let here = leader.partition(0);
        // It counts as queued, and no thread syncs it.
        assert!(here.flush_state().note_append());
        let append = || here.append(batch(1), AppendOptions::client(NOW, true)).unwrap();
        let sync = || here.note_sync(here.log().sync());
        let copy = async || {
            fetch(&leader, &follower).await;
            fetch(&leader, &follower).await;
        };
        let first = append().commit_offset();
        copy().await;
        assert!(here.has_waited_for_sync(first), "it still does");
        sync();
        assert_eq!((here.high_watermark(), here.has_waited_for_sync(first)), (first, true));
        let second = append().commit_offset();
        sync();
        assert!(!here.has_waited_for_sync(second), "it waits for the follower");
        copy().await;
        sync();
        assert_eq!((here.high_watermark(), here.has_waited_for_sync(second)), (second, false));
    }

    #[test]
    fn appends_during_a_sync_are_covered_by_another() {
        let state = FlushState::default();
        assert!(state.note_append());
        assert!(!state.note_append(), "queued already");
        state.begin();
        assert!(!state.note_append(), "not queued twice");
        assert!(state.end(), "queued again");
        state.begin();
        assert!(!state.end());
        assert!(state.note_append());
    }
}
