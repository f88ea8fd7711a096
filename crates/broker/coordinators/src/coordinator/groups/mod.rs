//! The group coordinator: groups of all types and their offsets, in `__consumer_offsets`.
//!
//! Called by the handlers of the group APIs, and by fetches, which name no group.

mod consumers;
mod events;
mod recorder;
mod settings;
mod view;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use consumers::{Consumers, Members};
use gofka_core::config::ConfigLayers;
use gofka_core::coordinator::Growth;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName};
use gofka_core::time::{Now, TimestampMs};
use gofka_groups::group::{
    Command, Event, GroupId, GroupSettings, GroupSummary, Shard, StoredOffset,
};
use gofka_node::metrics::Metrics;
use gofka_raft::MetadataImage;
use gofka_replicas::partition::{Appended, Ended, Partition};
use gofka_storage::VerificationGuard;
pub use recorder::Change;
use recorder::Recorder;
pub use view::View;
use view::Views;

use super::coordinator_type::{CoordinatorType, DeletedTopics};
use super::settings::TopicSettings;
use super::shard::ShardRuntime;
use super::{Coordinator, CoordinatorOptions, Pending, ShareCoordinator};

/// The groups that this broker coordinates.
pub type GroupCoordinator = Coordinator<Shard>;
/// The reply to a command about a group.
pub type PendingGroupReply = Pending<Shard>;

/// What is kept of groups beside their state: metrics, why they rebalanced, and what they know
/// of the cluster.
#[derive(Debug)]
pub struct Watch {
    metrics: Arc<Metrics>,
    /// Which client is in which group, for metrics.
    consumers: Consumers,
    /// Why groups rebalanced.
    recorder: Recorder,
    views: Views,
    /// Keeps the partitions of share groups.
    shares: ShareCoordinator,
}

impl Watch {
    /// For the coordinator that is started with `options`.
    pub fn new(options: &CoordinatorOptions, shares: ShareCoordinator) -> Self {
        let image = options.controller.image();
        settings::warn_of_unknown(&image.broker_layers(options.node, &options.fixed));
        Self {
            metrics: options.metrics.clone(),
            consumers: Consumers::default(),
            recorder: Recorder::default(),
            shares,
            views: Views::new(options.node, options.fixed.clone(), image),
        }
    }
}

impl CoordinatorType for Shard {
    type Reporter = Watch;

    fn topic_settings(layers: &ConfigLayers<'_>) -> TopicSettings {
        settings::topic(layers)
    }

    fn limits(layers: &ConfigLayers<'_>, record_bytes_max: usize) -> GroupSettings {
        settings::limits(layers, record_bytes_max)
    }

    fn report(shard: &Arc<ShardRuntime<Self>>, now: Now, mut events: Vec<Event>, decided: Offset) {
        for event in events.extract_if(.., |event| matches!(event, Event::ShareState { .. })) {
            let Event::ShareState { group, operations } = event else { continue };
            let shares = shard.reporter().shares.clone();
            shard.spawn(shares.change_state((shard.clone(), decided), group, operations));
        }
        events::report(shard.reporter(), now.wall, events);
    }

    fn state_bytes(&self) -> usize {
        self.memory_bytes()
    }

    fn growth(&self, command: &Command) -> Option<Growth> {
        self.growth_by(command)
    }

    fn only_writes(command: &Command) -> bool {
        command.only_writes()
    }

    fn follow(watch: &Watch, image: &Arc<MetadataImage>) -> Option<Command> {
        Some(Command::Cluster(watch.views.of(image)))
    }

    fn forget(topics: DeletedTopics) -> Option<Command> {
        Some(Command::TopicsDeleted(topics))
    }
}

/// A group, for metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetrics {
    /// The group.
    pub group: GroupId,
    /// Its state's name.
    pub state: &'static str,
    /// How many members it has.
    pub members: usize,
    /// Client id and host of each member.
    pub clients: Vec<(Arc<str>, Arc<str>)>,
    /// Its committed offsets.
    pub offsets: Vec<(TopicName, PartitionIndex, Offset)>,
    /// When it last committed any.
    pub last_commit: Option<TimestampMs>,
}

impl Coordinator<Shard> {
    /// The partition that keeps `group`, if that is coordinated here.
    pub fn partition_here(&self, group: &GroupId) -> Result<Arc<Partition>, ErrorCode> {
        self.shard_of(group.as_str()).map(|shard| shard.partition().clone())
    }

    /// The cluster as it is now, for a command that depends on it.
    pub fn view(&self) -> Arc<View> {
        self.reporter().views.of(&self.inner.options.controller.image())
    }

    /// Decides a commit in a transaction, unless that has ended since it was `seen`.
    pub fn submit_in_transaction(
        &self,
        group: &GroupId,
        now: Now,
        command: Command,
        seen: VerificationGuard,
    ) -> Pending<Shard> {
        match self.shard_of(group.as_str()) {
            Ok(shard) => shard.submit_in_transaction(now, command, seen),
            Err(error) => Pending::refused(error),
        }
    }

    /// Writes the end of a transaction to a partition of the topic.
    pub(super) fn end_transaction(
        &self,
        partition: PartitionIndex,
        epoch: LeaderEpoch,
        ended: &Ended,
        now: Now,
    ) -> Result<Appended, ErrorCode> {
        let shard = self.inner.shard(partition).filter(|shard| shard.epoch() == epoch);
        shard.ok_or(ErrorCode::NotLeaderOrFollower)?.end_transaction(ended, now)
    }

    /// The groups coordinated here, for metrics.
    pub fn state_metrics(&self) -> Vec<GroupMetrics> {
        self.look(|shard| shard.summaries().map(metrics_of).collect())
    }

    /// Why `group` last rebalanced, the newest change first.
    pub fn changes(&self, group: &GroupId) -> Vec<Change> {
        self.reporter().recorder.of(group)
    }

    /// The group that the client of this id and address is a member of, when it is exactly one.
    pub fn group_of(&self, client_id: &str, address: IpAddr) -> Option<Arc<str>> {
        self.reporter().consumers.group_of(client_id, address, || {
            self.look(|shard| {
                let groups = shard.summaries().filter(|group| group.members > 0);
                groups.map(|it| Members { group: it.group.clone(), clients: it.clients }).collect()
            })
        })
    }
}

fn metrics_of(group: GroupSummary<'_>) -> GroupMetrics {
    let stored = group.offsets.into_iter().flatten().flat_map(|(_, offsets)| offsets.values());
    GroupMetrics {
        last_commit: stored.map(|stored| stored.committed.committed_at).max(),
        group: group.group.clone(),
        state: group.state,
        members: group.members,
        clients: group.clients,
        offsets: group.offsets.into_iter().flatten().flat_map(offsets_of).collect(),
    }
}

type TopicOffsets<'a> = (&'a TopicName, &'a BTreeMap<PartitionIndex, StoredOffset>);

fn offsets_of(
    (topic, partitions): TopicOffsets<'_>,
) -> impl Iterator<Item = (TopicName, PartitionIndex, Offset)> {
    partitions
        .iter()
        .map(|(partition, stored)| (topic.clone(), *partition, stored.committed.offset))
}
