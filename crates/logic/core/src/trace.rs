//! A node's slowest requests, its statistics of the last hour, and the stages of a request.
//!
//! Produced by the server's `trace/`, read by `gofka doctor --slow` and the web console. They
//! travel as JSON, in `tagged_fields::SLOW_REQUESTS` and `HISTORY`.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// A sample of the history covers this long, and ends at a multiple of it since 1970.
pub const SAMPLE_MS: i64 = 10_000;
/// The samples of an hour.
pub const SAMPLES_MAX: usize = 360;

/// Where a request spends time. Kafka's `RequestMetrics` have the same, but count `Sync` and
/// `Replicas` as `Remote`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// It is read, and waits for earlier requests of its connection.
    RequestQueue,
    /// It is checked and carried out: records are appended, or read.
    Local,
    /// Its records wait for this node's disk.
    Sync,
    /// Its records wait for other replicas.
    Replicas,
    /// It waits for anything else: a coordinator's records, an election, another node.
    Remote,
    /// Its response waits for those before it, or for memory.
    ResponseQueue,
    /// Its response is handed to the socket.
    ResponseSend,
}

impl Stage {
    /// All, in the order in which a request comes to them.
    pub const ALL: [Self; 7] = [
        Self::RequestQueue,
        Self::Local,
        Self::Sync,
        Self::Replicas,
        Self::Remote,
        Self::ResponseQueue,
        Self::ResponseSend,
    ];

    /// As labels and JSON have it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::RequestQueue => "request_queue",
            Self::Local => "local",
            Self::Sync => "sync",
            Self::Replicas => "replicas",
            Self::Remote => "remote",
            Self::ResponseQueue => "response_queue",
            Self::ResponseSend => "response_send",
        }
    }
}

/// Microseconds by the name of a stage: a later release may have more stages.
pub type ByStage = BTreeMap<String, u32>;

/// One of a node's slowest requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlowRequest {
    /// When it was done, in ms since 1970.
    pub time_ms: i64,
    /// The name of its API.
    pub api: String,
    /// The version of that.
    pub version: i16,
    /// Its client id, truncated if it is long.
    pub client_id: Option<String>,
    /// Such as `User:ann`; the beginning of a long name.
    pub principal: String,
    /// The client's address and port.
    pub peer: String,
    /// Its size.
    pub request_bytes: u64,
    /// The size of its response's body.
    pub response_bytes: u64,
    /// The first error in its response.
    pub error: Option<String>,
    /// Microseconds in all stages together.
    pub total_us: u32,
    /// The stages that it has come to.
    pub stages_us: ByStage,
    /// Microseconds that it has waited besides, as its client had asked.
    pub long_poll_us: u32,
}

/// What a node has done in [`SAMPLE_MS`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// When that time ends, in ms since 1970; for the newest sample, when it will.
    pub time_ms: i64,
    /// How long was counted.
    pub span_ms: u64,
    /// Bytes of batches that were appended.
    pub bytes_in: u64,
    /// Bytes of batches that consumers got.
    pub bytes_out: u64,
    /// Requests that were done.
    pub requests: u64,
    /// The time that 99 % of the requests in a stage kept within, for the stages that had any.
    pub p99_us: ByStage,
    /// Of the groups that it coordinates, those that are furthest behind.
    pub lags: Vec<GroupLag>,
}

/// How far a group is behind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupLag {
    /// The group.
    pub group: Arc<str>,
    /// Offsets that it has still to read, in all partitions together.
    pub lag: i64,
    /// The ends of some of its partitions were not known: it may be more.
    pub is_partial: bool,
}
