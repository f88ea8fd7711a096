//! Programs that use the cluster. They behave as Kafka's clients do: they find leaders in the
//! metadata of any node, and retry.

mod admin;
mod consumer;
mod copier;
mod late_reader;
mod member;
mod names;
mod producer;
mod reading;
mod registrar;
mod short_lived;
mod worker;

use std::rc::Rc;
use std::time::Duration;

use gofka_core::ids::{LeaderEpoch, NodeId, PartitionIndex};
use gofka_raft::MetadataImage;

pub(crate) use admin::Admin;
pub(crate) use consumer::Consumer;
pub(crate) use copier::Copier;
pub(crate) use late_reader::LateReader;
pub(crate) use member::{Member, Thread, cluster_view};
pub(crate) use names::Names;
pub(crate) use producer::Producer;
pub(crate) use registrar::Registrar;
pub(crate) use short_lived::ShortLived;
pub(crate) use worker::Worker;

use crate::messages::{Address, Message, PartitionId};
use crate::node::{Cx, Timer};

/// The time limit for a response.
const ANSWER_LIMIT: Duration = Duration::from_secs(1);

/// One program.
pub(crate) trait Client {
    /// Time has passed; also called once at the beginning.
    fn wake(&mut self, cx: &mut Cx<'_>);

    fn receive(&mut self, cx: &mut Cx<'_>, message: Message);

    /// Begins nothing new, but ends what it has begun.
    fn finish(&mut self);

    /// What it still waits for, if anything.
    fn unfinished(&self) -> Option<String>;
}

/// What a client knows of the cluster.
#[derive(Debug)]
pub(crate) struct View {
    nodes: Vec<NodeId>,
    image: Rc<MetadataImage>,
    /// A response has contradicted the image.
    is_stale: bool,
}

impl View {
    pub(crate) fn new(nodes: Vec<NodeId>) -> Self {
        Self { nodes, image: Rc::default(), is_stale: true }
    }

    /// Any node.
    pub(crate) fn anyone(&self, cx: &mut Cx<'_>) -> Address {
        Address::Node(*cx.random.pick(&self.nodes).expect("a world has nodes"))
    }

    /// Asks for newer metadata where that is needed.
    pub(crate) fn look(&mut self, cx: &mut Cx<'_>) {
        if std::mem::take(&mut self.is_stale) || cx.random.permille(20) {
            let to = self.anyone(cx);
            cx.send(to, Message::Look);
        }
    }

    pub(crate) fn doubt(&mut self) {
        self.is_stale = true;
    }

    /// Takes over what a node knows, unless it is older.
    pub(crate) fn learn(&mut self, image: Rc<MetadataImage>) {
        if image.offset >= self.image.offset {
            self.image = image;
        }
    }

    /// Its metadata.
    pub(crate) fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// The partitions of `topic`.
    pub(crate) fn partitions(&mut self, topic: &str) -> Vec<PartitionId> {
        let Some(topic) = self.image.topic(topic) else {
            self.is_stale = true;
            return Vec::new();
        };
        let indexes = (0..topic.partitions.len()).map(|index| PartitionIndex(index as i32));
        indexes.map(|index| PartitionId { topic: topic.id, index }).collect()
    }

    /// The leader of `partition`, and its epoch.
    pub(crate) fn leader(&mut self, partition: PartitionId) -> Option<(Address, LeaderEpoch)> {
        let topic = self.image.topic_by_id(partition.topic);
        let state = topic.and_then(|topic| topic.partitions.get(partition.index.0 as usize));
        let leader =
            state.and_then(|state| Some((Address::Node(state.leader?), state.leader_epoch)));
        self.is_stale |= leader.is_none();
        leader
    }
}

/// Wakes the client again after some milliseconds below `most`.
fn pause(cx: &mut Cx<'_>, most: u64) {
    let wait = Duration::from_millis(cx.random.between(5, most));
    cx.wake(wait, Timer::Tick);
}
