//! Who has sent an HTTP request.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use gofka_node::transport::Slot;
use gofka_raft::MetadataImage;
use serde::{Deserialize, Serialize};

/// What ACLs, quotas and the audit log know of a client, on any broker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Caller {
    /// The name that it has authenticated with, if any.
    pub user: Option<String>,
    pub peer: SocketAddr,
    /// The address that it has connected to.
    pub local: IpAddr,
}

/// A client that may use the API.
pub struct Admitted {
    pub caller: Caller,
    /// Its connection's place among those of the HTTP port.
    pub slot: Option<Arc<Slot>>,
    /// Whether it would still be admitted. Requests that wait ask this before they return records.
    pub is_valid: Box<dyn Fn(&MetadataImage) -> bool + Send + Sync>,
}
