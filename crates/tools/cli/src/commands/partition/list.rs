//! `gofka partition list`: one row for each partition, or for each replica on a disk.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use gofka_admin::List;
use gofka_admin::log_dirs::{LONG_WAIT, LogDirs, SHORT_WAIT};
use gofka_admin::moves::{self, Move};
use gofka_client::PartitionName;
use gofka_client::blocking::Client;
use serde_json::Value;

use super::selection::{Partition, Selection};
use crate::{Output, Stop, say};

#[derive(Args, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent flags")]
pub(crate) struct ListPartitions {
    #[command(flatten)]
    selection: Selection,
    /// Only partitions with a replica that is out of sync
    #[arg(long)]
    under_replicated: bool,
    /// Only partitions without a leader
    #[arg(long)]
    offline: bool,
    /// Only partitions that are moving between nodes or log directories
    #[arg(long)]
    moving: bool,
    /// Show each replica in a row of its own, with its log directory and size
    #[arg(long)]
    log_dirs: bool,
}

impl ListPartitions {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let topics = self.selection.metadata(client)?;
        let reassignments = match moves::reassignments(client) {
            // A user without permission on the cluster still gets the other columns.
            Err(_) if !self.moving => BTreeMap::new(),
            reassignments => reassignments?,
        };
        let mut partitions = self.selection.partitions(&topics, &reassignments);
        let has_filter =
            !self.selection.is_empty() || self.under_replicated || self.offline || self.moving;
        partitions.retain(|partition| {
            (has_filter || !partition.is_internal)
                && (!self.under_replicated || partition.is_under_replicated())
                && (!self.offline || partition.leader.is_none())
        });
        let timeout = if self.log_dirs { LONG_WAIT } else { SHORT_WAIT };
        let sizes = LogDirs::of_partitions(client, partitions.iter().map(|it| &it.name), timeout)?;
        let mut moves = moves::between_nodes(reassignments, &sizes);
        moves.extend(moves::between_log_dirs(&sizes));
        let copied = copied_percent(&moves);
        partitions.retain(|partition| !self.moving || copied.contains_key(&partition.name));
        if !self.log_dirs {
            return output.print_found(&partition_rows(&partitions, &sizes, &copied));
        }
        let failures = sizes.failures.iter();
        for (_, why) in failures.filter(|(id, _)| self.selection.node.is_none_or(|it| it == **id)) {
            if sizes.dirs.is_empty() || self.selection.node.is_some() {
                return Err(Stop::from(why.clone()));
            }
            say(&format!("gofka: the list is incomplete: {why}"));
        }
        output.print_found(&replica_rows(&partitions, &sizes, self.selection.node))
    }
}

/// The progress of each moving partition, over all its moves; `None` if it has no known size.
fn copied_percent(moves: &[Move]) -> BTreeMap<&PartitionName, Option<u64>> {
    let mut bytes: BTreeMap<&PartitionName, (u64, u64)> = BTreeMap::new();
    for one in moves {
        let (copied, total) = bytes.entry(&one.partition).or_default();
        *copied += one.copied_bytes;
        *total += one.total_bytes;
    }
    let percent =
        |(name, (copied, total)): (_, (u64, u64))| (name, (copied * 100).checked_div(total));
    bytes.into_iter().map(percent).collect()
}

fn partition_rows(
    partitions: &[Partition],
    sizes: &LogDirs,
    copied: &BTreeMap<&PartitionName, Option<u64>>,
) -> List {
    let mut list = List::new(&[
        "topic",
        "partition",
        "leader",
        "replicas",
        "in_sync",
        "size_bytes",
        "adding",
        "removing",
        "copied_percent",
    ]);
    let unless_empty =
        |ids: Option<&Vec<i32>>| Value::from(ids.filter(|it| !it.is_empty()).cloned());
    for partition in partitions {
        let reassignment = partition.reassignment.as_ref();
        list.push([
            partition.name.0.as_str().into(),
            partition.name.1.into(),
            partition.leader.unwrap_or(-1).into(),
            partition.replicas.clone().into(),
            partition.in_sync.clone().into(),
            sizes.partition_bytes(&partition.name).into(),
            unless_empty(reassignment.map(|it| &it.adding)),
            unless_empty(reassignment.map(|it| &it.removing)),
            copied.get(&partition.name).copied().flatten().into(),
        ]);
    }
    list
}

fn replica_rows(partitions: &[Partition], sizes: &LogDirs, only: Option<i32>) -> List {
    let mut list = List::new(&["topic", "partition", "node", "role", "log_dir", "size_bytes"]);
    for partition in partitions {
        let (topic, index) = &partition.name;
        let nodes: BTreeSet<i32> = partition.replicas.iter().copied().collect();
        for node in nodes.into_iter().filter(|node| only.is_none_or(|only| only == *node)) {
            let current = (role(partition, node), sizes.replica(&partition.name, node));
            let future = sizes.future(&partition.name, node).map(|it| ("future", Some(it)));
            for (role, replica) in [current].into_iter().chain(future) {
                list.push([
                    topic.as_str().into(),
                    (*index).into(),
                    node.into(),
                    role.into(),
                    replica.map(|it| it.dir.as_str()).into(),
                    replica.map(|it| it.size_bytes).into(),
                ]);
            }
        }
    }
    list
}

fn role(partition: &Partition, node: i32) -> &'static str {
    if partition.leader == Some(node) {
        "leader"
    } else if partition.offline.contains(&node) {
        "offline"
    } else if partition.in_sync.contains(&node) {
        "in sync"
    } else {
        "out of sync"
    }
}
