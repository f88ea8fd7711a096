//! The heartbeat of the streams protocol (KIP-1071). Each partition is one task with a state store.

use anyhow::Result;
use gofka_client::{group_id, text, topic};
use gofka_wire::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, Subtopology, TaskIds, TopicInfo, Topology,
};

use super::{CLICKS, GROUP, JOINING_EPOCH, Member, REBALANCE_TIMEOUT_MS};
use crate::client::cluster::check;

const SUBTOPOLOGY: &str = "0";

pub(super) async fn heartbeat(member: &mut Member<'_>) -> Result<()> {
    let partitions = member.owned.iter().copied().collect();
    let owned = TaskIds { subtopology_id: text(SUBTOPOLOGY), partitions };
    let request = StreamsGroupHeartbeatRequest {
        group_id: group_id(GROUP),
        member_id: text(&member.id),
        member_epoch: member.epoch,
        rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
        topology: (member.epoch == JOINING_EPOCH).then(topology),
        active_tasks: Some(if member.owned.is_empty() { vec![] } else { vec![owned] }),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some(text(&member.id)),
        ..StreamsGroupHeartbeatRequest::default()
    };

    let response = member.send(0, &request, |response| check(response.error_code)).await?;
    member.epoch = response.member_epoch;
    if let Some(tasks) = response.active_tasks {
        member.assigned = tasks.into_iter().flat_map(|tasks| tasks.partitions).collect();
    }
    Ok(())
}

fn topology() -> Topology {
    let changelog = TopicInfo { name: topic("counters-changelog"), ..TopicInfo::default() };
    let subtopology = Subtopology {
        subtopology_id: text(SUBTOPOLOGY),
        source_topics: vec![topic(CLICKS)],
        state_changelog_topics: vec![changelog],
        ..Subtopology::default()
    };

    Topology { subtopologies: vec![subtopology], ..Topology::default() }
}
