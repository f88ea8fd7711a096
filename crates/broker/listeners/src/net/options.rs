//! The network layer's settings, as values.
//!
//! Read by `broker/` from the configuration.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use gofka_api::find;
use gofka_node::security::oauth::Provider;
use gofka_requests::Entry;

const MIB: usize = 1 << 20;

/// Connection limits, with Kafka's settings in brackets. All can change at run time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// Open connections (`max.connections`); the next one waits until another closes.
    pub total_max: usize,
    /// Open connections per address (`max.connections.per.ip`); further ones are closed.
    pub per_ip_max: usize,
    /// Other limits for some addresses (`max.connections.per.ip.overrides`).
    pub per_ip_overrides: HashMap<IpAddr, usize>,
    /// New connections per second (`max.connection.creation.rate`).
    pub per_second_max: u32,
}

impl Default for ConnectionLimits {
    fn default() -> Self {
        Self {
            total_max: i32::MAX as usize,
            per_ip_max: i32::MAX as usize,
            per_ip_overrides: HashMap::new(),
            per_second_max: i32::MAX as u32,
        }
    }
}

/// Limits of connections, requests and memory. Names in brackets are Kafka's settings.
#[derive(Clone, Debug)]
pub struct NetOptions {
    /// The largest request (`socket.request.max.bytes`).
    pub request_bytes_max: usize,
    /// How long a connection may be idle (`connections.max.idle.ms`; negative means for ever).
    pub idle_max: Option<Duration>,
    /// The initial connection limits.
    pub limits: ConnectionLimits,
    /// Connections that may wait to be accepted (`socket.listen.backlog.size`).
    pub backlog: u32,
    /// Socket buffers (`socket.receive.buffer.bytes`, `socket.send.buffer.bytes`); `None` leaves
    /// them to the operating system.
    pub receive_buffer_bytes: Option<usize>,
    /// See `receive_buffer_bytes`.
    pub send_buffer_bytes: Option<usize>,
    /// Total bytes of in-flight requests (`queued.max.request.bytes`).
    pub request_memory_bytes: usize,
    /// Total bytes of large unsent responses.
    pub reply_memory_bytes: usize,
    /// The largest request before SASL authentication (`sasl.server.max.receive.size`).
    pub login_bytes_max: usize,
    /// The delay of the response to a failed authentication
    /// (`connection.failed.authentication.delay.ms`).
    pub refusal_delay: Duration,
    /// The token providers of the OAUTHBEARER listeners, by listener name.
    pub providers: BTreeMap<String, Arc<Provider>>,
    /// The Kerberos acceptors of the GSSAPI listeners, by listener name.
    #[cfg(feature = "gssapi")]
    pub acceptors: BTreeMap<String, Arc<gofka_node::security::kerberos::Acceptor>>,
    /// The HTTP address, reported to clients that send HTTP to a Kafka port.
    pub pages: Option<String>,
    /// Looks an API up by its key. A node with fault injection has another table.
    pub find_api: fn(i16) -> Option<&'static Entry>,
    /// Whether the request versions that Kafka 4 has removed are served.
    pub serves_old_versions: bool,
}

impl Default for NetOptions {
    fn default() -> Self {
        Self {
            request_bytes_max: 100 * MIB,
            idle_max: Some(Duration::from_secs(600)),
            limits: ConnectionLimits::default(),
            backlog: 1024,
            receive_buffer_bytes: None,
            send_buffer_bytes: None,
            request_memory_bytes: 256 * MIB,
            reply_memory_bytes: 256 * MIB,
            login_bytes_max: 512 << 10,
            refusal_delay: Duration::from_millis(100),
            providers: BTreeMap::new(),
            #[cfg(feature = "gssapi")]
            acceptors: BTreeMap::new(),
            pages: None,
            find_api: find,
            serves_old_versions: true,
        }
    }
}
