//! Chooses the nodes that get a new replica, and the replicas that a partition loses.
//!
//! The load of a node is its number of replicas. Each choice updates it, so that the replicas of
//! many partitions are spread evenly.

use std::collections::{BTreeMap, BTreeSet};

use gofka_admin::balancer::try_request;
use gofka_admin::log_dirs::LogDirs;
use gofka_admin::{Result, fail};
use gofka_balance::Request;
use gofka_client::blocking::{Client, wait};

use super::selection::Partition;

/// What the choices depend on.
#[derive(Debug, Default)]
pub(crate) struct Placement {
    /// The live nodes that stay in the cluster and have a log directory that takes new replicas.
    pub(super) usable: BTreeSet<i32>,
    draining: Vec<i32>,
    racks: BTreeMap<i32, String>,
    load: BTreeMap<i32, usize>,
}

/// The nodes that Gofka is decommissioning. The list is empty if the balancer's status is
/// unavailable, because an operator must still be able to start and cancel moves then.
pub(super) fn draining_nodes(client: &mut Client) -> Vec<i32> {
    match try_request(client.any(), Request::Status) {
        Ok(Some(response)) => response.status.draining,
        Ok(None) | Err(_) => Vec::new(),
    }
}

impl Placement {
    /// Reads the nodes and counts their replicas.
    pub(super) fn query(client: &mut Client, log_dirs: &LogDirs) -> Result<Self> {
        let mut placement = Self { draining: draining_nodes(client), ..Self::default() };
        for partition in client.topics(None)?.iter().flat_map(|topic| &topic.partitions) {
            for node in &partition.replica_nodes {
                *placement.load.entry(node.0).or_default() += 1;
            }
        }
        for broker in wait(client.any().registered_brokers())? {
            let node = broker.broker_id.0;
            placement.racks.extend(broker.rack.map(|rack| (node, rack.to_string())));
            let mut dirs = log_dirs.dirs.iter().filter(|dir| dir.node == node).peekable();
            let has_capacity =
                dirs.peek().is_none() || dirs.any(|it| !it.is_offline && !it.is_cordoned);
            if !broker.is_fenced && has_capacity && !placement.draining.contains(&node) {
                placement.usable.insert(node);
            }
        }
        Ok(placement)
    }

    /// Fails unless `node` can take a new replica.
    pub(super) fn check_usable(&self, node: i32) -> Result<()> {
        if self.usable.contains(&node) {
            return Ok(());
        }
        fail!(
            "node {node} cannot take replicas, because it is offline, is cordoned, is being \
             decommissioned or does not exist; run gofka cluster status to list the nodes"
        )
    }

    /// `replicas` with another node in the position of `from`; `None` if no node is left.
    pub(super) fn replace(&mut self, replicas: &[i32], from: i32) -> Option<Vec<i32>> {
        let staying: Vec<i32> = replicas.iter().copied().filter(|node| *node != from).collect();
        let new = self.add(&staying, replicas)?;
        Some(replicas.iter().map(|node| if *node == from { new } else { *node }).collect())
    }

    /// The replicas of `partition` for this replication factor; `None` if there are too few nodes.
    pub(crate) fn resize(&mut self, partition: &Partition, factor: usize) -> Option<Vec<i32>> {
        let mut replicas = partition.replicas.clone();
        while replicas.len() < factor {
            replicas.push(self.add(&replicas, &replicas)?);
        }
        let preferred = replicas.first().copied();
        while replicas.len() > factor {
            let dropped = replicas.iter().copied().max_by_key(|node| {
                (
                    !partition.in_sync.contains(node),
                    self.draining.contains(node),
                    partition.leader != Some(*node),
                    self.in_same_rack(*node, &replicas),
                    preferred != Some(*node),
                    self.load.get(node).copied(),
                )
            })?;
            replicas.retain(|node| *node != dropped);
            self.load.entry(dropped).and_modify(|load| *load = load.saturating_sub(1));
        }
        // If the preferred leader is gone, the current leader takes its place, so that the next
        // preferred election changes nothing.
        if replicas.first().copied() != preferred {
            replicas.sort_by_key(|node| partition.leader != Some(*node));
        }
        Some(replicas)
    }

    /// The least loaded node of the rack that has the fewest of `staying`, except for `taken`.
    fn add(&mut self, staying: &[i32], taken: &[i32]) -> Option<i32> {
        let free = self.usable.iter().copied().filter(|node| !taken.contains(node));
        let load = |node: &i32| self.load.get(node).copied().unwrap_or(0);
        let new = free.min_by_key(|node| (self.in_same_rack(*node, staying), load(node)))?;
        *self.load.entry(new).or_default() += 1;
        Some(new)
    }

    /// How many other nodes of `replicas` are in the rack of `node`.
    fn in_same_rack(&self, node: i32, replicas: &[i32]) -> usize {
        let Some(rack) = self.racks.get(&node) else { return 0 };
        replicas.iter().filter(|it| **it != node && self.racks.get(*it) == Some(rack)).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nodes 0, 1, ... with these racks and loads.
    fn placement(nodes: &[(&str, usize)]) -> Placement {
        let mut placement = Placement::default();
        for (node, (rack, load)) in (0..).zip(nodes) {
            placement.usable.insert(node);
            placement.load.insert(node, *load);
            if !rack.is_empty() {
                placement.racks.insert(node, (*rack).to_owned());
            }
        }
        placement
    }

    fn partition(leader: i32, replicas: &[i32], in_sync: &[i32]) -> Partition {
        Partition {
            name: ("orders".to_owned(), 0),
            is_internal: false,
            leader: Some(leader),
            replicas: replicas.to_vec(),
            in_sync: in_sync.to_vec(),
            offline: Vec::new(),
            reassignment: None,
        }
    }

    #[test]
    fn new_replicas_go_to_the_least_loaded_nodes_in_turn() {
        let mut placement = placement(&[("", 9), ("", 2), ("", 0)]);
        let added = [(); 4].map(|()| placement.resize(&partition(0, &[0], &[0]), 2).unwrap()[1]);
        assert_eq!(added, [2, 2, 1, 2]);
        assert_eq!(placement.resize(&partition(0, &[0], &[0]), 4), None);
    }

    #[test]
    fn a_node_that_is_being_decommissioned_loses_its_replica_first() {
        let mut placement = placement(&[("", 9), ("", 1), ("", 5)]);
        placement.draining.push(1);
        assert_eq!(placement.resize(&partition(0, &[0, 1, 2], &[0, 1, 2]), 2).unwrap(), [0, 2]);
    }

    #[test]
    fn another_rack_matters_more_than_load() {
        let mut placement = placement(&[("a", 0), ("a", 0), ("b", 9), ("b", 8)]);
        assert_eq!(placement.resize(&partition(0, &[0], &[0]), 2).unwrap(), [0, 3]);
        assert_eq!(placement.replace(&[2, 0], 2).unwrap(), [3, 0]);
        assert_eq!(placement.resize(&partition(0, &[0, 1, 2], &[0, 1, 2]), 2).unwrap(), [0, 2]);
    }

    #[test]
    fn replicas_that_are_out_of_sync_go_first_and_the_leader_stays() {
        let resized = |partition: Partition, factor| {
            placement(&[("", 9), ("", 1), ("", 5)]).resize(&partition, factor).unwrap()
        };
        assert_eq!(resized(partition(0, &[0, 1, 2], &[0, 1, 2]), 2), [0, 1]);
        assert_eq!(resized(partition(0, &[0, 1, 2], &[0, 2]), 2), [0, 2]);
        assert_eq!(resized(partition(2, &[0, 1, 2], &[0, 1, 2]), 2), [0, 2]);
        assert_eq!(resized(partition(2, &[0, 1, 2], &[0, 1, 2]), 1), [2]);
        assert_eq!(resized(partition(2, &[0, 1, 2], &[1, 2]), 2), [2, 1]);
    }
}
