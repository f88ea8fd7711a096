//! Computes every change of a partition's leader and ISR, as Kafka's `PartitionChangeBuilder` does.
//!
//! The caller sets the target state, and this file adds the consequences: the end of a
//! reassignment, the eligible leaders outside the ISR (KIP-966), the leader, and its epoch.

mod election;

use gofka_core::ids::{NodeId, PartitionIndex, TopicId, Uuid};

use super::durability::synced_since;
use super::{Draft, Environment, placement};
use crate::image::{
    ConfigMap, ConfigResource, LOST_DIRECTORY, MetadataImage, PartitionImage, RecoveryWaits,
};
use crate::record::{MetadataRecord, PartitionChange};
pub(super) use election::Election;

/// The inputs to decisions about the partitions of one topic.
pub(super) struct Rules<'a> {
    image: &'a MetadataImage,
    environment: Environment<'a>,
    min_insync: usize,
    unclean: bool,
    /// A broker that registered later than this has synced all records that it acknowledged.
    synced_since: Option<i64>,
    /// A replica that has restarted leads only after a comparison of the logs (`recovery.rs`).
    compares_logs: bool,
    /// The topic's leaders upload to the object store.
    pub(super) uses_store: bool,
}

impl<'a> Rules<'a> {
    pub(super) fn of(image: &'a MetadataImage, environment: Environment<'a>, topic: &str) -> Self {
        let config = image.topic_config(topic, environment.node, environment.fixed);
        Self {
            image,
            environment,
            min_insync: config.min_insync_replicas as usize,
            unclean: config.unclean_leader_election,
            synced_since: synced_since(&config, image.configs_of(&ConfigResource::topic(topic))),
            compares_logs: image.compares_logs(),
            uses_store: super::stored_logs::uses_store(image, topic, &config),
        }
    }

    /// Whether the topic rather loses records than has no leader.
    pub(super) fn allow_unclean(&self) -> bool {
        self.unclean
    }

    /// Whether a partition waits for all of its last in-sync replicas, by an operator's choice or
    /// until an upgrade is complete.
    pub(super) fn waits_for_all(&self) -> bool {
        let Environment { node, fixed, .. } = self.environment;
        !self.image.can_limit_waits()
            || RecoveryWaits::of(&self.image.broker_layers(node, fixed)).for_replicas.is_none()
    }

    /// How many have to be in sync before anything is acknowledged.
    pub(super) fn min_insync_of(&self, partition: &PartitionImage) -> usize {
        self.min_insync.min(partition.copies())
    }

    /// Whether `isr` is too small for a partition with `replication_factor` replicas.
    fn is_below_min_insync(&self, isr: &[NodeId], replication_factor: usize) -> bool {
        isr.len() < self.min_insync.min(replication_factor)
    }

    /// A revision of `now` that changes nothing yet.
    pub(super) fn revise(&'a self, now: &'a PartitionImage) -> Revision<'a> {
        let election = if self.unclean { Election::Unclean } else { Election::Online };
        Revision {
            rules: self,
            now,
            next: now.clone(),
            election,
            lost: None,
            is_bare: false,
            restarted: None,
            confirmed_by: None,
        }
    }
}

/// A partition on its way to what it shall be.
pub(super) struct Revision<'a> {
    rules: &'a Rules<'a>,
    now: &'a PartitionImage,
    /// The caller's target: the replicas, those being added or removed, and the ISR.
    pub(super) next: PartitionImage,
    /// The kind of election.
    pub(super) election: Election,
    /// Misses records that it once had, and so cannot be eligible.
    lost: Option<NodeId>,
    /// It has none of them any more, nor ever will.
    is_bare: bool,
    /// The replica that has restarted after a clean shutdown.
    restarted: Option<NodeId>,
    /// This running member of the ISR asks for it, so the ISR is not left over from before an
    /// outage.
    pub(super) confirmed_by: Option<NodeId>,
}

impl Revision<'_> {
    /// Takes `node` out of the ISR. It stays eligible where too few others are in sync.
    pub(super) fn take_out(&mut self, node: NodeId) {
        self.next.isr.retain(|member| *member != node);
    }

    /// Takes `node` out of the ISR, and out of the eligible leaders too.
    pub(super) fn give_up(&mut self, node: NodeId) {
        self.take_out(node);
        self.lost = Some(node);
    }

    /// Removes `node` from the ISR and the ELR. It has lost all its records, and must not make a
    /// replica with more records its follower.
    pub(super) fn give_up_emptied(&mut self, node: NodeId) {
        self.give_up(node);
        self.is_bare = true;
    }

    /// Removes `node`, whose log directory has failed, from ISR and ELR until it restarts.
    pub(super) fn lose(&mut self, node: NodeId) {
        self.give_up(node);
        self.set_directory(node, LOST_DIRECTORY);
    }

    /// `node` may have found its copy again.
    pub(super) fn find_again(&mut self, node: NodeId) {
        self.set_directory(node, placement::only_directory(self.rules.image, node));
    }

    fn set_directory(&mut self, node: NodeId, directory: Uuid) {
        let position = self.now.replicas.iter().position(|replica| *replica == node);
        if let Some(known) = position.and_then(|at| self.next.directories.get_mut(at)) {
            *known = directory;
        }
    }

    /// Removes `node`, which still has all its records, from the ISR. They are on disk unless the
    /// topic is synced only since `epoch` or later. In that case, earlier acknowledged records may
    /// be only in its memory, but a later decision would count the replica as synced, because its
    /// registration is new. So the replica also leaves the ELR, unless no other complete replica is
    /// left.
    pub(super) fn take_out_whole(&mut self, node: NodeId, epoch: i64) {
        let mut complete = self.now.isr.iter().chain(&self.now.elr);
        match self.rules.synced_since {
            _ if self.rules.compares_logs => self.give_up(node),
            Some(since) if since >= epoch && complete.any(|other| *other != node) => {
                self.give_up(node);
            }
            _ => self.take_out(node),
        }
    }

    /// Takes out `node`, which has restarted after a clean shutdown. It stays eligible, but leads
    /// only after a comparison of the logs.
    pub(super) fn take_out_clean(&mut self, node: NodeId, epoch: i64) {
        if self.rules.image.can_limit_waits() && self.now.replicas.len() > 1 {
            self.take_out(node);
            self.restarted = Some(node);
        } else {
            self.take_out_whole(node, epoch);
        }
    }

    /// Takes out `node`, whose machine stopped before it had written everything to disk; it was
    /// registered with `epoch`.
    pub(super) fn take_out_unclean(&mut self, node: NodeId, epoch: i64) {
        match self.rules.synced_since {
            Some(since) if since < epoch && !self.rules.compares_logs => self.take_out(node),
            _ => self.give_up(node),
        }
    }

    /// Whether the change takes replicas out of the ISR that `min.insync.replicas` needs.
    pub(super) fn falls_below_min_insync(&self) -> bool {
        self.next.isr.len() < self.now.isr.len()
            && self.rules.is_below_min_insync(&self.next.isr, self.next.copies())
    }

    /// The record of the change, if anything changes.
    pub(super) fn record(self, topic: TopicId, index: PartitionIndex) -> Option<MetadataRecord> {
        let change = self.change()?;
        Some(MetadataRecord::PartitionChange { topic, index, change })
    }

    fn change(mut self) -> Option<PartitionChange> {
        self.finish_reassignment();
        self.find_eligible();
        if self.rules.compares_logs {
            self.find_last_known();
        }
        self.elect();
        let (now, next) = (self.now, &self.next);
        let changed = |now: &Vec<NodeId>, next: &Vec<NodeId>| (now != next).then(|| next.clone());
        let replicas = changed(&now.replicas, &next.replicas);
        // A broker that is no replica any more must not be taken for one: the epoch rises for that
        // too. It does not rise when only the ISR shrinks (KAFKA-15021).
        let someone_left = now.replicas.iter().any(|node| !next.replicas.contains(node));
        let moved = replicas.is_some() || now.directories != next.directories;
        let change = PartitionChange {
            isr: changed(&now.isr, &next.isr),
            leader: (now.leader != next.leader || someone_left).then_some(next.leader),
            removing: changed(&now.removing, &next.removing),
            adding: changed(&now.adding, &next.adding),
            elr: changed(&now.elr, &next.elr),
            last_known_elr: changed(&now.last_known_elr, &next.last_known_elr),
            directories: moved.then(|| self.directories(&next.replicas)),
            unclean_epoch: next.unclean_epoch.filter(|epoch| Some(*epoch) != now.unclean_epoch),
            replicas,
        };
        (change != PartitionChange::default()).then_some(change)
    }

    /// Replicas on their way in are there once all of them are in sync; then the others go.
    fn finish_reassignment(&mut self) {
        let (now, next) = (self.now, &mut self.next);
        if !next.is_reassigning() {
            return;
        }
        let staying = |nodes: &[NodeId]| -> Vec<NodeId> {
            nodes.iter().filter(|node| !next.removing.contains(node)).copied().collect()
        };
        let (isr, replicas) = (staying(&next.isr), staying(&next.replicas));
        let in_sync = |nodes: &[NodeId]| nodes.iter().all(|node| isr.contains(node));
        // With fewer replicas than before, all remaining ones must be in sync.
        let fewer = next.adding.len() < next.removing.len();
        // A replica that has all committed records stays for as long as `min.insync.replicas` needs
        // it, even if this change takes it out of the ISR.
        let mut complete = next.isr.iter().chain(&now.isr).chain(&now.elr);
        let is_needed = self.rules.is_below_min_insync(&isr, replicas.len())
            && complete.any(|node| next.removing.contains(node) && self.lost != Some(*node));
        if isr.is_empty() || !in_sync(&next.adding) || (fewer && !in_sync(&replicas)) || is_needed {
            return;
        }
        next.isr = isr;
        next.replicas = replicas;
        next.adding.clear();
        next.removing.clear();
    }

    /// With too few in sync nothing is acknowledged (KIP-966), so that a replica that was in sync
    /// until then misses nothing, and may lead.
    fn find_eligible(&mut self) {
        let (now, next) = (self.now, &mut self.next);
        next.elr.clear();
        if !self.rules.is_below_min_insync(&next.isr, next.copies()) {
            return;
        }
        for node in now.elr.iter().chain(&now.isr) {
            let known = next.isr.contains(node) || next.elr.contains(node);
            if !known && next.replicas.contains(node) && self.lost != Some(*node) {
                next.elr.push(*node);
            }
        }
    }

    /// Notes the replicas that leave the ISR or the ELR, because they may have records that a
    /// restarted replica has lost. They are forgotten when a running leader confirms an ISR that
    /// acknowledges records. A member of the ELR is noted too once it has restarted.
    fn find_last_known(&mut self) {
        let (now, next) = (self.now, &mut self.next);
        let was_eligible = |node: &NodeId| now.elr.contains(node) || now.isr.contains(node);
        let mut known = now.last_known_elr.clone();
        known.retain(|node| !was_eligible(node));
        known.extend(now.elr.iter().chain(&now.isr));
        known.retain(|node| {
            next.replicas.contains(node) && !next.isr.contains(node) && !next.elr.contains(node)
        });
        // With `min.insync.replicas=1` only the last replica had all records. An empty directory
        // may be a disk that is not mounted, so an operator has to give these records up.
        let is_last_gone = self.is_bare
            && known.last().copied() == self.lost
            && next.replicas.len() > 1
            && next.isr.is_empty()
            && next.elr.is_empty()
            && self.rules.min_insync_of(next) <= 1;
        let rules = self.rules;
        let is_confirmed = self.confirmed_by.is_some_and(|node| {
            let writes_alone = next.isr == [node] && rules.min_insync_of(next) <= 1;
            next.isr.len() > 1 || (writes_alone && !rules.waits_for_all())
        });
        if is_last_gone || is_confirmed {
            known.clear();
        }
        let has_restarted =
            |node: &&NodeId| self.restarted == Some(**node) || now.is_back_clean(**node);
        known.extend(next.elr.iter().filter(has_restarted));
        next.last_known_elr = known;
    }

    fn directory_of(&self, node: NodeId) -> Option<Uuid> {
        let position = self.now.replicas.iter().position(|replica| *replica == node)?;
        self.next.directories.get(position).copied()
    }

    /// The directory of each of `replicas`, where one is known.
    fn directories(&self, replicas: &[NodeId]) -> Vec<Uuid> {
        let directory = |node: &NodeId| {
            let known = self.directory_of(*node);
            known.unwrap_or_else(|| placement::only_directory(self.rules.image, *node))
        };
        replicas.iter().map(directory).collect()
    }
}

/// Revises all partitions that `concerned` selects, each with `wish`.
pub(super) fn revise(
    image: &MetadataImage,
    environment: Environment<'_>,
    concerned: impl Fn(&PartitionImage) -> bool,
    wish: impl Fn(&mut Revision<'_>),
) -> Vec<MetadataRecord> {
    revise_until(image, environment, usize::MAX, concerned, wish)
}

/// The same, up to the topic with which there are `enough` records.
pub(super) fn revise_until(
    image: &MetadataImage,
    environment: Environment<'_>,
    enough: usize,
    concerned: impl Fn(&PartitionImage) -> bool,
    wish: impl Fn(&mut Revision<'_>),
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    // Most topics have the same settings, and there may be thousands of them.
    let mut latest: Option<((&ConfigMap, usize), Rules<'_>)> = None;
    for topic in image.topics.values() {
        if records.len() >= enough {
            break;
        }
        if !topic.partitions.iter().any(&concerned) {
            continue;
        }
        let name = topic.name.as_str();
        let settings = (image.configs_of(&ConfigResource::topic(name)), image.replicas_of(name));
        let known = latest.take().filter(|(same, _)| *same == settings);
        let (_, rules) =
            latest.insert(known.unwrap_or_else(|| (settings, Rules::of(image, environment, name))));
        for (index, partition) in (0..).zip(&topic.partitions) {
            if concerned(partition) {
                let mut revision = rules.revise(partition);
                wish(&mut revision);
                records.extend(revision.record(topic.id, PartitionIndex(index)));
            }
        }
    }
    records
}

impl Draft {
    /// Adds the change of a partition of `topic`, if there is one. With fewer replicas than before,
    /// fewer may have to be in sync.
    pub(super) fn add_change(
        &mut self,
        environment: Environment<'_>,
        topic: &str,
        record: Option<MetadataRecord>,
    ) {
        let copies = self.image.replicas_of(topic);
        let cached = self.cached(environment, Some(topic));
        self.add(record.into_iter().collect());
        if self.image.replicas_of(topic) < copies {
            self.note_synced(environment, &cached);
            self.review(environment);
        }
    }

    /// Adds changes of any partitions. One may end a reassignment that leaves fewer replicas, so
    /// that records have to be synced.
    pub(super) fn add_changes(
        &mut self,
        environment: Environment<'_>,
        records: Vec<MetadataRecord>,
    ) {
        let mut moved: Vec<TopicId> = Vec::new();
        for record in &records {
            if let MetadataRecord::PartitionChange { topic, change, .. } = record
                && change.replicas.is_some()
                && moved.last() != Some(topic)
            {
                moved.push(*topic);
            }
        }
        let names = moved.iter().filter_map(|id| self.image.topic_names.get(id));
        let cached: Vec<String> =
            names.flat_map(|topic| self.cached(environment, Some(topic.as_str()))).collect();
        self.add(records);
        self.note_synced(environment, &cached);
    }

    /// Revises partitions without a leader, or with eligible leaders outside the ISR, after their
    /// settings changed. From now on, records that these replicas lack may be acknowledged.
    pub(super) fn review(&mut self, environment: Environment<'_>) {
        let concerned = |p: &PartitionImage| p.leader.is_none() || !p.elr.is_empty();
        let records = revise(&self.image, environment, concerned, |_| {});
        self.add_changes(environment, records);
    }
}
