//! Migration of a classic group's members to a consumer group, and back.
//!
//! Called by `consumer::migration`.

use std::sync::Arc;

use bytes::Bytes;
use gofka_core::error::ErrorCode;

use super::{CONSUMER_PROTOCOL_TYPE, ClassicGroup, ClassicState, Context, Member, Timer, Wait};
use crate::group::types::ids::{Generation, GroupId, InstanceId, MemberId};
use crate::group::types::member::Protocol;
use crate::group::types::reply::{JoinReply, SyncReply};

/// A member that uses the classic protocol, in a form common to both group types.
#[derive(Debug)]
pub(in crate::group) struct Migrant {
    pub(in crate::group) id: MemberId,
    /// The generation that it is in.
    pub(in crate::group) epoch: Generation,
    pub(in crate::group) instance: Option<InstanceId>,
    pub(in crate::group) client_id: Arc<str>,
    pub(in crate::group) client_host: Arc<str>,
    pub(in crate::group) session_timeout_ms: i32,
    pub(in crate::group) rebalance_timeout_ms: i32,
    /// The protocol last sent to the member comes first.
    pub(in crate::group) protocols: Vec<Protocol>,
    /// In the embedded consumer protocol; empty before the first assignment.
    pub(in crate::group) assignment: Bytes,
}

impl ClassicGroup {
    /// The members that have been in a generation. The other members have no assignment and may not
    /// know their ID, so they rejoin.
    pub(in crate::group) fn migrants(&self) -> Vec<Migrant> {
        let migrant = |member: &Member| {
            let mut protocols = member.protocols.clone();
            protocols.sort_by_key(|protocol| Some(&protocol.name) != self.protocol_name.as_ref());
            Migrant {
                id: member.id.clone(),
                epoch: member.former_epoch.unwrap_or(self.generation),
                instance: member.instance.clone(),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                session_timeout_ms: member.session_timeout_ms,
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                protocols,
                assignment: member.assignment.clone(),
            }
        };
        self.members.values().filter(|member| !member.is_new).map(migrant).collect()
    }

    /// Ends the classic group. Members with a waiting request must rejoin.
    pub(in crate::group) fn dissolve(self, cx: &mut Context<'_>) {
        let error = ErrorCode::RebalanceInProgress;
        cx.timers.cancel(&Timer::Join(self.id.clone()));
        cx.timers.cancel(&Timer::Sync(self.id.clone()));
        for id in self.members.keys().chain(&self.pending_joins) {
            self.end_session(cx, id);
        }
        for member in self.members.values() {
            if let Some(to) = member.awaiting_join {
                cx.answer(to, JoinReply::error(error, &member.id), Wait::No);
            }
            if let Some(to) = member.awaiting_sync {
                cx.answer(to, SyncReply::error(error), Wait::No);
            }
        }
    }

    /// Builds a classic group from a consumer group whose members have reached `epoch`. It is
    /// stored without a leader, which signals at load that a rebalance is needed.
    pub(in crate::group) fn downgraded(
        cx: &mut Context<'_>,
        id: GroupId,
        epoch: Generation,
        migrants: Vec<Migrant>,
    ) -> Self {
        let mut group = Self::new(id, cx.now.wall);
        for migrant in migrants {
            if let Some(instance) = &migrant.instance {
                group.static_members.insert(instance.clone(), migrant.id.clone());
            }
            group.members.insert(migrant.id.clone(), migrant.into());
        }
        group.state = ClassicState::Stable;
        group.protocol_type = Some(CONSUMER_PROTOCOL_TYPE.into());
        group.protocol_name = Some(group.select_protocol());
        group.subscribed = group.read_subscriptions();
        group.generation = epoch;
        group.store(cx);
        group.leader = group.members.keys().next().cloned();
        group.owes_rebalance = true;
        group.resume(cx);
        group
    }
}

impl From<Migrant> for Member {
    fn from(migrant: Migrant) -> Self {
        Self {
            id: migrant.id,
            instance: migrant.instance,
            client_id: migrant.client_id,
            client_host: migrant.client_host,
            session_timeout_ms: migrant.session_timeout_ms,
            rebalance_timeout_ms: migrant.rebalance_timeout_ms,
            protocols: migrant.protocols,
            assignment: migrant.assignment,
            awaiting_join: None,
            awaiting_sync: None,
            is_new: false,
            former_epoch: Some(migrant.epoch),
        }
    }
}
