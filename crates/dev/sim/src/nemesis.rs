//! Chooses the next fault, within what the plan promises to survive.
//!
//! With `fsync`, any number of machines may lose their power. In `page-cache` mode an acknowledged
//! record survives the loss of one machine: the next one is lost when that one is back in sync.
//! Processes may be killed at any time.

use std::collections::BTreeMap;
use std::fmt;

use gofka_core::ids::NodeId;

use crate::history::History;
use crate::machine::Machine;
use crate::network::Link;
use crate::plan::{FaultKind, Layout, Plan};
use crate::random::Random;

#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// A process ends; what it wrote stays.
    Kill(NodeId),
    /// Machines lose their power, and what was not synced.
    LosePower(Vec<NodeId>),
    /// A process stands still.
    Freeze(NodeId),
    /// A process is asked to end, and begins again.
    Restart(NodeId),
    Cut(Vec<Link>),
    /// A firewall rejects all packets between a node and the others.
    Reject(NodeId),
    /// A wall clock jumps.
    StepClock(NodeId, i64),
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kill(node) => write!(f, "the process of node {node} is killed"),
            Self::LosePower(nodes) => write!(f, "power is lost by {nodes:?}"),
            Self::Freeze(node) => write!(f, "node {node} stands still"),
            Self::Restart(node) => write!(f, "node {node} is asked to end"),
            Self::Cut(links) => write!(f, "nothing gets through on {links:?}"),
            Self::Reject(node) => write!(f, "the connections of node {node} are refused"),
            Self::StepClock(node, by_ms) => write!(f, "node {node}'s clock jumps by {by_ms} ms"),
        }
    }
}

impl Fault {
    /// For how many milliseconds.
    pub(crate) fn lasts(&self, random: &mut Random) -> u64 {
        match self {
            Self::Kill(_) | Self::LosePower(_) => random.between(50, 4_000),
            Self::Freeze(_) => random.between(100, 6_000),
            Self::Restart(_) => random.between(50, 2_000),
            Self::Cut(_) | Self::Reject(_) => random.between(200, 5_000),
            Self::StepClock(..) => 0,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Nemesis {
    kinds: Vec<FaultKind>,
    /// What is not synced may be relied upon.
    in_memory: bool,
    has_one_voter: bool,
}

impl Nemesis {
    pub(crate) fn new(plan: &Plan) -> Self {
        Self {
            kinds: plan.faults.clone(),
            in_memory: plan.in_memory,
            has_one_voter: plan.layout == Layout::OneVoter,
        }
    }

    pub(crate) fn choose(
        &self,
        machines: &BTreeMap<NodeId, Machine>,
        history: &History,
        random: &mut Random,
    ) -> Option<Fault> {
        let nodes: Vec<NodeId> = machines.keys().copied().collect();
        let node = *random.pick(&nodes)?;
        let other = *random.pick(&nodes)?;
        let fault = match random.pick(&self.kinds)? {
            FaultKind::Kill => Fault::Kill(node),
            FaultKind::Power if self.in_memory && history.others_have_lost(node) => return None,
            FaultKind::Power => Fault::LosePower(vec![node]),
            FaultKind::Blackout if self.in_memory => return None,
            FaultKind::Blackout => Fault::LosePower(nodes),
            FaultKind::Freeze => Fault::Freeze(node),
            FaultKind::Restart => Fault::Restart(node),
            FaultKind::Cut => Fault::Cut(vec![(node, other), (other, node)]),
            FaultKind::OneWay => Fault::Cut(vec![(node, other)]),
            FaultKind::Isolate => {
                let others = nodes.iter().filter(|id| **id != node);
                Fault::Cut(others.flat_map(|id| [(*id, node), (node, *id)]).collect())
            }
            // The only voter needs no other node for its lease.
            FaultKind::Reject if self.has_one_voter && node == NodeId(0) => return None,
            FaultKind::Reject => Fault::Reject(node),
            FaultKind::Clock => Fault::StepClock(node, random.below(7_200_000) as i64 - 3_600_000),
        };
        Some(fault)
    }
}
