//! The balancer's requests to the controller, and the last steps of decommissioning a node.
//!
//! When a node has no replicas left, it gives up its vote and is told to stop. Then it is
//! unregistered and removed from the quorum. Each step follows from the metadata, so any broker
//! can continue where another one has stopped.

use std::collections::BTreeSet;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::NodeId;

use super::Controller;
use crate::membership::ALIVE_TIMEOUT;
use crate::network::messages::{MemberView, QuorumRequest, VoterChange};
use crate::raft::{Member, MemberRole};
use crate::request_types::BalancerChange;
use crate::requests::ChangeBalancer;

impl Controller {
    /// An error if a node of an earlier release may be in the cluster.
    pub fn check_balancer(&self) -> Result<(), ApiError> {
        if !self.is_alone() && !self.image().can_balance() {
            let text =
                "balancing needs Gofka 0.3.0 or later on all nodes; finish the upgrade first";
            return Err(ApiError::new(ErrorCode::PolicyViolation, text));
        }
        Ok(())
    }

    /// Changes the balancer's state. Returns the number of moves that have started.
    pub async fn change_balancer(&self, change: BalancerChange) -> Result<usize, ApiError> {
        self.check_balancer()?;
        self.inner.proposer.request(ChangeBalancer { change }).await?
    }

    /// All brokers and controllers of this cluster.
    pub fn nodes(&self) -> BTreeSet<NodeId> {
        self.inner.node.members().into_keys().chain(self.image().brokers.keys().copied()).collect()
    }

    /// Whether this node has been decommissioned.
    pub fn is_decommissioned(&self) -> bool {
        self.image().is_retired(self.inner.node.own.directory)
    }

    /// Returns when this node has been decommissioned. Its process should then end.
    pub async fn decommissioned(&self) {
        let mut images = self.subscribe();
        while !self.is_decommissioned() {
            if images.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// The changes of the voters that let `node` leave. An error if the quorum needs `node`.
    pub async fn vote_handover(&self, node: NodeId) -> Result<Vec<VoterChange>, ApiError> {
        let (view, image) = (self.quorum().await?, self.image());
        let (voters, others): (Vec<_>, Vec<_>) = view.members.iter().partition(|it| it.votes);
        let Some(leaving) = voters.iter().find(|it| it.node == node) else { return Ok(Vec::new()) };
        let is_alive = |member: &MemberView| {
            member.silent_ms.is_some_and(|ms| u128::from(ms) < ALIVE_TIMEOUT.as_millis())
        };
        let may_vote = |id| {
            let member = self.inner.node.member(id);
            member.is_some_and(|it| it.role != MemberRole::Broker && !it.abstains)
        };
        // With an even number of voters, the successor has been added by an earlier attempt.
        let successor = others.into_iter().filter(|_| voters.len() % 2 == 1).find(|it| {
            is_alive(it)
                && may_vote(it.node)
                && image.is_live(it.node)
                && !image.is_draining(it.node)
        });
        let remaining = voters.iter().copied().filter(|it| it.node != node).chain(successor);
        if remaining.clone().filter(|it| is_alive(it)).count() * 2 <= remaining.count() {
            let text = format!(
                "without node {node}, no majority of the voters would be online: start the voters \
                 that are down, or add a node that has the controller role"
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, text));
        }
        let change =
            |it: &MemberView, votes| VoterChange { node: it.node, directory: it.directory, votes };
        Ok(successor
            .map(|it| change(it, true))
            .into_iter()
            .chain([change(leaving, false)])
            .collect())
    }

    /// Gives the vote of `node` to another node, if it has one.
    pub async fn hand_over_vote(&self, node: NodeId) -> Result<(), ApiError> {
        for change in self.vote_handover(node).await? {
            self.change_voter(change).await?;
        }
        Ok(())
    }

    /// A node without a vote deletes its CA keys as soon as a voter has them. If it left before
    /// that, the keys would be exposed, or lost.
    fn keeps_ca_key(&self, member: &Member) -> bool {
        let trust = &self.image().trust;
        let mut authorities = trust.policy.signer.iter().chain(&trust.policy.next);
        authorities
            .any(|it| trust.all_have([member.directory], |has| has.keeps.contains(&it.fingerprint)))
    }

    /// Takes the next steps with a draining node that has no replicas. To be called again until the
    /// node is no longer draining.
    pub async fn remove_drained(&self, node: NodeId) -> Result<(), ApiError> {
        let (state, member) = (self.image().balancer(), self.inner.node.member(node));
        let is_new = |it: &Member| !it.directory.is_nil() && !state.retired.contains(&it.directory);
        if state.retiring.contains(&node) && member.as_ref().is_some_and(is_new) {
            // An empty node has joined with the same ID, and has replaced the old member.
            return self.change_balancer(BalancerChange::Removed(node)).await.map(drop);
        }
        if !state.retiring.contains(&node) {
            self.hand_over_vote(node).await?;
            if let Some(member) = &member
                && self.keeps_ca_key(member)
                && self.inner.node.is_alive(node, member).await
            {
                return Ok(());
            }
            let directory = member.map(|it| it.directory).filter(|it| !it.is_nil());
            self.change_balancer(BalancerChange::Retire { node, directory }).await?;
        }
        match self.image().brokers.get(&node) {
            Some(broker) if broker.fenced => self.unregister_broker(node).await?,
            Some(_) => return Ok(()),
            None => drop(self.inner.quorum.request(QuorumRequest::Forget(node)).await?),
        }
        // The removal has to be applied here before this member knows of it.
        self.refresh().await?;
        if !self.nodes().contains(&node) {
            self.change_balancer(BalancerChange::Removed(node)).await?;
        }
        Ok(())
    }
}
