//! The partitions of one topic, with counts that are kept up to date.
//!
//! Tasks that look for unusual partitions after each metadata change ask the counts first, and skip
//! the topics that have none.

use std::ops::Deref;

use gofka_core::ids::NodeId;

use super::partition::PartitionImage;

/// A topic's partitions. The position is the partition's index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionList {
    all: Vec<PartitionImage>,
    /// By [`PartitionImage::copies`].
    by_copies: Tally<usize>,
    /// The replicas on each broker.
    by_broker: Tally<NodeId>,
    /// Those that are not [`PartitionImage::is_steady`].
    unsteady: usize,
}

/// How often each key occurs, sorted by key. There are few keys, and no count is zero.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Tally<K>(Vec<(K, usize)>);

impl<K> Default for Tally<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Ord + Copy> Tally<K> {
    fn add(&mut self, key: K, change: isize) {
        let found = self.0.binary_search_by_key(&key, |(key, _)| *key);
        let at = found.unwrap_or_else(|at| {
            self.0.insert(at, (key, 0));
            at
        });
        self.0[at].1 = self.0[at].1.wrapping_add_signed(change);
        if self.0[at].1 == 0 {
            self.0.remove(at);
        }
    }

    fn keys(&self) -> impl DoubleEndedIterator<Item = K> {
        self.0.iter().map(|(key, _)| *key)
    }
}

impl PartitionList {
    /// Adds the next partition.
    pub fn push(&mut self, partition: PartitionImage) {
        self.all.push(partition);
        self.count(self.all.len() - 1, 1);
    }

    /// Changes the partition at `position`. `None` if there is none.
    pub fn change<T>(
        &mut self,
        position: usize,
        change: impl FnOnce(&mut PartitionImage) -> T,
    ) -> Option<T> {
        self.all.get(position)?;
        self.count(position, -1);
        let result = change(&mut self.all[position]);
        self.count(position, 1);
        Some(result)
    }

    fn count(&mut self, position: usize, change: isize) {
        let partition = &self.all[position];
        self.by_copies.add(partition.copies(), change);
        for node in &partition.replicas {
            self.by_broker.add(*node, change);
        }
        if !partition.is_steady() {
            self.unsteady = self.unsteady.wrapping_add_signed(change);
        }
    }

    /// Whether all partitions are [steady](PartitionImage::is_steady).
    pub const fn are_steady(&self) -> bool {
        self.unsteady == 0
    }

    /// The lowest replication factor of a partition; `None` without partitions.
    pub fn fewest_copies(&self) -> Option<usize> {
        self.by_copies.keys().next()
    }

    /// Whether a partition may have more than one replica.
    pub fn may_be_replicated(&self) -> bool {
        !self.are_steady() || self.by_copies.keys().next_back() > Some(1)
    }

    /// The brokers that have replicas, in ascending order.
    pub fn brokers(&self) -> impl Iterator<Item = NodeId> {
        self.by_broker.keys()
    }
}

impl Deref for PartitionList {
    type Target = Vec<PartitionImage>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl<'a> IntoIterator for &'a PartitionList {
    type Item = &'a PartitionImage;
    type IntoIter = std::slice::Iter<'a, PartitionImage>;

    fn into_iter(self) -> Self::IntoIter {
        self.all.iter()
    }
}

impl FromIterator<PartitionImage> for PartitionList {
    fn from_iter<I: IntoIterator<Item = PartitionImage>>(partitions: I) -> Self {
        let mut list = Self::default();
        for partition in partitions {
            list.push(partition);
        }
        list
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(nodes: &[i32]) -> PartitionImage {
        let replicas: Vec<NodeId> = nodes.iter().copied().map(NodeId).collect();
        let (leader, isr) = (Some(replicas[0]), replicas.clone());
        PartitionImage { replicas, isr, leader, ..PartitionImage::default() }
    }

    #[test]
    fn the_counts_follow_each_change() {
        let mut list: PartitionList = [on(&[1, 2]), on(&[2, 3])].into_iter().collect();
        assert!(list.are_steady() && list.may_be_replicated());
        assert_eq!(list.fewest_copies(), Some(2));
        let changes: [fn(&mut PartitionImage); 5] = [
            |it| it.leader = None,
            |it| it.isr.truncate(1),
            |it| it.elr.push(NodeId(1)),
            |it| it.last_known_elr.push(NodeId(1)),
            |it| it.removing.push(NodeId(3)),
        ];
        for change in changes {
            list.change(1, change).unwrap();
            assert!(!list.are_steady());
            list.change(1, |it| *it = on(&[2])).unwrap();
            assert_eq!(list, [on(&[1, 2]), on(&[2])].into_iter().collect());
            assert_eq!(list.fewest_copies(), Some(1));
            assert_eq!(list.brokers().collect::<Vec<_>>(), [NodeId(1), NodeId(2)]);
            list.change(1, |it| *it = on(&[2, 3])).unwrap();
        }
        assert_eq!(list.change(2, |_| ()), None);
    }
}
