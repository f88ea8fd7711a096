//! Fault injection for tests of Kafka applications: `gofka fault`, and its HTTP API.
//!
//! One [`Injector`] has the rules and the record of client activity. It runs in `gofka dev`, or in
//! a node that has `faults.addr`. Nodes ask it about each client request over a [`Link`], so counts
//! are exact for the whole cluster and survive a killed node. The server's `faults/` carries out
//! its decisions.

mod action;
mod activity;
mod api_table;
mod chaos;
mod equivalents;
mod http;
mod injector;
mod kafka_release;
mod link;
mod messages;
mod node;
mod random;
mod rule;
mod rule_set;

pub use action::{Action, NodeAction, ProcessChange};
pub use activity::{Activity, Commit, RequestCount, ReturnedError};
pub use api_table::{errors_of, is_after_effect};
pub use chaos::{ChaosFault, ChaosLimits, ChaosReport, ImpossibleKind, Syntax};
pub use equivalents::for_member;
pub use http::serve;
pub use injector::{ActionError, Injector, ProcessRequest};
pub use kafka_release::KafkaRelease;
pub use link::{Closed, Link};
pub use messages::{
    ClientRequest, Completion, DEV_CLIENT_ID, DEV_DIRECTORY_PREFIX, DEV_NODE_VARIABLE, DevNode,
    Effect, Fault, NodeMessage, NodeOutcome, Property, REGISTRY_API, Subject,
};
pub use node::{Batch, NodeFaults, RefusedBatches};
pub use rule::{InvalidRule, RuleSpec};
pub use rule_set::RuleState;

#[cfg(test)]
#[path = "../../../../fuzz/mutation.rs"]
mod mutation;
