//! The network: messages are delayed, reordered, lost, duplicated, or blocked by a partition.

use std::collections::BTreeSet;
use std::time::Duration;

use gofka_core::ids::NodeId;

use crate::messages::Address;
use crate::random::Random;

/// From one node to another.
pub(crate) type Link = (NodeId, NodeId);

/// How many of a thousand messages the network loses, doubles or delays.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NetworkConditions {
    pub(crate) lost: u64,
    pub(crate) doubled: u64,
    /// Messages that take up to a few hundred milliseconds.
    pub(crate) slow: u64,
}

#[derive(Debug)]
pub(crate) struct Network {
    conditions: NetworkConditions,
    cut: BTreeSet<Link>,
    /// A firewall rejects all packets between this node and the others.
    pub(crate) rejected: Option<NodeId>,
    is_healed: bool,
}

impl Network {
    pub(crate) fn new(conditions: NetworkConditions) -> Self {
        Self { conditions, cut: BTreeSet::new(), rejected: None, is_healed: false }
    }

    /// After how long a message arrives; once, never, or twice.
    pub(crate) fn carry(
        &self,
        from: Address,
        to: Address,
        may_double: bool,
        random: &mut Random,
    ) -> Vec<Duration> {
        if from == to {
            return vec![Duration::from_micros(random.between(5, 50))];
        }
        if let (Address::Node(from), Address::Node(to)) = (from, to)
            && self.cut.contains(&(from, to))
        {
            return Vec::new();
        }
        let NetworkConditions { lost, doubled, .. } = self.conditions;
        if random.permille(lost) {
            return Vec::new();
        }
        let times = if may_double && random.permille(doubled) { 2 } else { 1 };
        (0..times).map(|_| self.delay(random)).collect()
    }

    /// Whether the sender of a message gets a refused connection instead.
    pub(crate) fn rejects(&self, from: NodeId, to: NodeId) -> bool {
        from != to && self.rejected.is_some_and(|node| node == from || node == to)
    }

    fn delay(&self, random: &mut Random) -> Duration {
        let (low, high) =
            if random.permille(self.conditions.slow) { (5_000, 400_000) } else { (100, 2_000) };
        Duration::from_micros(random.between(low, high))
    }

    pub(crate) fn cut(&mut self, links: &[Link]) {
        self.cut.extend(links);
    }

    pub(crate) fn heal(&mut self, links: &[Link]) {
        self.cut.retain(|link| !links.contains(link));
    }

    /// From now on every message arrives, soon and once.
    pub(crate) fn heal_all(&mut self) {
        *self = Self {
            conditions: NetworkConditions::default(),
            cut: BTreeSet::new(),
            rejected: None,
            is_healed: true,
        };
    }

    pub(crate) fn is_healed(&self) -> bool {
        self.is_healed
    }
}
