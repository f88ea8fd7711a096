//! The schema registry of a node, as the broker's `registry/` runs it. Any node forwards a request
//! to the leader of `_schemas`. The leader decides it on a snapshot, and responds after the commit.

use std::collections::BTreeMap;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::coordinator::LogRecord;
use gofka_core::error::ErrorCode;
use gofka_core::topic_name::SCHEMAS;
use gofka_registry::{Decision, Effort, Permissions, Record, Request, Response, SchemaShard};

use super::Node;
use super::coordinators::{Coordinators, Simulated};
use super::cx::Cx;
use super::transactions::{home, partition};
use crate::Mutation;
use crate::messages::{Address, Call, Message};

impl Simulated for SchemaShard {
    const EXPIRES: bool = false;

    fn limits() -> usize {
        1 << 19
    }

    fn answer(call: Call, reply: Result<(), ErrorCode>) -> Message {
        Message::SchemasCommitted(call, reply.is_ok())
    }
}

#[derive(Default)]
pub(super) struct Registry {
    pub(super) shards: Coordinators<SchemaShard>,
    /// The responses that wait for a commit, with their clients and requests.
    pending: BTreeMap<Call, (Address, Call, Response)>,
}

impl Node {
    /// Handles the registry's messages. Any other message is for clients.
    pub(super) fn receive_of_registry(&mut self, cx: &mut Cx<'_>, from: Address, message: Message) {
        match message {
            Message::Schemas(call, client, request) => {
                let leader = home(&self.image, SCHEMAS, "")
                    .and_then(|id| partition(&self.image, id)?.leader);
                match leader {
                    Some(leader) if leader == self.id => self.decide(cx, (client, call), *request),
                    Some(leader) if from == client => {
                        cx.send(Address::Node(leader), Message::Schemas(call, client, request));
                    }
                    _ => cx.send(client, Message::SchemasReply(call, None)),
                }
            }
            Message::SchemasCommitted(commit, is_committed) => {
                if let Some((client, call, response)) = self.registry.pending.remove(&commit) {
                    cx.send(client, Message::SchemasReply(call, is_committed.then_some(response)));
                }
            }
            _ => {}
        }
    }

    fn decide(&mut self, cx: &mut Cx<'_>, (client, call): (Address, Call), request: Request) {
        let id = home(&self.image, SCHEMAS, "").expect("this node leads the topic");
        let replicas = &mut self.broker.replicas;
        let followed_since = self.lease.followed_since(cx.now.monotonic);
        let request = gofka_registry::Call::parse(request).expect("clients use existing routes");
        let is_unchecked =
            cx.has(Mutation::IsolatedRegistriesAnswer) && request.effort() != Effort::Change;
        let is_current =
            replicas.get(&id).is_some_and(|it| !it.runner.may_be_outdated(|| followed_since));
        let Some(shard) = self.registry.shards.machine(id).filter(|_| is_current || is_unchecked)
        else {
            return cx.send(client, Message::SchemasReply(call, None));
        };
        let Decision { response, mut commit, .. } =
            request.decide(&shard.snapshot(), &AllowAll, shard.record_bytes_max());
        let replica = &replicas[&id];
        let led_for = cx.now.monotonic.since(self.registry.shards.created_at(id));
        if commit.is_too_early(replica.runner.is_replicated(), replica.image.leader_epoch, led_for)
        {
            return cx.send(client, Message::SchemasReply(call, None));
        }
        if cx.has(Mutation::HighestIdIsNotWritten) {
            commit.records.retain(|record| !is_highest_id(record));
        }
        let waiter = cx.call();
        if cx.has(Mutation::SchemaIdsAreToldEarly) {
            cx.send(client, Message::SchemasReply(call, Some(response)));
        } else {
            self.registry.pending.insert(waiter, (client, call, response));
        }
        let caller = (Address::Node(self.id), waiter);
        self.registry.shards.submit(cx, replicas, caller, id, (commit, None));
    }
}

fn is_highest_id(record: &Record) -> bool {
    String::from_utf8_lossy(&record.encode().0).contains("__highest_id")
}

/// The permissions in a cluster without ACLs.
struct AllowAll;

impl Permissions for AllowAll {
    fn may(&self, _: Operation, _: ResourceType, _: &str) -> bool {
        true
    }

    fn may_on_any_topic(&self, _: Operation) -> bool {
        true
    }
}
