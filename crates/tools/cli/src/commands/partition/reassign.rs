//! A plan of reassignments (KIP-455): checks it, starts it, and reports its progress.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use gofka_admin::log_dirs::{LogDirs, SHORT_WAIT, by_topic, shown};
use gofka_admin::moves::{self, MoveKind};
use gofka_admin::{Error, List, Result, check_operation, configs, fail, first_errors};
use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, PartitionName, topic};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::{AlterPartitionReassignmentsRequest, BrokerId};

use super::placement::Placement;
use super::selection::{Partition, Selection};
use super::throttle::Throttle;
use super::waiting::{self, MoveOptions, Moves, Progress};
use crate::{Output, Stop, say};

/// The partitions whose replicas change.
pub(crate) struct Plan {
    pub(crate) placement: Placement,
    sizes: LogDirs,
    changes: BTreeMap<PartitionName, Change>,
    /// The partitions that have been seen at their target. The balancer may move them on.
    arrived: RefCell<BTreeSet<PartitionName>>,
}

struct Change {
    from: Vec<i32>,
    to: Vec<i32>,
    /// False if the reassignment is already running and is only followed.
    must_send: bool,
}

impl Plan {
    /// An empty plan, to which some of `partitions` can be added.
    pub(crate) fn new(client: &mut Client, partitions: &[Partition]) -> Result<Self> {
        let sizes =
            LogDirs::of_partitions(client, partitions.iter().map(|it| &it.name), SHORT_WAIT)?;
        let placement = Placement::query(client, &sizes)?;
        Ok(Self { placement, sizes, changes: BTreeMap::new(), arrived: RefCell::default() })
    }

    /// Plans to move `partition` to the replicas that `choose` returns, unless its replicas, or the
    /// target of its running reassignment, are already what the user wants.
    pub(crate) fn add(
        &mut self,
        partition: &Partition,
        is_wanted: impl Fn(&[i32]) -> bool,
        choose: impl FnOnce(&mut Placement) -> Result<Vec<i32>>,
    ) -> Result<()> {
        let refused =
            |why: Error| why.after(format!("cannot reassign {}: ", shown(&partition.name)));
        let change =
            match &partition.reassignment {
                Some(running) if is_wanted(&running.target()) => {
                    Change { from: running.origin(), to: running.target(), must_send: false }
                }
                Some(_) => {
                    return Err(refused(
                    "another reassignment of it is in progress; wait for that, or stop it with \
                     gofka partition cancel".into()));
                }
                None if is_wanted(&partition.replicas) => return Ok(()),
                None if partition.leader.is_none() => {
                    return Err(refused(
                        "it has no leader; run gofka cluster status to see which nodes are offline"
                            .into(),
                    ));
                }
                None => {
                    let to = choose(&mut self.placement).map_err(refused)?;
                    Change { from: partition.replicas.clone(), to, must_send: true }
                }
            };
        self.changes.insert(partition.name.clone(), change);
        Ok(())
    }

    /// Also sends the targets of running reassignments, so that Gofka records a move that its
    /// balancer has started as a manual placement.
    pub(crate) fn resend_running(&mut self) {
        for change in self.changes.values_mut() {
            change.must_send = true;
        }
    }

    /// Fails if a partition would be left with fewer replicas than `min.insync.replicas`.
    /// `new_minimum` is the value that the same command is about to set.
    pub(crate) fn check_min_in_sync(
        &self,
        client: &mut Client,
        new_minimum: Option<usize>,
    ) -> Result<()> {
        let shrinking = self.changes.iter().filter(|(_, it)| it.to.len() < it.from.len());
        for (topic, counts) in by_topic(shrinking.map(|(name, it)| (name, it.to.len()))) {
            let count = counts.into_iter().min().unwrap_or(0);
            let minimum = match new_minimum {
                Some(minimum) => minimum,
                None => min_in_sync(client, topic)?,
            };
            if count < minimum {
                return fail!(
                    "topic {topic} has min.insync.replicas={minimum}, which a replication factor \
                     of {count} cannot satisfy; first run gofka topic alter {topic} -c \
                     min.insync.replicas={count}"
                );
            }
            if count == minimum && count > 1 {
                say(&format!(
                    "gofka: topic {topic} has min.insync.replicas={minimum}, so with {count} \
                     replicas, writes with acks=all fail while one replica is down"
                ));
            }
        }
        Ok(())
    }

    /// Shows the plan and carries it out.
    pub(crate) fn run(
        &self,
        client: &mut Client,
        options: MoveOptions,
        output: Output,
    ) -> Result<(), Stop> {
        let mut list = List::new(&["topic", "partition", "from", "to", "copy_bytes"]);
        for (name, change) in &self.changes {
            let added = change.added().count() as u64;
            list.push([
                name.0.as_str().into(),
                name.1.into(),
                change.from.clone().into(),
                change.to.clone().into(),
                self.sizes.partition_bytes(name).map(|bytes| bytes * added).into(),
            ]);
        }
        waiting::run(client, self, &list, options, output)
    }
}

impl Change {
    fn added(&self) -> impl Iterator<Item = i32> {
        self.to.iter().copied().filter(|node| !self.from.contains(node))
    }

    /// Whether `replicas` are the nodes of the target, in any order.
    fn has_target(&self, replicas: &[i32]) -> bool {
        replicas.len() == self.to.len() && replicas.iter().all(|node| self.to.contains(node))
    }
}

impl Moves for Plan {
    fn throttle(&self, rate: u64) -> Throttle {
        let copying = self.changes.iter().filter(|(_, change)| change.added().next().is_some());
        let copying = copying.map(|(name, it)| (name, it.from.clone(), it.added().collect()));
        Throttle::between_nodes(copying, rate)
    }

    fn start(&self, client: &mut Client) -> Result<()> {
        let new = self.changes.iter().filter(|(_, change)| change.must_send);
        alter(client, new.map(|(name, change)| (name, Some(&change.to[..]))))
    }

    fn progress(&self, client: &mut Client) -> Result<Progress> {
        let mut running = moves::ongoing(client)?;
        let names: BTreeSet<String> = self.changes.keys().map(|name| name.0.clone()).collect();
        let topics = client.topics(Some(&Vec::from_iter(names)))?;
        let reassignments = running.iter().filter_map(|one| match &one.kind {
            MoveKind::Nodes(reassignment) => Some((one.partition.clone(), reassignment.clone())),
            MoveKind::LogDir { .. } => None,
        });
        let mut arrived = self.arrived.borrow_mut();
        for partition in Selection::default().partitions(&topics, &reassignments.collect()) {
            let Some(change) = self.changes.get(&partition.name) else { continue };
            let has_arrived = match &partition.reassignment {
                // A reassignment that starts from the target is a later one.
                Some(reassignment) => change.has_target(&reassignment.origin()),
                None => partition.replicas == change.to,
            };
            if has_arrived {
                arrived.insert(partition.name);
            }
        }
        let is_open =
            |name: &PartitionName| self.changes.contains_key(name) && !arrived.contains(name);
        running.retain(|one| is_open(&one.partition));
        if !running.is_empty() {
            return Ok(Progress::Running(running));
        }
        let missed = self.changes.keys().filter(|name| !arrived.contains(*name));
        Ok(Progress::Ended { missed: missed.cloned().collect() })
    }
}

/// The `min.insync.replicas` that somebody has set for a topic, or 1. Gofka's default adapts to
/// the replication factor, so it is no obstacle.
pub(crate) fn min_in_sync(client: &mut Client, topic: &str) -> Result<usize> {
    let settings = configs::list(client, &configs::Resource::topic(topic), configs::Scope::All)?;
    let settings = settings.to_json();
    let mut settings = settings.as_array().into_iter().flatten();
    let set =
        settings.find(|it| it["setting"] == "min.insync.replicas" && it["source"] != "default");
    Ok(set.and_then(|it| it["value"].as_str()?.parse().ok()).unwrap_or(1))
}

/// Starts a reassignment of each partition to its replicas, or cancels it if they are `None`.
pub(crate) fn alter<'a>(
    client: &mut Client,
    targets: impl Iterator<Item = (&'a PartitionName, Option<&'a [i32]>)>,
) -> Result<()> {
    let partitions = targets.map(|(name, replicas)| {
        let replicas = replicas.map(|ids| ids.iter().copied().map(BrokerId).collect());
        (
            name,
            ReassignablePartition::default().with_partition_index(name.1).with_replicas(replicas),
        )
    });
    let topics = by_topic(partitions).into_iter().map(|(name, partitions)| {
        ReassignableTopic::default().with_name(topic(name)).with_partitions(partitions)
    });
    let request = AlterPartitionReassignmentsRequest::default()
        .with_topics(topics.collect())
        .with_timeout_ms(CHANGE_MS);
    if request.topics.is_empty() {
        return Ok(());
    }
    let response = client.send_to_controller(0, &request, |response| vec![response.error_code])?;
    let (code, message) = (response.error_code, response.error_message.as_ref());
    check_operation(Operation::Alter, "partition reassignments", code, message)?;
    first_errors(response.responses.iter().flat_map(|topic| {
        // A reassignment may finish just before it is cancelled.
        let finished = ErrorCode::NoReassignmentInProgress.code();
        topic.partitions.iter().filter(move |it| it.error_code != finished).map(|result| {
            let name = format!("{}-{}", topic.name.as_str(), result.partition_index);
            let message = result.error_message.as_ref();
            check_operation(Operation::Alter, &name, result.error_code, message)
        })
    }))
}
