//! What nodes and the injector send each other. Both are the same binary, so nothing is versioned.

use gofka_core::error::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::kafka_release::KafkaRelease;

/// The client ID of `gofka dev` and of the test helpers. No fault applies to it.
pub const DEV_CLIENT_ID: &str = "gofka-dev";
/// The variable in which `gofka dev` passes [`DevNode`] as JSON. The node's standard input is then
/// its link.
pub const DEV_NODE_VARIABLE: &str = "GOFKA_DEV_NODE";
/// How the name of the temporary directory of `gofka dev` begins.
pub const DEV_DIRECTORY_PREFIX: &str = "gofka-dev-";

/// Stands for the schema registry among Kafka's API keys.
pub const REGISTRY_API: i16 = -1;

/// What a node of `gofka dev` needs beside its settings.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DevNode {
    /// The port of the injector's HTTP API.
    pub faults_port: u16,
    /// The release whose API versions the node offers.
    pub kafka_release: Option<KafkaRelease>,
}

/// From a node to the injector.
#[derive(Debug, Serialize, Deserialize)]
pub enum NodeMessage {
    /// A request has arrived. The response is an optional [`Fault`].
    Begin(ClientRequest),
    /// A request has ended with a fault, an error or a commit.
    End(Completion),
    /// The console asks for the rules and for the state of chaos.
    Describe,
}

/// A request of a client.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ClientRequest {
    pub node: i32,
    /// A Kafka API key, or [`REGISTRY_API`].
    pub api: i16,
    pub version: i16,
    pub client_id: String,
    /// The node's number for the connection, and the client's port.
    pub connection: (u64, u16),
    /// The time of its arrival, on the wall clock.
    pub time_ms: i64,
    pub subject: Subject,
    /// The node rejects the request by itself, so it is only counted.
    pub is_decided: bool,
}

/// The names in a request that rules can select by.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Subject {
    pub groups: Vec<String>,
    /// The member of the group that has sent the request.
    pub member: Option<String>,
    pub transactional_ids: Vec<String>,
    /// The topics, each with one of its partitions if the API names partitions.
    pub partitions: Vec<(String, Option<i32>)>,
    /// The subject in the path of a request to the schema registry.
    pub schema_subject: Option<String>,
    pub properties: Vec<Property>,
}

impl Subject {
    /// Adds `property` if the request has it.
    #[must_use]
    pub fn with(mut self, property: Property, has_it: bool) -> Self {
        self.properties.extend(has_it.then_some(property));
        self
    }

    pub(crate) fn has(&self, property: Property) -> bool {
        self.properties.contains(&property)
    }
}

/// A fact about a request that decides which faults it can get.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Property {
    AcksAll,
    AcksNone,
    /// It has batches with a producer ID.
    Idempotent,
    /// It has a group instance ID.
    StaticMember,
    /// It says which leader epoch the client knows.
    LeaderEpoch,
    OpensShareSession,
    /// It acknowledges records of a share group.
    Acknowledges,
    /// The client has named its software in ApiVersions (KIP-511).
    NamedSoftware,
}

/// What a rule does to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    Error(ErrorCode),
    /// The response is sent this many milliseconds late.
    Delay(u32),
    /// The connection closes before the request takes effect.
    Disconnect,
    /// The connection closes after the request has taken effect.
    LoseResponse,
    /// The client is throttled for this many milliseconds.
    Throttle(u32),
    /// The sender's group starts a rebalance after the request has taken effect.
    Rebalance,
    /// The schema registry responds with this HTTP status.
    Status(u16),
}

/// The decision that a rule fires for a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    pub rule: u64,
    pub effect: Effect,
    /// The positions in [`Subject::partitions`] that the rule selects.
    pub selected: Vec<usize>,
}

/// How a request has ended.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Completion {
    pub node: i32,
    pub api: i16,
    pub client_id: String,
    pub group: Option<String>,
    pub transactional_id: Option<String>,
    /// The rule that has fired, with the effect that the client sees.
    pub rule: Option<(u64, Effect)>,
    /// The errors that the client receives.
    pub errors: Vec<ErrorCode>,
    /// The topic, partition and offset of each successful commit.
    pub commits: Vec<(String, i32, i64)>,
}

impl Completion {
    /// Moves out what is to be reported, if there is anything.
    pub fn take(&mut self) -> Option<Self> {
        let is_empty = self.rule.is_none() && self.errors.is_empty() && self.commits.is_empty();
        (!is_empty).then(|| std::mem::take(self))
    }
}

/// A node's response to a [`crate::NodeAction`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeOutcome {
    /// What the node has changed, a sentence each.
    Done(Vec<String>),
    /// Another node, or this one a moment later, may be able to do it.
    Unavailable(String),
    /// No node can do it.
    Refused(String),
}
