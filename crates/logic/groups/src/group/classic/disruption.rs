//! Rebalances and removals that a test has asked for.
//!
//! Called by `Shard::handle`.

use super::{ClassicGroup, ClassicState, Context};
use crate::group::types::command::Disruption;
use crate::group::types::ids::MemberId;
use crate::group::types::reply::RebalanceReason;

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
}
