//! Rebalances and removals that a test has asked for.
//!
//! Called by `Shard::handle`.

use gofka_core::coordinator::{Reader, RecordError, Writer};

use super::{ClassicGroup, ClassicState, Context};
use crate::group::types::command::Disruption;
use crate::group::types::ids::MemberId;
use crate::group::types::reply::RebalanceReason;

/// The assignor with which consumers keep their partitions during a rebalance. Others, such as that
/// of Kafka Streams, have user data that must match the assignment.
const COOPERATIVE: &str = "cooperative-sticky";

impl ClassicGroup {
    /// Returns the members that are affected.
    pub(crate) fn disrupt(
        &mut self,
        cx: &mut Context<'_>,
        disruption: &Disruption,
    ) -> Vec<MemberId> {
        let members = disruption.select(self.members.iter().map(|(id, it)| (id, &*it.client_id)));
        let reason = RebalanceReason::FaultInjected;
        if members.is_empty() {
            return members;
        }
        self.is_rebalance_forced |= *disruption == Disruption::Rebalance;
        if *disruption != Disruption::Rebalance {
            for id in &members {
                self.remove_member(cx, id);
                self.report_removal(cx, id.clone(), reason, String::new());
            }
            self.after_removal(cx, reason, super::rebalance::join_ids(&members));
        } else if self.state != ClassicState::PreparingRebalance {
            self.prepare_rebalance(cx, reason, String::new());
        }
        members
    }

    /// Gives no partitions to the members that have kept theirs through a forced rebalance. They
    /// revoke them and join again, as they do when partitions move to a new member.
    pub(super) fn revoke_if_forced(&mut self) {
        let is_forced = std::mem::take(&mut self.is_rebalance_forced);
        if !is_forced || self.protocol_name.as_deref() != Some(COOPERATIVE) {
            return;
        }
        for member in self.members.values_mut() {
            if owns_partitions(&member.metadata(Some(COOPERATIVE))).unwrap_or(false) {
                // The version, no topics and no user data.
                let mut assignment = Writer::default();
                assignment.i16(0);
                assignment.i32(0);
                assignment.i32(-1);
                member.assignment = assignment.finish();
            }
        }
    }
}

/// Fails for version 0 of a subscription, which ends before the owned partitions.
fn owns_partitions(subscription: &[u8]) -> Result<bool, RecordError> {
    let mut reader = Reader::new(subscription);
    let _version = reader.i16()?;
    let _topics: Vec<&str> = reader.list(Reader::string)?;
    let _user_data = reader.nullable_bytes()?;
    for _ in 0..reader.length()? {
        let _topic = reader.string()?;
        if reader.length()? > 0 {
            return Ok(true);
        }
    }
    Ok(false)
}
