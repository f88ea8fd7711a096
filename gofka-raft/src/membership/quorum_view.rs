//! The state of the metadata quorum, which only its leader knows: for DescribeQuorum, and for
//! manual changes of the voters.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::NodeId;
use gofka_core::leader_lease::Contact;
use openraft::ChangeMembers;

use super::members::Members;
use super::voters::Voters;
use crate::network::Refusal;
use crate::network::messages::{MemberView, QuorumRequest, QuorumView, VoterChange};
use crate::network::peers::PeerApi;
use crate::node::Node;
use crate::raft::{Member, node_of, raft_id};

/// The time limit for the leader's response to another member.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

type Response = Result<QuorumView, ApiError>;

/// Describes the quorum, and changes it on an operator's request.
pub(crate) struct Quorum {
    pub(crate) node: Arc<Node>,
    pub(crate) voters: Arc<Voters>,
    pub(crate) members: Arc<Members>,
}

impl Quorum {
    /// The response of the active controller, local or remote.
    pub(crate) async fn request(&self, request: QuorumRequest) -> Response {
        if let Some(stall) = self.node.log.disk_space().pending_io.describe_stall() {
            // Raft may be waiting for the disk, and may not know the current leader.
            return Err(ApiError::new(ErrorCode::RequestTimedOut, stall));
        }
        if self.node.leading_term().await.is_some() {
            return self.answer(request).await;
        }
        let nobody = || ApiError::from(ErrorCode::NotLeaderOrFollower);
        let (id, member) = self.node.leader().ok_or_else(nobody)?;
        let peers = &self.node.peers;
        let called = peers.call(id, &member, PeerApi::Quorum, &request, ANSWER_TIMEOUT).await;
        let answered: Result<Response, Refusal> = called.map_err(|error| {
            ApiError::new(
                ErrorCode::RequestTimedOut,
                format!("the request to the active controller failed: {error}"),
            )
        })?;
        answered.unwrap_or_else(|_| Err(nobody()))
    }

    /// The response of this member.
    pub(crate) async fn answer(&self, request: QuorumRequest) -> Response {
        let Some(term) = self.node.leading_term().await else {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        };
        match request {
            QuorumRequest::Describe => {
                // This member may only believe that it leads.
                if !self.node.still_leads(term).await {
                    return Err(ErrorCode::NotLeaderOrFollower.into());
                }
            }
            QuorumRequest::Change(change) => self.change_voter(change).await?,
            QuorumRequest::Forget(node) => {
                self.members.forget(node).await.map_err(unchanged)?;
            }
        }
        let voters = self.agreed_voters().await.ok_or(ErrorCode::NotLeaderOrFollower)?;
        Ok(self.view(term, &voters))
    }

    /// The voters of whom a majority decides. While the voters change, and until the members know
    /// that they have, the old voters are still needed.
    async fn agreed_voters(&self) -> Option<BTreeSet<NodeId>> {
        let raft = &self.node.raft;
        let agreed = raft.with_raft_state(|state| state.membership_state.committed().clone());
        let agreed = tokio::time::timeout(ANSWER_TIMEOUT, agreed).await.ok()?.ok()?;
        let voters = agreed.membership().get_joint_config().first()?;
        Some(voters.iter().copied().map(node_of).collect())
    }

    fn view(&self, term: u64, voters: &BTreeSet<NodeId>) -> QuorumView {
        let node = &self.node;
        let metrics = node.raft.metrics();
        let replication = metrics.borrow().replication.clone().unwrap_or_default();
        let view = |(id, member): (NodeId, Member)| {
            let is_own = id == node.id;
            MemberView {
                node: id,
                directory: member.directory,
                // A node that is alone was not asked for its address yet.
                address: if is_own && member.address.is_empty() {
                    node.own.address.clone()
                } else {
                    member.address
                },
                votes: voters.contains(&id),
                log_end: if is_own {
                    Some(node.log.end())
                } else {
                    let matched = replication.get(&raft_id(id)).copied().flatten();
                    matched.and_then(|matched| node.log.end_of(matched.index))
                },
                silent_ms: self.silent_ms(id),
            }
        };
        QuorumView {
            leader: node.id,
            term,
            high_watermark: node.image().offset,
            members: node.members().into_iter().map(view).collect(),
        }
    }

    fn silent_ms(&self, member: NodeId) -> Option<u64> {
        match self.node.peers.contacts.of(member) {
            _ if member == self.node.id => Some(0),
            Some(Contact::Heard(at)) => Some(self.node.now().since(at).as_millis() as u64),
            Some(Contact::Gone(_)) | None => None,
        }
    }

    async fn change_voter(&self, change: VoterChange) -> Result<(), ApiError> {
        let _one_at_a_time = self.voters.changing.lock().await;
        let node = change.node;
        let voters = self.node.voters();
        let is_voter = voters.contains(&node);
        let member = self.node.member(node);
        let is_same = member.as_ref().is_some_and(|member| member.directory == change.directory);
        if change.votes {
            if is_voter {
                let text = format!("The voter id for node {node} is already part of the voters.");
                return Err(ApiError::new(ErrorCode::DuplicateVoter, text));
            }
            if !is_same {
                let text = format!(
                    "Node {node} with that directory ID is not a member of the cluster. Start it \
                     with --join first."
                );
                return Err(ApiError::new(ErrorCode::InvalidRequest, text));
            }
        } else if !is_voter || !is_same {
            let text = format!("Node {node} with that directory ID is not a voter.");
            return Err(ApiError::new(ErrorCode::VoterNotFound, text));
        } else if voters.len() == 1 {
            let text = "The only voter cannot be removed.";
            return Err(ApiError::new(ErrorCode::VoterNotFound, text));
        }
        // A draining node may vote again if its decommissioning is cancelled.
        let abstains = !change.votes && !self.node.image().is_draining(node);
        let member = member.map(|member| Member { abstains, ..member });
        let id = raft_id(node);
        let marked =
            ChangeMembers::SetNodes(member.map(|member| (id, member)).into_iter().collect());
        let only = [id].into();
        let voters = if change.votes {
            ChangeMembers::AddVoterIds(only)
        } else {
            ChangeMembers::RemoveVoters(only)
        };
        for step in [marked, voters] {
            // A member that has lost its vote still follows.
            self.voters.change_members(step, true).await.map_err(unchanged)?;
        }
        Ok(())
    }
}

fn unchanged(why: impl std::fmt::Display) -> ApiError {
    ApiError::new(ErrorCode::RequestTimedOut, format!("Failed to change the voters: {why}"))
}
