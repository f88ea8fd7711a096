//! Decides whether a node with a problem gives its partitions to other nodes (ADR 46).
//!
//! A handover costs work, and helps only if the successor is healthier. One policy decides for a
//! stalled disk, for stalled threads and for a slow network.

use std::time::Duration;

use crate::ids::NodeId;
use crate::time::MonotonicMs;

/// A symptom counts for this long after it was last seen, because nodes recover one by one.
const SYMPTOM_LASTS: Duration = Duration::from_secs(3);
/// A node waits this long for each node with the same symptom and a lower ID.
const TURN: Duration = Duration::from_secs(2);

/// Another live broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    pub node: NodeId,
    /// Its [`HandoverPolicy::severity`]; `None` if it has not responded.
    pub severity: Option<Duration>,
}

/// What a node with a symptom does now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Handover {
    /// It hands over each partition that has an in-sync replica on one of these nodes.
    To(Vec<NodeId>),
    /// It keeps its partitions, because most brokers are no healthier.
    Useless,
    /// Another node goes first, or the other nodes have not been asked yet.
    Later,
}

impl Handover {
    /// Whether `node` may take over.
    pub fn accepts(&self, node: NodeId) -> bool {
        matches!(self, Self::To(successors) if successors.contains(&node))
    }
}

/// Follows one symptom of one node.
#[derive(Clone, Copy, Debug)]
pub struct HandoverPolicy {
    node: NodeId,
    severity: Duration,
    seen_at: MonotonicMs,
    /// When the node first wanted to hand over, since the symptom began.
    wanted_at: Option<MonotonicMs>,
}

impl HandoverPolicy {
    pub fn new(node: NodeId) -> Self {
        Self { node, severity: Duration::ZERO, seen_at: MonotonicMs(0), wanted_at: None }
    }

    /// Notes that the node has the symptom. `severity` is for how long it has made no progress.
    pub fn note(&mut self, severity: Duration, now: MonotonicMs) {
        if self.severity(now).is_zero() {
            self.wanted_at = None;
        }

        self.severity = severity;
        self.seen_at = now;
    }

    /// Zero for a node without the symptom.
    pub fn severity(&self, now: MonotonicMs) -> Duration {
        if now.since(self.seen_at) < SYMPTOM_LASTS { self.severity } else { Duration::ZERO }
    }

    /// To be called when the symptom is bad enough for a handover.
    pub fn decide(&mut self, peers: &[Peer], now: MonotonicMs) -> Handover {
        let wanted_at = *self.wanted_at.get_or_insert(now);

        let mut successors = Vec::new();
        let mut turns = 0;
        for peer in peers {
            match peer.severity {
                // A disk that is only slow is healthier than one that hangs.
                Some(severity) if severity < self.severity / 2 => successors.push(peer.node),
                Some(_) if peer.node < self.node => turns += 1,
                Some(_) | None => {}
            }
        }

        if successors.len() * 2 <= peers.len() {
            Handover::Useless
        } else if now.since(wanted_at) < TURN * turns {
            Handover::Later
        } else {
            Handover::To(successors)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STALL: Duration = Duration::from_secs(5);

    /// The nodes 0, 2, 3 and so on, with these severities in seconds.
    fn peers(seconds: &[Option<u64>]) -> Vec<Peer> {
        let nodes = (0..).filter(|id| *id != 1).map(NodeId);
        let severities = seconds.iter().map(|seconds| seconds.map(Duration::from_secs));
        nodes.zip(severities).map(|(node, severity)| Peer { node, severity }).collect()
    }

    fn to(nodes: &[i32]) -> Handover {
        Handover::To(nodes.iter().copied().map(NodeId).collect())
    }

    #[test]
    fn a_node_hands_over_only_if_at_least_half_of_the_brokers_are_healthier() {
        let cases: [(&[Option<u64>], Handover); 8] = [
            (&[], Handover::Useless),
            (&[Some(0)], to(&[0])),
            (&[Some(0), Some(0)], to(&[0, 2])),
            (&[Some(1), Some(2)], to(&[0, 2])),
            (&[Some(3), Some(5)], Handover::Useless),
            (&[Some(0), Some(5)], Handover::Useless),
            (&[Some(0), None], Handover::Useless),
            (&[None, Some(0), Some(0)], to(&[2, 3])),
        ];
        for (seconds, expected) in cases {
            let mut policy = HandoverPolicy::new(NodeId(1));
            policy.note(STALL, MonotonicMs(0));
            assert_eq!(policy.decide(&peers(seconds), MonotonicMs(0)), expected, "{seconds:?}");
        }
    }

    #[test]
    fn a_node_with_a_lower_id_goes_first_in_each_stall() {
        let peers = peers(&[Some(5), Some(0), Some(0), Some(0)]);
        let mut policy = HandoverPolicy::new(NodeId(1));

        for began in [0, 60_000] {
            for (after, expected) in [(0, Handover::Later), (2_000, to(&[2, 3, 4]))] {
                let now = MonotonicMs(began + after);
                policy.note(STALL, now);
                assert_eq!(policy.decide(&peers, now), expected);
            }
            assert_eq!(policy.severity(MonotonicMs(began + 4_999)), STALL);
            assert_eq!(policy.severity(MonotonicMs(began + 5_000)), Duration::ZERO);
        }
    }
}
