//! Chooses the leader of a revised partition: a replica that has all acknowledged records, or
//! another one where the election allows that.

use std::ops::Range;

use gofka_core::ids::{LeaderEpoch, NodeId};

use super::Revision;
use crate::image::LOST_DIRECTORY;

/// The kind of election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::decisions) enum Election {
    /// The present leader stays if it can; else any replica that misses nothing leads.
    Online,
    /// The first replica, if it misses nothing.
    Preferred,
    /// This replica, if it misses nothing and the leader cannot use the object store.
    WithStore(NodeId),
    /// A leader that may miss records is better than no leader.
    Unclean,
    /// Even a replica that is still being added may lead.
    Forced,
    /// The replica that a comparison of the logs has chosen.
    Compared {
        /// The replica.
        leader: NodeId,
        /// Another replica may have acknowledged records that this one lacks.
        is_unclean: bool,
        /// An operator has given up the replicas that are absent.
        is_forced: bool,
    },
}

/// An election without all replicas skips a random number of leader epochs in this range. If the
/// metadata was rolled back, an absent replica may have records of epochs that the controller does
/// not know it has used, also after a skip of its own.
const SKIPPED_EPOCHS: Range<u32> = 1_000..10_000;

impl Revision<'_> {
    pub(super) fn elect(&mut self) {
        let complete = self.complete_leader();
        let leader = complete.or_else(|| self.incomplete_leader());
        let next = &mut self.next;
        if let Some(leader) = leader {
            if complete.is_none() {
                self.elect_incomplete(leader);
            } else if next.isr.is_empty() {
                next.isr = vec![leader];
                let enough = self.rules.min_insync_of(next) <= 1;
                next.elr.retain(|node| *node != leader && !enough);
            }
        }
        let next = &mut self.next;
        if !self.rules.compares_logs {
            next.last_known_elr = match (self.now.leader, leader) {
                (_, Some(_)) => Vec::new(),
                (Some(last), None) => vec![last],
                (None, None) => self.now.last_known_elr.clone(),
            };
        }
        if let Some(bare) = self.lost.filter(|_| self.is_bare && next.replicas.len() > 1) {
            next.last_known_elr.retain(|node| *node != bare);
            if leader.is_none() {
                // Replicas with more records come first, in case an operator forces an election.
                next.replicas.retain(|node| *node != bare);
                next.replicas.push(bare);
            }
        }
        next.leader = leader;
    }

    /// Makes `leader` the only member of the ISR.
    fn elect_incomplete(&mut self, leader: NodeId) {
        // Below `min.insync.replicas` the leader commits nothing, so the other eligible replicas
        // stay complete (KIP-966). Any other election has given their records up.
        let others_stay = matches!(self.election, Election::Compared { is_forced: false, .. })
            && self.rules.min_insync_of(&self.next) > 1;
        let mut eligible = self.next.elr.clone();
        eligible.retain(|node| others_stay && *node != leader);
        let mut not_restarted = eligible.clone();
        not_restarted.retain(|node| !self.next.is_back_clean(*node));

        self.note_election_of_incomplete(leader);
        self.next.last_known_elr.retain(|node| !not_restarted.contains(node));
        self.next.isr = vec![leader];
        self.next.elr = eligible;
    }

    /// After an unclean election the other replicas keep what they truncate. They are waited for
    /// again, unless an operator has given them up: the leader may lose records before one has
    /// caught up.
    fn note_election_of_incomplete(&mut self, leader: NodeId) {
        if !self.rules.compares_logs {
            return;
        }
        let (next, rules) = (&mut self.next, self.rules);
        let skipped = match self.election {
            _ if next.replicas.len() == 1 => None,
            Election::Compared { is_unclean: false, .. } => None,
            Election::Compared { .. } | Election::Forced => {
                let Range { start, end } = SKIPPED_EPOCHS;
                Some((start + rules.environment.random() % (end - start)).cast_signed())
            }
            _ => Some(0),
        };
        let stays = |node: NodeId| match self.election {
            Election::Compared { is_forced, .. } => !is_forced || rules.image.is_live(node),
            _ => skipped.is_none(),
        };
        next.last_known_elr = next.last_in_sync();
        next.last_known_elr.retain(|node| *node != leader && stays(*node));
        if let Some(skipped) = skipped {
            next.unclean_epoch = Some(LeaderEpoch(next.leader_epoch.0.saturating_add(1 + skipped)));
        }
    }

    /// A replica that has everything that was acknowledged.
    fn complete_leader(&self) -> Option<NodeId> {
        let next = &self.next;
        let complete = if next.isr.is_empty() { &next.elr } else { &next.isr };
        let is_to_compare = |node: NodeId| self.rules.compares_logs && next.is_back_clean(node);
        let may_lead = |node: &NodeId| {
            complete.contains(node) && !is_to_compare(*node) && self.can_serve(*node)
        };
        let stays = self.now.leader.filter(may_lead);
        let lacks_store =
            |node: &NodeId| self.rules.uses_store && self.rules.image.bucket.is_unusable_on(*node);
        let first = next.replicas.first().copied().filter(may_lead);
        let wanted = match self.election {
            Election::Preferred => first.filter(|first| !lacks_store(first)),
            Election::WithStore(node) => stays.filter(lacks_store).and(Some(node).filter(may_lead)),
            _ => None,
        };
        let in_order = next.replicas.iter().copied().filter(may_lead);
        wanted.or(stays).or_else(|| in_order.min_by_key(lacks_store))
    }

    /// A replica that may miss records: the last leader when no replica with more is left, or any
    /// replica, where that is allowed.
    fn incomplete_leader(&self) -> Option<NodeId> {
        let next = &self.next;
        let may_lead = |node: &NodeId| self.rules.image.is_live(*node) && !self.has_lost(*node);
        let mut live = next.replicas.iter().copied().filter(may_lead);
        let needs_comparison = self.rules.compares_logs && next.replicas.len() > 1;
        let nobody_knows_more = next.isr.is_empty() && next.elr.is_empty() && !needs_comparison;
        let last = live.clone().find(|node| next.last_known_elr.contains(node));
        let recent = next.last_known_elr.iter().rev().copied();
        let recent = recent.filter(|node| needs_comparison && may_lead(node));
        let mut settled = recent.chain(live.clone().filter(|node| !next.adding.contains(node)));
        last.filter(|_| nobody_knows_more).or_else(|| match self.election {
            Election::Online | Election::Preferred | Election::WithStore(_) => None,
            Election::Unclean => settled.next(),
            Election::Compared { leader, .. } => Some(leader),
            Election::Forced => settled.next().or_else(|| live.next()),
        })
    }

    /// A broker that is shutting down leads until another one can take over.
    fn can_serve(&self, node: NodeId) -> bool {
        let image = self.rules.image;
        let alone = self.next.isr == [node];
        let ends = || alone && image.brokers.get(&node).is_some_and(|broker| !broker.fenced);
        !self.has_lost(node) && (image.is_live(node) || ends())
    }

    /// Whether `node` has lost its copy with a log directory.
    fn has_lost(&self, node: NodeId) -> bool {
        self.directory_of(node) == Some(LOST_DIRECTORY)
    }
}
