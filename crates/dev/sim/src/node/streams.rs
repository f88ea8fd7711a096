//! Like the broker's handler of streams group heartbeats, a node creates the internal topics that a
//! response reports as missing. The response does not wait for them here.

use gofka_groups::group::streams::{InternalTopic, Tasks};
use gofka_groups::group::{Command, Reply};
use gofka_raft::NewTopic;

use super::Node;
use super::asking::Purpose;
use super::cx::{Cx, Effect};
use crate::Mutation;
use crate::messages::{Message, Request};

impl Node {
    /// For the responses that are about to be sent.
    pub(super) fn make_internal_topics(&mut self, cx: &mut Cx<'_>) {
        let wanted: Vec<NewTopic> = cx.effects.iter().flat_map(missed).map(new_topic).collect();
        for topic in wanted {
            self.ask(cx, Purpose::InternalTopic, Request::CreateTopic(topic));
        }
    }
}

/// Puts the world's deliberate fault into a heartbeat, if it is about those.
pub(super) fn mutate(cx: &Cx<'_>, command: &mut Command) {
    if let Command::StreamsHeartbeat(heartbeat) = command
        && cx.has(Mutation::RevocationsAreNotAwaited)
    {
        heartbeat.owned = Some(Tasks::new());
    }
}

fn missed(effect: &Effect) -> &[InternalTopic] {
    match effect {
        Effect::Send(_, Message::GroupReply(_, Reply::StreamsHeartbeat(Ok(told)))) => &told.missing,
        _ => &[],
    }
}

fn new_topic(topic: &InternalTopic) -> NewTopic {
    NewTopic {
        name: topic.name.to_string(),
        partitions: Some(topic.partitions),
        replication_factor: Some(topic.replication_factor),
        ..NewTopic::default()
    }
}
