//! The share coordinator: stores the delivery state of share partitions in `__share_group_state`.
//!
//! Called by partition leaders and group coordinators on any broker ([`ShareCoordinator::ask`]),
//! and by the handlers of the state APIs. Without share groups there is no topic, and so no shard.

mod for_groups;
mod settings;
mod wire;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::ConfigLayers;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset};
use gofka_core::time::Now;
use gofka_groups::share::{
    Command, CoordinatorSettings, Operation, Progress, Redundant, Reply, Shard, ShareKey,
};
use gofka_node::tasks::blocking;
use gofka_raft::{Controller, MetadataImage};
use gofka_replicas::replication::Links;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::coordinator_type::{CoordinatorType, DeletedTopics};
use super::settings::TopicSettings;
use super::shard::ShardRuntime;
use super::{Coordinator, CoordinatorOptions, Pending};

/// For an answer, with all attempts: long enough for another coordinator to take over, and shorter
/// than clients wait.
const ASK_LIMIT: Duration = Duration::from_secs(15);
/// For one answer of another broker.
const ANSWER_LIMIT: Duration = Duration::from_secs(6);
/// Between two attempts.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(250);
/// Calls to one broker at a time; each takes a connection.
const CALLS_MAX: usize = 6;

/// The share partitions whose state this broker keeps.
pub type ShareCoordinator = Coordinator<Shard>;

/// The ways to the controller, and to the share coordinators of other brokers.
#[derive(Debug)]
pub struct Remotes {
    controller: Controller,
    links: Arc<dyn Links>,
    calls: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
}

impl CoordinatorType for Shard {
    type Reporter = Remotes;

    fn topic_settings(layers: &ConfigLayers<'_>) -> TopicSettings {
        settings::topic(layers)
    }

    fn limits(layers: &ConfigLayers<'_>, record_bytes_max: usize) -> CoordinatorSettings {
        settings::limits(layers, record_bytes_max)
    }

    fn report(shard: &Arc<ShardRuntime<Self>>, now: Now, events: Vec<Redundant>, decided: Offset) {
        for Redundant(before) in events {
            shard.spawn(forget_deleted(shard.clone(), now));
            if before > shard.partition().log().log_start_offset() {
                shard.spawn(prune(shard.clone(), before, decided));
            }
        }
    }

    fn only_writes(command: &Command) -> bool {
        let Command::Ask { operation, .. } = command else { return true };
        !matches!(operation, Operation::Read(_) | Operation::ReadPage(..) | Operation::Summary)
    }

    fn forget(topics: DeletedTopics) -> Option<Command> {
        Some(Command::Forget(topics.into_iter().map(|(_, id)| id).collect()))
    }
}

/// Forgets the topics that were deleted while no shard was there to hear of it.
async fn forget_deleted(shard: Arc<ShardRuntime<Shard>>, now: Now) {
    let topics = shard.look(|shard| shard.old_topics(now.wall)).unwrap_or_default();
    let image = shard.reporter().controller.image();
    let gone: Vec<_> = topics.into_iter().filter(|id| image.topic_by_id(*id).is_none()).collect();
    if !gone.is_empty() {
        // Where that fails, the next time finds them again.
        drop(shard.submit(now, Command::Forget(gone)).reply().await);
    }
}

/// Cuts the log off `before`, once the snapshots that take the place of it are committed.
async fn prune(shard: Arc<ShardRuntime<Shard>>, before: Offset, decided: Offset) {
    let partition = shard.partition().clone();
    // Also on this disk: a loss of power must not take the new ones, and leave the cut.
    let is_kept = partition.committed(decided, shard.epoch()).await.is_ok()
        && partition.synced(decided).await.is_ok();
    if !is_kept || partition.check_leader(shard.epoch()).is_err() {
        return;
    }
    blocking(move || {
        if let Err(error) = partition.trimming(|log| log.set_log_start_offset(before)) {
            partition.storage_failure(&error, "pruning of share state");
        }
    })
    .await;
}

impl ShareCoordinator {
    /// Starts to keep the state of share partitions.
    pub fn start_with(
        options: CoordinatorOptions,
        links: Arc<dyn Links>,
        image: &Arc<MetadataImage>,
    ) -> Self {
        let controller = options.controller.clone();
        Self::start(options, Remotes { controller, links, calls: Mutex::default() }, image)
    }

    /// Decides `operation`, if this broker is the coordinator of `key`.
    pub fn decide(&self, key: ShareKey, operation: Operation) -> Pending<Shard> {
        let (options, name) = (&self.inner.options, key.to_string());
        let exists = self.exists(&key);
        self.submit(&name, options.clock.now(), Command::Ask { key, exists, operation })
    }

    /// How far the share partitions are that are kept here, for metrics.
    pub fn progress(&self) -> Vec<(ShareKey, Progress)> {
        let now = self.inner.options.clock.now().wall;
        self.look(|shard| shard.progress(now).map(|(key, it)| (key.clone(), it)).collect())
    }

    fn exists(&self, key: &ShareKey) -> bool {
        let image = self.inner.options.controller.image();
        let topic = image.topic_by_id(key.partition.topic);
        topic.is_some_and(|it| image.partition(it.name.as_str(), key.partition.index).is_some())
    }

    /// Asks the coordinator of `key`, wherever that is, and again while there is none. After
    /// `COORDINATOR_NOT_AVAILABLE` nobody knows whether it was done.
    pub async fn ask(&self, key: &ShareKey, operation: &Operation) -> Reply {
        let attempts = async {
            let mut pause = PAUSE_MIN;
            loop {
                let reply = self.ask_once(key, operation).await;
                match reply.as_ref().map_err(|error| error.code) {
                    Err(
                        ErrorCode::NotCoordinator
                        | ErrorCode::CoordinatorNotAvailable
                        | ErrorCode::CoordinatorLoadInProgress,
                    ) => {}
                    // The coordinator has not heard of it yet.
                    Err(ErrorCode::UnknownTopicOrPartition) if self.exists(key) => {}
                    _ => return reply,
                }
                tokio::time::sleep(pause).await;
                pause = (pause * 2).min(PAUSE_MAX);
            }
        };
        let answered = tokio::time::timeout(ASK_LIMIT, Box::pin(attempts));
        let answered = self.inner.shared.stop.run_until_cancelled(answered).await;
        answered.and_then(Result::ok).unwrap_or(Err(ErrorCode::CoordinatorNotAvailable.into()))
    }

    async fn ask_once(&self, key: &ShareKey, operation: &Operation) -> Reply {
        let node = self.find(&key.to_string()).await?;
        if node == self.inner.options.node {
            return self.decide(key.clone(), operation.clone()).reply().await;
        }
        let Remotes { links, calls, .. } = self.reporter();
        let new = || Arc::new(Semaphore::new(CALLS_MAX));
        let calls = calls.lock().entry(node).or_insert_with(new).clone();
        let _call = calls.acquire().await;
        let (api, body) = wire::encode(key, operation);
        let answer = links.call(node, api, body, ANSWER_LIMIT).await;
        let reply = answer.ok().and_then(|answer| wire::decode(operation, answer));
        reply.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable.into()))
    }
}
