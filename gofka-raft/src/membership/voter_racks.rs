//! Chooses voters in different racks, so that the loss of one rack leaves a majority.

use std::collections::BTreeSet;

use gofka_core::ids::NodeId;

/// `count` of the `candidates`, each in the rack that has the fewest voters so far.
pub(super) fn choose<'a>(
    voters: &BTreeSet<NodeId>,
    candidates: &[NodeId],
    count: usize,
    rack_of: impl Fn(NodeId) -> Option<&'a str>,
) -> Vec<NodeId> {
    let mut chosen = Vec::new();
    for _ in 0..count {
        let neighbours = |node: &NodeId| {
            let all = voters.iter().chain(&chosen);
            all.filter(|voter| rack_of(**voter) == rack_of(*node)).count()
        };
        let free = candidates.iter().copied().filter(|node| !chosen.contains(node));
        let next = free.min_by_key(neighbours);
        chosen.extend(next);
    }
    chosen
}

/// A voter that shares its rack with another one, and a candidate in a rack without a voter. The
/// `leader` keeps its vote, and a node without a rack is never chosen.
pub(super) fn improvement<'a>(
    voters: &BTreeSet<NodeId>,
    leader: NodeId,
    candidates: &[NodeId],
    rack_of: impl Fn(NodeId) -> Option<&'a str>,
) -> Option<(NodeId, NodeId)> {
    let voters_beside = |node: NodeId| {
        let rack = rack_of(node)?;
        Some(voters.iter().filter(|voter| rack_of(**voter) == Some(rack)).count())
    };
    let from = voters.iter().rfind(|node| **node != leader && voters_beside(**node) > Some(1))?;
    let to = candidates.iter().find(|node| voters_beside(**node) == Some(0))?;
    Some((*from, *to))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decisions::testing::nodes;

    /// One letter for each node, or `-` for a node without a rack.
    fn racks(letters: &'static str) -> impl Fn(NodeId) -> Option<&'static str> {
        move |node| letters.get(node.0 as usize..=node.0 as usize).filter(|rack| *rack != "-")
    }

    #[test]
    fn the_first_voters_are_in_different_racks_where_possible() {
        for (letters, expected) in [("aabc", [2, 3]), ("aabb", [2, 1]), ("----", [1, 2])] {
            let chosen = choose(&[NodeId(0)].into(), &nodes(&[1, 2, 3]), 2, racks(letters));
            assert_eq!(chosen, nodes(&expected), "{letters}");
        }
    }

    #[test]
    fn a_vote_moves_only_to_a_rack_without_a_voter() {
        for (letters, leader, expected) in [
            ("aabc", 0, Some((1, 3))),
            ("aabc", 1, Some((0, 3))),
            ("aaab", 0, Some((2, 3))),
            ("aabb", 0, None),
            ("abcd", 0, None),
            ("aab-", 0, None),
            ("--ab", 0, None),
        ] {
            let voters = nodes(&[0, 1, 2]).into_iter().collect();
            let found = improvement(&voters, NodeId(leader), &nodes(&[3]), racks(letters));
            assert_eq!(found.map(|(from, to)| (from.0, to.0)), expected, "{letters}");
        }
    }
}
