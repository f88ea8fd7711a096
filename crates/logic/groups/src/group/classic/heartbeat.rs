//! Heartbeats, session timeouts and the validation of offset commits.
//!
//! Called by `Shard` for Heartbeat, for OffsetCommit and when a session ends.

use gofka_core::error::ErrorCode;

use super::{ClassicGroup, ClassicState, Context};
use crate::group::types::ids::{Generation, MemberId};
use crate::group::types::member::MemberOf;
use crate::group::types::reply::RebalanceReason;

impl ClassicGroup {
    pub(crate) fn heartbeat(&mut self, cx: &mut Context<'_>, member: &MemberOf) -> ErrorCode {
        if let Err(error) = self.validate_member(&member.member, member.instance.as_ref()) {
            return error;
        }
        if !self.is_current(member) {
            return ErrorCode::IllegalGeneration;
        }
        self.refresh_session(cx, &member.member);
        match self.state {
            ClassicState::Empty => ErrorCode::UnknownMemberId,
            ClassicState::PreparingRebalance => ErrorCode::RebalanceInProgress,
            ClassicState::CompletingRebalance | ClassicState::Stable => ErrorCode::None,
        }
    }

    /// The members of a former consumer group keep their own epochs until they have rejoined.
    pub(super) fn is_current(&self, claim: &MemberOf) -> bool {
        let former = || self.members.get(&claim.member)?.former_epoch;
        claim.generation == self.generation || former() == Some(claim.generation)
    }

    fn refresh_session(&self, cx: &mut Context<'_>, member: &MemberId) {
        if let Some(member) = self.members.get(member) {
            self.start_session(cx, member, member.session_timeout());
        }
    }

    /// Checks whether `member` may commit offsets. A non-member may commit while the group is
    /// empty, or in a transaction, because older `TxnOffsetCommit` versions carry no member.
    pub(crate) fn validate_commit(
        &self,
        member: &MemberOf,
        in_transaction: bool,
    ) -> Result<(), ErrorCode> {
        let empty = self.state == ClassicState::Empty;
        if member.generation < Generation(0) && empty {
            return Ok(());
        }
        let claims_membership = member.generation >= Generation(0)
            || !member.member.is_empty()
            || member.instance.is_some();
        if claims_membership {
            self.validate_member(&member.member, member.instance.as_ref())?;
            if !self.is_current(member) {
                return Err(ErrorCode::IllegalGeneration);
            }
        } else if !empty && !in_transaction {
            return Err(ErrorCode::UnknownMemberId);
        }
        if self.state == ClassicState::CompletingRebalance && !in_transaction {
            // The member knows the generation from JoinGroup, but has no assignment yet.
            return Err(ErrorCode::RebalanceInProgress);
        }
        Ok(())
    }

    /// A commit counts as a heartbeat.
    pub(crate) fn after_commit(&self, cx: &mut Context<'_>, member: &MemberId) {
        if matches!(self.state, ClassicState::Stable | ClassicState::PreparingRebalance) {
            self.refresh_session(cx, member);
        }
    }

    /// The session of a member, or of a pending member ID, timed out.
    pub(crate) fn on_session_timer(&mut self, cx: &mut Context<'_>, id: &MemberId) {
        if self.pending_joins.contains(id) {
            self.remove_member(cx, id);
            if self.state == ClassicState::PreparingRebalance && self.have_all_joined() {
                self.complete_join(cx);
            }
            return;
        }
        let Some(member) = self.members.get(id) else { return };
        if member.is_excused() {
            // The session restarts when the member gets the reply that it is waiting for.
            return;
        }
        self.remove_member(cx, id);
        let reason = RebalanceReason::SessionExpired;
        self.report_removal(cx, id.clone(), reason, String::new());
        if self.state == ClassicState::PreparingRebalance && self.have_all_joined() {
            self.complete_join(cx);
        } else {
            self.after_removal(cx, reason, id.to_string());
        }
    }
}
