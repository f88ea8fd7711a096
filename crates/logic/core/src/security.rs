//! The requests and responses of Gofka's commands about the cluster's own certificates and ports.
//!
//! Both go as JSON in the tagged field [`crate::tagged_fields::SECURITY`].

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::ids::NodeId;
use crate::time::TimestampMs;

/// The listener with TLS and passwords that each broker opens for the first user.
pub const TLS_LISTENER: &str = "GOFKA_TLS";
/// The listener of the requests that a broker makes for its HTTP clients. No configured listener
/// can have this name.
pub const REST_LISTENER: &str = "HTTP, below /rest";
/// The client ID of those requests.
pub const REST_CLIENT_ID: &str = "gofka-rest";

/// What the log, `gofka cert show` and `gofka doctor` say when a CA key has left the cluster.
pub const EXPOSED_CA_KEY: &str = "a node that had the key of the cluster's CA has left the \
    cluster. Whoever has its disk can impersonate a broker. Rotate the CA: run gofka cert \
    replace, give its output to all clients, and then run gofka cert replace --finish";

/// The name of the Unix socket beside a listener at `address`. It is an abstract one: like the
/// address, it belongs to a network namespace.
#[must_use]
pub fn socket_name(address: SocketAddr) -> String {
    format!("gofka/{address}")
}

/// The file of that socket on systems without abstract ones, for a node that the system user `user`
/// runs. `network` identifies the network namespace, where there are any.
///
/// `TMPDIR` is not used: it differs between sessions, and may be too long for a socket's address.
#[must_use]
pub fn socket_path(user: u32, network: Option<u64>, address: SocketAddr) -> PathBuf {
    let network = network.map(|id| format!("{id:x}-")).unwrap_or_default();
    format!("/tmp/gofka-{user}/{network}{address}").into()
}

/// Which clients are served without authenticating.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlainAccess {
    /// All clients that reach them.
    #[default]
    Open,
    /// Programs on the broker's own machine.
    Local,
    /// None.
    Closed,
}

/// A command's request. All but the first two require the permission to alter the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SecurityRequest {
    /// Changes nothing.
    Describe,
    /// Returns the node's decision about an operation, for each listener.
    Explain(AccessQuery),
    /// Encrypts the links between nodes, and makes each broker open [`TLS_LISTENER`], unless the
    /// settings of a broker name a listener with authentication.
    PrepareForUsers,
    /// Closes the plain listeners, or opens them again.
    SetPlainAccess(PlainAccess),
    /// Sets whether every client needs an Allow ACL.
    EnforceAcls(bool),
    /// Creates a token with which one node can join.
    Invite {
        /// How long the token serves.
        valid_ms: i64,
    },
    /// Gives each node a new certificate.
    Renew,
    /// Creates a second CA, which is trusted beside the first one.
    AddAuthority,
    /// Makes the second CA sign instead of the first one.
    SwitchAuthority,
    /// Makes the node present the certificate in these local files to its users; with no files, the
    /// one that the cluster has signed. Only the node's owner may request that.
    UseFiles(Vec<PathBuf>),
    /// Returns the token with which this user reads metrics.
    MetricsToken(String),
}

/// How the cluster stands after a request.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SecurityStatus {
    /// The CAs that are trusted, the older one first.
    pub authorities: Vec<CaStatus>,
    /// The members that have a certificate.
    pub certificates: Vec<CertificateStatus>,
    /// The advertised address of [`TLS_LISTENER`], for each broker that has it.
    pub tls_addresses: Vec<String>,
    /// Which clients plaintext listeners serve.
    pub plain: PlainAccess,
    /// The listeners of this node that serve anonymous clients from other machines.
    pub exposed: Vec<String>,
    /// The clients of other machines that have used these listeners.
    pub plain_clients: Vec<PlainClient>,
    /// Whether anonymous clients may do everything.
    pub is_unguarded: bool,
    /// The response to [`SecurityRequest::Invite`] and [`SecurityRequest::MetricsToken`].
    pub token: Option<String>,
    /// The certificate that the responding node presents to its users instead of its own.
    #[serde(default)]
    pub files: Option<CertificateFiles>,
    /// Whether the settings have a SASL listener, so that the first user turns on neither
    /// [`TLS_LISTENER`] nor ACLs.
    #[serde(default)]
    pub has_own_sasl_listener: bool,
    /// `None` from 0.5.0 and earlier releases.
    #[serde(default)]
    pub access: Option<AccessStatus>,
    /// The response to [`SecurityRequest::Explain`].
    #[serde(default)]
    pub decisions: Vec<AccessDecision>,
}

/// An operation of a principal. The numbers are those of Kafka's ACL requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessQuery {
    /// The principal's name, without `User:`.
    pub user: String,
    /// The client's address. The unspecified one means any.
    pub host: IpAddr,
    /// The operation.
    pub operation: i8,
    /// The type of the resource.
    pub resource_type: i8,
    /// The name of the resource.
    pub name: String,
}

/// What one listener would do with an [`AccessQuery`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AccessDecision {
    /// The listener's name. It is empty if no listener can authenticate the principal.
    pub listener: String,
    /// Whether the operation is allowed.
    pub is_allowed: bool,
    /// The ACL or the rule that decides.
    pub reason: String,
}

/// Who has access to the responding node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts about the node")]
pub struct AccessStatus {
    /// The state that `gofka acl enforce` sets.
    pub enforces_acls: bool,
    /// Whether `authorizer.class.name` is set.
    pub has_authorizer: bool,
    /// Whether a broker of the cluster runs 0.5.0 or an earlier release.
    pub has_older_brokers: bool,
    /// The clients that can connect, and need no Allow ACL.
    pub unrestricted: Vec<ClientKind>,
    /// The names in `super.users`, to which no ACL applies.
    pub super_users: Vec<String>,
    /// Who can use each port and route without credentials.
    pub routes: Vec<RouteAccess>,
    /// Settings that protect less than they seem to.
    pub warnings: Vec<String>,
    /// The caller's principal; `None` for the node's owner.
    pub caller: Option<String>,
    /// Whether the caller may describe every topic that exists.
    pub caller_sees_all_topics: bool,
    /// Whether the caller may read all topics, and so see all of them and their schemas.
    pub caller_reads_all_topics: bool,
}

/// How a client authenticates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClientKind {
    /// It does not.
    Anonymous,
    /// With a certificate, on a listener without SASL.
    Certificate,
    /// With SASL.
    Sasl,
}

/// Who can use a Kafka listener or an HTTP route without credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteAccess {
    /// The address of the port.
    pub address: String,
    /// Such as `/metrics` or `listener PLAINTEXT`.
    pub route: String,
    /// The clients that are admitted.
    pub reach: Reach,
}

/// From where a client without credentials is admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reach {
    /// From every machine that reaches the port.
    Anywhere,
    /// From the node's machine, which includes the clients of a proxy there.
    SameMachine,
    /// From nowhere.
    Nowhere,
}

impl Reach {
    /// For a port that `admits` a client, given whether that runs on the node's machine.
    pub fn of_port(is_loopback: bool, admits: impl Fn(bool) -> bool) -> Self {
        if !is_loopback && admits(false) {
            Self::Anywhere
        } else if admits(true) {
            Self::SameMachine
        } else {
            Self::Nowhere
        }
    }
}

impl SecurityStatus {
    /// Whether a node has left the cluster with the key of a CA that is still trusted.
    #[must_use]
    pub fn has_exposed_key(&self) -> bool {
        self.authorities.iter().any(|authority| authority.is_key_exposed)
    }

    /// What clients have to trust, as PEM.
    #[must_use]
    pub fn trusted(&self) -> String {
        let own = self.authorities.iter().map(|authority| authority.certificate.as_str());
        own.chain(self.files.iter().map(|files| files.roots.as_str())).collect()
    }
}

/// A certificate of another CA, with its key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CertificateFiles {
    /// Their paths on the node's machine.
    pub paths: Vec<PathBuf>,
    /// When the certificate ends.
    pub ends: TimestampMs,
    /// Their self-signed certificates, as PEM. Without any, clients must get the CA elsewhere.
    pub roots: String,
}

/// A certificate authority of the cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CaStatus {
    /// The SHA-256 of its certificate, in hexadecimal.
    pub fingerprint: String,
    /// Its certificate, as PEM.
    pub certificate: String,
    /// When the certificate ends.
    pub ends: TimestampMs,
    /// Whether new certificates are signed by it.
    pub signs: bool,
    /// The members that have its key.
    pub keepers: Vec<NodeId>,
    /// Whether a node has left the cluster with its key.
    #[serde(default)]
    pub is_key_exposed: bool,
}

/// The certificate of one member.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CertificateStatus {
    /// The member.
    pub node: NodeId,
    /// The names and addresses in the certificate.
    pub names: Vec<String>,
    /// When it ends.
    pub ends: TimestampMs,
    /// The fingerprint of the CA that has signed it.
    pub authority: String,
}

/// A client of another machine at a plain listener.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlainClient {
    /// Its address.
    pub address: IpAddr,
    /// Its client id.
    pub client_id: String,
    /// The API of its last request.
    pub last_request: String,
    /// When that came.
    pub at: TimestampMs,
}
