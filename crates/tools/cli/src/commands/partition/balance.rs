//! Balances or drains a cluster that has no balancer of its own, such as Apache Kafka.
//!
//! The command plans with Gofka's planner, and reassigns a few partitions at a time. Such a cluster
//! does not record which replicas were placed manually, so all of them may move.

use std::time::Duration;

use gofka_admin::elections::{self, Election};
use gofka_admin::log_dirs::{LONG_WAIT, LogDirs, first_names};
use gofka_admin::moves::{self, node_ids};
use gofka_admin::{Error, Result, check_operation, clock, fail};
use gofka_auth::authorizer::Operation;
use gofka_balance::{
    Cluster, DiskSpace, Mobility, Move, Node, NodeState, Partition, Plan, Preview, Scope,
};
use gofka_client::blocking::{Client, wait};
use gofka_client::{PartitionName, name_of};
use kafka_protocol::messages::{BrokerId, DescribeClusterRequest, UnregisterBrokerRequest};

use super::reassign::alter;
use super::throttle::Throttle;
use super::waiting::METADATA_LAG;
use crate::move_progress::MoveProgress;
use crate::{Interrupt, Stop};

/// The defaults of Gofka's settings `replica.balancing.*`.
const CONCURRENT_MOVES: usize = 4;
const TOLERANCE_BYTES: u64 = 1 << 30;
const POLL_PAUSE: Duration = Duration::from_millis(300);

/// A plan that this command carries out.
pub(crate) struct LocalBalancer {
    cluster: Cluster,
    plan: Plan,
    leaving: Option<i32>,
}

impl LocalBalancer {
    /// Plans to balance the cluster, or only to drain the node `leaving`.
    pub(crate) fn plan(client: &mut Client, leaving: Option<i32>) -> Result<Self> {
        let running: Vec<PartitionName> = moves::reassignments(client)?.into_keys().collect();
        if !running.is_empty() {
            return fail!(
                "a reassignment of {} is in progress; wait for it, or stop it with gofka \
                 partition cancel",
                first_names(&running)
            );
        }
        let cluster = snapshot(client, leaving)?;
        let down = cluster.nodes.iter().find(|node| node.state == NodeState::Down);
        let lists_all = client.any().supports::<DescribeClusterRequest>(2);
        match (leaving, down) {
            (Some(node), _) if lists_all && cluster.nodes.iter().all(|it| it.id != node) => {
                return fail!("node {node} does not exist; gofka cluster status lists them");
            }
            (None, Some(Node { id, .. })) => {
                return fail!("node {id} is down; start it, or decommission it first");
            }
            _ => {}
        }
        let plan = gofka_balance::plan(&cluster);
        match leaving.filter(|_| !plan.blocked.is_empty()) {
            Some(node) => {
                fail!("cannot decommission node {node}: {}", plan.obstacles(&cluster).join("; "))
            }
            None => Ok(Self { cluster, plan, leaving }),
        }
    }

    pub(crate) fn preview(&self) -> Preview {
        self.plan.preview(&self.cluster)
    }

    /// Makes all moves, elects their preferred leaders, and unregisters the drained node.
    pub(crate) fn run(&self, client: &mut Client, rate: Option<u64>) -> Result<(), Stop> {
        let names: Vec<PartitionName> = self.plan.moves.iter().map(|it| self.name(it)).collect();
        match rate {
            Some(rate) => {
                let copying = names.iter().zip(&self.plan.moves).filter_map(|(name, one)| {
                    let from = &self.cluster.partitions[one.partition].replicas;
                    let added: Vec<i32> =
                        one.to.iter().copied().filter(|it| !from.contains(it)).collect();
                    (!added.is_empty()).then(|| (name, from.clone(), added))
                });
                let interrupt = Interrupt::listen();
                let work = |client: &mut Client| self.reassign(client, &names, &interrupt);
                Throttle::between_nodes(copying, rate).during(client, work)?;
            }
            None => self.reassign(client, &names, &Interrupt::default())?,
        }
        elections::elect(client, Election::Preferred, &names)?;
        self.leaving.map_or(Ok(()), |node| Ok(unregister(client, node)?))
    }

    fn name(&self, one: &Move) -> PartitionName {
        let partition = &self.cluster.partitions[one.partition];
        (self.cluster.topics[partition.topic].clone(), partition.index)
    }

    fn reassign(
        &self,
        client: &mut Client,
        names: &[PartitionName],
        interrupt: &Interrupt,
    ) -> Result<(), Stop> {
        let (mut bar, mut started) = (MoveProgress::start(), 0);
        let all = &self.plan.moves;
        while !interrupt.is_received() {
            let running = moves::ongoing(client)?;
            let waiting = all[started..].iter().map(|one| one.bytes(&self.cluster));
            bar.update(&running, waiting.sum());
            if started == all.len() && running.is_empty() {
                return Ok(());
            }
            let end = all.len().min(started + CONCURRENT_MOVES.saturating_sub(running.len()));
            let next = names[started..end].iter().zip(&all[started..end]);
            alter(client, next.map(|(name, one)| (name, Some(&one.to[..]))))?;
            if std::mem::replace(&mut started, end) == end {
                std::thread::park_timeout(POLL_PAUSE);
            }
        }
        Err(Stop::Interrupted)
    }
}

fn snapshot(client: &mut Client, leaving: Option<i32>) -> Result<Cluster> {
    let (topics, dirs) = (client.topics(None)?, LogDirs::of_all(client, LONG_WAIT)?);
    if let Some(why) = dirs.failures.values().next() {
        return fail!("cannot plan without the sizes of the replicas: {why}");
    }
    let scope = if leaving.is_some() { Scope::LeavingNodes } else { Scope::AllNodes };
    let mut cluster = Cluster { scope, tolerance_bytes: TOLERANCE_BYTES, ..Cluster::default() };
    for broker in wait(client.any().registered_brokers())? {
        let id = broker.broker_id.0;
        let own = dirs.dirs.iter().filter(|it| it.node == id && !it.is_offline && !it.is_cordoned);
        let spaces = own.map(|dir| match dir.usable_bytes {
            Some(usable) => DiskSpace::of_directory(dir.used_bytes, usable),
            None => DiskSpace::UNLIMITED,
        });
        let space = DiskSpace::of_node(&spaces.collect::<Vec<_>>()).unwrap_or_default();
        let state = match (broker.is_fenced, space.free_bytes) {
            (true, _) => NodeState::Down,
            (false, 0) => NodeState::Closed,
            (false, _) => NodeState::Open,
        };
        cluster.nodes.push(Node { id, rack: broker.rack.map(|it| it.to_string()), state, space });
    }
    for (position, topic) in topics.iter().enumerate() {
        cluster.topics.push(name_of(topic).to_owned());
        for partition in &topic.partitions {
            let (index, replicas) = (partition.partition_index, node_ids(&partition.replica_nodes));
            // An old broker does not list the nodes that are down.
            for id in replicas.iter().copied() {
                if cluster.nodes.iter().all(|node| node.id != id) {
                    let (state, space) = (NodeState::Down, DiskSpace::default());
                    cluster.nodes.push(Node { id, rack: None, state, space });
                }
            }
            let bytes = dirs.partition_bytes(&(name_of(topic).to_owned(), index)).unwrap_or(0);
            let mobility =
                if partition.leader_id.0 < 0 { Mobility::Offline } else { Mobility::Free };
            cluster.partitions.push(Partition {
                topic: position,
                index,
                replicas,
                bytes,
                mobility,
            });
        }
    }
    for node in cluster.nodes.iter_mut().filter(|node| Some(node.id) == leaving) {
        node.state = NodeState::Draining;
    }
    Ok(cluster)
}

/// Unregisters a drained node. A node that is still running would register again.
fn unregister(client: &mut Client, node: i32) -> Result<()> {
    if client.ids()?.contains(&node) {
        return fail!(
            "the replicas have left node {node}, but this cluster cannot stop a node; stop it, \
             and run this command again to unregister it"
        );
    }
    let has_replicas = |client: &mut Client| {
        let mut partitions = client.topics(None)?.into_iter().flat_map(|topic| topic.partitions);
        Ok::<_, Error>(partitions.any(|it| it.replica_nodes.contains(&BrokerId(node))))
    };
    // A broker learns of the end of a move a moment after the controller.
    let since = clock::timer_now();
    while has_replicas(client)? {
        if since.elapsed() > METADATA_LAG {
            return fail!(
                "node {node} still has replicas, because a move was cancelled or a topic is new; \
                 run this command again"
            );
        }
        std::thread::park_timeout(POLL_PAUSE);
    }
    let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(node));
    let response = client.send_to_controller(0, &request, |response| vec![response.error_code])?;
    let (what, message) = (format!("node {node}"), response.error_message.as_ref());
    check_operation(Operation::Alter, &what, response.error_code, message)
}
