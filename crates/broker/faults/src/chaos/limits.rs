//! The flags that limit chaos to kinds of faults, topics and groups.

use clap::{Args, ValueEnum};

use crate::messages::Subject;
use crate::rule::matches;

/// A kind of fault.
#[derive(ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// All kinds that are not opt-in
    Default,
    /// A write or a commit takes effect, but the client does not learn that
    LostAck,
    /// A request fails with an error that can be retried
    Error,
    /// A connection closes before its request takes effect
    Disconnect,
    /// A response is late, or throttles the client
    Delay,
    /// A consumer must revoke its partitions, at a commit or just after one
    Rebalance,
    /// A consumer is removed from its group just before a commit
    Expel,
    /// The partitions of a topic get other leaders; needs two nodes
    MoveLeader,
    /// A node is shut down or killed, and started again; needs three nodes
    Restart,
    /// Opt-in: a write fails with an error that clients do not retry
    RejectedWrite,
    /// Opt-in: a producer is fenced at the end of a transaction
    Fence,
    /// Opt-in: the schema registry responds with status 500 or 503
    Registry,
}

/// Which faults chaos may inject, and where.
#[derive(Args, Clone, Debug, Default)]
pub struct ChaosLimits {
    /// Inject only these kinds of faults, separated by commas
    #[arg(long = "chaos-kinds", value_name = "KINDS", value_delimiter = ',', ignore_case = true)]
    #[arg(requires = "chaos")]
    pub(super) kinds: Vec<Kind>,
    /// Inject faults only into requests for these topics, separated by commas; a trailing * matches
    /// any ending
    #[arg(long = "chaos-topics", value_name = "NAMES", value_delimiter = ',', requires = "chaos")]
    pub(super) topics: Vec<String>,
    /// Inject faults only into requests for these groups, in the same form
    #[arg(long = "chaos-groups", value_name = "NAMES", value_delimiter = ',', requires = "chaos")]
    pub(super) groups: Vec<String>,
}

/// A kind of fault that was asked for, but could never happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImpossibleKind {
    #[error("the chaos kind move-leader needs a second node; add --nodes 2")]
    MoveLeader,
    #[error("the chaos kind restart needs a majority of nodes that stay up; add --nodes 3")]
    Restart,
    #[error(
        "the chaos kinds restart and registry affect all topics and groups; leave them out, or \
         leave out --chaos-topics and --chaos-groups"
    )]
    NotLimitable,
}

impl ChaosLimits {
    pub fn check(&self, nodes: u8) -> Result<(), ImpossibleKind> {
        self.kinds.iter().try_for_each(|kind| self.check_kind(*kind, nodes))
    }

    pub(super) fn check_kind(&self, kind: Kind, nodes: u8) -> Result<(), ImpossibleKind> {
        match kind {
            Kind::MoveLeader if nodes < 2 => Err(ImpossibleKind::MoveLeader),
            Kind::Restart if nodes < 3 => Err(ImpossibleKind::Restart),
            Kind::Restart | Kind::Registry if self.has_names() => Err(ImpossibleKind::NotLimitable),
            _ => Ok(()),
        }
    }

    pub(super) fn allows(&self, kind: Kind) -> bool {
        let is_opt_in = matches!(kind, Kind::RejectedWrite | Kind::Fence | Kind::Registry);
        let has_defaults = self.kinds.is_empty() || self.kinds.contains(&Kind::Default);
        self.kinds.contains(&kind) || (has_defaults && !is_opt_in)
    }

    pub(super) fn has_names(&self) -> bool {
        !self.topics.is_empty() || !self.groups.is_empty()
    }

    pub(super) fn includes_topic(&self, topic: &str) -> bool {
        !self.has_names() || is_listed(&self.topics, topic)
    }

    /// Whether a request of a group may get a fault. Without a list of groups, its topics decide.
    pub(super) fn includes_group(&self, group: &str, subject: &Subject) -> bool {
        if !self.groups.is_empty() {
            return is_listed(&self.groups, group);
        }
        let mut topics = subject.partitions.iter().map(|(topic, _)| topic);
        self.topics.is_empty() || topics.any(|topic| is_listed(&self.topics, topic))
    }
}

fn is_listed(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| matches(Some(pattern.trim()), name))
}
