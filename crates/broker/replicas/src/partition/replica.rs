//! One replica on this broker: its log, its settings, and whether it is online.
//!
//! Called by handlers, coordinators and fetchers, on any thread. Appends (`append`, `follower`) and
//! reads (`read`) use the page cache on the caller's thread, and the flusher syncs. `leadership`
//! has the leader and the high watermark, and `wait_conditions` what requests wait for.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use gofka_core::config::{Durability, TopicConfig};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId, TopicPartition};
use gofka_core::replica::counts_unsynced;
use gofka_node::log;
use gofka_node::metrics::PartitionMetrics;
use gofka_node::state_budget::StateShare;
use gofka_storage::{DirNumbers, Log, StorageError};

use super::backlog::{Backlogs, Membership};
use super::drain::Drain;
use super::flusher::{FlushState, Flusher};
use super::isr_changes::IsrChanges;
use super::leadership::Leadership;
use super::lease::BrokerLease;
use super::producer_budget::ProducerBudget;
use super::repair_queue::RepairQueue;
use super::replica_reports::UnavailableReplicas;
use super::tier::Tier;
use super::unsettled::Unsettled;
use super::unsynced::Unsynced;

/// The wait after a sync that could not begin, for want of open files.
const RETRY: Duration = Duration::from_secs(1);
/// A log is synced before its time whenever it has grown by so much (ADR 19).
pub(super) const SYNC_STEP_BYTES: u64 = 2 << 20;

/// What all partitions share.
#[derive(Clone, Debug)]
pub(super) struct PartitionShared {
    /// This broker.
    pub(super) node: NodeId,
    /// Where the logs lie.
    pub(super) dirs: DirNumbers,
    /// One for each of these directories, which syncs its logs.
    pub(super) flushers: Arc<[Flusher]>,
    /// Partitions that are to be synced later, of all directories.
    pub(super) unsynced: Arc<Unsynced<Partition>>,
    /// Partitions whose leaders want to be told the time.
    pub(super) unsettled: Arc<Unsettled<Partition>>,
    /// Changes of in-sync replicas to ask the controller for.
    pub(super) isr_changes: Arc<IsrChanges<Partition>>,
    /// The replicas that wait for a check or a repair.
    pub(super) repairs: RepairQueue,
    /// Reports for the controller.
    pub(super) unavailable_replicas: UnavailableReplicas,
    /// By which this broker leads.
    pub(super) lease: Arc<BrokerLease>,
    pub(super) backlogs: Arc<Backlogs>,
    pub(super) producer_budget: Arc<ProducerBudget>,
    /// `replica.lag.time.max.ms`
    pub(super) replica_lag_max: Duration,
}

/// One partition.
#[derive(Debug)]
pub struct Partition {
    pub(super) log: Arc<Log>,
    pub(super) shared: PartitionShared,
    pub(super) config: ArcSwap<TopicConfig>,
    /// Whether `config` has `schema.validation`. Produce reads this for every batch.
    pub(super) validates_schemas: AtomicBool,
    /// See [`Partition::awaits_repair`].
    pub(super) awaits_repair: AtomicBool,
    /// Reads wait while the other replicas are asked about an unverified log.
    pub(super) awaits_check: AtomicBool,
    /// This follower is catching up, and its records fit the leader's compaction.
    pub(super) expects_gaps: AtomicBool,
    /// The log has a warning about records that were expired when they arrived.
    pub(super) has_warned_of_age: AtomicBool,
    pub(super) drain: Drain,
    pub(super) backlog: ArcSwapOption<Membership>,
    pub(super) producer_share: StateShare,
    pub(super) leadership: Leadership,
    pub(super) tier: Tier,
    flush_state: FlushState,
    queued_for_background_flush: AtomicBool,
    /// The turn in which it was last synced before its time.
    flushed_early: AtomicU64,
    /// Where the last records end that all followers had before this broker had synced them.
    synced_last: AtomicI64,
    pub(super) metrics: PartitionMetrics,
}

impl Partition {
    /// The partition over `log`, which has been recovered. Where no other replica has a say, the
    /// high watermark starts at its end, in `fsync` mode at the end of what is synced, for nothing
    /// of it is in doubt any more. Else it starts at `committed`, what was known of it before. Who
    /// leads is said by [`Partition::set_leadership`].
    pub(super) fn new(
        log: Arc<Log>,
        config: Arc<TopicConfig>,
        committed: Offset,
        shared: PartitionShared,
        metrics: PartitionMetrics,
    ) -> Arc<Self> {
        log.set_config(config.clone());
        let leadership = Leadership::unknown(shared.node, &log, committed);
        let partition = Arc::new(Self {
            producer_share: shared.producer_budget.bytes.share(),
            log,
            shared,
            validates_schemas: AtomicBool::new(config.validates_schemas()),
            config: ArcSwap::new(config),
            leadership,
            tier: Tier::default(),
            awaits_repair: AtomicBool::new(false),
            awaits_check: AtomicBool::new(false),
            expects_gaps: AtomicBool::new(false),
            has_warned_of_age: AtomicBool::new(false),
            drain: Drain::default(),
            backlog: ArcSwapOption::empty(),
            flush_state: FlushState::default(),
            queued_for_background_flush: AtomicBool::new(false),
            flushed_early: AtomicU64::new(u64::MAX),
            synced_last: AtomicI64::new(Offset::NONE.0),
            metrics,
        });
        partition.count_producers();
        if partition.log.synced_offset() < partition.log.log_end_offset() {
            partition.flusher().request(&partition);
        }
        partition
    }

    /// Its name.
    pub fn name(&self) -> &TopicPartition {
        self.log.partition()
    }

    /// Its topic's id.
    pub fn topic_id(&self) -> TopicId {
        self.log.topic_id()
    }

    /// Its topic's id and its index, which identify it in the metadata.
    pub fn id(&self) -> (TopicId, PartitionIndex) {
        (self.topic_id(), self.name().partition)
    }

    /// Its log.
    pub fn log(&self) -> &Arc<Log> {
        &self.log
    }

    /// Its topic's settings.
    pub fn config(&self) -> Arc<TopicConfig> {
        self.config.load_full()
    }

    /// Whether its topic has `schema.validation`.
    pub fn validates_schemas(&self) -> bool {
        self.validates_schemas.load(Ordering::Relaxed)
    }

    /// Its counters.
    pub fn metrics(&self) -> &PartitionMetrics {
        &self.metrics
    }

    /// Changes the settings; they hold from the next append on.
    pub fn set_config(self: &Arc<Self>, config: Arc<TopicConfig>) {
        self.log.set_config(config.clone());
        self.change_rules(config);
        self.change_backlog();
        // From `page-cache` to `fsync`: what is not synced yet becomes part of the promise.
        if self.log.synced_offset() < self.log.log_end_offset() {
            self.flusher().request(self);
        }
        // The next append waits for as long as is set now.
        self.queued_for_background_flush.store(false, Ordering::Release);
        self.raise_high_watermark();
    }

    /// Has the partition synced in the background within `flush.ms`.
    pub(super) fn flush_later(self: &Arc<Self>, config: &TopicConfig) {
        let Some(wait) = self.shared.unsynced.wait(config.flush_ms) else { return };
        if !self.queued_for_background_flush.swap(true, Ordering::AcqRel) {
            self.shared.unsynced.add(self, wait);
        }
    }

    /// Has a log that grows quickly synced now, once in a turn at most.
    pub(super) fn flush_early(self: &Arc<Self>) {
        let (unsynced, config) = (&self.shared.unsynced, self.config.load());
        if config.durability != Durability::Fsync
            && let Some(turn) = unsynced.wait(config.flush_ms).and_then(|wait| unsynced.turn(wait))
            && self.flushed_early.swap(turn, Ordering::Relaxed) != turn
        {
            self.flusher().request(self);
        }
    }

    /// Whether requests are served here, at the epoch that the client believes in (-1: any).
    pub fn check_leader(&self, believed: LeaderEpoch) -> Result<(), ErrorCode> {
        self.status().check_leader(believed)
    }

    /// The same for a client that asks what only the leader knows: it is sent away where another
    /// broker may lead by now.
    pub fn check_leader_for_client(&self, believed: LeaderEpoch) -> Result<(), ErrorCode> {
        self.check_leader(believed)?;
        if self.may_be_outdated() { Err(ErrorCode::NotLeaderOrFollower) } else { Ok(()) }
    }

    /// Whether this broker leads, for who may be served by any replica at the epoch that it
    /// believes in.
    pub fn check_replica(&self, believed: LeaderEpoch) -> Result<bool, ErrorCode> {
        let leads = self.status().check_replica(believed)?;
        // Its log is about to grow, so a consumer must not be told that its offset is out of range.
        if !leads && self.cannot_lead() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok(leads)
    }

    /// Whether records count as kept that are only in memory.
    pub(super) fn counts_unsynced(&self, config: &TopicConfig) -> bool {
        counts_unsynced(config, self.log.synced_offset(), self.log.log_end_offset())
    }

    /// Hands the partition, taken out of the list of unsynced ones, to the flusher.
    pub(super) fn background_flush(self: &Arc<Self>) {
        self.queued_for_background_flush.store(false, Ordering::Release);
        self.flusher().request(self);
    }

    /// That of the directory which its log lies in now.
    pub(super) fn flusher(&self) -> &Flusher {
        &self.shared.flushers[self.shared.dirs.of(&self.log)]
    }

    pub(super) fn flush_state(&self) -> &FlushState {
        &self.flush_state
    }

    /// Takes over how a sync of the log has ended; on the flusher's thread.
    pub(super) fn note_sync(self: &Arc<Self>, synced: Result<Offset, StorageError>) {
        match synced {
            Ok(safe) => {
                if self.high_watermark() < safe {
                    self.note_followers_ahead(safe);
                }
                self.raise_high_watermark();
                self.leadership.waiters().synced(safe);
            }
            Err(StorageError::Closed) => self.close(ErrorCode::NotLeaderOrFollower),
            Err(error) => {
                self.note_failure(&error, "sync");
                if error.is_transient() {
                    self.shared.unsynced.add(self, RETRY);
                }
            }
        }
    }

    /// Notes which of the records before `synced` have lacked nothing but this sync.
    fn note_followers_ahead(&self, synced: Offset) {
        let held_back = self.ask_leader(|leader| {
            let kept = leader.kept_by_followers(synced);
            (kept > leader.high_watermark() && !leader.is_under_min_isr()).then_some(kept)
        });
        if let Some(Some(end)) = held_back {
            self.synced_last.store(end.0, Ordering::Relaxed);
        }
    }

    /// Whether the records before `up_to`, for which a wait has just ended, have waited for this
    /// broker's disk, and not for other replicas. Both work at once: it is the one that came last.
    pub fn has_waited_for_sync(&self, up_to: Offset) -> bool {
        if !self.is_replicated() {
            return true;
        }
        if self.high_watermark() >= up_to {
            return up_to.0 <= self.synced_last.load(Ordering::Relaxed);
        }
        self.log.synced_offset() < up_to && !self.counts_unsynced(&self.config.load())
    }

    /// Logs a failure and gives the protocol's code for it.
    pub fn storage_failure(&self, error: &StorageError, doing: &str) -> ErrorCode {
        if !matches!(error, StorageError::Closed) {
            self.note_failure(error, doing);
        }
        error.code()
    }

    pub(super) fn note_failure(&self, error: &StorageError, doing: &str) {
        if matches!(error, StorageError::Full { .. } | StorageError::LowSpace { .. }) {
            // Logged once, not for every produce that it refuses.
            if self.is_replicated() {
                let partition = self.id();
                self.shared.unavailable_replicas.no_room(partition);
            }
        } else {
            if !self.is_known_damage(error) {
                log::error!(partition = %self.name(), %error, "storage failed during {doing}");
            }
            self.suspect(error);
        }
        // What passes by itself, a full disk above all, leaves the partition in service.
        if matches!(error, StorageError::Offline { .. }) {
            self.close(error.code());
            self.shared.unavailable_replicas.wake();
        }
    }

    /// Stops serving; those who wait are told `code`.
    pub fn close(&self, code: ErrorCode) {
        self.leadership.close(code);
    }

    pub(super) fn check_open(&self) -> Result<(), ErrorCode> {
        self.status().check_open()
    }

    /// The last epoch at or before `epoch`, and where it ends; (-1, -1) where that is unknown.
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        let (runner, log) = (self.leadership.runner(), &*self.log);
        match self.remote() {
            Some(remote) => runner.end_offset_for_tiered_epoch(log, &remote.stored, epoch),
            None => runner.end_offset_for_epoch(log, epoch),
        }
    }

    /// The epoch of the record at `offset`; that of now, where the next record will be.
    pub fn epoch_of(&self, offset: Offset) -> LeaderEpoch {
        if offset >= self.log.log_end_offset() {
            return self.leader_epoch();
        }
        match self.remote().filter(|_| offset < self.log.log_start_offset()) {
            Some(remote) => remote.stored.epoch_of(offset),
            None => self.log.epoch_of(offset),
        }
    }
}
