//! How a member of the consumer protocol (KIP-848) gets its partitions: each heartbeat reports the
//! owned partitions, and the response has the assignment.

use std::sync::Arc;

use gofka_core::config::StaticConfig;
use gofka_groups::group::command::{ConsumerHeartbeat, MemberOf};
use gofka_groups::group::reply::ConsumerHeartbeatReply;
use gofka_groups::group::{
    ClusterView, Command, FixedCluster, Generation, MemberId, TopicIdPartition, TopicShape,
};
use gofka_raft::MetadataImage;

use super::{Member, Phase, Protocol, REBALANCE_MS, SESSION_MS, WORD_EVERY, streams};
use crate::messages::PartitionId;
use crate::node::Cx;
use crate::plan::Plan;

/// `image` as a coordinator of groups sees it, with the times of these members.
pub(crate) fn cluster_view(image: &MetadataImage, plan: &Plan) -> Arc<dyn ClusterView> {
    let topics = image.topics.values().map(|topic| {
        (topic.name.clone(), TopicShape { id: topic.id, partitions: topic.partitions.len() })
    });
    let settings = [
        ("group.consumer.session.timeout.ms".to_owned(), SESSION_MS.to_string()),
        ("group.consumer.heartbeat.interval.ms".to_owned(), WORD_EVERY.as_millis().to_string()),
    ];
    let of_streams = plan.streams.into_iter().flat_map(streams::settings);
    Arc::new(FixedCluster {
        version: image.offset,
        topics: topics.collect(),
        settings: StaticConfig(settings.into_iter().chain(of_streams).collect()),
        ..FixedCluster::default()
    })
}

impl Member {
    pub(super) fn join_by_heartbeat(&mut self, cx: &Cx<'_>) -> Command {
        if self.id.is_empty() {
            self.id = MemberId::new(&cx.numbers.id().to_string());
        }
        self.heartbeat(cx, Generation::JOIN)
    }

    pub(super) fn heartbeat(&self, cx: &Cx<'_>, generation: Generation) -> Command {
        let read = self.reading.positions().into_iter();
        let owned = read.map(|(PartitionId { topic, index }, _)| TopicIdPartition { topic, index });
        Command::ConsumerHeartbeat(Box::new(ConsumerHeartbeat {
            member: MemberOf { generation, ..self.myself() },
            rack: None,
            rebalance_timeout_ms: Some(REBALANCE_MS),
            topics: Some([self.topic.clone()].into()),
            pattern: None,
            matched: None,
            assignor: None,
            owned: Some(owned.collect()),
            client_id: self.number.to_string().into(),
            client_host: "/".into(),
            cluster: cluster_view(self.view.image(), cx.plan),
        }))
    }

    pub(super) fn follow(&mut self, cx: &mut Cx<'_>, told: ConsumerHeartbeatReply) {
        self.generation = told.epoch;
        self.word_at = cx.now.monotonic.after(told.interval);
        self.protocol = Protocol::Consumer { is_quiet: told.interval == WORD_EVERY };
        let all = told.assignment.expect("who says all is told all").into_iter();
        let partitions: Vec<PartitionId> =
            all.map(|TopicIdPartition { topic, index }| PartitionId { topic, index }).collect();
        self.read_only(cx, partitions);
    }

    /// Stops reading revoked partitions, and continues with the rest.
    pub(super) fn read_only(&mut self, cx: &mut Cx<'_>, mut partitions: Vec<PartitionId>) {
        self.own(cx, &partitions);
        self.reading.keep(&partitions);
        let read = self.reading.positions();
        partitions.retain(|partition| read.iter().all(|(known, _)| known != partition));
        self.phase = if partitions.is_empty() { Phase::Work } else { Phase::Begin(partitions) };
    }
}
