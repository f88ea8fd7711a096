//! An outage in which one disk goes back in time: a node's disk is copied, another node is stopped,
//! clients keep writing, all processes are killed, the disk is damaged, and the nodes start in a
//! random order. The other faults continue meanwhile.
//!
//! The damage stays within what `docs/design/durability.md` promises to survive.

use std::time::Duration;

use gofka_core::ids::NodeId;

use crate::fact::{End, Fact};
use crate::machine::Machine;
use crate::plan::Layout;
use crate::quorum::Stored;
use crate::world::World;

/// What happens to the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Damage {
    /// A copy that was taken while the process ran is put back in place.
    RunningSnapshot,
    /// The same with a copy of the stopped node.
    StoppedCopy,
    /// One byte in the last batch of each log changes.
    CorruptTail,
    /// All logs are gone.
    Emptied,
}

impl Damage {
    pub(crate) const ALL: [Self; 4] =
        [Self::RunningSnapshot, Self::StoppedCopy, Self::CorruptTail, Self::Emptied];
}

/// The outage of one world.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outage {
    pub(crate) damage: Damage,
    pub(crate) victim: NodeId,
    /// The node that misses the last writes.
    pub(crate) bystander: NodeId,
}

/// The steps of an outage, in order.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    Copy,
    HandOver,
    Stop,
    Strike,
    Start(NodeId),
}

/// The time of each step after the first fault; the world heals later than that.
pub(crate) const STEPS: [(Duration, Step); 4] = [
    (Duration::ZERO, Step::Copy),
    (Duration::from_millis(1_800), Step::HandOver),
    (Duration::from_millis(2_400), Step::Stop),
    (Duration::from_secs(4), Step::Strike),
];

impl World {
    /// Takes one step of the outage. Returns the steps that follow from it.
    pub(crate) fn take_step(&mut self, outage: Outage, step: Step) -> Vec<(Duration, Step)> {
        let Outage { damage, victim, bystander } = outage;
        match step {
            Step::Copy if damage == Damage::StoppedCopy => {
                self.end(victim, End::Closed);
                self.machine(victim).take_copy();
                self.begin(victim);
            }
            Step::Copy => self.machine(victim).take_copy(),
            Step::HandOver => self.machine(bystander).prepare_end(),
            Step::Stop => self.end(bystander, End::Closed),
            Step::Strike => return self.strike(outage),
            Step::Start(node) => self.begin(node),
        }
        Vec::new()
    }

    fn strike(&mut self, Outage { damage, victim, .. }: Outage) -> Vec<(Duration, Step)> {
        let nodes: Vec<NodeId> = self.plan.nodes().collect();
        // The only voter copies its metadata from a learner, which has to run for that.
        let spares_learners = self.plan.layout == Layout::OneVoter && self.plan.is_voter(victim);
        for node in nodes.iter().filter(|node| !spares_learners || **node == victim) {
            self.end(*node, End::Killed);
        }
        if !(self.plan.in_memory && self.checker.history.others_have_lost(victim)) {
            let with_metadata = self.survives_rollback_of_metadata(victim);
            let fault = format!("{damage:?} on node {victim}, with its metadata: {with_metadata}");
            self.tell(Fact::Fault(fault));
            self.machine(victim).damage(damage, with_metadata);
            self.tell(Fact::Ended { node: victim, how: End::Damaged });
        }
        let mut start =
            |node| (Duration::from_millis(self.random.below(4) * 900), Step::Start(node));
        nodes.into_iter().map(&mut start).collect()
    }

    /// Whether no quorum can lose committed metadata if `victim` goes back to its copy: each other
    /// voter has all that it has, or has seen it further than the copy. Otherwise only the logs are
    /// restored, as if the metadata were on another disk.
    fn survives_rollback_of_metadata(&self, victim: NodeId) -> bool {
        let machine = &self.machines[&victim];
        let (now, Some(copy)) = (machine.stored(), machine.copy_of_stored()) else { return false };
        let others = self.machines.iter().filter(|(node, _)| **node != victim);
        if self.plan.layout == Layout::OneVoter {
            let has_all =
                |other: &Stored| other.committed == now.log.len() && other.term == now.term;
            return !self.plan.is_voter(victim) || others.map(|(_, it)| it.stored()).any(has_all);
        }
        let is_safe = |other: &Stored| {
            let seen = other.evidence.seen.get(&crate::node::directory_of(victim));
            let has_seen_more = seen.is_some_and(|seen| {
                seen.generation > copy.evidence.generation || seen.committed > copy.log.len() as u64
            });
            has_seen_more || (other.last() >= now.last() && other.term >= now.term)
        };
        let mut voters = others.filter(|(node, _)| self.plan.is_voter(**node));
        !self.plan.is_voter(victim) || voters.all(|(_, other)| is_safe(other.stored()))
    }

    pub(crate) fn machine(&mut self, node: NodeId) -> &mut Machine {
        self.machines.get_mut(&node).expect("the plan names nodes that exist")
    }
}
