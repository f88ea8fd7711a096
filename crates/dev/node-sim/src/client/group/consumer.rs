//! The heartbeat of the consumer protocol (KIP-848).

use anyhow::Result;
use gofka_client::{group_id, text, topic};
use kafka_protocol::messages::ConsumerGroupHeartbeatRequest;
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;

use super::{CLICKS, GROUP, Member, REBALANCE_TIMEOUT_MS};
use crate::client::cluster::check;

pub(super) async fn heartbeat(member: &mut Member<'_>) -> Result<()> {
    let owned = TopicPartitions::default()
        .with_topic_id(member.topic.topic_id)
        .with_partitions(member.owned.iter().copied().collect());
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group_id(GROUP))
        .with_member_id(text(&member.id))
        .with_member_epoch(member.epoch)
        .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
        .with_subscribed_topic_names(Some(vec![topic(CLICKS)]))
        .with_topic_partitions(Some(if member.owned.is_empty() { vec![] } else { vec![owned] }));

    let response = member.send(1, &request, |response| check(response.error_code)).await?;
    member.epoch = response.member_epoch;
    if let Some(assignment) = response.assignment {
        let topics = assignment.topic_partitions.into_iter();
        member.assigned = topics.flat_map(|topic| topic.partitions).collect();
    }
    Ok(())
}
