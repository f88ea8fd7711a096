//! Runs the production guard against restored voters around the simulator's quorum.
//!
//! As in `gofka-raft/src/rollback/`, except that members send their rollback reports unasked, and
//! that the only voter waits for all learners before it leads.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use gofka_core::ids::{NodeId, Uuid};
use gofka_core::time::MonotonicMs;
use gofka_raft::rollback::{LogPosition, RollbackGuard, RollbackReport};

use super::cx::Cx;
use crate::Mutation;
use crate::messages::{Address, Message};
use crate::plan::Layout;
use crate::quorum::{Message as QuorumMessage, Stored};

const PAUSE: Duration = Duration::from_millis(200);

pub(crate) fn directory_of(node: NodeId) -> Uuid {
    Uuid::from_u128(2_000 + node.0 as u128)
}

pub(super) struct Witness {
    id: NodeId,
    guard: RollbackGuard,
    /// The learners that the only voter has had no report from since it started.
    unheard: BTreeSet<NodeId>,
    send_at: MonotonicMs,
}

impl Witness {
    pub(super) fn new(cx: &Cx<'_>, id: NodeId, stored: &Stored) -> Self {
        let asks_learners = cx.plan.layout == Layout::OneVoter
            && cx.plan.is_voter(id)
            && cx.plan.outage.is_some_and(|outage| outage.victim == id)
            && !cx.has(Mutation::TheOnlyVoterIsTrusted);
        Self {
            id,
            guard: RollbackGuard::new(directory_of(id), stored.evidence.clone(), false),
            unheard: cx.plan.nodes().filter(|node| asks_learners && *node != id).collect(),
            send_at: MonotonicMs(0),
        }
    }

    pub(super) fn caught_up(&mut self) {
        self.guard.caught_up();
    }

    /// Whether this member is the only voter, and may still find newer metadata at a learner.
    pub(super) fn awaits_learners(&self) -> bool {
        !self.unheard.is_empty()
    }

    /// Stores the evidence, and sends it to the voters from time to time.
    pub(super) fn tick(&mut self, cx: &mut Cx<'_>, stored: &mut Stored) {
        self.guard.advance(cx.now.monotonic);
        if let Some(evidence) = self.guard.unstored() {
            stored.evidence = evidence.clone();
            self.guard.note_stored(evidence);
        }
        if cx.now.monotonic < self.send_at {
            return;
        }
        self.send_at = cx.now.monotonic.after(PAUSE);
        let report = self.guard.report(stored.position(stored.committed), stored.last());
        let copy = (cx.plan.layout == Layout::OneVoter).then(|| stored.clone());
        let message = Message::RollbackReport(Rc::new((RollbackReport::Known(report), copy)));
        for voter in self.other_voters(cx) {
            cx.send(Address::Node(voter), message.clone());
        }
    }

    pub(super) fn hear(
        &mut self,
        cx: &Cx<'_>,
        (from, stored): (NodeId, &mut Stored),
        (testimony, copy): &(RollbackReport, Option<Stored>),
    ) {
        self.guard.hear(from, cx.plan.is_voter(from), testimony);
        if let Some(copy) = copy.as_ref().filter(|_| self.unheard.remove(&from))
            && copy.committed > stored.log.len()
        {
            stored.log = copy.log[..copy.committed].to_vec();
            (stored.committed, stored.term) = (copy.committed, stored.term.max(copy.term));
        }
    }

    /// Whether the member may take in `message` of `from`, if it is about an election.
    pub(super) fn allows(
        &self,
        cx: &Cx<'_>,
        (from, stored): (NodeId, &Stored),
        message: &QuorumMessage,
    ) -> bool {
        let candidate = match *message {
            QuorumMessage::Stand { last: (term, length), .. } => {
                LogPosition { term, length: length as u64 }
            }
            QuorumMessage::Vote { .. } => stored.last(),
            QuorumMessage::Append { .. } | QuorumMessage::Appended { .. } => return true,
        };
        cx.has(Mutation::RestoredVotersVote)
            || self.guard.may_elect(from, (stored.last(), candidate), &self.other_voters(cx))
    }

    fn other_voters(&self, cx: &Cx<'_>) -> BTreeSet<NodeId> {
        cx.plan.nodes().filter(|node| cx.plan.is_voter(*node) && *node != self.id).collect()
    }
}
