//! The actions that change a cluster's real state: subcommands of `gofka fault`, and their JSON.

use clap::Subcommand;
use serde::{Deserialize, Serialize};

/// An action as the user has written it.
#[derive(Subcommand, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Action {
    /// Start a rebalance of a group
    ///
    /// Consumers revoke all their partitions, and get a new assignment. The members of share groups
    /// and of Kafka Streams keep theirs; use expel to take those away.
    ///
    /// Example: gofka fault rebalance billing
    Rebalance {
        /// The group ID [default: all groups that have members]
        group: Option<String>,
    },
    /// Remove members from a group, as if their sessions had timed out
    ///
    /// Example: gofka fault expel billing --member worker-1
    Expel {
        /// The group ID
        group: String,
        /// Only the members with this member ID or client ID [default: all members]
        #[arg(long, value_name = "ID")]
        member: Option<String>,
    },
    /// Fence a transactional producer and abort its transaction, as its next instance would
    ///
    /// Example: gofka fault fence payments-1
    Fence {
        /// The producer's transactional ID
        transactional_id: String,
    },
    /// Make another in-sync replica the leader of partitions
    ///
    /// Example: gofka fault move-leader orders --partition 0
    MoveLeader {
        /// The topic [default: all topics, including those of the coordinators]
        topic: Option<String>,
        /// Only this partition
        #[arg(long, value_name = "N")]
        partition: Option<i32>,
        /// The ID of the new leader [default: the next in-sync replica]
        #[arg(long, value_name = "ID")]
        to: Option<i32>,
    },
    /// Move the coordinator of a group or of a transactional ID to another node
    ///
    /// Example: gofka fault move-coordinator --group billing
    MoveCoordinator {
        /// The group ID
        #[arg(long, value_name = "NAME")]
        group: Option<String>,
        /// The transactional ID
        #[arg(long, value_name = "NAME")]
        transactional_id: Option<String>,
        /// The ID of the new coordinator [default: the next in-sync replica]
        #[arg(long, value_name = "ID")]
        to: Option<i32>,
    },
    /// Kill a node of gofka dev with SIGKILL
    ///
    /// Example: gofka fault kill 2
    Kill {
        /// The node's ID
        node: i32,
    },
    /// Shut a node of gofka dev down cleanly
    ///
    /// Example: gofka fault stop 2
    Stop {
        /// The node's ID
        node: i32,
    },
    /// Start a killed or stopped node again, with its data and its ports
    ///
    /// Example: gofka fault start 2
    Start {
        /// The node's ID
        node: i32,
    },
    /// Shut a node of gofka dev down if it is running, and start it again
    ///
    /// Example: gofka fault restart 2
    Restart {
        /// The node's ID
        node: i32,
    },
    /// Freeze a node of gofka dev, so that its connections stay open but nothing responds
    ///
    /// Example: gofka fault pause 2
    Pause {
        /// The node's ID
        node: i32,
    },
    /// Let a paused node continue
    ///
    /// Example: gofka fault resume 2
    Resume {
        /// The node's ID
        node: i32,
    },
    /// Delete the records of a topic that are past its retention now
    ///
    /// Example: gofka fault retention orders
    Retention {
        /// The topic
        topic: String,
    },
    /// Compact a topic now, including its newest segment
    ///
    /// Example: gofka fault compact prices
    Compact {
        /// The topic
        topic: String,
    },
}

/// What happens to a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessChange {
    Kill,
    Stop,
    Start,
    Restart,
    Pause,
    Resume,
}

/// What the injector asks of a node. The response is a [`crate::NodeOutcome`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeAction {
    /// Responds when the node serves clients and has caught up, and when the cluster has this many
    /// live brokers and voters.
    AwaitReady {
        brokers: usize,
        voters: usize,
    },
    /// Responds when the node has applied the newest metadata.
    ApplyMetadata,
    Perform(Action),
}
