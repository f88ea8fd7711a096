//! `gofka dev --chaos`: decides for each request of a client whether it gets a fault.
//!
//! The injector calls this for the requests that no rule has fired for. Each topic, group and
//! transactional ID has its own schedule, so the faults go where the clients are. Nothing here
//! reads a clock: the time is that of the newest request.

mod limits;
mod moments;
mod report;
mod schedule;
#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use gofka_wire::ApiKey;

use crate::api_table::api_name;
use crate::equivalents;
use crate::messages::{ClientRequest, Completion, Effect, Property};
use crate::random::Random;
use crate::rule::RuleSpec;
use limits::Kind;
pub use limits::{ChaosLimits, ImpossibleKind};
use moments::{Choice, MOMENTS, Moment, Target};
pub use report::{ChaosFault, ChaosReport, Syntax};
use schedule::Schedule;

/// The most faults in the report, and the most names and connections that are remembered.
const ENTRIES_MAX: usize = 100_000;
/// A closed connection fails the requests for all topics on it. KafkaJS retries about this long.
const BETWEEN_CLOSURES_MS: i64 = 10_000;
const BEFORE_FIRST_ACTION_MS: Range<i64> = 0..2_000;
const BETWEEN_ACTIONS_MS: Range<i64> = 4_000..8_000;

#[derive(Debug)]
pub(crate) struct Chaos {
    limits: ChaosLimits,
    nodes: u8,
    pub(crate) report: ChaosReport,
    now_ms: i64,
    /// By API, and then by name.
    schedules: HashMap<i16, HashMap<String, Schedule>>,
    /// The transactional IDs that have written to a topic or a group within the limits.
    transactions: HashSet<String>,
    /// The connections that have had a request other than ApiVersions, with their nodes.
    used_connections: HashSet<(i32, (u64, u16))>,
    /// For each API, when a connection may be closed again.
    next_closure_ms: HashMap<i16, i64>,
    /// When the next leader may move or the next node stop; `i64::MAX` while that is under way.
    next_action_ms: Option<i64>,
    action_random: Random,
}

impl Chaos {
    pub(crate) fn new(seed: u64, limits: ChaosLimits, nodes: u8) -> Self {
        Self {
            limits,
            nodes,
            report: ChaosReport { seed, ..ChaosReport::default() },
            now_ms: 0,
            schedules: HashMap::new(),
            transactions: HashSet::new(),
            used_connections: HashSet::new(),
            next_closure_ms: HashMap::new(),
            next_action_ms: None,
            action_random: Random::new(seed),
        }
    }

    /// Starts again with the same seed, as if no client had sent a request.
    pub(crate) fn reset(&mut self) {
        *self = Self::new(self.report.seed, self.limits.clone(), self.nodes);
    }

    /// A rule for `request`, or an action to start now. The caller reports the end of an action.
    pub(crate) fn decide(&mut self, request: &ClientRequest) -> Option<ChaosFault> {
        self.now_ms = self.now_ms.max(request.time_ms);
        let is_first = request.api != ApiKey::ApiVersions as i16
            && remember(&mut self.used_connections, (request.node, request.connection));
        let moment = MOMENTS.iter().find(|moment| moment.api == request.api)?;
        let names = self.names(moment.target, request);
        // franz-go takes a connection that closes at its first request for a missing login.
        let may_close = !is_first && self.next_closure_ms.get(&request.api) <= Some(&self.now_ms);
        let is_open = !self.report.paused && can_recover(request);
        let fits = |(kind, effect): &Choice| {
            let effect = equivalents::for_request(*effect, request);
            is_open
                && self.limits.allows(*kind)
                && effect.is_some_and(|effect| may_close || !closes(effect))
                && !is_never_retried(request, *kind)
        };

        let schedules = self.schedules.entry(request.api).or_default();
        if schedules.len() >= ENTRIES_MAX {
            schedules.clear();
        }
        let mut chosen = None;
        for name in &names {
            // Tests often use random names, so the seed goes with their order.
            let number =
                (schedules.len() as u64) << 48 | u64::from(request.api.cast_unsigned()) << 32;
            let schedule = schedules.entry(name.clone()).or_insert_with(|| {
                Schedule::new(moment, Random::new(self.report.seed ^ number), self.now_ms)
            });
            if chosen.is_none()
                && let Some((effect, step)) = schedule.due(self.now_ms, &fits)
            {
                chosen = Some((effect, step, name, schedule.passed));
            }
        }
        // Some clients retry a request as a whole, so its fault counts for all its topics.
        for name in &names {
            let schedule = schedules.get_mut(name)?;
            match chosen {
                Some((effect, step, ..)) => schedule.note_fault(effect, step, self.now_ms),
                None => schedule.note_pass(),
            }
        }
        let Some((effect, _, name, passed)) = chosen else {
            return if is_open && !names.is_empty() { self.action(request) } else { None };
        };
        let effect = equivalents::for_request(effect, request)?;
        if closes(effect) {
            self.next_closure_ms.insert(request.api, self.now_ms + BETWEEN_CLOSURES_MS);
        }
        Some(ChaosFault::Rule(Box::new(rule(moment, name, effect, passed))))
    }

    /// The names in `request` that are within the limits.
    fn names(&mut self, target: Target, request: &ClientRequest) -> Vec<String> {
        let subject = &request.subject;
        let mut names: Vec<String> = match target {
            Target::Topic => subject.partitions.iter().map(|(topic, _)| topic.clone()).collect(),
            Target::Group => subject.groups.clone(),
            Target::Transaction => subject.transactional_ids.clone(),
            Target::Registry => return vec![String::new()],
        };
        names.dedup();
        names.retain(|name| match target {
            Target::Topic => !name.is_empty() && self.limits.includes_topic(name),
            Target::Group => self.limits.includes_group(name, subject),
            _ => !self.limits.has_names() || self.transactions.contains(name),
        });
        if let Some(id) = subject.transactional_ids.first().filter(|_| !names.is_empty()) {
            remember(&mut self.transactions, id.clone());
        }
        names
    }

    /// A change to the node or to a topic that a client has just written or committed to.
    fn action(&mut self, request: &ClientRequest) -> Option<ChaosFault> {
        if request.api == ApiKey::Fetch as i16 {
            return None;
        }
        let mut topics = request.subject.partitions.iter().map(|(topic, _)| topic);
        let topic = topics.find(|topic| self.limits.includes_topic(topic))?;
        let random = &mut self.action_random;
        let first = || self.now_ms + random.within(BEFORE_FIRST_ACTION_MS);
        if self.now_ms < *self.next_action_ms.get_or_insert_with(first) {
            return None;
        }
        let mut kinds = vec![Kind::MoveLeader, Kind::Restart];
        kinds.retain(|kind| {
            self.limits.allows(*kind) && self.limits.check_kind(*kind, self.nodes).is_ok()
        });
        let fault = match random.pick(&kinds)? {
            Kind::MoveLeader => ChaosFault::MoveLeader(topic.clone()),
            _ if random.chance(0.5) => ChaosFault::Restart(request.node),
            _ => ChaosFault::KillAndStart(request.node),
        };
        self.next_action_ms = Some(i64::MAX);
        Some(fault)
    }

    pub(crate) fn note_end_of_action(&mut self) {
        self.next_action_ms = Some(self.now_ms + self.action_random.within(BETWEEN_ACTIONS_MS));
    }

    pub(crate) fn note_completion(&mut self, done: &Completion) {
        let schedules = self.schedules.get_mut(&done.api);
        let schedule = schedules.zip(done.group.as_ref()).and_then(|(all, id)| all.get_mut(id));
        if let Some(schedule) = schedule.filter(|_| done.rule.is_none() && !done.commits.is_empty())
        {
            schedule.note_commit(self.now_ms);
        }
    }

    /// Adds `fault` to the report, and returns its number.
    pub(crate) fn note_hit(&mut self, fault: ChaosFault) -> u64 {
        if self.report.faults.len() < ENTRIES_MAX {
            self.report.faults.push(fault);
        } else {
            self.report.dropped += 1;
        }
        self.report.faults.len() as u64 + self.report.dropped
    }
}

/// Whether the sender would notice a fault, and is an application rather than an admin tool.
fn can_recover(request: &ClientRequest) -> bool {
    let subject = &request.subject;
    match ApiKey::of(request.api) {
        Some(ApiKey::Produce) => !subject.has(Property::AcksNone),
        Some(ApiKey::OffsetCommit) => subject.member.is_some(),
        Some(ApiKey::ShareFetch | ApiKey::ShareAcknowledge) => subject.has(Property::Acknowledges),
        _ => true,
    }
}

/// KafkaJS sends EndTxn only once, and TxnOffsetCommit not after a closed connection. It does not
/// name its software, so all such clients are spared.
fn is_never_retried(request: &ClientRequest, kind: Kind) -> bool {
    matches!(ApiKey::of(request.api), Some(ApiKey::EndTxn | ApiKey::TxnOffsetCommit))
        && !request.subject.has(Property::NamedSoftware)
        && matches!(kind, Kind::LostAck | Kind::Error | Kind::Disconnect)
}

fn closes(effect: Effect) -> bool {
    matches!(effect, Effect::Disconnect | Effect::LoseResponse)
}

/// Returns whether `entry` is new. A full set starts again.
fn remember<T: Eq + std::hash::Hash>(set: &mut HashSet<T>, entry: T) -> bool {
    if set.len() >= ENTRIES_MAX {
        set.clear();
    }
    set.insert(entry)
}

fn rule(moment: &Moment, name: &str, effect: Effect, passed: u64) -> RuleSpec {
    let api = Some(api_name(moment.api));
    let mut rule = RuleSpec { api, skip: (passed > 0).then_some(passed), ..RuleSpec::default() };
    match moment.target {
        Target::Topic => rule.topic = Some(name.to_owned()),
        Target::Group => rule.group = Some(name.to_owned()),
        Target::Transaction => rule.transactional_id = Some(name.to_owned()),
        Target::Registry => {}
    }
    match effect {
        Effect::Error(error) => rule.error = Some(error.name().to_owned()),
        Effect::Status(status) => rule.error = Some(status.to_string()),
        Effect::Delay(millis) => rule.delay_ms = Some(millis),
        Effect::Throttle(millis) => rule.throttle_ms = Some(millis),
        Effect::Disconnect => rule.disconnect = true,
        Effect::LoseResponse => rule.lose_response = true,
        Effect::Rebalance => rule.rebalance = true,
    }
    rule
}
