//! The server-side assignors of consumer groups.
//!
//! Called when a group needs a new target assignment. Both assignors work the same way: topics with
//! the same subscribers form a pool, the assignor decides how many of a pool's partitions each
//! member gets, and `placement` decides which. The priorities are balance, then rack locality, then
//! stickiness.
//!
//! The same members, topics and earlier targets give the same result.

mod placement;
mod range;
#[cfg(test)]
mod tests;
mod uniform;

use std::collections::BTreeSet;

use super::types::cluster::{ClusterView, TopicShape};
use super::types::ids::{Assignment, InstanceId};

/// A server-side assignor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// All members get about as many partitions, and as few as possible move.
    Uniform,
    /// Each topic is cut into ranges: partitions with the same number go to the same member.
    Range,
}

/// A member as an assignor sees it.
#[derive(Debug)]
pub(super) struct Candidate<'a> {
    pub(super) instance: Option<&'a InstanceId>,
    pub(super) rack: Option<&'a str>,
    /// Its topics, as indexes into the list of all topics.
    pub(super) topics: BTreeSet<usize>,
    /// Its previous target assignment.
    pub(super) before: &'a Assignment,
}

impl Assignor {
    /// The assignor with this name or this Kafka class name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        match name.strip_prefix("org.apache.kafka.coordinator.group.assignor.").unwrap_or(name) {
            "uniform" | "UniformAssignor" => Some(Self::Uniform),
            "range" | "RangeAssignor" => Some(Self::Range),
            _ => None,
        }
    }

    /// The name that clients use.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    /// The target assignment of each member, in member order.
    pub(super) fn assign(
        self,
        members: &[Candidate<'_>],
        topics: &[TopicShape],
        cluster: &dyn ClusterView,
    ) -> Vec<Assignment> {
        let mut subscribers = vec![Vec::new(); topics.len()];
        for (number, member) in members.iter().enumerate() {
            for topic in &member.topics {
                subscribers[*topic].push(number);
            }
        }
        let topics = topics.iter().copied().zip(subscribers).filter(|(_, it)| !it.is_empty());
        match self {
            Self::Uniform => uniform::assign(members, topics.collect(), cluster),
            Self::Range => range::assign(members, topics.collect(), cluster),
        }
    }
}

/// Topics, each with its subscribers as indexes into the list of members.
type Subscribed = Vec<(TopicShape, Vec<usize>)>;
