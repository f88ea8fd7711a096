//! Assigns the followed partitions to fetchers whenever the metadata changes. Only the topics that
//! have changed are looked at.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use gofka_core::config::{Durability, broker_setting};
use gofka_core::ids::{NodeId, TopicId};
use gofka_node::tasks::Tasks;
use gofka_raft::{ConfigResource, MetadataImage};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::assigned::{Assigned, Follower, difference};
use super::fetcher::Fetcher;
use super::options::ANSWER_LIMIT;
use super::stream::{self, Handover};
use super::{ReplicationOptions, wire};
use crate::partition::TopicEntry;

/// One fetcher. Partitions whose records are synced before more is fetched keep no others waiting,
/// and neither do those that are not in sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Lane {
    leader: NodeId,
    syncs: bool,
    is_in_sync: bool,
    number: u64,
}

/// Assigns until it is stopped; the fetchers end with it.
pub(super) async fn run(options: Arc<ReplicationOptions>, tasks: Tasks) {
    let mut images = options.partitions.applied();
    let mut lanes: HashMap<Lane, watch::Sender<Assigned>> = HashMap::new();
    let mut assignments = Assignments::default();
    loop {
        let image = images.borrow_and_update().clone();
        // A single broker follows nothing.
        if image.brokers.len() > 1 || !lanes.is_empty() {
            assignments.update(&options, image);
        }
        let mut wanted = assignments.by_lane();
        lanes.retain(|lane, _| wanted.contains_key(lane));
        for (lane, partitions) in wanted.drain() {
            match lanes.entry(lane) {
                Entry::Occupied(running) => {
                    running.get().send_if_modified(|assigned| {
                        let changed = difference(assigned, &partitions).next().is_some()
                            || difference(&partitions, assigned).next().is_some();
                        *assigned = partitions;
                        changed
                    });
                }
                Entry::Vacant(place) => {
                    let (sender, assigned) = watch::channel(partitions);
                    place.insert(sender);
                    start(options.clone(), lane, assigned, &tasks);
                }
            }
        }
        if images.changed().await.is_err() {
            return;
        }
    }
}

/// Starts a fetcher, and the task of its stream, which ends with it.
fn start(
    options: Arc<ReplicationOptions>,
    Lane { leader, syncs, is_in_sync, .. }: Lane,
    assigned: watch::Receiver<Assigned>,
    tasks: &Tasks,
) {
    let handover = Arc::new(Handover::default());
    let ended = CancellationToken::new();
    if is_in_sync {
        let stream = stream::follow(options.clone(), leader, handover.clone());
        tasks.spawn(ended.clone().run_until_cancelled_owned(stream));
    } else {
        let spare = open_spare_connection(options.clone(), leader);
        tasks.spawn(ended.clone().run_until_cancelled_owned(spare));
    }

    tasks.spawn(async move {
        Fetcher { options, leader, syncs, assigned, handover }.run().await;
        ended.cancel();
    });
}

/// Leaves an idle connection for the first partition that joins the ISR. Its commits would
/// otherwise wait for a handshake, on a link that the other copies fill.
async fn open_spare_connection(options: Arc<ReplicationOptions>, leader: NodeId) {
    let request = wire::encode_no_offsets();

    // The fetcher reports a leader that does not respond.
    drop(options.links.call(leader, wire::LIST_OFFSETS, request, ANSWER_LIMIT).await);
}

/// The followed partitions of each topic, as they were last assigned.
#[derive(Default)]
struct Assignments {
    /// The metadata that they were made from.
    image: Arc<MetadataImage>,
    topics: HashMap<TopicId, TopicLanes>,
}

struct TopicLanes {
    entry: Arc<TopicEntry>,
    lanes: Vec<(Lane, Arc<[Follower]>)>,
}

impl Assignments {
    /// Assigns the topics again whose partitions or settings differ in `image`.
    fn update(&mut self, options: &ReplicationOptions, image: Arc<MetadataImage>) {
        let old = std::mem::replace(&mut self.image, image);
        let new = &self.image;
        let same_settings =
            |resource: ConfigResource| old.configs_of(&resource) == new.configs_of(&resource);
        let same_defaults = same_settings(ConfigResource::all_brokers())
            && same_settings(ConfigResource::broker(options.node));
        let has_same_settings = |name: &str| {
            Arc::ptr_eq(&old.configs, &new.configs)
                || (same_defaults && same_settings(ConfigResource::topic(name)))
        };
        // Their entries may have been newer than the last image.
        for topic in new.topic_changes(&old).changed {
            self.topics.remove(&topic.id);
        }
        let fetchers = options.partitions.number_now(broker_setting::NUM_REPLICA_FETCHERS);
        let fetchers = fetchers.unwrap_or(1_u64).max(1);
        let map = options.partitions.snapshot();
        self.topics.retain(|id, _| map.topic_by_id(*id).is_ok());
        for entry in map.topics() {
            let known = self.topics.get(&entry.id).filter(|it| Arc::ptr_eq(&it.entry, entry));
            if known.is_none() || !has_same_settings(entry.name.as_str()) {
                let lanes = assign(entry, new, options.node, fetchers);
                self.topics.insert(entry.id, TopicLanes { entry: entry.clone(), lanes });
            }
        }
    }

    fn by_lane(&self) -> HashMap<Lane, Assigned> {
        let mut lanes: HashMap<Lane, Assigned> = HashMap::new();
        for (id, topic) in &self.topics {
            for (lane, followers) in &topic.lanes {
                lanes.entry(*lane).or_default().insert(*id, followers.clone());
            }
        }
        lanes
    }
}

fn assign(
    topic: &TopicEntry,
    image: &MetadataImage,
    node: NodeId,
    fetchers: u64,
) -> Vec<(Lane, Arc<[Follower]>)> {
    let mut lanes: HashMap<Lane, Vec<Follower>> = HashMap::new();
    for partition in topic.here() {
        let Some(following) = partition.following() else { continue };
        let key = partition.id();
        let name = partition.name();
        let known = image.partition(name.topic.as_str(), name.partition);
        let is_in_sync = known.is_some_and(|known| known.isr.contains(&node));

        let lane = Lane {
            leader: following.leader,
            syncs: partition.config().durability == Durability::Fsync,
            is_in_sync,
            number: BuildHasherDefault::<DefaultHasher>::default().hash_one(key) % fetchers,
        };
        let follower = Follower {
            partition: partition.clone(),
            epoch: following.epoch,
            is_in_sync,
            limit: known.and_then(|known| partition.copy_limit(known)),
        };
        lanes.entry(lane).or_default().push(follower);
    }
    lanes.into_iter().map(|(lane, followers)| (lane, followers.into())).collect()
}
