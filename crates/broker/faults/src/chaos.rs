//! The sequence of faults of `gofka dev --chaos`. It depends only on the seed and on the number of
//! nodes, and has only faults that Kafka's clients recover from by themselves.

use std::fmt;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_wire::ApiKey;

use crate::action::Action;
use crate::random::Random;
use crate::rule::RuleSpec;

const ERRORS: &[(ApiKey, ErrorCode)] = &[
    (ApiKey::Produce, ErrorCode::NotLeaderOrFollower),
    (ApiKey::Produce, ErrorCode::NotEnoughReplicas),
    (ApiKey::Produce, ErrorCode::NotEnoughReplicasAfterAppend),
    (ApiKey::Produce, ErrorCode::RequestTimedOut),
    (ApiKey::Fetch, ErrorCode::NotLeaderOrFollower),
    (ApiKey::OffsetCommit, ErrorCode::NotCoordinator),
    (ApiKey::OffsetCommit, ErrorCode::RebalanceInProgress),
    (ApiKey::OffsetFetch, ErrorCode::CoordinatorLoadInProgress),
    (ApiKey::FindCoordinator, ErrorCode::CoordinatorNotAvailable),
    (ApiKey::EndTxn, ErrorCode::ConcurrentTransactions),
];
/// The APIs whose connections fail or are slow.
const APIS: &[ApiKey] = &[
    ApiKey::Produce,
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::OffsetCommit,
    ApiKey::Heartbeat,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::EndTxn,
];

/// One fault of the sequence.
#[derive(Clone, Debug, PartialEq)]
pub enum ChaosStep {
    Rule(Box<RuleSpec>),
    RebalanceGroups,
    MoveLeaders,
    Restart(i32),
    KillAndStart(i32),
}

/// An endless sequence of faults, each with the pause before it.
#[derive(Clone, Debug)]
pub struct Chaos {
    random: Random,
    nodes: u64,
}

impl Chaos {
    pub fn new(seed: u64, nodes: u8) -> Self {
        Self { random: Random::new(seed), nodes: nodes.into() }
    }

    fn pick<T: Copy>(&mut self, list: &[T]) -> T {
        list[self.random.below(list.len() as u64) as usize]
    }

    fn step(&mut self) -> ChaosStep {
        let node = 1 + self.random.below(self.nodes) as i32;
        let (times, millis) = (1 + self.random.below(3), 50 + self.random.below(450) as u32);
        let api = Some(format!("{:?}", self.pick(APIS)));
        let rule = RuleSpec { api, times: Some(times), ..RuleSpec::default() };
        let rule = match self.random.below(20) {
            0..=7 => {
                let (api, error) = self.pick(ERRORS);
                RuleSpec { api: Some(format!("{api:?}")), error: Some(error.name().into()), ..rule }
            }
            8..=10 => RuleSpec { lose_response: true, ..rule },
            11 => RuleSpec { disconnect: true, ..rule },
            12 | 13 => RuleSpec { delay_ms: Some(millis), ..rule },
            14 => RuleSpec { throttle_ms: Some(millis), ..rule },
            15 | 16 if self.nodes > 1 => return ChaosStep::MoveLeaders,
            // With fewer nodes, the registry and admin requests would fail meanwhile.
            17 if self.nodes > 2 => return ChaosStep::Restart(node),
            18 if self.nodes > 2 => return ChaosStep::KillAndStart(node),
            _ => return ChaosStep::RebalanceGroups,
        };
        ChaosStep::Rule(Box::new(rule))
    }
}

impl Iterator for Chaos {
    type Item = (Duration, ChaosStep);

    fn next(&mut self) -> Option<Self::Item> {
        Some((Duration::from_millis(200 + self.random.below(600)), self.step()))
    }
}

impl ChaosStep {
    /// The actions of a step that is not a rule.
    pub fn actions(&self) -> Vec<Action> {
        match *self {
            Self::Rule(_) => Vec::new(),
            Self::RebalanceGroups => vec![Action::Rebalance { group: None }],
            Self::MoveLeaders => {
                vec![Action::MoveLeader { topic: None, partition: None, to: None }]
            }
            Self::Restart(node) => vec![Action::Restart { node }],
            Self::KillAndStart(node) => vec![Action::Kill { node }, Action::Start { node }],
        }
    }
}

/// The commands that have the same effect.
impl fmt::Display for ChaosStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rule(rule) => write!(f, "gofka fault add {rule}"),
            Self::RebalanceGroups => write!(f, "gofka fault rebalance"),
            Self::MoveLeaders => write!(f, "gofka fault move-leader"),
            Self::Restart(node) => write!(f, "gofka fault restart {node}"),
            Self::KillAndStart(node) => {
                write!(f, "gofka fault kill {node}; gofka fault start {node}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rule::Rule;

    fn steps(seed: u64, nodes: u8) -> Vec<ChaosStep> {
        Chaos::new(seed, nodes).take(500).map(|it| it.1).collect()
    }

    #[test]
    fn a_seed_gives_one_sequence_of_valid_rules() {
        assert_eq!(steps(7, 3), steps(7, 3));
        assert_ne!(steps(7, 3), steps(8, 3));
        for step in steps(7, 3) {
            if let ChaosStep::Rule(spec) = step {
                Rule::new(*spec).unwrap();
            }
        }
    }

    #[test]
    fn nodes_stop_only_if_a_majority_remains() {
        let stops =
            |it: &ChaosStep| matches!(it, ChaosStep::Restart(_) | ChaosStep::KillAndStart(_));
        assert!(steps(1, 3).iter().any(stops));
        assert!(!steps(1, 2).iter().any(stops));
        assert!(!steps(1, 1).contains(&ChaosStep::MoveLeaders));
    }
}
