//! Moves of replicas between the log directories of one node (KIP-113).

use std::collections::BTreeMap;
use std::path::Path;

use gofka_admin::log_dirs::{LogDir, LogDirs, by_topic, shown};
use gofka_admin::{List, Result, check_operation, fail, first_errors, moves};
use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{PartitionName, text, topic};
use kafka_protocol::messages::AlterReplicaLogDirsRequest;
use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};

use super::selection::Partition;
use super::throttle::Throttle;
use super::waiting::{self, MoveOptions, Moves, Progress};
use crate::{Output, Stop};

/// The replicas of one node that move to one of its log directories.
pub(super) struct Plan {
    node: i32,
    to: String,
    /// The current directory and the size of each replica.
    replicas: BTreeMap<PartitionName, (String, u64)>,
}

impl Plan {
    /// Plans to move those of `partitions` that are not in `to` yet, and are in `from` if given.
    pub(super) fn new(
        client: &mut Client,
        partitions: &[Partition],
        node: i32,
        from: Option<&str>,
        to: &str,
    ) -> Result<Self> {
        let sizes = LogDirs::of_node(client, node, partitions.iter().map(|it| &it.name))?;
        let from = from.map(|from| find_dir(&sizes, node, from)).transpose()?;
        let to = find_dir(&sizes, node, to)?;
        if to.is_offline || to.is_cordoned {
            let state = if to.is_offline { "offline" } else { "cordoned" };
            return fail!("{} of node {node} is {state}; choose another directory", to.path);
        }
        let (mut replicas, mut needed_bytes) = (BTreeMap::new(), 0);
        for Partition { name, .. } in partitions {
            let Some(replica) = sizes.replica(name, node) else {
                if from.is_some_and(|from| !from.is_offline) {
                    continue;
                }
                return fail!(
                    "node {node} has no online replica of {}; run gofka doctor to check the disks",
                    shown(name)
                );
            };
            if replica.dir != to.path && from.is_none_or(|from| from.path == replica.dir) {
                let copied_bytes = sizes.future(name, node).map_or(0, |it| it.size_bytes);
                needed_bytes += replica.size_bytes.saturating_sub(copied_bytes);
                replicas.insert(name.clone(), (replica.dir.clone(), replica.size_bytes));
            }
        }
        if let Some(free_bytes) = to.usable_bytes.filter(|free| *free < needed_bytes) {
            return fail!(
                "the replicas need {needed_bytes} bytes, but {} of node {node} has {free_bytes} \
                 bytes free; move fewer partitions",
                to.path
            );
        }
        Ok(Self { node, to: to.path.clone(), replicas })
    }

    /// Shows the plan and carries it out.
    pub(super) fn run(
        &self,
        client: &mut Client,
        options: MoveOptions,
        output: Output,
    ) -> Result<(), Stop> {
        let mut list =
            List::new(&["topic", "partition", "node", "from_dir", "to_dir", "copy_bytes"]);
        for ((topic, index), (from, bytes)) in &self.replicas {
            list.push([
                topic.as_str().into(),
                (*index).into(),
                self.node.into(),
                from.as_str().into(),
                self.to.as_str().into(),
                (*bytes).into(),
            ]);
        }
        waiting::run(client, self, &list, options, output)
    }
}

impl Moves for Plan {
    fn throttle(&self, rate: u64) -> Throttle {
        Throttle::between_log_dirs(self.node, rate)
    }

    fn start(&self, client: &mut Client) -> Result<()> {
        alter(client, self.node, &self.to, self.replicas.keys())
    }

    fn progress(&self, client: &mut Client) -> Result<Progress> {
        let sizes = LogDirs::of_node(client, self.node, self.replicas.keys())?;
        let running = moves::between_log_dirs(&sizes);
        if !running.is_empty() {
            return Ok(Progress::Running(running));
        }
        let has_arrived = |name| sizes.replica(name, self.node).is_some_and(|it| it.dir == self.to);
        let missed = self.replicas.keys().filter(|name| !has_arrived(name));
        Ok(Progress::Ended { missed: missed.cloned().collect() })
    }
}

/// The log directory with this path, or the only one whose path ends with it.
fn find_dir<'a>(sizes: &'a LogDirs, node: i32, path: &str) -> Result<&'a LogDir> {
    let exact = sizes.dirs.iter().find(|dir| Path::new(&dir.path) == Path::new(path));
    let similar: Vec<&LogDir> =
        sizes.dirs.iter().filter(|dir| Path::new(&dir.path).ends_with(path)).collect();
    match (exact, &similar[..]) {
        (Some(dir), _) | (None, &[dir]) => Ok(dir),
        _ => {
            let paths: Vec<&str> = sizes.dirs.iter().map(|dir| dir.path.as_str()).collect();
            let paths = paths.join(", ");
            fail!("node {node} has no log directory {path}; choose one of {paths}")
        }
    }
}

/// Moves replicas of `node` to the directory `to`. For a replica that is already there, this
/// cancels its move.
pub(super) fn alter<'a>(
    client: &mut Client,
    node: i32,
    to: &str,
    partitions: impl IntoIterator<Item = &'a PartitionName>,
) -> Result<()> {
    let topics = by_topic(partitions.into_iter().map(|name| (name, name.1)));
    let topics = topics.into_iter().map(|(name, partitions)| {
        AlterReplicaLogDirTopic::default().with_name(topic(name)).with_partitions(partitions)
    });
    let dir = AlterReplicaLogDir::default().with_path(text(to)).with_topics(topics.collect());
    let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
    let response = client.node(node)?.call(2, &request)?;
    first_errors(response.results.iter().flat_map(|topic| {
        topic.partitions.iter().map(move |result| {
            let (topic, index) = (topic.topic_name.as_str(), result.partition_index);
            let what = format!("{topic}-{index} on node {node}");
            check_operation(Operation::Alter, &what, result.error_code, None)
        })
    }))
}
