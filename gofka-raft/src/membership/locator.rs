//! Finds the members again when so many of them have new addresses that no quorum can form.
//!
//! While it has no contact with a leader, this node probes the addresses in `--peers` and those
//! that other nodes mention. A member counts as moved if its directory responds at such an address,
//! and not at the recorded one. A member whose `raft.addr` has a host counts only at that address.
//! The leader that is then elected commits the new addresses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use gofka_core::ids::NodeId;
use openraft::{ChangeMembers, ServerState};

use super::{Announcer, Voters};
use crate::node::Node;
use crate::raft::{Member, raft_id};
use crate::rollback::RollbackReport;

const PAUSE: Duration = Duration::from_millis(500);

/// One task on every member.
pub(crate) struct Locator {
    pub(crate) node: Arc<Node>,
    pub(crate) voters: Arc<Voters>,
    pub(crate) announcer: Arc<Announcer>,
    /// See [`crate::ControllerOptions::seeds`].
    pub(crate) seeds: Vec<String>,
}

impl Locator {
    pub(crate) async fn run(self) {
        let node = &self.node;
        loop {
            tokio::time::sleep(PAUSE).await;
            if !node.hears_quorum() {
                self.search().await;
                self.announce_new_host().await;
                continue;
            }
            let moved = self.moved();
            if moved.is_empty() {
                node.misses_quorum().await;
            } else if node.raft.server_metrics().borrow().state == ServerState::Leader {
                let _one_at_a_time = self.voters.changing.lock().await;
                // If this fails, the next round or the next leader tries again.
                let _ = self.voters.change(ChangeMembers::SetNodes(self.moved())).await;
            }
        }
    }

    /// The members that were found elsewhere, with their new addresses.
    fn moved(&self) -> BTreeMap<u64, Member> {
        let relocated = |(id, member): (NodeId, Member)| {
            let address = self.node.peers.relocations.of(&member)?;
            Some((raft_id(id), Member { address, ..member }))
        };
        self.node.members().into_iter().filter_map(relocated).collect()
    }

    async fn search(&self) {
        let (node, relocations) = (&self.node, &self.node.peers.relocations);
        let mut candidates = relocations.take_candidates();
        candidates.extend(self.seeds.iter().cloned().chain(relocations.addresses()));
        join_all(candidates.into_iter().map(|address| self.try_address(address))).await;
        for (id, member) in node.members() {
            if relocations.of(&member).is_some() && !node.is_alive(id, &member).await {
                relocations.remove(&member);
            }
        }
    }

    async fn try_address(&self, address: String) {
        let node = &self.node;
        let relocations = &node.peers.relocations;
        let anyone = Member { address: address.clone(), ..Member::default() };
        let Ok(greeting) = node.peers.greet(NodeId::NONE, &anyone).await else { return };
        let mut members = node.members().into_iter();
        let found = members.find(|(_, member)| member.directory == greeting.directory);
        if found.as_ref().is_none_or(|(_, member)| relocations.address_of(member) != address) {
            // The name may lead to another node in the next round.
            node.peers.peers.disconnect(&address);
        }
        let Some((id, member)) = found.filter(|(id, _)| *id != node.id) else { return };
        for mentioned in greeting.relocated {
            relocations.suggest(mentioned);
        }
        if greeting.testimony == RollbackReport::NotReady {
            // The node is starting, and does not report its address yet.
            return relocations.suggest(address);
        }
        if let Some(own) = greeting.address.filter(|own| !own.starts_with(':') && *own != address) {
            // A stale name of another node, or the name of a service, has led to this member.
            return relocations.suggest(own);
        }
        if relocations.address_of(&member) != address && !node.is_alive(id, &member).await {
            tracing::info!(
                node = id.0,
                from = %member.address,
                to = %address,
                "found a node at a new address"
            );
            relocations.insert(&member, address);
        }
    }

    /// A node that listens on all addresses cannot tell from its settings that its host has
    /// changed.
    async fn announce_new_host(&self) {
        if self.node.own.address.starts_with(':') && !self.announcer.is_found().await {
            // The start and the leader report a refusal; here it only means another round.
            let _ = self.announcer.introduce().await;
        }
    }
}
