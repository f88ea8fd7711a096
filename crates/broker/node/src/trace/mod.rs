//! Request timing: the time in each stage, the slowest requests, and the node's last hour.
//!
//! `net/` timestamps each request (`marks`) and reports it on completion. The sampler in `broker/`
//! fills the history. DescribeCluster returns both to clients with Describe on the cluster.
//! Requests from other nodes, and those before authentication, are not included.

mod history;
mod marks;
mod slowest;

use std::sync::Arc;

use gofka_core::error::ErrorCode;

pub use history::History;
pub use marks::{Marks, StageTimes, Waits};
pub use slowest::Slowest;

/// What a broker keeps of it.
#[derive(Debug, Default)]
pub struct Trace {
    /// The slowest requests of the last minutes.
    pub slowest: Slowest,
    /// What the node has done in the last hour.
    pub history: History,
}

/// A request that is done.
#[derive(Clone, Debug)]
pub struct CompletedRequest {
    /// Its API.
    pub key: i16,
    /// The version of that.
    pub version: i16,
    /// What its client calls itself.
    pub client_id: Option<Arc<str>>,
    /// Its size.
    pub request_bytes: usize,
    /// The size of its answer's body.
    pub response_bytes: usize,
    /// The first error in its answer.
    pub error: Option<ErrorCode>,
    /// Where its time went.
    pub times: StageTimes,
}
