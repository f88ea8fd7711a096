//! The active controller: requests are decided by the production functions, one after the other,
//! each on the image that has all decisions before it; responses wait until these are committed.
//!
//! As in `gofka-raft/src/propose.rs`, which does the same over openraft.

use std::rc::Rc;
use std::time::Duration;

use gofka_core::config::StaticConfig;
use gofka_core::ids::{BrokerEpoch, NodeId, Offset, Uuid};
use gofka_core::leader_lease::BrokerLeases;
use gofka_core::time::MonotonicMs;
use gofka_raft::decisions::{self, Decision, Environment};
use gofka_raft::record::MetadataRecord;
use gofka_raft::rollback::Due;
use gofka_raft::{ElectionKind, MetadataImage};

use super::balancing::Balancing;
use super::cx::Cx;
use crate::Mutation;
use crate::fact::{Fact, Metadata};
use crate::messages::{Address, Call, Request, Response};
use crate::quorum::Member;

/// The time between two preferred leader elections.
const BALANCE_EVERY: Duration = Duration::from_secs(3);

/// A response, and the end of the metadata that it reflects.
#[derive(Clone, Debug)]
pub(crate) struct Decided {
    pub(crate) to: Address,
    pub(crate) call: Call,
    pub(crate) answer: Response,
    pub(crate) end: Offset,
}

/// The condition for sending a response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wait {
    /// This many entries of the log are committed.
    pub(crate) length: usize,
    /// A majority has confirmed in this round that the controller leads.
    pub(crate) round: u64,
}

/// The state of the active controller that is in no log.
#[derive(Debug)]
pub(crate) struct Controller {
    pub(crate) term: u64,
    /// With everything decided, committed or not.
    image: MetadataImage,
    /// Responses, and what they wait for.
    waiting: Vec<(Wait, Decided)>,
    leases: BrokerLeases,
    balance_at: MonotonicMs,
    balancing: Balancing,
}

impl Controller {
    /// One that has applied everything that was committed before its term. `predecessor` led
    /// before.
    pub(crate) fn new(
        term: u64,
        image: &MetadataImage,
        now: MonotonicMs,
        predecessor: Option<NodeId>,
    ) -> Self {
        let balance_at = now.after(BALANCE_EVERY);
        let leases = BrokerLeases::new(now, predecessor);
        let balancing = Balancing::default();
        Self { term, image: image.clone(), waiting: Vec::new(), leases, balance_at, balancing }
    }

    /// Decides one request. The records are to be proposed before the next one comes.
    pub(crate) fn decide(
        &mut self,
        cx: &mut Cx<'_>,
        mut environment: Environment<'_>,
        ask: Request,
    ) -> (Vec<MetadataRecord>, Response) {
        let is_for_ids = matches!(ask, Request::ProducerIds(_));
        if is_for_ids && cx.has(Mutation::ProducerIdsHaveNoGaps) {
            environment.new_id = &|| Uuid::from_u128(0);
        }
        let keeps_epochs =
            matches!(ask, Request::AlterConfig(_)) && cx.has(Mutation::SwitchesToFsyncKeepTheEpoch);
        let (mut records, answer) = decide(&self.image, environment, ask);
        if keeps_epochs {
            records.retain(|record| !matches!(record, MetadataRecord::PartitionChange { .. }));
        }
        if is_for_ids && cx.plan.forgets_producer_ids() && cx.random.below(2) == 0 {
            records.clear();
        }
        self.take(&records);
        (records, answer)
    }

    /// Periodic work: fences silent brokers, and elects preferred leaders.
    pub(crate) fn tick(
        &mut self,
        now: MonotonicMs,
        environment: Environment<'_>,
        member: &Member,
    ) -> Vec<MetadataRecord> {
        let mut records = decisions::raise_recovery_feature(&self.image).records;
        self.take(&records);
        self.leases = self.leases.checked(now);
        let live = self.image.brokers.values().filter(|broker| !broker.fenced);
        let others: Vec<NodeId> = live.map(|b| b.id).filter(|id| *id != environment.node).collect();
        for id in others {
            let is_lost = self.leases.loss(id, member.contact(id), Duration::ZERO, now).is_some();
            // Else it is the controller that is cut off.
            if is_lost && member.hears_quorum(now) {
                let fenced = decisions::fence_broker(&self.image, environment, id);
                self.take(&fenced.records);
                records.extend(fenced.records);
            }
        }
        if records.is_empty() && now >= self.balance_at {
            self.balance_at = now.after(BALANCE_EVERY);
            records = decisions::balance_leaders(&self.image, environment, 10).records;
            self.take(&records);
        }
        records
    }

    /// The next step of the balancer.
    pub(crate) fn balance(
        &mut self,
        cx: &mut Cx<'_>,
        environment: Environment<'_>,
    ) -> Vec<MetadataRecord> {
        if let Some((full, records)) = self.balancing.check_targets(cx, &self.image, environment) {
            self.take(&records);
            let image = Rc::new(self.image.clone());
            let metadata = Metadata { image, records: records.as_slice().into() };
            cx.tell(Fact::TargetsChecked { full, metadata });
            return records;
        }
        let records = self.balancing.tick(cx, &self.image, environment);
        self.take(&records);
        records
    }

    /// Marks a broker as slow occasionally, or removes its mark. Timed handshakes decide that in
    /// production. No mark outlasts the faults.
    pub(crate) fn mark_slow_broker(
        &mut self,
        cx: &mut Cx<'_>,
        environment: Environment<'_>,
    ) -> Vec<MetadataRecord> {
        let image = &self.image;
        let brokers: Vec<_> = image.live_brokers().collect();
        let chosen = if cx.plan.is_healed {
            brokers.iter().find(|broker| broker.is_slow())
        } else {
            cx.random.pick(&brokers).filter(|_| cx.random.permille(40))
        };
        let Some(broker) = chosen else { return Vec::new() };
        let partitions = (!broker.is_slow()).then(|| {
            decisions::partitions_that_can_spare(
                image,
                broker.id,
                (environment.node, environment.fixed),
            )
        });
        let broker = (broker.id, BrokerEpoch(broker.epoch));
        let records =
            decisions::set_slow(image, environment, broker, partitions.as_deref()).records;
        self.take(&records);
        records
    }

    /// Keeps a response until it may be sent.
    pub(crate) fn wait(&mut self, wait: Wait, decided: Decided) {
        self.waiting.push((wait, decided));
    }

    /// The responses that may be sent now.
    pub(crate) fn ready(&mut self, now: Wait) -> Vec<Decided> {
        let is_ready =
            |(wait, _): &mut (Wait, Decided)| wait.length <= now.length && wait.round <= now.round;
        self.waiting.extract_if(.., is_ready).map(|(_, decided)| decided).collect()
    }

    /// Where the metadata ends with everything that was decided.
    pub(crate) fn end(&self) -> Offset {
        self.image.offset
    }

    fn take(&mut self, records: &[MetadataRecord]) {
        for record in records {
            self.image.replay(record).expect("a decision fits the image it was made from");
        }
        self.image.offset = self.image.offset.plus(records.len() as i64);
    }
}

/// The external inputs of decisions.
#[derive(Debug)]
pub(crate) struct DecisionInputs {
    pub(crate) node: NodeId,
    pub(crate) fixed: StaticConfig,
}

impl DecisionInputs {
    pub(crate) fn environment<'a>(&'a self, new_id: &'a dyn Fn() -> Uuid) -> Environment<'a> {
        Environment::new(self.node, &self.fixed, new_id)
    }
}

fn decide(
    image: &MetadataImage,
    environment: Environment<'_>,
    ask: Request,
) -> (Vec<MetadataRecord>, Response) {
    match ask {
        Request::Nothing => (Vec::new(), Response::Done),
        Request::Register(registration) => {
            let decided = decisions::register_broker(image, environment, &registration);
            (decided.records, Response::Registered(decided.answer))
        }
        Request::Heartbeat(heartbeat) => {
            let decided = decisions::heartbeat(image, environment, &heartbeat);
            (decided.records, Response::Alive(decided.answer))
        }
        Request::AlterPartitions(request) => {
            let decided = decisions::alter_partitions(image, environment, &request);
            (decided.records, Response::Altered(decided.answer))
        }
        Request::ProducerIds(node) => {
            let decided = decisions::allocate_producer_ids(image, environment, node);
            (decided.records, Response::ProducerIds(decided.answer))
        }
        Request::CreateTopic(topic) => {
            let (records, made) =
                only(decisions::create_topics(image, environment, &[topic], false));
            (records, Response::Created(made))
        }
        Request::DeleteTopic(topic) => {
            let (records, deleted) = only(decisions::delete_topics(image, &[topic]));
            (records, Response::Deleted(deleted))
        }
        Request::AlterConfig(alteration) => {
            let all = [alteration];
            (decisions::alter_configs(image, environment, &all, false).records, Response::Done)
        }
        Request::ElectPreferred(partition) => {
            let (kind, all) = (ElectionKind::Preferred, [partition]);
            let decided = decisions::elect_leaders(image, environment, kind, Some(&all));
            (decided.records, Response::Done)
        }
        Request::ElectByLogs(comparisons, due) => {
            let is_forced = due == Due::ForcedElection;
            let decided = decisions::elect_by_logs(image, environment, &comparisons, is_forced);
            (decided.records, Response::Done)
        }
        Request::ChangeTiering(change) => {
            (decisions::change_tiering(image, environment, &[change]).records, Response::Done)
        }
        Request::Reassign(reassignment) => {
            let all = [reassignment];
            let decided = decisions::alter_reassignments(image, environment, &all, false);
            (decided.records, Response::Done)
        }
    }
}

/// The decision about the one thing that was asked.
fn only<T>(decision: Decision<Vec<T>>) -> (Vec<MetadataRecord>, T) {
    let Decision { records, mut answer } = decision;
    (records, answer.swap_remove(0))
}
