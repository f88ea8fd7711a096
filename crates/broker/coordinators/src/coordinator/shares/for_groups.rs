//! The requests of a share group's coordinator to other brokers: initialize, reset and delete share
//! partitions, and read their offsets and those of their logs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId, Offset, TopicPartition};
use gofka_groups::group::{self, Command, Failures, GroupId, ShareCommand, TopicIdPartition};
use gofka_groups::share::{Operation, Reply, ShareKey};
use gofka_node::log;

use super::{ANSWER_LIMIT, ShareCoordinator, wire};
use crate::coordinator::shard::ShardRuntime;

/// Share partitions that are asked about at a time.
const AT_ONCE: usize = 64;
/// How soon a job ends after its group may have gone to another coordinator.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

impl ShareCoordinator {
    /// Asks about many share partitions of one group; a reply for each, in their order. Once a
    /// coordinator is not to be had, no more are asked: each would take as long.
    pub async fn ask_all(
        &self,
        group: &GroupId,
        operations: Vec<(TopicIdPartition, Operation)>,
    ) -> Vec<Reply> {
        let count = operations.len();
        let asked =
            futures_util::stream::iter(operations).map(|(partition, operation)| async move {
                self.ask(&ShareKey { group: group.clone(), partition }, &operation).await
            });
        let (mut asked, mut replies) = (asked.buffered(AT_ONCE), Vec::with_capacity(count));
        let unavailable = Err(ErrorCode::CoordinatorNotAvailable.into());
        while let Some(reply) = asked.next().await.filter(|reply| *reply != unavailable) {
            replies.push(reply);
        }
        replies.resize(count, unavailable);
        replies
    }

    /// Does what a group's coordinator has decided, once that is committed up to `decided`, and
    /// tells it the outcome.
    pub(in crate::coordinator) async fn change_state(
        self,
        (shard, decided): (Arc<ShardRuntime<group::Shard>>, Offset),
        group: GroupId,
        operations: Vec<(TopicIdPartition, Operation)>,
    ) {
        if let Err(error) = shard.partition().committed(decided, shard.epoch()).await {
            return shard.fail(error);
        }
        // What comes late might undo what the next coordinator does.
        let deposed = async {
            while !shard.is_stopped() && !shard.partition().may_be_outdated() {
                tokio::time::sleep(LOOK_INTERVAL).await;
            }
        };
        let replies = tokio::select! {
            biased;
            // Where it still leads, it is loaded again, without the job.
            () = deposed => return shard.fail(ErrorCode::NotLeaderOrFollower),
            replies = self.ask_all(&group, operations.clone()) => replies,
        };
        let mut failures = Failures::new();
        for ((partition, operation), reply) in operations.into_iter().zip(replies) {
            match (reply.map_err(|error| error.code), operation) {
                // The state of a topic goes with it.
                (Ok(_), _) | (Err(ErrorCode::UnknownTopicOrPartition), Operation::Delete) => {}
                (Err(error), _) => drop(failures.insert(partition, error)),
            }
        }
        if let Some(error) = failures.values().next() {
            let partitions = failures.len();
            log::warn!(%group, partitions, %error, "share state could not be changed");
        }
        let outcome = Command::Share(group, ShareCommand::StateChanged(failures));
        shard.command(self.inner.options.clock.now(), outcome);
    }

    /// The high watermarks of partitions, as their leaders tell them. One that is missing has none
    /// who does.
    pub async fn ends(&self, partitions: Vec<TopicPartition>) -> BTreeMap<TopicPartition, Offset> {
        let options = &self.inner.options;
        let image = options.controller.image();
        let mut by_leader: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
        for name in partitions {
            let partition = image.partition(name.topic.as_str(), name.partition);
            if let Some(leader) = partition.and_then(|partition| partition.leader) {
                by_leader.entry(leader).or_default().push(name);
            }
        }
        let mut ends = BTreeMap::new();
        for name in by_leader.remove(&options.node).unwrap_or_default() {
            if let Ok(partition) = options.partitions.get(&name)
                && partition.check_leader_for_client(LeaderEpoch::NONE).is_ok()
                && partition.is_established()
            {
                ends.insert(name, partition.high_watermark());
            }
        }
        let calls = by_leader.iter().map(|(leader, names)| {
            let (api, body) = wire::encode_ends(names);
            self.reporter().links.call(*leader, api, body, ANSWER_LIMIT)
        });
        for answer in futures_util::future::join_all(calls).await.into_iter().flatten() {
            ends.extend(wire::decode_ends(answer));
        }
        ends
    }
}
