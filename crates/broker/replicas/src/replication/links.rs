//! What replication needs of the rest of the cluster.
//!
//! Created by `broker/` from the controller and the connections to other members; tests have
//! brokers in one process.

use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ApiError;
use gofka_core::ids::{NodeId, Offset};
use gofka_core::leader_lease::QuorumContact;
use gofka_node::transport::Duplex;
use gofka_raft::{IsrChange, PartitionState, PeerError};
use kafka_protocol::protocol::Encodable;

use super::Arrivals;

/// An answer to come.
pub type Reply<'a, T, E> = Pin<Box<dyn Future<Output = Result<T, E>> + Send + 'a>>;

/// The body of a call, whose `version` has all that is set in `request`.
pub fn call_body(request: &impl Encodable, version: i16) -> Vec<u8> {
    // The codec would grow an empty one several times for each fetch.
    let mut body = Vec::with_capacity(256);
    request.encode(&mut body, version).expect("the version has every field");
    body
}

/// The way to other brokers and to the controller.
pub trait Links: std::fmt::Debug + Send + Sync + 'static {
    /// Sends a request to the internal listener of `node`: key and version of the API, and bodies,
    /// are as on the wire. It fails once no byte of the response has arrived for `limit`.
    fn call(
        &self,
        node: NodeId,
        api: (i16, i16),
        body: Vec<u8>,
        limit: Duration,
    ) -> Reply<'_, Bytes, PeerError>;

    /// The same for a caller that follows the progress in `arrivals`.
    fn transfer<'a>(
        &'a self,
        node: NodeId,
        api: (i16, i16),
        body: Vec<u8>,
        limit: Duration,
        arrivals: &'a Arrivals,
    ) -> Reply<'a, Bytes, PeerError>;

    /// Opens a replication stream to `node`, which gets `opening` first.
    fn open_stream(&self, node: NodeId, opening: Vec<u8>) -> Reply<'_, Duplex, PeerError>;

    /// What this broker knows of the controllers.
    fn quorum_contact(&self) -> QuorumContact;

    /// Notes that bytes from `node` still arrive over a link that has become slow.
    fn note_slow_transfer(&self, node: NodeId);

    /// Waits until the metadata has all that was committed when this was called; where it ends.
    fn refresh(&self) -> Reply<'_, Offset, ApiError>;

    /// Asks the controller for changes of in-sync replicas; one answer for each.
    fn alter_isr(
        &self,
        changes: Vec<IsrChange>,
    ) -> Reply<'_, Vec<Result<PartitionState, ApiError>>, ApiError>;
}
