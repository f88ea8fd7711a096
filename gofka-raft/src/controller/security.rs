//! The server's requests about certificates, and whether users, ACLs and quotas are allowed.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, Uuid};
use openraft::ServerState;

use super::Controller;
use crate::decisions::{self, SECURITY_FEATURE};
use crate::image::trust::Fingerprint;
use crate::membership::is_copied;
use crate::membership::is_near;
use crate::network::messages::NotAdmitted;
use crate::request_types::TrustChange;
use crate::requests::{ChangeTrust, RaiseSecurityFeature, ReviewTrust};

impl Controller {
    /// Changes the cluster's CAs, certificates or join tokens.
    pub async fn change_trust(&self, change: TrustChange) -> Result<(), ApiError> {
        self.check_releases("Certificates").await?;
        self.inner.proposer.request(ChangeTrust { change }).await?
    }

    /// If this member leads: revokes nodes that are no longer members, and takes the next step
    /// towards TLS. Returns whether nothing is left to do for now.
    pub fn review_trust(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let node = &self.inner.node;
            if node.raft.server_metrics().borrow().state != ServerState::Leader {
                return true;
            }
            // The image comes first: a node that it knows as a member is among the members then.
            let image = node.image();
            let members: Vec<Uuid> = self.directories().into_values().collect();
            let (now, seen) = ((node.clock)().wall, image.offset);
            if decisions::review_trust(&image, &members, now).records.is_empty() {
                return true;
            }
            self.inner.proposer.propose(&ReviewTrust { members, now, seen }.into()).await.is_ok()
        })
    }

    /// An error if the member with this directory runs with another key than `key`. The node that
    /// asks for a certificate for `key` then runs on a copy of that directory.
    pub fn check_not_running<'a>(
        &'a self,
        directory: Uuid,
        key: &'a Fingerprint,
    ) -> BoxFuture<'a, Result<(), NotAdmitted>> {
        Box::pin(async move {
            let node = &self.inner.node;
            let has_other_key =
                node.image().trust.node_of(directory).is_some_and(|(it, _)| it != key);
            let member = node.members().into_iter().find(|(_, it)| it.directory == directory);
            match member.filter(|_| has_other_key) {
                // A node that has lost its key cannot respond, because the call uses TLS.
                Some((id, member)) if id == node.id || node.is_alive(id, &member).await => {
                    Err(is_copied(&member.address))
                }
                _ => Ok(()),
            }
        })
    }

    /// The id of each member's directory.
    pub fn directories(&self) -> BTreeMap<NodeId, Uuid> {
        self.inner.node.directories()
    }

    /// Whether the cluster may have `what`, which is replicated to all members: no outsider may
    /// read or change it, and earlier releases fail on it.
    pub(super) async fn check_for_security(&self, what: &str) -> Result<(), ApiError> {
        let is_hidden = self.is_alone() && is_near(&self.inner.node.own.address);
        if !is_hidden && !self.image().trust.is_encrypted() {
            let text = format!("{what} are not allowed until all nodes use TLS with each other");
            return Err(ApiError::new(ErrorCode::PolicyViolation, text));
        }
        self.check_releases(what).await
    }

    /// Rejects `what` until all members run and report their version: earlier releases fail on its
    /// records, and report none. From then on, a feature level keeps these releases out.
    pub(super) async fn check_releases(&self, what: &str) -> Result<(), ApiError> {
        if self.image().features.contains_key(SECURITY_FEATURE) {
            return Ok(());
        }
        let versions = self.versions().await;
        if versions.values().flatten().count() < self.inner.node.members().len() {
            let text = format!(
                "{what} are not allowed until all nodes are online and run a release that supports \
                 this feature"
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, text));
        }
        self.inner.proposer.request(RaiseSecurityFeature {}).await
    }
}
