//! The world: time, the network, the machines, and the order in which everything happens.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use gofka_core::ids::NodeId;

use crate::absence;
use crate::checker::{Checker, Failure};
use crate::clients::{
    Admin, Client, Consumer, Copier, LateReader, Member, Names, Producer, Registrar, ShortLived,
    Thread, View, Worker,
};
use crate::converge;
use crate::fact::{End, Fact};
use crate::inspector::Inspector;
use crate::machine::{Incoming, Machine, Process};
use crate::messages::{Address, Message};
use crate::nemesis::{Fault, Nemesis};
use crate::network::Network;
use crate::node::{Cx, Effect, Numbers, Timer};
use crate::outage::{self, Outage, Step};
use crate::plan::{Plan, SOURCE_TOPIC};
use crate::random::Random;
use crate::store_fact::StoreFact;
use crate::time::{Clock, Moment};

/// Something that is going to happen.
#[derive(Debug)]
enum Event {
    /// A message arrives, or a timer runs out, at the process of this number.
    Node(NodeId, u64, Incoming),
    ClientTimer(u32),
    ClientMessage(u32, Box<Message>),
    /// The nemesis chooses a fault and injects it.
    InjectFault,
    /// The outage of the plan takes a step.
    Outage(Outage, Step),
    /// The same for an outage after which a node stays down.
    Absence(absence::Step),
    /// A fault ends.
    Repair(Fault),
    /// Everything is repaired, permanently.
    Heal,
    /// Whether all is well again.
    Look,
}

pub(crate) struct World {
    pub(crate) plan: Plan,
    pub(crate) now: Moment,
    pub(crate) random: Random,
    numbers: Numbers,
    events: BTreeMap<(Moment, u64), Event>,
    scheduled: u64,
    pub(crate) machines: BTreeMap<NodeId, Machine>,
    pub(crate) network: Network,
    pub(crate) clients: Vec<Box<dyn Client>>,
    pub(crate) checker: Checker,
    inspector: Inspector,
    nemesis: Nemesis,
    /// This many checks in a row have found nothing missing.
    at_rest: u32,
}

/// The time between two checks for convergence.
const LOOK_EVERY: Duration = Duration::from_millis(200);
const LOOKS_AT_REST: u32 = 5;

/// The summary of a world that passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Of everything that happened, in order.
    pub trace: u64,
    /// Things that happened.
    pub facts: u64,
    /// Records that were acknowledged to producers.
    pub acknowledged: u64,
    /// How often records were downloaded from the object store for consumers.
    pub downloads: u64,
    /// When it ended.
    pub end: Moment,
}

impl World {
    pub(crate) fn new(plan: Plan, checker: Checker) -> Self {
        let mut random = Random::new(plan.seed);
        let nodes: Vec<NodeId> = plan.nodes().collect();
        let machines = nodes.iter().map(|id| (*id, Machine::new(*id, &plan, &mut random)));
        let mut world = Self {
            now: Moment::default(),
            machines: machines.collect(),
            network: Network::new(plan.network),
            numbers: Numbers::default(),
            events: BTreeMap::new(),
            scheduled: 0,
            clients: Vec::new(),
            inspector: Inspector::new(&plan.store),
            nemesis: Nemesis::new(&plan),
            checker,
            random,
            at_rest: 0,
            plan,
        };
        for node in &nodes {
            world.begin(*node);
        }
        world.add_clients(&nodes);
        let first_fault = Duration::from_secs(4);
        world.schedule(first_fault, Event::InjectFault);
        if let Some(outage) = world.plan.outage {
            for (after, step) in outage::STEPS {
                world.schedule(first_fault + after, Event::Outage(outage, step));
            }
        }
        let steps = world.plan.absence.map(|absence| absence.steps(&mut world.random));
        for (millis, step) in steps.unwrap_or_default() {
            world.schedule(first_fault + Duration::from_millis(millis), Event::Absence(step));
        }
        world.schedule(first_fault + world.plan.fault_phase, Event::Heal);
        world
    }

    fn add_clients(&mut self, nodes: &[NodeId]) {
        let view = || View::new(nodes.to_vec());
        self.clients.push(Box::new(Admin::new(self.plan.topics.clone(), view())));
        self.clients.push(Box::new(Names::new(view())));
        self.clients.push(Box::new(Names::new(view())));
        self.clients.push(Box::new(ShortLived::new(view())));
        for topic in self.plan.topics.iter().filter(|topic| topic.is_plain()) {
            let mut number = self.clients.len() as u32..;
            let mut next = || number.next().unwrap_or_default();
            let clients: [Box<dyn Client>; 4] = [
                Box::new(Producer::new(next(), &topic.name, view())),
                Box::new(Producer::new(next(), &topic.name, view())),
                Box::new(Consumer::new(next(), &topic.name, view())),
                Box::new(Consumer::that_only_looks(next(), &topic.name, view())),
            ];
            self.clients.extend(clients);
            if let Some(plan) = self.plan.streams.filter(|_| topic.name == SOURCE_TOPIC) {
                for process in Thread::PROCESSES {
                    self.clients.push(Box::new(Thread::new(next(), process, plan, view())));
                }
            } else {
                for _ in 0..2 {
                    self.clients.push(Box::new(Member::new(next(), &topic.name, view())));
                }
            }
        }
        if let Some(topic) = self.plan.topics.iter().find(|topic| topic.is_plain()) {
            for _ in 0..2 {
                let number = self.clients.len() as u32;
                self.clients.push(Box::new(Copier::new(number, &topic.name, view())));
                if self.plan.has_queue() {
                    self.clients.push(Box::new(Worker::new(number + 1, &topic.name, view())));
                }
            }
        }
        for _ in 0..if self.plan.has_registry() { 3 } else { 0 } {
            self.clients.push(Box::new(Registrar::new(self.clients.len() as u32, view())));
        }
        for number in 0..self.clients.len() as u32 {
            self.schedule(Duration::from_secs(1), Event::ClientTimer(number));
        }
        for topic in self.plan.tiered_topics() {
            let number = self.clients.len() as u32;
            self.clients.push(Box::new(LateReader::new(number, &topic, view())));
            self.schedule(self.plan.fault_phase, Event::ClientTimer(number));
        }
    }

    /// Runs until the world converges after the last fault, or an invariant is violated.
    pub(crate) fn run(&mut self) -> Result<Summary, Failure> {
        while let Some(((moment, _), event)) = self.events.pop_first() {
            self.now = moment;
            if matches!(event, Event::Look) && self.is_done()? {
                break;
            }
            self.happen(event);
            self.checker.verdict()?;
        }
        self.finish()
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Node(node, incarnation, incoming) => self.node(node, incarnation, incoming),
            Event::ClientTimer(number) => {
                self.client(number, |client, cx| client.wake(cx));
            }
            Event::ClientMessage(number, message) => {
                self.client(number, |client, cx| client.receive(cx, *message));
            }
            Event::InjectFault => self.inject_fault(),
            Event::Outage(outage, step) => {
                for (after, next) in self.take_step(outage, step) {
                    self.schedule(after, Event::Outage(outage, next));
                }
            }
            Event::Absence(step) => self.take_absence_step(step),
            Event::Repair(fault) => self.repair(fault),
            Event::Heal => {
                self.plan.is_healed = true;
                self.heal();
            }
            Event::Look => self.schedule(LOOK_EVERY, Event::Look),
        }
    }

    fn schedule(&mut self, after: Duration, event: Event) {
        self.scheduled += 1;
        self.events.insert((self.now.after(after), self.scheduled), event);
    }

    pub(crate) fn tell(&mut self, fact: Fact) {
        let commits = match &fact {
            Fact::Applied { index, metadata, .. } if *index > self.checker.history.metadata.0 => {
                self.inspector.inspect(&metadata.records)
            }
            _ => Vec::new(),
        };
        self.checker.tell(self.now, fact);
        for commit in commits {
            self.checker.tell(self.now, Fact::Store(commit));
        }
    }

    fn node(&mut self, id: NodeId, incarnation: u64, incoming: Incoming) {
        let Some(machine) = self.machines.get_mut(&id) else { return };
        match (&mut machine.process, &incoming) {
            (Process::Ended(_), Incoming::Message(Address::Node(from), _)) => {
                let from = *from;
                return self.refuse(id, from);
            }
            (Process::Ended(_), _) => return,
            _ if machine.incarnation != incarnation => return,
            (Process::Frozen { missed, .. }, _) => return missed.push_back(incoming),
            (Process::Runs(_), _) => {}
        }
        let now = machine.clock.read(self.now);
        let mut cx = Cx::new(now, &self.plan, &mut self.random, &self.numbers);
        cx.broker_epoch = machine.broker_epoch();
        machine.handle(&mut cx, incoming);
        let effects = cx.effects;
        self.carry_out(Address::Node(id), effects);
    }

    /// Tells `to` that `node` refuses connections.
    fn refuse(&mut self, node: NodeId, to: NodeId) {
        let (incarnation, from) = (self.machines[&to].incarnation, Address::Node(node));
        for delay in self.network.carry(from, Address::Node(to), false, &mut self.random) {
            self.schedule(delay, Event::Node(to, incarnation, Incoming::Refused(node)));
        }
    }

    fn client(&mut self, number: u32, act: impl FnOnce(&mut dyn Client, &mut Cx<'_>)) {
        let now = Clock::default().read(self.now);
        let mut cx = Cx::new(now, &self.plan, &mut self.random, &self.numbers);
        act(&mut *self.clients[number as usize], &mut cx);
        let effects = cx.effects;
        self.carry_out(Address::Client(number), effects);
    }

    fn carry_out(&mut self, from: Address, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Tell(fact) => self.tell(fact),
                Effect::Wake(after, timer) => self.wake(from, after, timer),
                Effect::Send(to, message) => self.send(from, to, &message),
            }
        }
    }

    fn wake(&mut self, who: Address, after: Duration, timer: Timer) {
        match who {
            Address::Client(number) => self.schedule(after, Event::ClientTimer(number)),
            Address::Node(id) => {
                let machine = &self.machines[&id];
                let (incarnation, after) = (machine.incarnation, machine.clock.real(after));
                self.schedule(after, Event::Node(id, incarnation, Incoming::Timer(timer)));
            }
        }
    }

    fn send(&mut self, from: Address, to: Address, message: &Message) {
        if let (Address::Node(from), Address::Node(to)) = (from, to)
            && self.network.rejects(from, to)
        {
            return self.refuse(to, from);
        }
        for delay in self.network.carry(from, to, message.may_double(), &mut self.random) {
            let event = match to {
                Address::Client(number) => Event::ClientMessage(number, Box::new(message.clone())),
                Address::Node(id) => {
                    let letter = Incoming::Message(from, Box::new(message.clone()));
                    Event::Node(id, self.machines[&id].incarnation, letter)
                }
            };
            self.schedule(delay, event);
        }
    }

    pub(crate) fn begin(&mut self, node: NodeId) {
        let Some(machine) = self.machines.get_mut(&node) else { return };
        let now = machine.clock.read(self.now);
        let mut cx = Cx::new(now, &self.plan, &mut self.random, &self.numbers);
        machine.begin(&mut cx);
        let effects = cx.effects;
        self.carry_out(Address::Node(node), effects);
    }

    fn inject_fault(&mut self) {
        let most = self.plan.fault_interval.as_millis() as u64;
        let wait = Duration::from_millis(self.random.between(50, most));
        if self.network.is_healed() {
            return;
        }
        self.schedule(wait, Event::InjectFault);
        let Some(fault) =
            self.nemesis.choose(&self.machines, &self.checker.history, &mut self.random)
        else {
            return;
        };
        self.tell(Fact::Fault(fault.to_string()));
        let lasts = Duration::from_millis(fault.lasts(&mut self.random));
        self.begin_fault(&fault);
        self.schedule(lasts, Event::Repair(fault));
    }

    fn begin_fault(&mut self, fault: &Fault) {
        match fault {
            Fault::Kill(node) => self.end(*node, End::Killed),
            Fault::LosePower(nodes) => {
                for node in nodes {
                    self.end(*node, End::PowerLost);
                }
            }
            Fault::Freeze(node) => {
                if let Some(machine) = self.machines.get_mut(node) {
                    machine.freeze();
                }
            }
            Fault::Restart(node) => {
                if let Some(machine) = self.machines.get_mut(node) {
                    machine.prepare_end();
                }
            }
            Fault::Cut(links) => self.network.cut(links),
            Fault::Reject(node) => self.reject(Some(*node)),
            Fault::StepClock(node, by_ms) => {
                if let Some(machine) = self.machines.get_mut(node) {
                    machine.clock.wall_ahead_ms += by_ms;
                }
            }
        }
    }

    pub(crate) fn end(&mut self, node: NodeId, how: End) {
        if let Some(machine) = self.machines.get_mut(&node)
            && let Some(how) = machine.end(how, &mut self.random)
        {
            self.tell(Fact::Ended { node, how });
        }
    }

    fn repair(&mut self, fault: Fault) {
        match fault {
            Fault::Kill(node) => self.begin(node),
            Fault::LosePower(nodes) => nodes.into_iter().for_each(|node| self.begin(node)),
            Fault::Freeze(node) => self.thaw(node),
            Fault::Restart(node) => self.restart(node),
            Fault::Cut(links) => self.network.heal(&links),
            Fault::Reject(node) if self.network.rejected == Some(node) => self.reject(None),
            Fault::Reject(_) | Fault::StepClock(..) => {}
        }
    }

    /// Moves the firewall to `node`, or removes it.
    fn reject(&mut self, node: Option<NodeId>) {
        self.network.rejected = node;
        self.tell(Fact::Rejects(node));
    }

    fn thaw(&mut self, node: NodeId) {
        let Some(machine) = self.machines.get_mut(&node) else { return };
        let incarnation = machine.incarnation;
        let missed: VecDeque<Incoming> = machine.thaw();
        let was_to_end = machine.node().is_some_and(|node| node.broker.ends);
        for incoming in missed {
            self.schedule(Duration::ZERO, Event::Node(node, incarnation, incoming));
        }
        if was_to_end {
            self.restart(node);
        }
    }

    fn restart(&mut self, node: NodeId) {
        self.end(node, End::Closed);
        self.begin(node);
    }

    fn heal(&mut self) {
        self.tell(Fact::Fault("all is repaired".to_owned()));
        self.reject(None);
        self.network.heal_all();
        let nodes: Vec<NodeId> = self.machines.keys().copied().collect();
        for node in nodes {
            self.thaw(node);
            self.begin(node);
        }
        self.schedule(Duration::from_secs(2), Event::Look);
    }

    /// Whether everything has come to rest after the faults; an error where that takes too long.
    fn is_done(&mut self) -> Result<bool, Failure> {
        self.clients.iter_mut().for_each(|client| client.finish());
        let Some(missing) = converge::missing(self) else {
            self.at_rest += 1;
            // Consumers come to read the last of it.
            return Ok(self.at_rest > LOOKS_AT_REST);
        };
        self.at_rest = 0;
        let healed = Duration::from_secs(4) + self.plan.fault_phase;
        let queue_limit = self.checker.history.queue_moved_at.after(converge::QUEUE_LIMIT);
        let limit = Moment::default().after(healed + converge::LIMIT).max(queue_limit);
        let tiering_limit = self.plan.tiering.map_or(Duration::ZERO, |_| converge::TIERING_LIMIT);
        if self.now >= limit.after(tiering_limit) {
            return Err(self
                .checker
                .fail(self.now, format!("it does not come to rest: {missing}")));
        }
        Ok(false)
    }

    fn finish(&mut self) -> Result<Summary, Failure> {
        for machine in self.machines.values() {
            if let Process::Runs(node) = &machine.process {
                for replica in node.broker.replicas.values() {
                    let (node, partition) = (replica.node, replica.id);
                    let (start, batches) = (replica.log.log_start_offset(), replica.written());
                    self.checker.tell(self.now, Fact::Opened { node, partition, start, batches });
                }
            }
        }
        if self.plan.tiering.is_some() {
            self.tell(Fact::Store(StoreFact::Listed { keys: self.plan.store.keys() }));
        }
        self.checker.finish(self.now)
    }
}
