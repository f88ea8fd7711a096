//! Finds topics and their leaders, and waits at those leaders.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use gofka_core::ids::{NodeId, PartitionIndex, TopicId};
use gofka_raft::{MetadataImage, TopicImage};
use gofka_rest_format::{Error, Result};
use tokio::time::{Instant, sleep_until, timeout};

use crate::client::Client;
use crate::gateway::Gateway;
use crate::leader::Watch;

const REFRESH_LIMIT: Duration = Duration::from_secs(5);

/// The partitions of a topic that one broker leads, or that have no leader.
pub(crate) struct Led {
    pub(crate) leader: Option<NodeId>,
    pub(crate) partitions: Vec<i32>,
}

impl Led {
    pub(crate) fn node(&self) -> Result<NodeId> {
        self.leader.ok_or_else(|| no_leader(self.partitions[0]))
    }
}

/// Why a wait has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Woken {
    /// This leader may have something.
    By(NodeId),
    /// Leaders or permissions may have changed, or the broker is stopping.
    Changed,
    Deadline,
}

impl Woken {
    /// Whether a fetch from `led` is worth it now.
    pub(crate) fn concerns(self, led: &Led) -> bool {
        match self {
            Self::By(node) => led.leader.is_none_or(|leader| leader == node),
            Self::Changed => true,
            Self::Deadline => led.leader.is_none(),
        }
    }
}

fn no_leader(partition: i32) -> Error {
    Error::new(503, format!("partition {partition} has no leader. Try again, or run gofka doctor"))
}

impl Client {
    /// Catches up with the controller, because the client may know more from another broker.
    pub(crate) async fn refresh(&self) -> Result<Arc<MetadataImage>> {
        match Box::pin(timeout(REFRESH_LIMIT, self.gateway.broker.controller.refresh())).await {
            Ok(Ok(())) => Ok(self.image()),
            _ => Err(Error::new(503, "this broker cannot reach the active controller. Try again")),
        }
    }

    /// The topic, from fresh metadata if it seems to be missing or to lack `partition`.
    pub(crate) async fn topic(
        &self,
        name: &str,
        partition: Option<i32>,
    ) -> Result<Arc<TopicImage>> {
        let mut image = self.image();
        if image.partition(name, PartitionIndex(partition.unwrap_or(0))).is_none() {
            image = self.refresh().await?;
        }
        image.topic(name).cloned().ok_or_else(|| Error::no_topic(name))
    }

    pub(crate) fn leader_of(&self, topic: TopicId, partition: i32) -> Result<NodeId> {
        let image = self.image();
        let found = image.partition_by_id((topic, PartitionIndex(partition)));
        found.and_then(|found| found.leader).ok_or_else(|| no_leader(partition))
    }
}

impl Gateway {
    /// All partitions or `only` one, by leader. A random one is first, so that none is starved.
    pub(crate) fn leaders(&self, topic: &TopicImage, only: Option<i32>) -> Vec<Led> {
        let count = topic.partitions.len();
        let first = only.map_or_else(|| self.pick(count), |only| only as usize);
        let mut all: Vec<Led> = Vec::new();
        for index in (first..count).chain(0..first).take(only.map_or(count, |_| 1)) {
            let leader = topic.partitions[index].leader;
            match all.iter_mut().find(|led| led.leader == leader) {
                Some(led) => led.partitions.push(index as i32),
                None => all.push(Led { leader, partitions: vec![index as i32] }),
            }
        }
        all
    }

    /// Waits at all leaders, of which there must be one, until one of them has something.
    pub(crate) async fn watch_all(&self, watches: Vec<(NodeId, Watch)>) -> NodeId {
        select_all(watches.into_iter().map(|(node, watch)| Box::pin(self.watch(node, watch))))
            .await
            .0
    }

    /// Waits for `news`, as long as the metadata of `topic` is as in `seen`.
    pub(crate) async fn wait(
        &self,
        news: impl Future<Output = NodeId>,
        seen: &MetadataImage,
        topic: &str,
        deadline: Instant,
    ) -> Woken {
        tokio::select! {
            biased;
            () = self.changed(seen, topic) => Woken::Changed,
            () = self.draining.cancelled() => Woken::Changed,
            node = news => Woken::By(node),
            () = sleep_until(deadline) => Woken::Deadline,
        }
    }
}
