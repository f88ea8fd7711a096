//! Three brokers, one partition and a controller, with random delays, lost messages, elections,
//! crashes and power losses. No committed record is lost, and the logs agree below their high
//! watermarks. After the last fault, every replica has all records.

use proptest::prelude::*;

use super::follower::{OwnLog, interpret, taken};
use super::*;
use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, Offset};
use crate::time::MonotonicMs;
use std::time::Duration;

const BROKERS: usize = 3;

/// What survives a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    /// What a replica claims to keep: it has synced it.
    Fsync,
    /// Nothing that was not synced by chance. Two replicas have everything that is committed, and
    /// one machine loses its power at a time.
    PageCache,
}

#[derive(Clone, Debug)]
enum Action {
    Append(usize),
    Sync(usize),
    Fetch(usize),
    Deliver {
        which: usize,
        again: bool,
    },
    Lose(usize),
    Tick {
        broker: usize,
        milliseconds: u64,
    },
    Learn(usize),
    Fence(usize),
    Unfence(usize),
    Kill {
        broker: usize,
        power: bool,
    },
    Start {
        broker: usize,
        known: i64,
    },
    /// Its settings are older or newer than those of the controller.
    Configure {
        broker: usize,
        min_insync_replicas: usize,
    },
}

fn action() -> impl Strategy<Value = Action> {
    let broker = || 0..BROKERS;
    let which = any::<usize>;
    prop_oneof![
        8 => broker().prop_map(Action::Append),
        2 => broker().prop_map(Action::Sync),
        12 => broker().prop_map(Action::Fetch),
        24 => (which(), prop::bool::weighted(0.1))
            .prop_map(|(which, again)| Action::Deliver { which, again }),
        2 => which().prop_map(Action::Lose),
        2 => (broker(), 0..40_000_u64)
            .prop_map(|(broker, milliseconds)| Action::Tick { broker, milliseconds }),
        8 => broker().prop_map(Action::Learn),
        2 => broker().prop_map(Action::Fence),
        4 => broker().prop_map(Action::Unfence),
        1 => (broker(), any::<bool>()).prop_map(|(broker, power)| Action::Kill { broker, power }),
        4 => (broker(), 0..4_i64).prop_map(|(broker, known)| Action::Start { broker, known }),
        1 => (broker(), 1..=BROKERS).prop_map(|(broker, min_insync_replicas)| {
            Action::Configure { broker, min_insync_replicas }
        }),
    ]
}

/// A record: the epoch in which it was written, and a value that no other one has.
type Record = (LeaderEpoch, u64);

#[derive(Clone, Debug, Default)]
struct Metadata {
    leader: Option<usize>,
    leader_epoch: LeaderEpoch,
    members: Members,
    /// Left the ISR when it became too small for anything to be committed (KIP-966).
    elr: Vec<NodeId>,
}

#[derive(Clone, Debug)]
enum Message {
    Fetch {
        to: usize,
        epoch: LeaderEpoch,
        asked: Position,
        fetch: FollowerFetch,
    },
    Response {
        to: usize,
        epoch: LeaderEpoch,
        asked: Position,
        answer: LeaderResponse,
        records: Vec<Record>,
    },
    Change {
        from: usize,
        change: IsrChange,
    },
    Changed {
        to: usize,
        change: IsrChange,
        answer: Result<(), ErrorCode>,
    },
}

#[derive(Debug)]
struct Broker {
    is_up: bool,
    log: Vec<Record>,
    synced: usize,
    high_watermark: Offset,
    known: Metadata,
    epoch: BrokerEpoch,
    leader: Option<Leader>,
}

impl Broker {
    fn position(&self) -> Position {
        let last_epoch = self.log.last().map_or(LeaderEpoch::NONE, |record| record.0);
        Position { offset: Offset(self.log.len() as i64), last_epoch }
    }

    fn end_of(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        let end = self.log.partition_point(|record| record.0 <= epoch);
        let last = end.checked_sub(1).map_or(epoch, |at| self.log[at].0);
        (last, Offset(end as i64))
    }
}

#[derive(Debug)]
struct World {
    mode: Mode,
    /// By the controller's settings.
    min_insync_replicas: usize,
    now: u64,
    brokers: Vec<Broker>,
    truth: Metadata,
    network: Vec<Message>,
    committed: Vec<Record>,
    values: u64,
    /// Lost its power, and is not in the ISR again since.
    without_power: Option<usize>,
}

impl World {
    fn new(mode: Mode, min_insync_replicas: usize) -> Self {
        let replica = |id: usize| Replica {
            id: NodeId(id as i32),
            in_isr: true,
            broker_epoch: BrokerEpoch(0),
            may_join: true,
            is_slow: false,
        };
        let replicas = (0..BROKERS).map(replica).collect();
        let members = Members {
            epoch: PartitionEpoch(0),
            replicas,
            copies: BROKERS,
            others_are_eligible: false,
        };
        let truth =
            Metadata { leader: Some(0), leader_epoch: LeaderEpoch(0), members, elr: Vec::new() };
        let broker = |_| Broker {
            is_up: true,
            log: Vec::new(),
            synced: 0,
            high_watermark: Offset::ZERO,
            known: Metadata { leader_epoch: LeaderEpoch::NONE, ..Metadata::default() },
            epoch: BrokerEpoch(0),
            leader: None,
        };
        Self {
            mode,
            min_insync_replicas,
            now: 0,
            brokers: (0..BROKERS).map(broker).collect(),
            truth,
            network: Vec::new(),
            committed: Vec::new(),
            values: 0,
            without_power: None,
        }
    }

    fn rules(&self) -> LeaderRules {
        LeaderRules {
            min_insync_replicas: self.min_insync_replicas,
            lag_max: Duration::from_secs(30),
        }
    }

    fn act(&mut self, action: &Action) {
        match *action {
            Action::Append(broker) => self.append(broker),
            Action::Sync(broker) => self.sync(broker),
            Action::Fetch(broker) => self.fetch(broker),
            Action::Deliver { which, again } if !self.network.is_empty() => {
                let at = which % self.network.len();
                let message = self.network[at].clone();
                if !again {
                    self.network.remove(at);
                }
                self.deliver(message);
            }
            Action::Lose(which) if !self.network.is_empty() => {
                let message = self.network.remove(which % self.network.len());
                self.lose(message);
            }
            Action::Deliver { .. } | Action::Lose(_) => {}
            Action::Tick { broker, milliseconds } => {
                self.now += milliseconds;
                let now = MonotonicMs(self.now);
                self.lead(broker, |leader| leader.tick(now));
            }
            Action::Learn(broker) => self.learn(broker),
            Action::Fence(broker) => self.fence(broker),
            Action::Unfence(broker) => self.unfence(broker),
            Action::Kill { broker, power } => self.kill(broker, power),
            Action::Start { broker, known } => self.start(broker, known),
            Action::Configure { broker, min_insync_replicas } => {
                // What one machine alone keeps in memory is not safe.
                let least = if self.mode == Mode::Fsync { 1 } else { 2 };
                let min_insync_replicas = min_insync_replicas.max(least);
                let rules = LeaderRules { min_insync_replicas, ..self.rules() };
                let safe = self.safe(broker);
                self.lead(broker, |leader| leader.rules_changed(rules, safe));
            }
        }
        self.check();
    }

    /// Lets the leader at `broker` decide, if there is one.
    fn lead(&mut self, broker: usize, decide: impl FnOnce(&mut Leader) -> Step) {
        let Some(leader) = &mut self.brokers[broker].leader else { return };
        let step = decide(leader);
        if let Some(change) = step.isr_change {
            self.network.push(Message::Change { from: broker, change });
        }
        if let Some(raised) = step.high_watermark {
            self.commit(broker, raised);
        }
    }

    fn commit(&mut self, broker: usize, up_to: Offset) {
        let broker = &mut self.brokers[broker];
        broker.high_watermark = up_to;
        let known = self.committed.len().min(up_to.0 as usize);
        let now = &broker.log[..up_to.0 as usize];
        assert_eq!(now[..known], self.committed[..known], "committed twice");
        self.committed.extend(&now[known..]);
    }

    fn append(&mut self, at: usize) {
        let broker = &mut self.brokers[at];
        let Some(leader) = &broker.leader else { return };
        self.values += 1;
        broker.log.push((leader.term().epoch, self.values));
        self.own_progress(at);
    }

    fn sync(&mut self, at: usize) {
        self.brokers[at].synced = self.brokers[at].log.len();
        self.own_progress(at);
    }

    fn own_progress(&mut self, at: usize) {
        let (safe, end) = (self.safe(at), Offset(self.brokers[at].log.len() as i64));
        self.lead(at, |leader| leader.own_progress(safe, end));
    }

    fn safe(&self, at: usize) -> Offset {
        let broker = &self.brokers[at];
        let safe = if self.mode == Mode::Fsync { broker.synced } else { broker.log.len() };
        Offset(safe as i64)
    }

    fn fetch(&mut self, at: usize) {
        if self.mode == Mode::Fsync {
            self.sync(at);
        }
        let broker = &self.brokers[at];
        let Some(to) = broker.known.leader.filter(|leader| broker.is_up && *leader != at) else {
            return;
        };
        let asked = broker.position();
        let fetch = FollowerFetch {
            replica: NodeId(at as i32),
            broker_epoch: broker.epoch,
            offset: asked.offset,
            log_start: Offset::ZERO,
            is_streamed: false,
        };
        let epoch = broker.known.leader_epoch;
        self.network.push(Message::Fetch { to, epoch, asked, fetch });
    }

    fn deliver(&mut self, message: Message) {
        match message {
            Message::Fetch { to, epoch, asked, fetch } => self.serve(to, epoch, asked, fetch),
            Message::Response { to, epoch, asked, answer, records } => {
                let broker = &self.brokers[to];
                let is_late = broker.leader.is_some()
                    || broker.known.leader_epoch != epoch
                    || broker.position() != asked;
                if broker.is_up && !is_late {
                    self.follow(to, &answer, &records);
                }
            }
            Message::Change { from, change } => {
                let answer = self.alter(from, &change);
                self.network.push(Message::Changed { to: from, change, answer });
            }
            Message::Changed { to, change, answer } => {
                self.lead(to, |leader| leader.altered(&change, answer));
            }
        }
    }

    /// A lost request to the controller ends with an unknown outcome for its sender.
    fn lose(&mut self, message: Message) {
        if let Message::Change { from: to, change } | Message::Changed { to, change, .. } = message
        {
            let answer = Err(ErrorCode::RequestTimedOut);
            self.lead(to, |leader| leader.altered(&change, answer));
        }
    }

    /// What the Fetch handler does with a follower's fetch.
    fn serve(&mut self, at: usize, epoch: LeaderEpoch, asked: Position, fetch: FollowerFetch) {
        let broker = &self.brokers[at];
        if broker.leader.is_none() || broker.known.leader_epoch != epoch {
            return;
        }
        let ends = broker.end_of(asked.last_epoch);
        let (error, diverging) = match diverging(asked, Offset::ZERO, ends) {
            Ok(diverging) => (ErrorCode::None, diverging),
            Err(error) => (error, None),
        };
        let mut records = Vec::new();
        if error == ErrorCode::None && diverging.is_none() {
            records = broker.log[asked.offset.0 as usize..].iter().take(3).copied().collect();
            let now = MonotonicMs(self.now);
            let mut refused = false;
            self.lead(at, |leader| {
                let step = leader.fetched(now, fetch);
                refused = step.is_err();
                step.unwrap_or_default()
            });
            if refused {
                return;
            }
        }
        let high_watermark = self.brokers[at].high_watermark;
        let answer = LeaderResponse { error, diverging, high_watermark, log_start: Offset::ZERO };
        let to = fetch.replica.0 as usize;
        self.network.push(Message::Response { to, epoch, asked, answer, records });
    }

    /// What a follower does with a response.
    fn follow(&mut self, at: usize, answer: &LeaderResponse, records: &[Record]) {
        let broker = &mut self.brokers[at];
        let own = |broker: &Broker| OwnLog {
            start: Offset::ZERO,
            end: broker.position().offset,
            high_watermark: broker.high_watermark,
        };
        match interpret(&own(broker), answer, |epoch| broker.end_of(epoch)) {
            FollowerAction::Append => {
                broker.log.extend(records);
                broker.high_watermark = taken(&own(broker), answer).high_watermark;
            }
            FollowerAction::Truncate { to, loses_committed } => {
                assert!(!loses_committed && to < broker.position().offset, "{to} {broker:?}");
                broker.log.truncate(to.0 as usize);
                broker.synced = broker.synced.min(broker.log.len());
            }
            other => panic!("{other:?} {broker:?}"),
        }
    }

    /// The controller's response to a change of the ISR.
    fn alter(&mut self, from: usize, change: &IsrChange) -> Result<(), ErrorCode> {
        let Metadata { leader, leader_epoch, members, .. } = &self.truth;
        if *leader != Some(from) || *leader_epoch != change.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if members.epoch != change.partition_epoch {
            return Err(ErrorCode::InvalidUpdateVersion);
        }
        let is_eligible = |(id, epoch): &(NodeId, BrokerEpoch)| {
            let replica = &members.replicas[id.0 as usize];
            replica.may_join && (*epoch == replica.broker_epoch || *epoch == BrokerEpoch::NONE)
        };
        if !change.isr.iter().all(is_eligible) {
            return Err(ErrorCode::IneligibleReplica);
        }
        let isr: Vec<NodeId> = change.isr.iter().map(|(id, _)| *id).collect();
        self.set_isr(&isr);
        let is_back = |id: usize| self.brokers[id].is_up && isr.contains(&NodeId(id as i32));
        if self.without_power.is_some_and(is_back) {
            self.without_power = None;
        }
        Ok(())
    }

    fn isr(&self) -> Vec<NodeId> {
        let members = self.truth.members.replicas.iter().filter(|replica| replica.in_isr);
        members.map(|replica| replica.id).collect()
    }

    fn set_isr(&mut self, isr: &[NodeId]) {
        let mut elr = self.isr();
        elr.append(&mut self.truth.elr);
        elr.retain(|id| !isr.contains(id) && isr.len() < self.rules().min_insync_replicas);
        self.truth.elr = elr;
        for replica in &mut self.truth.members.replicas {
            replica.in_isr = isr.contains(&replica.id);
        }
        self.truth.members.epoch.0 += 1;
    }

    /// The broker takes over the newest metadata.
    fn learn(&mut self, at: usize) {
        let (mut truth, now, rules) = (self.truth.clone(), MonotonicMs(self.now), self.rules());
        truth.members.others_are_eligible = !truth.elr.is_empty();
        let broker = &mut self.brokers[at];
        if !broker.is_up {
            return;
        }
        if truth.leader_epoch == broker.known.leader_epoch {
            broker.known = truth;
            let members = broker.known.members.clone();
            return self.lead(at, |leader| leader.members_changed(now, &members));
        }
        broker.leader = (truth.leader == Some(at)).then(|| {
            let term = Term {
                leader: NodeId(at as i32),
                epoch: truth.leader_epoch,
                start: broker.position().offset,
                high_watermark: broker.high_watermark,
            };
            Leader::new(now, term, &truth.members, rules)
        });
        broker.known = truth;
        self.own_progress(at);
    }

    fn fence(&mut self, id: usize) {
        self.truth.members.replicas[id].may_join = false;
        self.leave(NodeId(id as i32));
    }

    /// Removes `id` from the ISR if another replica may lead, and fails over to it.
    fn leave(&mut self, id: NodeId) {
        let mut isr = self.isr();
        isr.retain(|other| *other != id);
        if !isr.is_empty() || !self.truth.elr.is_empty() {
            self.set_isr(&isr);
        }
        if self.without_power == Some(id.0 as usize) {
            self.truth.elr.retain(|other| *other != id);
        }
        if self.truth.leader == Some(id.0 as usize) {
            self.elect();
        }
    }

    fn elect(&mut self) {
        let is_live = |id: &&NodeId| self.truth.members.replicas[id.0 as usize].may_join;
        let isr = self.isr();
        let next = isr.iter().rev().find(is_live).copied();
        let eligible = self.truth.elr.iter().find(is_live).copied();
        if next.is_none()
            && let Some(eligible) = eligible
        {
            self.set_isr(&[eligible]);
        }
        self.truth.leader = next.or(eligible).map(|id| id.0 as usize);
        self.truth.leader_epoch.0 += 1;
        self.truth.members.epoch.0 += 1;
    }

    fn unfence(&mut self, id: usize) {
        if self.brokers[id].is_up && self.brokers[id].epoch == self.registration(id) {
            self.truth.members.replicas[id].may_join = true;
            if self.truth.leader.is_none() {
                self.elect();
            }
        }
    }

    fn registration(&self, id: usize) -> BrokerEpoch {
        self.truth.members.replicas[id].broker_epoch
    }

    fn kill(&mut self, at: usize, power: bool) {
        if power && self.mode == Mode::PageCache {
            if self.without_power.is_some_and(|id| id != at) {
                return;
            }
            self.without_power = Some(at);
        }
        let broker = &mut self.brokers[at];
        broker.is_up = false;
        broker.leader = None;
        if power {
            broker.log.truncate(broker.synced);
        }
    }

    /// A new process registers, and opens its log with the current metadata. Its checkpoint may
    /// have an older or a newer high watermark.
    fn start(&mut self, at: usize, known: i64) {
        if self.brokers[at].is_up {
            return;
        }
        self.truth.members.replicas[at].broker_epoch.0 += 1;
        self.truth.members.replicas[at].may_join = true;
        if self.without_power == Some(at) {
            self.leave(NodeId(at as i32));
        } else if self.truth.leader == Some(at) || self.truth.leader.is_none() {
            self.elect();
        }
        let epoch = self.registration(at);
        let broker = &mut self.brokers[at];
        broker.is_up = true;
        broker.epoch = epoch;
        let end = broker.position().offset.0;
        broker.high_watermark = Offset((broker.high_watermark.0 * known / 3).min(end));
        broker.known.leader_epoch = LeaderEpoch::NONE;
        self.learn(at);
    }

    fn check(&self) {
        for (id, broker) in self.brokers.iter().enumerate() {
            let below = broker.log.len().min(broker.high_watermark.0 as usize);
            assert_eq!(broker.log[..below], self.committed[..below], "{id} diverges");
            let holds_all = broker.log.starts_with(&self.committed);
            let node = NodeId(id as i32);
            let may_lead = self.isr().contains(&node) || self.truth.elr.contains(&node);
            assert!(holds_all || !may_lead || self.without_power == Some(id), "{id} has lost some");
        }
    }

    /// Ends the faults, and lets all replicas catch up.
    fn heal(&mut self) {
        for message in std::mem::take(&mut self.network) {
            self.lose(message);
        }
        for id in 0..BROKERS {
            self.act(&Action::Start { broker: id, known: 3 });
            self.act(&Action::Unfence(id));
        }
        for _ in 0..1000 {
            for broker in 0..BROKERS {
                self.act(&Action::Learn(broker));
                self.act(&Action::Tick { broker, milliseconds: 100 });
                self.act(&Action::Sync(broker));
                self.act(&Action::Fetch(broker));
            }
            for message in std::mem::take(&mut self.network) {
                self.deliver(message);
                self.check();
            }
            let end = self.committed.len();
            let is_whole = |broker: &Broker| {
                broker.log.len() == end && broker.high_watermark == Offset(end as i64)
            };
            let all_in_sync = self.truth.members.replicas.iter().all(|replica| replica.in_isr);
            if all_in_sync && self.brokers.iter().all(is_whole) {
                return;
            }
        }
        panic!("not in sync: {self:#?}");
    }
}

fn live_through(mode: Mode, min_insync_replicas: usize, actions: &[Action]) {
    let mut world = World::new(mode, min_insync_replicas);
    for broker in 0..BROKERS {
        world.learn(broker);
    }
    for action in actions {
        world.act(action);
    }
    world.heal();
}

proptest! {
    #[test]
    fn nothing_committed_is_lost(
        (mode, min_insync_replicas) in prop::sample::select(vec![
            (Mode::Fsync, 1),
            (Mode::Fsync, 2),
            (Mode::PageCache, 2),
        ]),
        actions in prop::collection::vec(action(), 0..400),
    ) {
        live_through(mode, min_insync_replicas, &actions);
    }
}
