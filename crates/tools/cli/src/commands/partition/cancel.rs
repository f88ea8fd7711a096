//! `gofka partition cancel`: stops moves between nodes and between log directories.

use std::collections::BTreeMap;

use clap::Args;
use gofka_admin::log_dirs::{LONG_WAIT, LogDirs, shown};
use gofka_admin::moves::{self, Move, MoveKind};
use gofka_admin::{List, Result, fail, first_errors};
use gofka_client::PartitionName;
use gofka_client::blocking::Client;
use serde_json::Value;

use super::selection::{Partition, Selection};
use super::{disk_move, placement, reassign};
use crate::{Output, Stop, say};

#[derive(Args, Debug)]
pub(crate) struct Cancel {
    #[command(flatten)]
    selection: Selection,
    /// Only show which moves would be cancelled
    #[arg(long)]
    dry_run: bool,
}

impl Cancel {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let partitions = self.selection.for_change(client)?;
        check_not_draining(&partitions, &placement::draining_nodes(client))?;
        let sizes =
            LogDirs::of_partitions(client, partitions.iter().map(|it| &it.name), LONG_WAIT)?;
        for (node, why) in &sizes.failures {
            say(&format!("gofka: moves between the disks of node {node} are not cancelled: {why}"));
        }
        let reassignments =
            partitions.into_iter().filter_map(|it| Some((it.name, it.reassignment?)));
        let mut moves = moves::between_nodes(reassignments.collect(), &sizes);
        moves.extend(moves::between_log_dirs(&sizes));

        let mut list =
            List::new(&["topic", "partition", "from", "to", "node", "from_dir", "to_dir"]);
        let mut between_nodes = Vec::new();
        let mut between_dirs: BTreeMap<(i32, &str), Vec<&PartitionName>> = BTreeMap::new();
        for Move { partition, kind, .. } in &moves {
            let (topic, index) = (partition.0.as_str().into(), partition.1.into());
            let none = || Value::Null;
            match kind {
                MoveKind::Nodes(reassignment) => {
                    between_nodes.push((partition, None));
                    let (from, to) = (reassignment.origin().into(), reassignment.target().into());
                    list.push([topic, index, from, to, none(), none(), none()]);
                }
                MoveKind::LogDir { node, to } => {
                    let is_selected = self.selection.node.is_none_or(|only| only == *node);
                    let Some(replica) = sizes.replica(partition, *node).filter(|_| is_selected)
                    else {
                        continue;
                    };
                    between_dirs.entry((*node, &replica.dir)).or_default().push(partition);
                    let (from, to) = (replica.dir.as_str().into(), to.as_str().into());
                    list.push([topic, index, none(), none(), (*node).into(), from, to]);
                }
            }
        }
        if !self.dry_run {
            let mut results = Vec::new();
            for ((node, dir), partitions) in between_dirs {
                results.push(disk_move::alter(client, node, dir, partitions));
            }
            results.push(reassign::alter(client, between_nodes.into_iter()));
            first_errors(results.into_iter())?;
        }
        output.print_or(&list, "none of these partitions is moving")
    }
}

/// Fails for a move off a node that is being decommissioned, which the balancer would start again.
fn check_not_draining(partitions: &[Partition], draining: &[i32]) -> Result<()> {
    for partition in partitions {
        let Some(reassignment) = &partition.reassignment else { continue };
        if let Some(node) = reassignment.removing.iter().find(|node| draining.contains(node)) {
            return fail!(
                "nothing was cancelled, because {} is moving off node {node}, which is being \
                 decommissioned; to keep the node, run gofka cluster decommission {node} --cancel",
                shown(&partition.name)
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use gofka_admin::moves::Reassignment;

    #[test]
    fn a_move_off_a_node_that_is_being_decommissioned_is_not_cancelled() {
        let moving = Reassignment { replicas: vec![1, 2], adding: vec![1], removing: vec![2] };
        let partitions = [Partition {
            name: ("orders".to_owned(), 0),
            is_internal: false,
            leader: Some(2),
            replicas: vec![1, 2],
            in_sync: vec![2],
            offline: Vec::new(),
            reassignment: Some(moving),
        }];
        assert_eq!(check_not_draining(&partitions, &[1, 3]), Ok(()));
        let error = check_not_draining(&partitions, &[2]).unwrap_err();
        assert!(error.message.ends_with("gofka cluster decommission 2 --cancel"), "{error}");
    }
}
