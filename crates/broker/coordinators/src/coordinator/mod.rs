//! The coordinators: `groups`, `transactions`, `shares` and `schemas`. Each runs a state machine,
//! with one shard for each partition of its internal topic that this broker leads.
//!
//! Owned by `Broker`, called by the handlers. A command is decided, appended and replayed under its
//! shard's lock, on the caller's thread. Its reply waits outside the lock until the state that it
//! shows is committed. After a failed append or commit, the shard is reloaded from its log.
//!
//! [`Coordinator::stop`] joins the tasks: one that applies the metadata, one for timers and expiry,
//! one for each loading shard, and one for each transaction that is writing its markers.

mod apply_metadata;
mod coordinator_type;
mod find;
mod groups;
mod load;
mod partition_log;
mod pending;
mod routing;
mod schemas;
mod settings;
mod shard;
mod shard_timers;
mod shares;
mod timers;
mod transactions;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};

pub use coordinator_type::CoordinatorType;
use gofka_core::config::StaticConfig;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset, PartitionIndex};
use gofka_core::time::Now;
use gofka_node::clock::Clock;
use gofka_node::metrics::Metrics;
use gofka_node::state_budget::StateBudget;
use gofka_node::tasks::Tasks;
use gofka_raft::{Controller, MetadataImage};
use gofka_replicas::partition::Partitions;
pub use groups::{Change, GroupCoordinator, GroupMetrics, PendingGroupReply, View, Watch};
use parking_lot::RwLock;
pub use pending::Pending;
pub use schemas::{SchemaCoordinator, SchemaLeader};
use shard::{ShardRuntime, Shared};
use shard_timers::ShardTimers;
pub use shares::ShareCoordinator;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
pub use transactions::{Excluded, MarkerTarget, TransactionCoordinator};

/// What a coordinator is started with.
#[derive(Clone, Debug)]
pub struct CoordinatorOptions {
    /// This broker.
    pub node: NodeId,
    /// The settings the process was started with.
    pub fixed: Arc<StaticConfig>,
    /// Holds the partitions of the coordinator's topic.
    pub partitions: Partitions,
    /// Creates that topic.
    pub controller: Controller,
    /// Reads both clocks.
    pub clock: Clock,
    /// Counts what happens.
    pub metrics: Arc<Metrics>,
    /// The memory for the state of all coordinators.
    pub state_budget: Arc<StateBudget>,
}

/// A cheap handle; clones share the shards.
#[derive(Debug)]
pub struct Coordinator<C: CoordinatorType> {
    inner: Arc<Inner<C>>,
}

impl<C: CoordinatorType> Clone for Coordinator<C> {
    fn clone(&self) -> Self {
        Self { inner: self.inner.clone() }
    }
}

#[derive(Debug)]
struct Inner<C: CoordinatorType> {
    options: CoordinatorOptions,
    shared: Arc<Shared<C>>,
    shards: RwLock<Shards<C>>,
    /// Partitions of the topic; 0 while it does not exist.
    partition_count: AtomicI32,
    creating_topic: tokio::sync::Mutex<()>,
}

/// The shards, and the image that they were last brought into line with.
#[derive(Debug)]
struct Shards<C: CoordinatorType> {
    image: Offset,
    by_partition: BTreeMap<PartitionIndex, Arc<ShardRuntime<C>>>,
}

impl<C: CoordinatorType> Coordinator<C> {
    /// Starts to load the shards of `image`, whose partitions are open, and to follow what comes.
    pub fn start(
        options: CoordinatorOptions,
        reporter: C::Reporter,
        image: &Arc<MetadataImage>,
    ) -> Self {
        let layers = image.broker_layers(options.node, &options.fixed);
        let shared = Shared {
            settings: C::topic_settings(&layers),
            reporter,
            state_budget: options.state_budget.clone(),
            metrics: options.metrics.clone(),
            timers: ShardTimers::default(),
            reload: Notify::new(),
            stop: CancellationToken::new(),
            tasks: Tasks::new(),
        };
        let coordinator = Self {
            inner: Arc::new(Inner {
                options,
                shared: Arc::new(shared),
                shards: RwLock::new(Shards { image: Offset::ZERO, by_partition: BTreeMap::new() }),
                partition_count: AtomicI32::new(0),
                creating_topic: tokio::sync::Mutex::default(),
            }),
        };
        let inner = &coordinator.inner;
        apply_metadata::reconcile(inner, image);
        let tasks = &inner.shared.tasks;
        tasks.spawn(apply_metadata::run(inner.clone(), inner.options.partitions.applied()));
        tasks.spawn(timers::run(inner.clone()));
        coordinator
    }

    /// Decides `command`, which is about `key`: a group, or a transactional id. The order of calls
    /// is the order of decisions; the reply comes when it may be seen.
    pub fn submit(&self, key: &str, now: Now, command: C::Command) -> Pending<C> {
        match self.shard_of(key) {
            Ok(shard) => shard.submit(now, command),
            Err(error) => Pending::refused(error),
        }
    }

    /// Decides a command about all keys, once on each shard.
    pub fn submit_all(&self, now: Now, command: &C::Command) -> Vec<Pending<C>> {
        let shards = self.inner.all_shards();
        shards.iter().map(|shard| shard.submit(now, command.clone())).collect()
    }

    pub fn shard_of(&self, key: &str) -> Result<Arc<ShardRuntime<C>>, ErrorCode> {
        if self.inner.shared.stop.is_cancelled() {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        let index = self.partition_of(key)?;
        let partitions = &self.inner.options.partitions;
        // This comes first, because a thread that waits for a disk may hold the lock of the shards.
        if (partitions.has_suspended() || partitions.may_be_replaced())
            && self.may_be_outdated(index)
        {
            return Err(ErrorCode::NotCoordinator);
        }
        self.inner.shard(index).ok_or(ErrorCode::NotCoordinator)
    }

    /// The partition of the topic that `key` belongs to.
    fn partition_of(&self, key: &str) -> Result<PartitionIndex, ErrorCode> {
        let count = self.inner.partition_count.load(Ordering::Acquire);
        routing::partition_of(key, count).ok_or(ErrorCode::NotCoordinator)
    }

    fn reporter(&self) -> &C::Reporter {
        &self.inner.shared.reporter
    }

    /// What `look` finds on all shards that are in service.
    fn look<T>(&self, look: impl Fn(&C) -> Vec<T>) -> Vec<T> {
        let shards = self.inner.all_shards();
        shards.iter().filter_map(|shard| shard.look(&look)).flatten().collect()
    }

    /// Sends away everyone who waits, with `NOT_COORDINATOR`, and ends the tasks. Groups keep their
    /// members for the next start. To be called while answers can still leave.
    pub async fn stop(&self) {
        let Shared { stop, tasks, .. } = &*self.inner.shared;
        stop.cancel();
        let shards = std::mem::take(&mut self.inner.shards.write().by_partition);
        for shard in shards.values() {
            shard.stop();
        }
        tasks.close();
        tasks.wait().await;
    }
}

impl<C: CoordinatorType> Inner<C> {
    fn shard(&self, index: PartitionIndex) -> Option<Arc<ShardRuntime<C>>> {
        self.shards.read().by_partition.get(&index).cloned()
    }

    fn all_shards(&self) -> Vec<Arc<ShardRuntime<C>>> {
        self.shards.read().by_partition.values().cloned().collect()
    }
}
