//! An administrator: creates the topics of the plan, then moves their replicas, elects leaders and
//! changes settings.

use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, PartitionIndex, TopicPartition};
use gofka_core::time::MonotonicMs;
use gofka_raft::{AlterOp, ConfigAlteration, ConfigResource, NewTopic, Reassignment};

use super::{ANSWER_LIMIT, Client, View, pause};
use crate::messages::{Call, Message, Reply, Request, Response};
use crate::node::Cx;
use crate::plan::{SOURCE_TOPIC, TopicPlan};

pub(crate) struct Admin {
    view: View,
    topics: Vec<TopicPlan>,
    made: usize,
    asked: Option<(Call, MonotonicMs)>,
    is_finishing: bool,
}

impl Admin {
    pub(crate) fn new(topics: Vec<TopicPlan>, view: View) -> Self {
        Self { view, topics, made: 0, asked: None, is_finishing: false }
    }

    fn next(&self, cx: &mut Cx<'_>) -> Option<Request> {
        if let Some(topic) = self.topics.get(self.made) {
            return Some(Request::CreateTopic(NewTopic {
                name: topic.name.clone(),
                partitions: Some(topic.partitions),
                replication_factor: Some(3),
                configs: topic.configs.clone(),
                ..NewTopic::default()
            }));
        }
        if !self.is_finishing && cx.plan.switches_durability() && cx.random.permille(200) {
            let value = ["fsync", "page-cache"][cx.random.below(2) as usize].to_owned();
            let changes = vec![("durability".to_owned(), AlterOp::Set, Some(value))];
            let resource = ConfigResource::topic(SOURCE_TOPIC);
            return Some(Request::AlterConfig(ConfigAlteration::Incremental { resource, changes }));
        }
        if self.is_finishing || !cx.random.permille(50) {
            return None;
        }
        let topic = cx.random.pick(&self.topics)?;
        let index = PartitionIndex(cx.random.below(topic.partitions as u64) as i32);
        let partition = TopicPartition::new(&topic.name, index.0);
        Some(match cx.random.below(4) {
            0 => Request::ElectPreferred(partition),
            1 if !cx.plan.in_memory && cx.plan.outage.is_none() => {
                let needed = cx.random.between(1, 3).to_string();
                let change = ("min.insync.replicas".to_owned(), AlterOp::Set, Some(needed));
                // Of a topic, or of one broker: what others go by is not the same then.
                let nodes: Vec<NodeId> = cx.plan.nodes().collect();
                let resource = match cx.random.pick(&nodes) {
                    Some(node) if cx.random.below(2) == 0 => ConfigResource::broker(*node),
                    _ => ConfigResource::topic(&topic.name),
                };
                Request::AlterConfig(ConfigAlteration::Incremental {
                    resource,
                    changes: vec![change],
                })
            }
            _ => {
                let brokers = cx.plan.nodes().filter(|node| cx.plan.is_broker(*node));
                let mut nodes: Vec<NodeId> = brokers.collect();
                let replicas = (0..3).map(|_| {
                    let at = cx.random.below(nodes.len() as u64);
                    nodes.swap_remove(at as usize)
                });
                Request::Reassign(Reassignment { partition, replicas: Some(replicas.collect()) })
            }
        })
    }
}

impl Client for Admin {
    fn wake(&mut self, cx: &mut Cx<'_>) {
        let waits = self.asked.is_some_and(|(_, limit)| cx.now.monotonic < limit);
        if !waits && let Some(ask) = self.next(cx) {
            let call = cx.call();
            self.asked = Some((call, cx.now.monotonic.after(ANSWER_LIMIT)));
            let to = self.view.anyone(cx);
            cx.send(to, Message::Request(call, ask));
        }
        pause(cx, 200);
    }

    fn receive(&mut self, _cx: &mut Cx<'_>, message: Message) {
        let Message::Response(call, reply) = message else { return };
        if self.asked.is_none_or(|(asked, _)| asked != call) {
            return;
        }
        self.asked = None;
        if let Reply::Decided(answer, _) = reply
            && let Response::Created(created) = *answer
        {
            // An earlier attempt may have got through.
            let there = |code| code == ErrorCode::TopicAlreadyExists;
            self.made += usize::from(created.map_or_else(|error| there(error.code), |_| true));
        }
    }

    fn finish(&mut self) {
        self.is_finishing = true;
    }

    fn unfinished(&self) -> Option<String> {
        self.topics.get(self.made).map(|topic| format!("{} is not made", topic.name))
    }
}
