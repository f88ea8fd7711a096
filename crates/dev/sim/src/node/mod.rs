//! One process: a member of the metadata quorum, perhaps the active controller, and a broker.
//!
//! The world passes in messages and timers, one at a time, and the process returns effects. All
//! changes are then followed up in one place, [`Node::settle`].

mod asking;
pub(crate) mod balancing;
mod broker;
mod compacting;
mod controller;
mod coordinators;
mod cx;
mod following;
mod leading;
mod log_comparison;
mod registry;
mod remote;
mod replica;
mod shares;
mod streaming;
mod streams;
mod tasks;
mod tiered;
mod transactions;
mod witness;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{BrokerEpoch, NodeId, Offset};
use gofka_core::leader_lease::{Contact, LeaderLease};
use gofka_core::time::MonotonicMs;
use gofka_core::txn;
use gofka_groups::group;
use gofka_groups::share;
use gofka_raft::MetadataImage;
use gofka_raft::rollback::OutageClock;
use gofka_storage::LogDirs;

use asking::{Pending, Purpose};
pub(crate) use broker::Broker;
use controller::{Controller, Decided, DecisionInputs, Wait};
use coordinators::Coordinators;
pub(crate) use cx::{Cx, Effect, Numbers, Timer};
use log_comparison::Round;
use registry::Registry;
use shares::Shares;
use tiered::Tiered;
pub(crate) use transactions::home;
use transactions::{PendingWrite, Transactions, Writes};
use witness::Witness;
pub(crate) use witness::directory_of;

use crate::Mutation;
use crate::clients::cluster_view;
use crate::fact::{Fact, Metadata};
use crate::messages::{Address, Call, Message, PartitionId, Produce, Reply, Response};
use crate::quorum::{Member, Message as QuorumMessage, Stored};

/// Between two ticks.
const TICK: Duration = Duration::from_millis(50);

pub(crate) struct Node {
    id: NodeId,
    around: DecisionInputs,
    member: Member,
    witness: Witness,
    round: Option<Round>,
    outages: OutageClock,
    /// Entries of the metadata log that the image has.
    applied: usize,
    image: Rc<MetadataImage>,
    /// The last term in which it was elected.
    won: Option<u64>,
    controller: Option<Controller>,
    pub(crate) broker: Broker,
    groups: Coordinators<group::Shard>,
    coordinated: Coordinators<txn::Shard>,
    transactions: Transactions,
    share_state: Coordinators<share::Shard>,
    shares: Shares,
    registry: Registry,
    tiered: Tiered,
    asked: BTreeMap<Call, Pending>,
    /// The broker's leader lease. The responses to its heartbeats bring the metadata up to date.
    lease: LeaderLease,
    check_lease_at: MonotonicMs,
    /// Responses that reflect metadata that has not arrived yet.
    early: Vec<(Offset, Call, Response)>,
}

impl Node {
    pub(crate) fn begin(cx: &mut Cx<'_>, id: NodeId, stored: Stored, dirs: LogDirs) -> Self {
        let now = cx.now.monotonic;
        let broker = Broker::new(cx, id, dirs);
        cx.tell(Fact::Began { node: id });
        cx.wake(TICK, Timer::Tick);
        Self {
            id,
            around: DecisionInputs { node: id, fixed: cx.plan.fixed.clone() },
            witness: Witness::new(cx, id, &stored),
            round: None,
            outages: OutageClock::default(),
            member: Member::new(id, cx.plan, stored, now),
            applied: 0,
            image: Rc::default(),
            won: None,
            controller: None,
            broker,
            groups: Coordinators::default(),
            coordinated: Coordinators::default(),
            transactions: Transactions::default(),
            share_state: Coordinators::default(),
            shares: Shares::default(),
            registry: Registry::default(),
            tiered: Tiered::new(id, &cx.plan.store),
            asked: BTreeMap::new(),
            lease: LeaderLease::new(now),
            check_lease_at: now,
            early: Vec::new(),
        }
    }

    /// Ends the process; what its member had on the disk.
    pub(crate) fn end(self) -> Stored {
        self.member.stored
    }

    /// What its member has on the disk.
    pub(crate) fn stored(&self) -> &Stored {
        &self.member.stored
    }

    pub(crate) fn broker_epoch(&self) -> Option<BrokerEpoch> {
        self.broker.epoch
    }

    /// The metadata that it has.
    pub(crate) fn image(&self) -> &Rc<MetadataImage> {
        &self.image
    }

    pub(crate) fn wake(&mut self, cx: &mut Cx<'_>, timer: Timer) {
        match timer {
            Timer::Sync(partition) => {
                if let Some(replica) = self.broker.replicas.get_mut(&partition) {
                    replica.sync(cx);
                }
            }
            Timer::Task(task) => self.resume_task(cx, task),
            Timer::Tick => {
                self.tick(cx);
                cx.wake(TICK, Timer::Tick);
            }
        }
        self.settle(cx);
    }

    fn tick(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.monotonic;
        if now >= self.check_lease_at {
            self.check_lease(cx);
        }
        self.witness.tick(cx, &mut self.member.stored);
        self.compare_logs(cx);
        if let Some(ask) = self.broker.sign_of_life(cx, &self.image) {
            self.ask(cx, Purpose::Live, ask);
        }
        let numbers = cx.numbers;
        if let Some(controller) = &mut self.controller {
            let new_id = || numbers.id();
            let environment = self.around.environment(&new_id);
            let mut records = controller.tick(now, environment, &self.member);
            if records.is_empty() && cx.plan.has_balancer() {
                records = controller.balance(cx, environment);
            }
            if records.is_empty() && cx.plan.has_slow_brokers() {
                records = controller.mark_slow_broker(cx, environment);
            }
            if !records.is_empty() {
                self.member.propose(records);
            }
        }
        for replica in self.broker.replicas.values_mut() {
            replica.tick(cx);
        }
        if cx.plan.tiering.is_some() {
            self.tick_tiered(cx);
        }
        self.ask_again(cx);
    }

    fn check_lease(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.monotonic;
        let _ = self.lease.check(now, self.member.quorum_contact(now));
        let has_refused =
            |node: &NodeId| matches!(self.member.contact(*node), Some(Contact::Gone(_)));
        let refusals = cx.plan.nodes().filter(|node| cx.plan.is_voter(*node)).filter(has_refused);
        if cx.has(Mutation::RefusalsExtendTheLease) && refusals.count() > 1 {
            self.lease = LeaderLease::new(now);
        }
        if self.lease.holds(now) {
            cx.tell(Fact::HoldsLease { node: self.id });
        }
        self.check_lease_at = now.after(self.lease.plan_check(now));
    }

    pub(crate) fn receive(&mut self, cx: &mut Cx<'_>, from: Address, message: Message) {
        match message {
            Message::Quorum(letter) => self.letter(cx, from, letter),
            Message::Request(call, ask) => self.asked_for(cx, from, call, ask),
            Message::Response(call, reply) => self.answered(call, reply),
            Message::Look => cx.send(from, Message::Metadata(Rc::clone(&self.image))),
            Message::Group(call, partition, command) => {
                self.ask_group(cx, (from, call), partition, *command);
            }
            Message::GroupWithin(call, partition, within, command) => {
                let writes = Writes::Commit(partition, command);
                self.want(cx, PendingWrite { from, call, within, writes });
            }
            Message::Transaction(call, partition, command) => {
                let replicas = &mut self.broker.replicas;
                self.coordinated.submit(cx, replicas, (from, call), partition, (*command, None));
            }
            Message::TransactionReply(call, reply) => {
                if let Some(ready) = self.transactions.told(cx, call, reply) {
                    self.write(cx, ready);
                }
            }
            Message::Mark(call, marker) => self.mark(cx, from, call, &marker),
            Message::Produced(call, outcome) => {
                self.transactions.marked(call, outcome.map(|_| ()));
                self.shares.produced(cx, call, outcome.is_ok());
            }
            Message::Fetch(..) | Message::Fetched(..) | Message::Streamed(..) => {
                self.replicate(cx, from, message);
            }
            Message::Produce(call, Produce { within: Some(within), partition, records }) => {
                let writes = Writes::Produce(Produce { partition, records, within: None });
                self.want(cx, PendingWrite { from, call, within, writes });
            }
            Message::Produce(call, produce) => {
                match self.broker.replicas.get_mut(&produce.partition) {
                    Some(replica) => replica.produce(cx, (from, call), produce, None),
                    None => cx.send(from, Message::Produced(call, Err(ErrorCode::UnknownTopicId))),
                }
            }
            Message::Read(call, read) => {
                let replica = self.broker.replicas.get(&read.partition);
                let found = replica.ok_or(ErrorCode::UnknownTopicId);
                let records = found.and_then(|replica| replica.read(cx, read));
                cx.send(from, Message::Records(call, records));
            }
            Message::Find(call, asked) => {
                let replica = self.broker.replicas.get(&asked.partition);
                let found = replica.ok_or(ErrorCode::UnknownTopicId);
                let followed_since = self.lease.followed_since(cx.now.monotonic);
                let found = found.and_then(|replica| replica.find(cx, asked, followed_since));
                self.finish_find(cx, (from, call), asked, found);
            }
            other => self.receive_of_recovery(cx, from, other),
        }
        self.settle(cx);
    }

    /// Passes a request to the group coordinator, unless another broker may coordinate by now.
    fn ask_group(
        &mut self,
        cx: &mut Cx<'_>,
        (from, call): (Address, Call),
        partition: PartitionId,
        mut command: group::Command,
    ) {
        let replicas = &mut self.broker.replicas;
        let followed_since = self.lease.followed_since(cx.now.monotonic);
        if replicas.get(&partition).is_some_and(|it| it.runner.may_be_outdated(|| followed_since)) {
            let reply = group::Reply::Unavailable(ErrorCode::NotCoordinator);
            return cx.send(from, Message::GroupReply(call, reply));
        }
        streams::mutate(cx, &mut command);
        let cluster = group::Command::Cluster(cluster_view(&self.image, cx.plan));
        self.groups.command_now(cx, replicas, partition, cluster);
        self.groups.submit(cx, replicas, (from, call), partition, (command, None));
    }

    /// Handles a message between a leader and its follower.
    fn replicate(&mut self, cx: &mut Cx<'_>, from: Address, message: Message) {
        let replicas = &mut self.broker.replicas;
        match (message, from) {
            (Message::Fetch(call, fetch), _) => match replicas.get_mut(&fetch.partition) {
                Some(replica) => replica.serve(cx, from, call, fetch),
                // The follower may learn of its partition before its leader does.
                None => cx.send(from, fetch.refused(call, ErrorCode::UnknownTopicId, Offset::NONE)),
            },
            (Message::Fetched(call, fetched), _) => {
                if let Some(replica) = replicas.get_mut(&fetched.partition) {
                    replica.fetched(cx, call, &fetched);
                }
            }
            (Message::Streamed(call, partition, message), Address::Node(from)) => {
                if let Some(replica) = replicas.get_mut(&partition) {
                    replica.streamed(cx, from, call, message);
                }
            }
            (other, _) => unreachable!("{other:?} from {from} is no part of replication"),
        }
    }

    /// Handles what nodes tell each other after an outage.
    fn receive_of_recovery(&mut self, cx: &mut Cx<'_>, from: Address, message: Message) {
        match (from, message) {
            (Address::Node(from), Message::RollbackReport(said)) => {
                self.witness.hear(cx, (from, &mut self.member.stored), &said);
            }
            (_, Message::Summarize(call, queries)) => {
                cx.send(from, Message::Summaries(call, self.summarize(&queries)));
            }
            (Address::Node(from), Message::Summaries(call, summaries)) => {
                self.take_summaries((from, call), summaries);
            }
            (_, other) => self.receive_of_shares(cx, from, other),
        }
    }

    /// Handles the messages of share groups.
    fn receive_of_shares(&mut self, cx: &mut Cx<'_>, from: Address, message: Message) {
        let replicas = &mut self.broker.replicas;
        match message {
            Message::ShareState(call, partition, command) => {
                self.share_state.submit(cx, replicas, (from, call), partition, (*command, None));
            }
            Message::ShareStateReply(call, reply) => self.shares.told(cx, call, &reply),
            Message::Acquire(call, partition, member) => {
                let replica = replicas.get(&partition).ok_or(ErrorCode::UnknownTopicId);
                let delivery = replica.and_then(|it| self.shares.acquire(cx, it, &member));
                cx.send(from, Message::Acquired(call, delivery));
            }
            Message::Acknowledge(call, partition, member, all) => {
                self.shares.acknowledge(cx, (from, call), (partition, &member), &all);
            }
            other => self.receive_of_registry(cx, from, other),
        }
    }

    /// The process of `other` has ended: its machine refuses connections.
    pub(crate) fn refused(&mut self, cx: &mut Cx<'_>, other: NodeId) {
        self.member.is_gone(cx.now.monotonic, other);
        self.settle(cx);
    }

    fn letter(&mut self, cx: &mut Cx<'_>, from: Address, letter: QuorumMessage) {
        let Address::Node(from) = from else { return };
        if !self.witness.allows(cx, (from, &self.member.stored), &letter) {
            return;
        }
        if cx.has(Mutation::ForgottenVote) && matches!(letter, QuorumMessage::Stand { .. }) {
            self.member.stored.vote = None;
        }
        for (to, letter) in self.member.receive(cx.now.monotonic, from, letter) {
            cx.send(Address::Node(to), Message::Quorum(letter));
        }
    }

    /// Follows up whatever has changed.
    fn settle(&mut self, cx: &mut Cx<'_>) {
        let (now, spread) = (cx.now.monotonic, cx.plan.election_spread);
        if !self.witness.awaits_learners() {
            for (to, letter) in self.member.tick(now, spread, cx.random) {
                cx.send(Address::Node(to), Message::Quorum(letter));
            }
        }
        let known = self.image.offset;
        self.apply(cx);
        self.control(cx);
        // A response may arrive before the partitions have applied the metadata that it reflects.
        if cx.random.below(2) == 0 {
            self.take_answers(cx);
        }
        if self.image.offset > known {
            self.broker.follow(cx, &self.image, &self.around);
        }
        self.take_answers(cx);
        let replicas = &mut self.broker.replicas;
        self.groups.follow(cx, replicas);
        self.coordinated.follow(cx, replicas);
        self.transactions.take(std::mem::take(&mut self.coordinated.events));
        self.transactions.follow(cx, &self.image, replicas, &mut self.coordinated);
        self.share_state.follow(cx, replicas);
        self.registry.shards.follow(cx, replicas);
        self.shares.follow(cx, &self.image, replicas, &mut self.groups);
        self.make_internal_topics(cx);
        self.start_downloads(cx);
        for (partition, change) in std::mem::take(&mut cx.changes) {
            let ask = self.alteration(partition, &change);
            self.ask(cx, Purpose::Alter(partition, change), ask);
        }
    }

    /// Takes committed entries into the image.
    fn apply(&mut self, cx: &mut Cx<'_>) {
        while let Some(entry) = self.member.committed().get(self.applied) {
            let mut image = MetadataImage::clone(&self.image);
            for record in &*entry.records {
                image.replay(record).expect("what is committed fits what was committed before");
            }
            image.offset = entry.end;
            let term = entry.term;
            self.image = Rc::new(image);
            self.applied += 1;
            let records = Rc::clone(&entry.records);
            let metadata = Metadata { image: Rc::clone(&self.image), records };
            cx.tell(Fact::Applied { node: self.id, index: self.applied, term, metadata });
        }
    }

    /// Starts or stops acting as the active controller, and responds to committed decisions.
    fn control(&mut self, cx: &mut Cx<'_>) {
        let term = self.member.leading_term();
        if let Some(won) = term.filter(|term| self.won != Some(*term)) {
            self.won = Some(won);
            cx.tell(Fact::Elected { node: self.id, term: won });
        }
        if self.controller.as_ref().is_some_and(|controller| Some(controller.term) != term) {
            // The callers do not learn whether their requests took effect.
            self.controller = None;
        }
        let last = self.member.committed().get(self.applied.wrapping_sub(1));
        let is_ready = last.is_some_and(|last| Some(last.term) == term);
        match (&mut self.controller, term) {
            (None, Some(term)) if is_ready => {
                let predecessor = self.member.predecessor;
                let controller = Controller::new(term, &self.image, cx.now.monotonic, predecessor);
                self.controller = Some(controller);
            }
            (Some(controller), _) => {
                let now = Wait { length: self.applied, round: self.member.confirmed() };
                for Decided { to, call, answer, end } in controller.ready(now) {
                    cx.send(to, Message::Response(call, Reply::Decided(Box::new(answer), end)));
                }
            }
            _ => {}
        }
    }
}
