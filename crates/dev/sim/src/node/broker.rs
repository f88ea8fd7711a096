//! A broker: it registers, opens its logs when it has seen its own registration in the metadata,
//! sends heartbeats, and follows the metadata with its partitions.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use gofka_core::config::{StaticConfig, TopicConfig};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{BrokerEpoch, NodeId, PartitionIndex, TopicId, TopicPartition, Uuid};
use gofka_core::leader_lease::times::HEARTBEAT;
use gofka_core::time::MonotonicMs;
use gofka_raft::{
    BrokerHeartbeat, BrokerRegistration, FeatureRange, MetadataImage, RECOVERY_FEATURE,
    RECOVERY_LEVEL_MAX, TIERING_FEATURE, TopicImage,
};
use gofka_storage::{Claim, LogDirs};

use super::controller::DecisionInputs;
use super::cx::Cx;
use super::replica::Replica;
use crate::fact::Fact;
use crate::messages::{PartitionId, Request};

pub(crate) struct Broker {
    pub(crate) node: NodeId,
    incarnation: Uuid,
    dirs: Rc<LogDirs>,
    /// The logs are open.
    is_open: bool,
    pub(crate) epoch: Option<BrokerEpoch>,
    /// The metadata here is as new as it was when the process began.
    is_caught_up: bool,
    pub(crate) replicas: BTreeMap<PartitionId, Replica>,
    followed: MetadataImage,
    heartbeat_at: MonotonicMs,
    /// It was asked to end, and gives away what it leads.
    pub(crate) ends: bool,
}

impl Broker {
    pub(crate) fn new(cx: &Cx<'_>, node: NodeId, dirs: LogDirs) -> Self {
        let fresh = cx.numbers.id();
        Self {
            node,
            incarnation: if cx.plan.is_upgraded { fresh } else { dirs.incarnation(fresh) },
            dirs: Rc::new(dirs),
            is_open: false,
            epoch: None,
            is_caught_up: false,
            replicas: BTreeMap::new(),
            followed: MetadataImage::default(),
            heartbeat_at: MonotonicMs(0),
            ends: false,
        }
    }

    /// Takes over its registration, which `image` has. By then the metadata has taken from it what
    /// the process before it led, and no log is ahead of the metadata: the logs can be opened.
    pub(crate) fn registered(
        &mut self,
        cx: &mut Cx<'_>,
        epoch: BrokerEpoch,
        image: &MetadataImage,
        around: &DecisionInputs,
    ) {
        self.epoch = Some(epoch);
        self.dirs.note_registration(epoch.0).expect("the disk works");
        if !self.is_open {
            self.open(cx, image, around);
        }
    }

    fn open(&mut self, cx: &mut Cx<'_>, image: &MetadataImage, around: &DecisionInputs) {
        let claim = |name: &TopicPartition, id: TopicId| {
            // A log without a topic id is identified by its name.
            let is_its = |topic: &&Arc<TopicImage>| topic.id == id || id == TopicId::NONE;
            let Some(topic) = image.topic(name.topic.as_str()).filter(is_its) else {
                return Claim::Deleted;
            };
            let partition = image.partition(topic.name.as_str(), name.partition);
            Claim::Wanted {
                topic_id: topic.id,
                config: Arc::new(config_of(image, topic, around.node, &around.fixed)),
                leader_epoch: partition.map(|partition| partition.leader_epoch),
            }
        };
        let mut loaded = self.dirs.load(claim, cx.now.wall).expect("the disk works");
        loaded.sort_by(|(one, _), (other, _)| one.cmp(other));
        for (name, log) in loaded {
            assert!(!log.is_damaged(), "{name}: a crash was taken for damage");
            log.forget_lost_end();
            let id = PartitionId { topic: log.topic_id(), index: name.partition };
            let replica = Replica::new(id, name, self.node, &self.dirs, log);
            let (start, batches) = (replica.log.log_start_offset(), replica.written());
            cx.tell(Fact::Opened { node: self.node, partition: id, start, batches });
            self.replicas.insert(id, replica);
        }
        self.is_open = true;
        self.follow(cx, image, around);
    }

    /// Brings the partitions into line with `image`.
    pub(crate) fn follow(
        &mut self,
        cx: &mut Cx<'_>,
        image: &MetadataImage,
        around: &DecisionInputs,
    ) {
        if !self.is_open {
            return;
        }
        let dirs = Rc::clone(&self.dirs);
        self.leave_what_is_gone(cx, image, &dirs);
        self.replicas.values_mut().for_each(|replica| replica.set_stored(image));
        let brokers_changed = !Arc::ptr_eq(&self.followed.brokers, &image.brokers);
        let configs_changed = !Arc::ptr_eq(&self.followed.configs, &image.configs);
        for topic in image.topics.values() {
            let known = self.followed.topic(topic.name.as_str());
            let same = known.is_some_and(|known| Arc::ptr_eq(known, topic));
            if same && !brokers_changed && !configs_changed {
                continue;
            }
            let config = config_of(image, topic, around.node, &around.fixed);
            for (index, partition) in (0..).map(PartitionIndex).zip(&topic.partitions) {
                if !partition.replicas.contains(&self.node) {
                    continue;
                }
                let id = PartitionId { topic: topic.id, index };
                let node = self.node;
                let replica = self.replicas.entry(id).or_insert_with(|| {
                    let name = TopicPartition { topic: topic.name.clone(), partition: index };
                    let log = dirs.create(&name, topic.id, Arc::new(config.clone()));
                    let log = log.expect("the disk works");
                    let (start, batches) = (log.log_start_offset(), Vec::new());
                    cx.tell(Fact::Opened { node, partition: id, start, batches });
                    Replica::new(id, name, node, &dirs, log)
                });
                replica.follow(cx, image, config.clone());
            }
        }
        self.followed = image.clone();
    }

    /// Logs of deleted topics go, and those of partitions that have moved to other brokers.
    fn leave_what_is_gone(&mut self, cx: &mut Cx<'_>, image: &MetadataImage, dirs: &LogDirs) {
        let (node, now) = (self.node, cx.now.monotonic);
        self.replicas.retain(|id, replica| {
            let topic = image.topic_by_id(id.topic);
            let partition = topic.and_then(|topic| topic.partitions.get(id.index.0 as usize));
            let stays = partition.is_some_and(|partition| partition.replicas.contains(&node));
            if !stays {
                replica.close(cx, ErrorCode::UnknownTopicId);
                dirs.delete(&replica.name, now).expect("the disk works");
                cx.tell(Fact::Removed { node, partition: *id });
            }
            stays
        });
    }

    /// The next request to the controller, if there is one.
    pub(crate) fn sign_of_life(&mut self, cx: &Cx<'_>, image: &MetadataImage) -> Option<Request> {
        let now = cx.now.monotonic;
        if now < self.heartbeat_at {
            return None;
        }
        self.heartbeat_at = now.after(HEARTBEAT);
        let Some(epoch) = self.epoch else {
            if !self.is_caught_up {
                return Some(Request::Nothing);
            }
            let recovery = cx.plan.is_upgraded.then_some((RECOVERY_FEATURE, RECOVERY_LEVEL_MAX));
            let tiering = cx.plan.tiering.map(|_| (TIERING_FEATURE, 1));
            let features = recovery.into_iter().chain(tiering);
            let features =
                features.map(|(name, max)| (name.to_owned(), FeatureRange { min: 0, max }));
            return cx.plan.is_broker(self.node).then(|| {
                Request::Register(BrokerRegistration {
                    id: self.node,
                    incarnation: self.incarnation,
                    endpoints: Vec::new(),
                    rack: None,
                    features: features.collect(),
                    log_dirs: vec![Uuid::from_u128(1000 + self.node.0 as u128)],
                    previous_epoch: self.dirs.previous_epoch().map(BrokerEpoch),
                    synced_at: None,
                    missing: Vec::new(),
                    settings: BTreeMap::new(),
                    unfenced: false,
                    clean_shutdown_epoch: self.dirs.clean_shutdown_epoch().map(BrokerEpoch),
                })
            });
        };
        Some(Request::Heartbeat(BrokerHeartbeat {
            id: self.node,
            epoch,
            applied_offset: image.offset,
            wants_fence: false,
            wants_shutdown: self.ends,
        }))
    }

    /// Closes the logs, as a process does that was asked to end; false where they are not open.
    pub(crate) fn close(&self) -> bool {
        if self.is_open {
            let its = |name: &TopicPartition| self.replicas.values().find(|it| it.name == *name);
            let closed = self.dirs.close(|name| its(name).map(Replica::high_watermark));
            closed.and_then(|()| self.dirs.note_segment_sizes()).expect("the disk works");
        }
        self.is_open
    }

    fn earlier_epoch(&self, image: &MetadataImage) -> Option<BrokerEpoch> {
        image.brokers.get(&self.node).map(|broker| BrokerEpoch(broker.epoch))
    }

    /// Knows by now what became of the process before it, and can register.
    pub(crate) fn caught_up(&mut self) {
        self.is_caught_up = true;
        self.heartbeat_at = MonotonicMs(0);
    }

    /// Continues with the registration of the previous process.
    pub(crate) fn keep_registration(&mut self, image: &MetadataImage) {
        self.epoch = self.earlier_epoch(image);
    }

    /// The controller does not know this registration any more.
    pub(crate) fn register_again(&mut self) {
        self.epoch = None;
        self.heartbeat_at = MonotonicMs(0);
    }
}

fn config_of(
    image: &MetadataImage,
    topic: &TopicImage,
    node: NodeId,
    fixed: &StaticConfig,
) -> TopicConfig {
    image.topic_config(topic.name.as_str(), node, fixed)
}
