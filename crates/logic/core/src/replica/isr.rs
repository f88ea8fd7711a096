//! The ISR as the controller has it, and a pending change (KIP-497).
//!
//! Until the metadata has the outcome, replicas that may have joined and replicas that may have
//! left both count as members. That can only hold the high watermark back. The controller's
//! response changes no member, because only the metadata says which other replicas are eligible
//! then.

use crate::error::ErrorCode;
use crate::ids::{BrokerEpoch, LeaderEpoch, NodeId, PartitionEpoch};

/// An ISR change that the leader requests from the controller (AlterPartition).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrChange {
    /// The epoch in which it leads.
    pub leader_epoch: LeaderEpoch,
    /// The state of the partition that it changes; the controller refuses to change another one.
    pub partition_epoch: PartitionEpoch,
    /// The new members, each with the broker epoch that the leader has seen in its fetches, or
    /// -1 (KIP-903): a later process may have lost the records that make it a member.
    pub isr: Vec<(NodeId, BrokerEpoch)>,
}

/// The members, and what is under way.
#[derive(Clone, Debug)]
pub(super) struct Isr {
    pub(super) epoch: PartitionEpoch,
    members: Vec<NodeId>,
    /// The members, and the replicas that may have joined.
    maximal: Vec<NodeId>,
    asked: Option<IsrChange>,
    /// The last change that was asked for.
    last: Option<IsrChange>,
    /// A response has arrived: no request follows until something changes or time passes.
    is_resting: bool,
}

impl Isr {
    pub(super) fn new(epoch: PartitionEpoch, members: Vec<NodeId>) -> Self {
        let maximal = members.clone();
        Self { epoch, members, maximal, asked: None, last: None, is_resting: false }
    }

    /// The members by the metadata.
    pub(super) fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// Whether `replica` is a member, or may be one by now.
    pub(super) fn counts(&self, replica: NodeId) -> bool {
        self.maximal.contains(&replica)
    }

    /// Whether a change can be asked for.
    pub(super) fn can_ask(&self) -> bool {
        self.asked.is_none() && !self.is_resting
    }

    /// Whether nothing is under way, or unknown, and nothing waits for time to pass.
    pub(super) fn is_settled(&self) -> bool {
        self.can_ask() && self.maximal.len() == self.members.len()
    }

    /// Notes that `change` is asked for.
    pub(super) fn ask(&mut self, change: IsrChange) -> IsrChange {
        for (member, _) in &change.isr {
            if !self.maximal.contains(member) {
                self.maximal.push(*member);
            }
        }
        self.asked = Some(change.clone());
        self.last = Some(change.clone());
        change
    }

    /// Repeats a change whose outcome is unknown. Otherwise a replica that may have joined through
    /// it could block the high watermark forever.
    pub(super) fn ask_again(&mut self) -> Option<IsrChange> {
        let is_unknown = self.can_ask() && self.maximal.len() > self.members.len();
        let change = self.last.clone().filter(|_| is_unknown)?;
        Some(self.ask(change))
    }

    /// Applies the response to `change`.
    pub(super) fn answered(&mut self, change: &IsrChange, answer: Result<(), ErrorCode>) {
        if self.asked.as_ref() != Some(change) {
            return;
        }
        self.asked = None;
        self.is_resting = true;
        // The controller knows this state of the partition, and has left it as it is.
        if matches!(answer, Err(ErrorCode::IneligibleReplica | ErrorCode::OperationNotAttempted)) {
            self.maximal.clone_from(&self.members);
        }
    }

    /// Some time has passed since the last response.
    pub(super) fn rested(&mut self) {
        self.is_resting = false;
    }
}
