//! A node's requests to the active controller, and its decisions if it is that controller.

use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{BrokerEpoch, NodeId, Offset};
use gofka_core::replica::IsrChange;
use gofka_core::time::MonotonicMs;
use gofka_raft::{AlterPartitions, IsrMember};

use super::Node;
use super::controller::{Decided, Wait};
use super::cx::Cx;
use crate::Mutation;
use crate::fact::Fact;
use crate::messages::{Address, Call, Message, PartitionId, Reply, Request, Response};

/// How long a request to the controller may take.
const ASK_LIMIT: Duration = Duration::from_secs(2);

/// A request to the active controller that has no response yet.
pub(super) struct Pending {
    why: Purpose,
    ask: Request,
    /// It was sent to a node that may lead.
    is_sent: bool,
    /// When it was asked for.
    since: MonotonicMs,
}

pub(super) enum Purpose {
    /// The broker's registration, or its heartbeat.
    Live,
    Alter(PartitionId, IsrChange),
    /// A streams group lacks a topic. Its next heartbeat shows whether it was created.
    InternalTopic,
    /// The metadata shows whether the logs were compared.
    Comparison,
    /// A leader commits an upload of this partition; `None` if it no longer waits for the result.
    Upload(Option<PartitionId>),
    /// A client's request.
    For(Address, Call),
}

impl Node {
    /// Acts on the controller's responses, once the local metadata has caught up with them.
    pub(super) fn take_answers(&mut self, cx: &mut Cx<'_>) {
        let image = self.image.offset;
        let hurries = cx.has(Mutation::ToldBeforeItIsKnown);
        let is_ready = |(end, call, _): &mut (Offset, Call, Response)| {
            let asked = self.asked.get(call);
            let for_client = asked.is_some_and(|asked| matches!(asked.why, Purpose::For(..)));
            *end <= image || (hurries && for_client)
        };
        let ready: Vec<_> = self.early.extract_if(.., is_ready).collect();
        for (end, call, answer) in ready {
            if let Some(asked) = self.asked.remove(&call) {
                if matches!(asked.why, Purpose::For(..)) {
                    cx.tell(Fact::Told { node: self.id, end });
                } else {
                    let now = cx.now.monotonic;
                    self.lease.refreshed(asked.since, now, self.member.quorum_contact(now));
                }
                self.conclude(cx, asked.why, Some(answer));
            }
        }
    }

    /// Decides a request of a node. A client's request is forwarded on its behalf, so that the
    /// response is not sent before the local metadata has caught up.
    pub(super) fn asked_for(&mut self, cx: &mut Cx<'_>, from: Address, call: Call, ask: Request) {
        if matches!(from, Address::Client(_)) {
            return self.ask(cx, Purpose::For(from, call), ask);
        }
        let Some(controller) = &mut self.controller else {
            return cx.send(from, Message::Response(call, Reply::Elsewhere));
        };
        let numbers = cx.numbers;
        let new_id = || numbers.id();
        let environment = self.around.environment(&new_id);
        let (records, answer) = controller.decide(cx, environment, ask);
        let end = controller.end();
        let wait = if records.is_empty() {
            // A decision without records is not replicated, so the others must confirm the leader.
            Wait { length: 0, round: self.member.confirm() }
        } else {
            Wait { length: self.member.propose(records), round: 0 }
        };
        controller.wait(wait, Decided { to: from, call, answer, end });
    }

    pub(super) fn ask(&mut self, cx: &mut Cx<'_>, why: Purpose, ask: Request) {
        let call = cx.call();
        self.asked.insert(call, Pending { why, ask, is_sent: false, since: cx.now.monotonic });
        self.send_asked(cx);
    }

    fn send_asked(&mut self, cx: &mut Cx<'_>) {
        let Some(leader) = self.member.leader() else { return };
        for (call, asked) in self.asked.iter_mut().filter(|(_, asked)| !asked.is_sent) {
            asked.is_sent = true;
            cx.send(Address::Node(leader), Message::Request(*call, asked.ask.clone()));
        }
    }

    pub(super) fn ask_again(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.monotonic;
        let late = self.asked.iter().filter(|(_, asked)| now.since(asked.since) >= ASK_LIMIT);
        for call in late.map(|(call, _)| *call).collect::<Vec<_>>() {
            if let Some(asked) = self.asked.remove(&call) {
                self.conclude(cx, asked.why, None);
            }
        }
        self.send_asked(cx);
    }

    pub(super) fn answered(&mut self, call: Call, reply: Reply) {
        match (reply, self.asked.get_mut(&call)) {
            (Reply::Decided(answer, end), Some(_)) => self.early.push((end, call, *answer)),
            (Reply::Elsewhere, Some(asked)) => asked.is_sent = false,
            (_, None) => {}
        }
    }

    /// Acts on a response; `None` after a timeout.
    fn conclude(&mut self, cx: &mut Cx<'_>, why: Purpose, answer: Option<Response>) {
        match (why, answer) {
            (Purpose::Live, Some(Response::Registered(Ok(epoch)))) => {
                cx.broker_epoch = Some(epoch);
                self.broker.registered(cx, epoch, &self.image, &self.around);
            }
            (Purpose::Live, Some(Response::Done)) => {
                self.broker.caught_up();
                self.witness.caught_up();
                if cx.has(Mutation::OldRegistration) {
                    self.broker.keep_registration(&self.image);
                }
            }
            (Purpose::Live, Some(Response::Alive(Err(_)))) => {
                self.broker.register_again();
            }
            (Purpose::Live, Some(Response::Alive(Ok(_)))) if cx.has(Mutation::OldRegistration) => {
                if let Some(epoch) = self.broker.epoch {
                    self.broker.registered(cx, epoch, &self.image, &self.around);
                }
            }
            (
                Purpose::Live
                | Purpose::InternalTopic
                | Purpose::Comparison
                | Purpose::Upload(None),
                _,
            ) => {}
            (Purpose::Upload(Some(partition)), _) => {
                // The next step is planned from the metadata that the partitions have applied.
                self.broker.follow(cx, &self.image, &self.around);
                self.continue_upload(cx, partition);
            }
            (Purpose::For(client, call), answer) => {
                let reply = answer.map_or(Reply::Elsewhere, |answer| {
                    Reply::Decided(Box::new(answer), self.image.offset)
                });
                cx.send(client, Message::Response(call, reply));
            }
            (Purpose::Alter(partition, change), answer) => {
                let answer = altered(answer);
                if let Some(replica) = self.broker.replicas.get_mut(&partition) {
                    replica.altered(cx, &change, answer);
                }
            }
        }
    }

    pub(super) fn alteration(&self, partition: PartitionId, change: &IsrChange) -> Request {
        let member = |(id, epoch): &(NodeId, BrokerEpoch)| IsrMember {
            id: *id,
            epoch: (*epoch != BrokerEpoch::NONE).then_some(*epoch),
        };
        Request::AlterPartitions(AlterPartitions {
            broker: self.id,
            epoch: self.broker.epoch.unwrap_or(BrokerEpoch::NONE),
            partitions: vec![gofka_raft::IsrChange {
                topic: partition.topic,
                index: partition.index,
                leader_epoch: change.leader_epoch,
                partition_epoch: change.partition_epoch,
                isr: change.isr.iter().map(member).collect(),
            }],
        })
    }
}

/// Converts the controller's response for the leader's state machine.
fn altered(answer: Option<Response>) -> Result<(), ErrorCode> {
    let Some(Response::Altered(answer)) = answer else {
        return Err(ErrorCode::RequestTimedOut);
    };
    let mut each = answer.map_err(|error| error.code)?;
    each.swap_remove(0).map(|_| ()).map_err(|error| error.code)
}
