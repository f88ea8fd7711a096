//! Outages after which a node stays down, without other faults. Each has a deadline at which the
//! partitions must have leaders again, or must still wait (`docs/design/durability.md`).

use std::time::Duration;

use gofka_core::ids::NodeId;

use crate::fact::{End, Fact};
use crate::outage::Damage;
use crate::random::Random;
use crate::world::World;

/// The value of `recovery.replica.wait.ms`, and of `recovery.max.wait.ms` where that is set.
pub(crate) const WAIT_MS: &str = "1500";
/// When the nodes start again, after the first step.
const START_MS: u64 = 3_500;
/// The time for a quorum, the fencing of the absent node, the wait and the election.
const DEADLINE_MS: u64 = START_MS + 7_000;
/// When all nodes are back.
pub(crate) const DURATION: Duration = Duration::from_millis(DEADLINE_MS + 100);

/// One kind of such an outage, in a cluster of three nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Absence {
    /// With `min.insync.replicas=1`, a node writes alone and restarts.
    LastWriter,
    /// All nodes are killed while in sync. Two start, one of them from an old snapshot of its logs.
    AllKilled,
    /// The nodes shut down one by one, and two start.
    StoppedInTurn,
    /// The nodes shut down together, and two start.
    StoppedTogether,
    /// Of two in-sync replicas that were killed, only one starts. The partitions must wait.
    OnlyOneBack,
    /// The same with `recovery.max.wait.ms`.
    OnlyOneBackWithLimit,
}

/// One step of an [`Absence`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    Copy(NodeId),
    HandOver(NodeId),
    End(NodeId, End),
    Restore(NodeId),
    Start(NodeId),
    Deadline { expects_leaders: bool },
}

impl Absence {
    /// All of them.
    pub const ALL: [Self; 6] = [
        Self::LastWriter,
        Self::AllKilled,
        Self::StoppedInTurn,
        Self::StoppedTogether,
        Self::OnlyOneBack,
        Self::OnlyOneBackWithLimit,
    ];

    /// The steps, each with its time in milliseconds.
    pub(crate) fn steps(self, random: &mut Random) -> Vec<(u64, Step)> {
        let first = random.below(3) as i32;
        let nodes = [0, 1, 2].map(|turn| NodeId((first + turn) % 3));
        let [a, b, c] = nodes;
        let kill = |at, node| (at, Step::End(node, End::Killed));
        let stop =
            |at, node| [(at, Step::HandOver(node)), (at + 700, Step::End(node, End::Closed))];
        let mut any_two = nodes.to_vec();
        any_two.remove(random.below(3) as usize);
        let (mut steps, starting) = match self {
            Self::LastWriter => {
                let [voter, others @ ..] = [0, 1, 2].map(NodeId);
                (vec![kill(0, others[0]), kill(0, others[1]), kill(3_000, voter)], vec![voter])
            }
            Self::AllKilled => {
                let mut steps = vec![(0, Step::Copy(a))];
                steps.extend(nodes.map(|node| kill(2_000, node)));
                steps.push((2_000, Step::Restore(a)));
                (steps, vec![a, b])
            }
            Self::StoppedInTurn => ([stop(0, a), stop(1_000, b), stop(2_000, c)].concat(), any_two),
            Self::StoppedTogether => (nodes.map(|node| stop(0, node)).concat(), any_two),
            Self::OnlyOneBack | Self::OnlyOneBackWithLimit => {
                (vec![kill(0, a), kill(3_000, b), kill(3_000, c)], vec![a, b])
            }
        };
        steps.extend(starting.into_iter().map(|node| (START_MS, Step::Start(node))));
        steps.push((DEADLINE_MS, Step::Deadline { expects_leaders: self != Self::OnlyOneBack }));
        steps
    }
}

impl World {
    /// Takes one step of an [`Absence`].
    pub(crate) fn take_absence_step(&mut self, step: Step) {
        match step {
            Step::Copy(node) => self.machine(node).take_copy(),
            Step::HandOver(node) => self.machine(node).prepare_end(),
            Step::End(node, how) => self.end(node, how),
            Step::Restore(node) => {
                self.machine(node).damage(Damage::RunningSnapshot, false);
                self.tell(Fact::Ended { node, how: End::Damaged });
            }
            Step::Start(node) => self.begin(node),
            Step::Deadline { expects_leaders } => self.tell(Fact::Deadline { expects_leaders }),
        }
    }
}
