//! The transaction coordinator: stores the producer and the partitions of each transactional id in
//! `__transaction_state`.
//!
//! Called by the handlers of the transaction APIs, and by partition leaders that verify a
//! transaction (`verification`). `markers` completes transactions at their partitions.

mod commit_gate;
mod marker_target;
mod markers;
mod settings;
mod state_metrics;
mod verification;
mod wire;

use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::{ConfigLayers, broker_setting};
use gofka_core::coordinator::Growth;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex};
use gofka_core::time::Now;
use gofka_core::txn::{Command, Event, Shard, TransactionSettings};
use gofka_node::clock::timer_now;
use gofka_node::log;
use gofka_raft::MetadataImage;
use gofka_replicas::partition::Ended;
use gofka_replicas::replication::Links;
pub use marker_target::MarkerTarget;
pub use verification::Excluded;

use self::commit_gate::CommitGate;
use super::coordinator_type::{CoordinatorType, DeletedTopics};
use super::settings::{TopicSettings, millis};
use super::shard::ShardRuntime;
use super::{Coordinator, CoordinatorOptions, GroupCoordinator};

/// The transactions that this broker coordinates.
pub type TransactionCoordinator = Coordinator<Shard>;

impl CoordinatorType for Shard {
    type Reporter = TransactionReporter;

    fn topic_settings(layers: &ConfigLayers<'_>) -> TopicSettings {
        settings::topic(layers)
    }

    fn limits(layers: &ConfigLayers<'_>, record_bytes_max: usize) -> TransactionSettings {
        settings::limits(layers, record_bytes_max)
    }

    fn report(shard: &Arc<ShardRuntime<Self>>, _now: Now, events: Vec<Event>, decided: Offset) {
        let metrics = &shard.reporter().options.metrics;
        for event in events {
            match event {
                Event::Ending { marker, partitions } => {
                    let is_resumed = marker.commits && !shard.has_started();
                    let pass = is_resumed.then(|| shard.reporter().gate.resume());
                    shard.spawn(markers::tell(shard.clone(), (marker, pass), partitions, decided));
                }
                Event::Decided { commits } => {
                    metrics.transaction_ended(if commits { "committed" } else { "aborted" });
                }
                Event::TimedOut(id) => {
                    metrics.transaction_ended("timed_out");
                    log::warn!(%id, "aborting a transaction that exceeded its timeout");
                }
                Event::Expired(count) => log::info!(count, "transactional ids expired"),
            }
        }
    }

    fn state_bytes(&self) -> usize {
        self.memory_bytes()
    }

    fn growth(&self, command: &Command) -> Option<Growth> {
        self.growth_by(command)
    }

    fn after_refusal(command: Command) -> Option<Command> {
        match command {
            Command::Add(add) => Some(Command::Refused(add)),
            _ => None,
        }
    }

    fn only_writes(command: &Command) -> bool {
        matches!(command, Command::Init(_) | Command::Add(_) | Command::End(_))
    }

    /// Partitions that are gone need no marker.
    fn forget(_topics: DeletedTopics) -> Option<Command> {
        None
    }
}

/// What the events of transactions are reported to: the parts of the broker that transactions need.
#[derive(Debug)]
pub struct TransactionReporter {
    options: CoordinatorOptions,
    /// Groups, whose offsets may be part of transactions.
    groups: GroupCoordinator,
    /// The way to other brokers.
    links: Arc<dyn Links>,
    /// How long a produce waits for the end of the transaction before.
    retry_timeout: Duration,
    /// After which time it asks again.
    pause: Duration,
    /// How long nobody may have heard of a producer with an open transaction.
    late_after: Duration,
    gate: CommitGate,
}

impl Coordinator<Shard> {
    /// Starts to coordinate transactions, of which the offsets of `groups` may be a part.
    pub fn start_beside(
        groups: GroupCoordinator,
        options: CoordinatorOptions,
        links: Arc<dyn Links>,
        image: &Arc<MetadataImage>,
    ) -> Self {
        let layers = image.broker_layers(options.node, &options.fixed);
        let reporter = TransactionReporter {
            options: options.clone(),
            groups,
            links,
            retry_timeout: millis(
                &layers,
                broker_setting::ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MAX_MS,
            ),
            pause: millis(&layers, broker_setting::ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MS),
            late_after: millis(&layers, broker_setting::TRANSACTION_MAX_TIMEOUT_MS)
                + state_metrics::GRACE,
            gate: CommitGate::default(),
        };
        Self::start(options, reporter, image)
    }

    /// Ends the commits that are under way, and delays new ones until [`Self::release_commits`].
    /// Returns the partitions of `__transaction_state` in which no transaction is half committed.
    pub async fn hold_commits(&self, cut: u64) -> Vec<(PartitionIndex, LeaderEpoch)> {
        let mut shards = self.inner.all_shards();
        // A shard that loads or stops in between may have a commit that the gate does not know.
        shards.retain(|shard| shard.look(|_| ()).is_some());
        let is_empty = self.reporter().gate.close(cut, timer_now()).await;
        shards.retain(|shard| is_empty && !shard.is_stopped());
        shards.iter().map(|shard| (shard.index(), shard.epoch())).collect()
    }

    /// Lets commits continue. Returns whether they have been delayed for `cut` until now.
    pub fn release_commits(&self, cut: u64) -> bool {
        self.reporter().gate.open(cut)
    }

    /// Writes the end of a transaction to partitions that are led here; an outcome for each, once
    /// they are committed.
    pub async fn write_markers(&self, ended: &Ended, targets: &[MarkerTarget]) -> Vec<ErrorCode> {
        self.reporter().write(ended, targets).await
    }
}
