//! What a handler knows about a request besides its body.
//!
//! Created by `net::reader`, one per request; cheap to clone into stage two.

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, OnceLock};

use gofka_assembly::Broker;
use gofka_auth::access::is_loopback_connection;
use gofka_auth::principal::Principal;
use gofka_coordinators::share::SessionOwner;
use gofka_core::time::Now;
use gofka_node::audit;
use gofka_node::metrics::Resource;
use gofka_node::transport::{MemoryBudget, Usage};
use gofka_replicas::partition::Allowance;
use gofka_wire::ApiKey;
use gofka_wire::messages::Body;
use kafka_protocol::protocol::{Encodable, HeaderVersion};

use crate::records::produce::RefusedBatches;
use crate::{AllowedTopics, Cost, Mute, Outcome, Reply, UnacknowledgedWrites, WorkTime};

/// Who may connect to a listener, and so which APIs it serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenerKind {
    /// Clients.
    Client,
    /// Root and the node's own system user, at the Unix socket.
    Owner,
    /// Other members of the cluster.
    Internal,
}

/// One listener, as its connections see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerInfo {
    /// The name of `listeners` and `advertised.listeners`, such as `PLAINTEXT`.
    pub name: String,
    /// Who may connect.
    pub kind: ListenerKind,
}

const DESCRIBED_ID_CHARS_MAX: usize = 100;

/// One connection, for as long as it lives.
#[derive(Debug)]
pub struct ConnectionInfo {
    /// Unique in this process.
    pub id: u64,
    /// The client's address.
    pub peer: SocketAddr,
    /// The address that the client connected to.
    pub local: SocketAddr,
    /// The listener that accepted it.
    pub listener: Arc<ListenerInfo>,
    /// The client's principal, once it has authenticated.
    pub principal: OnceLock<Principal>,
    /// Name and version of the client's library, as sent in ApiVersions (KIP-511).
    pub software: OnceLock<(String, String)>,
    /// The records that the connection has produced with `acks=0`.
    pub unanswered: UnacknowledgedWrites,
    /// The bytes that it has produced while producers had to wait for a backlog.
    pub backlog_usage: Usage,
    /// What it may append without waiting for a full backlog.
    pub backlog_allowance: Allowance,
    /// Whether a batch of it has been appended.
    pub has_produced: AtomicBool,
    /// Its last batches that got a retriable error.
    pub refused_batches: RefusedBatches,
    /// Until when the connection is throttled.
    pub mute: Mute,
    /// The time that has not been charged to the `request_percentage` quota yet.
    pub work_time: WorkTime,
    /// Whether the client authenticated with a password that is stored in the metadata.
    pub has_password: AtomicBool,
    /// How often it has asked for a leader or a coordinator since this broker was cut off.
    pub stale_lookups: AtomicU32,
    /// The topics that ACLs have allowed the connection to read and write.
    pub allowed_topics: AllowedTopics,
    /// Closes the connection's share sessions when the connection closes.
    pub share_sessions: OnceLock<Box<SessionOwner>>,
}

impl ConnectionInfo {
    /// A connection that has just been accepted and has sent nothing yet.
    pub fn new(id: u64, peer: SocketAddr, local: SocketAddr, listener: Arc<ListenerInfo>) -> Self {
        Self {
            id,
            peer,
            local,
            listener,
            principal: OnceLock::new(),
            software: OnceLock::new(),
            unanswered: UnacknowledgedWrites::default(),
            backlog_usage: Usage::default(),
            backlog_allowance: Allowance::default(),
            has_produced: false.into(),
            refused_batches: RefusedBatches::default(),
            mute: Mute::default(),
            work_time: WorkTime::default(),
            has_password: false.into(),
            stale_lookups: 0.into(),
            allowed_topics: AllowedTopics::default(),
            share_sessions: OnceLock::new(),
        }
    }

    /// Names the client in a message about an overload.
    pub fn describe_client(&self, client_id: &str) -> String {
        let client_id: String = client_id.chars().take(DESCRIBED_ID_CHARS_MAX).collect();
        format!("client {client_id:?} at {}", self.peer.ip())
    }

    /// Whether the client has connected through loopback, and so counts as a local program.
    pub fn is_same_machine(&self) -> bool {
        is_loopback_connection(self.peer.ip(), self.local.ip())
    }
}

/// Everything about one request but its body.
#[derive(Clone)]
pub struct RequestContext {
    /// All parts of the broker.
    pub broker: Arc<Broker>,
    /// The connection it came on.
    pub connection: Arc<ConnectionInfo>,
    /// The API.
    pub api_key: ApiKey,
    /// The version that the body has and the response must have.
    pub api_version: i16,
    /// The client id; absent when the client sent null.
    pub client_id: Option<Arc<str>>,
    /// When the whole request had arrived.
    pub now: Now,
    /// The memory budget for large responses. A handler that reads files reserves memory first and
    /// attaches the permit to its reply (`Reply::with_permit`), which keeps it until it is sent.
    /// Other large responses reserve memory when they are ready.
    pub reply_memory: MemoryBudget,
    /// The request's cost against the client's quotas, if any client quotas are set.
    pub cost: Option<Arc<Cost>>,
}

impl RequestContext {
    /// A request of an anonymous local client, for the tests of any crate.
    pub fn for_tests(broker: &Arc<Broker>, api_key: ApiKey, api_version: i16) -> Self {
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        let listener = ListenerInfo { name: "PLAINTEXT".to_owned(), kind: ListenerKind::Client };

        Self {
            broker: broker.clone(),
            connection: Arc::new(ConnectionInfo::new(1, address, address, Arc::new(listener))),
            api_key,
            api_version,
            client_id: None,
            now: broker.clock.now(),
            reply_memory: MemoryBudget::new(1 << 20),
            cost: None,
        }
    }

    /// The client's address.
    pub fn peer(&self) -> SocketAddr {
        self.connection.peer
    }

    /// The address that the client connected to.
    pub fn local(&self) -> SocketAddr {
        self.connection.local
    }

    /// The listener that the client connected to.
    pub fn listener(&self) -> &ListenerInfo {
        &self.connection.listener
    }

    /// The client's principal.
    pub fn principal(&self) -> &Principal {
        self.connection.principal.get().unwrap_or(Principal::anonymous())
    }

    /// The client id, empty when there is none.
    pub fn client_id(&self) -> &str {
        self.client_id.as_deref().unwrap_or_default()
    }

    /// Reports that this request of `bytes` was delayed or refused because `resource` is short.
    pub fn note_shortage(&self, resource: Resource, bytes: usize) {
        let client = self.connection.describe_client(self.client_id());
        let now = self.broker.clock.monotonic();
        self.broker.metrics.shortages.note(resource, client, bytes, now);
    }

    /// The client id for log lines, truncated if it is very long.
    pub fn client_shown(&self) -> &str {
        audit::shown(self.client_id())
    }

    /// Encodes `response` at the request's version.
    pub fn reply<R: Encodable + HeaderVersion>(&self, response: &R) -> Reply {
        self.with_throttle_time(Reply::encode(self.api_key, self.api_version, response))
    }

    /// As [`RequestContext::reply`], for a response with records, which are not copied.
    pub fn reply_with_records<R: Body>(&self, response: &R) -> Reply {
        self.with_throttle_time(Reply::parts(response.parts(self.api_version)))
    }

    /// The most common result of stage one: the response is ready.
    pub fn now<R: Encodable + HeaderVersion>(&self, response: &R) -> Outcome {
        Outcome::Now(self.reply(response))
    }
}

impl fmt::Debug for RequestContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RequestContext")
            .field("api_key", &self.api_key)
            .field("api_version", &self.api_version)
            .field("peer", &self.connection.peer)
            .finish_non_exhaustive()
    }
}
