//! Assigns the mirrored partitions that this broker leads to one fetcher for each of the source's
//! brokers.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use gofka_client::explanations::explained;
use gofka_client::{Client, name_of};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, PartitionIndex};
use gofka_mirror::MirrorTopic;
use gofka_node::tasks::blocking;
use gofka_raft::MetadataImage;
use gofka_raft::image::PartitionId;
use gofka_replicas::partition::Partition;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::sleep;
use tokio_util::sync::DropGuard;

use super::copy::{PartitionCopy, first_progress};
use super::fetch_request::{Assigned, Assignment, Partitions};
use super::fetcher::{self, Backoff};
use super::problem::Problem;
use super::run::Run;

/// The least time between two Metadata requests.
const REFRESH_GAP: Duration = Duration::from_millis(100);

/// A partition that this broker leads, with its epoch and its topic in one image of the metadata.
pub(super) type Led = (Arc<Partition>, LeaderEpoch, Arc<MirrorTopic>);

/// The partitions that this broker leads in `image`, of the topics that `wants` selects.
pub(super) fn led(run: &Run, image: &MetadataImage, wants: fn(&MirrorTopic) -> bool) -> Vec<Led> {
    let (mut led, map) = (Vec::new(), run.options.partitions.snapshot());
    for (topic, mirrored) in image.mirrored_topics(&run.name).filter(|(_, it)| wants(it)) {
        let Ok(entry) = map.topic_by_id(topic.id) else { continue };
        for (index, it) in (0..).map(PartitionIndex).zip(&topic.partitions) {
            let here = entry.get(index).ok().filter(|_| it.leader == Some(run.node()));
            led.extend(here.map(|here| (here.clone(), it.leader_epoch, mirrored.clone())));
        }
    }
    led
}

struct Copier {
    run: Arc<Run>,
    fetchers: BTreeMap<i32, (watch::Sender<Arc<Assignment>>, DropGuard)>,
    /// A fetcher has found that the source's leaders have changed.
    stale: Arc<Notify>,
    client: Option<Client>,
}

pub(super) async fn run(run: Arc<Run>) {
    let mut images = run.options.partitions.applied();
    let (fetchers, stale) = Default::default();
    let mut copier = Copier { run: run.clone(), fetchers, stale, client: None };
    loop {
        let image = images.borrow_and_update().clone();
        copier.take(led(&run, &image, |topic| topic.state.follows())).await;
        let changed = async {
            while images.changed().await.is_ok() {
                let image = images.borrow_and_update().clone();
                let led = led(&run, &image, |topic| topic.state.follows());
                if !has_same_copies(&run, &led) {
                    return true;
                }
            }
            false
        };
        tokio::select! {
            goes_on = changed => if !goes_on { return },
            () = copier.keep_assigned() => {}
        }
    }
}

fn is_same(copy: &PartitionCopy, (partition, epoch, topic): &Led) -> bool {
    Arc::ptr_eq(&copy.partition, partition)
        && copy.epoch == *epoch
        && Arc::ptr_eq(&copy.topic, topic)
}

fn has_same_copies(run: &Run, led: &[Led]) -> bool {
    let copies = run.copies.lock();
    let is_known = |led: &Led| copies.get(&led.0.id()).is_some_and(|copy| is_same(copy, led));
    copies.len() == led.len() && led.iter().all(is_known)
}

impl Copier {
    /// Replaces the partitions. The fetchers drop the others at once, whatever the source does.
    async fn take(&mut self, led: Vec<Led>) {
        let (before, now) = (self.run.copies.lock().clone(), self.run.now());
        let copy_of = move |led: Led| match before.get(&led.0.id()) {
            Some(copy) if is_same(copy, &led) => (led.0.id(), copy.clone()),
            known => {
                let (partition, epoch, topic) = led;
                let first = || Arc::new(Mutex::new(first_progress(&partition, &topic, now)));
                let progress = known.map_or_else(first, |copy| copy.progress.clone());
                (partition.id(), Arc::new(PartitionCopy { partition, epoch, topic, progress }))
            }
        };
        let copies: HashMap<PartitionId, _> =
            blocking(move || led.into_iter().map(copy_of).collect()).await;
        let mut kept = BTreeMap::new();
        for (broker, (sender, _)) in &self.fetchers {
            let mut partitions = sender.borrow().partitions.clone();
            partitions.retain(|_, it| {
                let current = copies.get(&it.copy.partition.id());
                current.map(|current| it.copy = current.clone()).is_some()
            });
            kept.insert(*broker, partitions);
        }
        *self.run.copies.lock() = copies;
        self.assign(kept);
    }

    /// Asks the source for its leaders, and again whenever they may have changed. Never returns.
    async fn keep_assigned(&mut self) {
        let mut backoff = Backoff::default();
        if self.run.copies.lock().is_empty() {
            self.client = None;
            std::future::pending::<()>().await;
        }
        loop {
            match self.refresh().await {
                Ok(true) => {
                    backoff = Backoff::default();
                    sleep(REFRESH_GAP).await;
                    self.stale.notified().await;
                }
                Ok(false) => backoff.wait().await,
                Err(why) => {
                    let assigned =
                        self.fetchers.values().map(|(sender, _)| sender.borrow().clone());
                    let assigned: Vec<_> = assigned.collect();
                    for copy in self.run.copies.lock().values() {
                        let key = Assignment::key_of(copy);
                        if !assigned.iter().any(|it| it.partitions.contains_key(&key)) {
                            copy.progress.lock().set_problem(why.0.clone(), self.run.now());
                        }
                    }
                    backoff.wait().await;
                }
            }
        }
    }

    /// Returns whether every partition has a leader at the source.
    async fn refresh(&mut self) -> Result<bool, Problem> {
        let copies: Vec<_> = self.run.copies.lock().values().cloned().collect();
        let names: BTreeSet<_> =
            copies.iter().map(|it| it.partition.name().topic.to_string()).collect();
        let mut client = self.run.connect(self.client.take()).await?;
        let response = self.run.metadata(&mut client, Some(names.into_iter().collect())).await?;
        self.client = Some(client);
        let topics: HashMap<_, _> = response.topics.iter().map(|it| (name_of(it), it)).collect();
        let (mut by_broker, mut is_complete) = (BTreeMap::<i32, BTreeMap<_, _>>::new(), true);
        for copy in copies {
            let key = Assignment::key_of(&copy);
            match leader_of(topics.get(key.0.as_str()).copied(), key.1) {
                Ok((broker, source_epoch)) => {
                    by_broker
                        .entry(broker)
                        .or_default()
                        .insert(key, Assigned { copy, source_epoch });
                }
                Err(why) => {
                    is_complete = false;
                    let unknown = ErrorCode::UnknownTopicOrPartition.code();
                    if topics.get(key.0.as_str()).is_some_and(|topic| topic.error_code == unknown) {
                        copy.progress.lock().set_deleted();
                        continue;
                    }
                    copy.progress.lock().set_problem(why, self.run.now());
                }
            }
        }
        self.assign(by_broker);
        Ok(is_complete)
    }

    fn assign(&mut self, mut by_broker: BTreeMap<i32, Partitions>) {
        by_broker.retain(|_, partitions| !partitions.is_empty());
        self.fetchers.retain(|broker, _| by_broker.contains_key(broker));
        let count = by_broker.len();
        for (broker, partitions) in by_broker {
            let new = Arc::new(Assignment::new(partitions, &self.run.definition, count));
            if let Some((sender, _)) = self.fetchers.get(&broker) {
                if *sender.borrow() != new {
                    sender.send_replace(new);
                }
                continue;
            }
            let ((sender, receiver), stop) = (watch::channel(new), self.run.stop.child_token());
            self.run
                .spawn(&stop, fetcher::run(self.run.clone(), broker, receiver, self.stale.clone()));
            self.fetchers.insert(broker, (sender, stop.drop_guard()));
        }
    }
}

fn leader_of(
    topic: Option<&MetadataResponseTopic>,
    index: i32,
) -> Result<(i32, LeaderEpoch), String> {
    if let Some(code) = topic.map(|topic| topic.error_code).filter(|code| *code != 0) {
        return Err(format!("the source cannot describe the topic: {}", explained(code, "")));
    }
    let partition = topic.and_then(|topic| topic.partitions.get(index as usize));
    let partition = partition.filter(|it| it.partition_index == index && it.leader_id.0 >= 0);
    let leader = partition.map(|it| (it.leader_id.0, LeaderEpoch(it.leader_epoch)));
    leader.ok_or_else(|| "it has no leader at the source".to_owned())
}
