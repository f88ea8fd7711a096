//! The classic protocol, with eager rebalances. An assignment has one byte for each partition.

use anyhow::Result;
use gofka_client::{group_id, text};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, SyncGroupRequest,
};

use super::{
    GROUP, JOINING_EPOCH, LEAVING_EPOCH, Member, PARTITIONS, REBALANCE_TIMEOUT_MS, SESSION,
};
use crate::client::cluster::{check, code_of};

/// Does the next step of the member. A join that is given up continues with the next call.
pub(super) async fn heartbeat(member: &mut Member<'_>) -> Result<()> {
    let result = match member.epoch {
        JOINING_EPOCH => join(member).await,
        LEAVING_EPOCH => leave(member).await,
        generation => {
            let request = HeartbeatRequest::default()
                .with_group_id(group_id(GROUP))
                .with_member_id(text(&member.id))
                .with_generation_id(generation);
            member.send(4, &request, |response| check(response.error_code)).await.map(drop)
        }
    };

    let rejoins = [ErrorCode::RebalanceInProgress, ErrorCode::IllegalGeneration];
    if result.as_ref().err().and_then(code_of).is_some_and(|code| rejoins.contains(&code)) {
        member.epoch = JOINING_EPOCH;
        member.release();
    }
    result
}

async fn join(member: &mut Member<'_>) -> Result<()> {
    let request = JoinGroupRequest::default()
        .with_group_id(group_id(GROUP))
        .with_member_id(text(&member.id))
        .with_session_timeout_ms(SESSION.as_millis() as i32)
        .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
        .with_protocol_type(text("simulation"))
        .with_protocols(vec![JoinGroupRequestProtocol::default().with_name(text("modulo"))]);

    let needs_id = ErrorCode::MemberIdRequired.code();
    let joined = member.send(5, &request, |response| {
        if response.error_code == needs_id { Ok(()) } else { check(response.error_code) }
    });
    let joined = joined.await?;
    if joined.error_code == needs_id {
        member.id = joined.member_id.to_string();
        return Ok(());
    }

    // Only the leader is told the members.
    let count = joined.members.len();
    let assignments = joined.members.into_iter().enumerate().map(|(position, other)| {
        let partitions: Vec<u8> = (0..PARTITIONS as u8).skip(position).step_by(count).collect();
        SyncGroupRequestAssignment::default()
            .with_member_id(other.member_id)
            .with_assignment(partitions.into())
    });
    let request = SyncGroupRequest::default()
        .with_group_id(group_id(GROUP))
        .with_member_id(text(&member.id))
        .with_generation_id(joined.generation_id)
        .with_assignments(assignments.collect());

    let synced = member.send(3, &request, |response| check(response.error_code)).await?;
    member.epoch = joined.generation_id;
    member.assigned = synced.assignment.iter().map(|index| i32::from(*index)).collect();
    Ok(())
}

async fn leave(member: &mut Member<'_>) -> Result<()> {
    let request = LeaveGroupRequest::default()
        .with_group_id(group_id(GROUP))
        .with_member_id(text(&member.id));

    member.send(2, &request, |response| check(response.error_code)).await.map(drop)
}
