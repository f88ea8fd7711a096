//! One partition on one node: its log, and the runner of the broker's `partition/`, which decides
//! what is committed and what a follower does to its log.
//!
//! The rest of this file, `leading`, `following` and `streaming` stand for the broker's work around
//! the runner, with sockets and threads: which requests wait, and when to sync and to fetch.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::{Durability, TopicConfig};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId, Offset, TopicPartition};
use gofka_core::record::{Batch, split};
use gofka_core::replica::{
    Committed, IsrChange, LeaderRules, PartitionOwner, PartitionRunner, counts_unsynced,
};
use gofka_core::tiered::StoredLog;
use gofka_raft::{MetadataImage, PartitionImage};
use gofka_storage::{Log, LogDirs};
use gofka_tiered::Block;

use super::cx::{Cx, Timer};
use super::following::Fetching;
use super::leading::Waiting;
use super::streaming::{Subscribed, Subscriber};
use crate::Mutation;
use crate::fact::{Fact, Written};
use crate::messages::PartitionId;

/// `replica.lag.time.max.ms`, much shorter than the default, so that more happens.
const LAG_MAX: Duration = Duration::from_secs(2);
/// A sync takes as long at least, in microseconds.
const SYNC_US_MIN: u64 = 200;
/// A background sync comes this long after an append that does not wait for one.
const FLUSH_MS: (u64, u64) = (200, 1_000);
/// Small enough for the files of the journal to change places often.
const JOURNAL_FILE_BYTES: u64 = 8 << 10;

pub(crate) struct Replica {
    pub(crate) id: PartitionId,
    pub(crate) name: TopicPartition,
    pub(crate) node: NodeId,
    pub(crate) dirs: Rc<LogDirs>,
    pub(crate) log: Arc<Log>,
    /// The metadata that it has seen last.
    pub(crate) image: PartitionImage,
    /// What that metadata says of the objects of a tiered partition.
    pub(super) stored: Option<Arc<StoredLog>>,
    /// The blocks that were downloaded last.
    pub(super) blocks: Vec<Block>,
    pub(super) runner: PartitionRunner,
    pub(super) waiting: Waiting,
    pub(super) fetching: Fetching,
    pub(super) subscribed: Option<Subscribed>,
    pub(super) subscribers: BTreeMap<NodeId, Subscriber>,
    /// Where the metadata and the log ended at the switch to `fsync`, while that setting lasts.
    switched_at: Option<(Offset, Offset)>,
    sync_is_due: bool,
    /// The synced offset that the history knows, once the log has had entries in the journal.
    journaled_to: Cell<Option<Offset>>,
    wants_time: Cell<bool>,
}

impl Replica {
    pub(crate) fn new(
        id: PartitionId,
        name: TopicPartition,
        node: NodeId,
        dirs: &Rc<LogDirs>,
        log: Arc<Log>,
    ) -> Self {
        // What was committed before the last end, as far as it was written down.
        let known = dirs.checkpointed_high_watermark(&name).unwrap_or(Offset::ZERO);
        let runner = PartitionRunner::new(node, &*log, known);
        Self {
            id,
            name,
            node,
            dirs: Rc::clone(dirs),
            log,
            image: PartitionImage { leader_epoch: LeaderEpoch::NONE, ..PartitionImage::default() },
            stored: None,
            blocks: Vec::new(),
            runner,
            waiting: Waiting::default(),
            fetching: Fetching::default(),
            subscribed: None,
            subscribers: BTreeMap::new(),
            switched_at: None,
            sync_is_due: false,
            journaled_to: Cell::new(None),
            wants_time: Cell::new(false),
        }
    }

    /// Takes over newer metadata.
    pub(crate) fn follow(&mut self, cx: &mut Cx<'_>, image: &MetadataImage, config: TopicConfig) {
        let Some(partition) = image.partition(self.name.topic.as_str(), self.name.partition) else {
            return;
        };
        if self.log.config().durability != config.durability {
            let ends = (image.offset, self.log.log_end_offset());
            self.switched_at = (config.durability == Durability::Fsync).then_some(ends);
        }
        if *self.log.config() != config {
            let change = || self.log.set_config(Arc::new(config));
            self.runner.change_rules(&mut Owner { cx, replica: self }, change);
            self.sync_soon(cx);
        }
        let (leader, epoch) = (partition.leader, partition.leader_epoch);
        if (leader, epoch) != (self.image.leader, self.image.leader_epoch) {
            self.fetching = Fetching::default();
        }
        let mut told = partition.appointment(&image.brokers);
        if cx.has(Mutation::SlowBrokersRejoin) {
            told.members.replicas.iter_mut().for_each(|replica| replica.is_slow = false);
        }
        self.set_stored(image);
        self.prepare_to_lead(cx, &told);
        self.image = partition.clone();
        let now = cx.now.monotonic;
        self.runner.set_leadership(&mut Owner { cx, replica: self }, &told, now);
        self.release(cx);
        self.fetch(cx);
    }

    /// Closes the replica, and fails the waiting requests with `why`.
    pub(crate) fn close(&mut self, cx: &mut Cx<'_>, why: ErrorCode) {
        self.runner.close(why);
        self.release(cx);
    }

    pub(crate) fn leads(&self) -> bool {
        self.runner.status().leads()
    }

    pub(crate) fn high_watermark(&self) -> Offset {
        self.runner.high_watermark()
    }

    /// Whether requests at the epoch `believed` are served here.
    pub(crate) fn check_epoch(&self, believed: LeaderEpoch) -> Result<(), ErrorCode> {
        self.runner.status().check_leader(believed)
    }

    /// Whether records count as kept that are only in memory.
    pub(super) fn counts_unsynced(&self, cx: &Cx<'_>) -> bool {
        let (synced, end) = (self.log.synced_offset(), self.log.log_end_offset());
        cx.has(Mutation::UnsyncedIsSafe) || counts_unsynced(&self.log.config(), synced, end)
    }

    pub(super) fn sync_soon(&mut self, cx: &mut Cx<'_>) {
        if self.sync_is_due || self.log.synced_offset() >= self.log.log_end_offset() {
            return;
        }
        self.sync_is_due = true;
        let wait = if self.counts_unsynced(cx) {
            Duration::from_millis(cx.random.between(FLUSH_MS.0, FLUSH_MS.1))
        } else {
            let most = cx.plan.sync.as_micros() as u64;
            Duration::from_micros(cx.random.between(SYNC_US_MIN, most))
        };
        cx.wake(wait, Timer::Sync(self.id));
    }

    /// The disk has done what it was asked for.
    pub(crate) fn sync(&mut self, cx: &mut Cx<'_>) {
        self.sync_is_due = false;
        let journal = self.dirs.journal(self.dirs.number_of(&self.log));
        if journal.used_bytes() > JOURNAL_FILE_BYTES / 2 {
            journal.clear().expect("the disk works");
        }
        let is_awaited = self.log.config().durability == Durability::Fsync;
        let commit = || journal.commit(&[&self.log], JOURNAL_FILE_BYTES, &mut Vec::new())[0];
        let committed = is_awaited.then(commit).flatten();
        let safe = committed.unwrap_or_else(|| self.log.sync().expect("the disk works"));
        self.journaled_to.set(committed.or(self.journaled_to.get()).map(|_| safe));
        cx.tell(Fact::Synced { node: self.node, partition: self.id, safe });
        self.runner.raise_high_watermark(&mut Owner { cx, replica: self });
        self.release(cx);
        self.fetch(cx);
        self.sync_soon(cx);
    }

    /// Tells the history if another replica has cleared the journal, which has synced this log too.
    pub(super) fn tell_shared_sync(&self, cx: &mut Cx<'_>) {
        let safe = self.log.synced_offset();
        if self.journaled_to.get().is_some_and(|told| told < safe) {
            self.journaled_to.set(Some(safe));
            cx.tell(Fact::Synced { node: self.node, partition: self.id, safe });
        }
    }

    pub(crate) fn tick(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.monotonic;
        if self.wants_time.take() {
            self.runner.tick(&mut Owner { cx, replica: self }, now);
        }
        self.release(cx);
        self.tick_following(cx);
        self.compact_sometimes(cx);
        self.apply_local_retention(cx);
    }

    /// The controller's response to a change of the ISR.
    pub(crate) fn altered(
        &mut self,
        cx: &mut Cx<'_>,
        change: &IsrChange,
        answer: Result<(), ErrorCode>,
    ) {
        self.runner.isr_altered(&mut Owner { cx, replica: self }, change, answer);
        self.release(cx);
    }

    /// Every batch below `end`.
    pub(crate) fn read_all(&self, end: Offset) -> Vec<Batch> {
        self.read_from(self.log.log_start_offset(), end)
    }

    /// Every batch from `next` on, below `end`.
    pub(crate) fn read_from(&self, mut next: Offset, end: Offset) -> Vec<Batch> {
        let mut found = Vec::new();
        while next < end {
            let read = self.log.read(next, 1 << 20, end, true).expect("a log can be read");
            let bytes = read.records.load().expect("a log can be read");
            let batches = split(bytes).expect("a log consists of batches");
            let Some(last) = batches.last() else { break };
            next = last.header.next_offset();
            found.extend(batches);
        }
        found
    }

    /// What the log holds, for the record.
    pub(crate) fn written(&self) -> Vec<Written> {
        self.read_all(self.log.log_end_offset()).iter().map(Written::of).collect()
    }
}

/// The epoch in which a leader of `epoch` writes.
pub(super) fn written_epoch(cx: &Cx<'_>, epoch: LeaderEpoch) -> LeaderEpoch {
    let earlier = i32::from(cx.has(Mutation::OldEpochIsWritten));
    LeaderEpoch((epoch.0 - earlier).max(0))
}

/// A replica as its runner sees it, while something happens to its process.
pub(super) struct Owner<'a, 'b> {
    pub(super) cx: &'a mut Cx<'b>,
    pub(super) replica: &'a Replica,
}

impl PartitionOwner for Owner<'_, '_> {
    type Log = Log;

    fn log(&self) -> &Log {
        &self.replica.log
    }

    fn counts_unsynced(&self) -> bool {
        self.replica.counts_unsynced(self.cx)
    }

    fn rules(&self) -> LeaderRules {
        let min_insync_replicas = self.replica.log.config().min_insync_replicas as usize;
        LeaderRules { min_insync_replicas, lag_max: LAG_MAX }
    }

    fn enter_epoch(&mut self, epoch: LeaderEpoch) {
        let (node, partition) = (self.replica.node, self.replica.id);
        let end = self.replica.log.enter_epoch(written_epoch(self.cx, epoch));
        if self.replica.image.leader == Some(node) {
            self.cx.tell(Fact::Leads { node, partition, epoch, end });
        }
    }

    fn epoch_has_begun(&mut self) {
        // All waiting requests are checked after each event.
    }

    fn in_sync_changed(&mut self, _before: usize, _now: usize) {
        // The simulator does not count that.
    }

    fn unparked(&mut self) {
        // Each fetch is noted here.
    }

    fn wants_time(&mut self) {
        self.replica.wants_time.set(true);
    }

    fn committed(&mut self, committed: &Committed) {
        self.replica.tell_shared_sync(self.cx);
        let (node, partition) = (self.replica.node, self.replica.id);
        let (to, epoch) = (committed.up_to, self.replica.image.leader_epoch);
        let stable = self.replica.log.last_stable_offset().min(to);
        let isr = if self.replica.leads() { self.replica.image.isr.clone() } else { Vec::new() };
        if let Some((known, _)) = self.replica.switched_at.filter(|(_, end)| to > *end) {
            self.cx.tell(Fact::CommitsAfterSwitch { partition, known, to, isr: isr.clone() });
        }
        self.cx.tell(Fact::Committed { node, partition, epoch, to, stable, isr });
    }

    fn appended(&mut self, batches: &[Batch]) {
        let (node, partition) = (self.replica.node, self.replica.id);
        let batches = batches.iter().map(Written::of).collect();
        self.cx.tell(Fact::Appended { node, partition, leads: false, batches });
    }

    fn cuts(&mut self, _to: Offset) {
        // It is told once it is done.
    }

    fn isr_change(&mut self, change: IsrChange) {
        self.cx.changes.push((self.replica.id, change));
    }
}
