//! The one function that decides access, for Kafka requests, for HTTP and for the console.
//!
//! With `authorizer.class.name` or after `gofka acl enforce`, every client needs an Allow ACL.
//! Otherwise only clients with a password do, once `gofka user add` has opened its listener. Other
//! clients may do everything but administer a cluster that has users. A Deny ACL applies to all.

mod ruling;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;

use gofka_core::security::PlainAccess;

use crate::authorizer::{
    Acls, AuthorizerRules, CLUSTER_NAME, Client, Operation, ResourceType, WILDCARD,
};
use crate::principal::Principal;
pub use ruling::Ruling;
use ruling::Scope;

/// The rules where ACLs apply although no authorizer is configured.
static ACLS_ONLY: AuthorizerRules =
    AuthorizerRules { super_users: BTreeSet::new(), allow_everyone_if_no_acl_found: false };

/// How a caller has authenticated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Identity<'a> {
    /// The system user of this node, or another node that has presented its certificate.
    Trusted,
    /// Another node of a cluster that does not use TLS yet.
    PlaintextNode,
    /// A client that has not authenticated.
    Anonymous,
    /// A client with a certificate for this name, on a listener without SASL.
    Certificate(&'a str),
    /// A client that has authenticated as this user, with SASL or over HTTP.
    User(&'a str),
}

/// The sender of a request.
#[derive(Clone, Copy, Debug)]
pub struct Caller<'a> {
    /// How it has authenticated.
    pub identity: Identity<'a>,
    /// The address that it connects from.
    pub host: IpAddr,
    /// Whether it runs on this node's machine, see [`is_loopback_connection`].
    pub is_same_machine: bool,
}

/// Whether a connection from `source` to `destination` shows that its client runs on this machine.
///
/// The source alone does not. A service mesh's sidecar passes remote clients on to the pod's own
/// address, from 127.0.0.6 or from that same address.
#[must_use]
pub fn is_loopback_connection(source: IpAddr, destination: IpAddr) -> bool {
    source.to_canonical().is_loopback() && destination.to_canonical().is_loopback()
}

/// What a caller asks for.
#[derive(Clone, Copy, Debug)]
pub enum Action<'a> {
    /// To keep a connection to a Kafka listener.
    Connect,
    /// An operation on the resource with this name.
    Operate(Operation, ResourceType, &'a str),
    /// The same by a permission on the cluster, which is enough to create or delete a topic and to
    /// list a group.
    OperateByCluster(Operation, ResourceType, &'a str),
    /// An operation on at least one resource of this type.
    OperateOnAny(Operation, ResourceType),
    /// To change users or certificates.
    ManageCredentials,
    /// To read the metrics and the details of the health page.
    ReadMetrics {
        /// `metrics.access`.
        access: MetricsAccess,
        /// Whether a PLAINTEXT listener serves other machines.
        has_exposed_plaintext: bool,
        /// Whether any broker has a listener with TLS or SASL.
        has_protected_listener: bool,
    },
    /// To send requests to the schema registry. Each is then decided by the ACLs of its topic.
    UseRegistry {
        /// Whether the caller could connect to a PLAINTEXT listener.
        reaches_plaintext: bool,
    },
    /// To send requests to the REST API. Each is then decided like a Kafka request.
    UseRest {
        /// `rest.access`.
        access: RestAccess,
        /// Whether the node has a PLAINTEXT listener.
        has_plaintext: bool,
    },
    /// To open the console. Its requests to the brokers are then decided one by one.
    OpenConsole {
        /// `console.access`.
        access: ConsoleAccess,
        /// Whether the request names this machine as `localhost` or by a loopback address.
        names_localhost: bool,
        /// Whether the request came over HTTPS.
        has_tls: bool,
    },
    /// To request changes in a console that the caller has opened. The brokers then decide each
    /// change like that of any client.
    ChangeInConsole {
        /// `console.changes`.
        changes: ConsoleChanges,
        /// Whether the request names this machine by an IP address or as `localhost`. Any other
        /// name may belong to another website (DNS rebinding).
        names_address: bool,
        /// Whether the caller could itself use the listener that the console uses for it.
        reaches_listener: bool,
    },
}

/// The clients that may use the REST API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestAccess {
    /// Nobody.
    None,
    /// Programs on this machine.
    Local,
    /// Also authenticated clients on other machines.
    Users,
    /// Also anonymous clients on other machines.
    All,
    /// Only authenticated clients, on any machine.
    Login,
}

/// The browsers that may request changes in the console.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleChanges {
    /// Those that could send the same requests to a Kafka listener.
    Auto,
    /// All browsers that may open the console.
    All,
    /// None: the console is read-only.
    None,
}

/// The anonymous clients that may read metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricsAccess {
    /// Those that could describe the cluster on a PLAINTEXT listener.
    Auto,
    /// All of them.
    All,
    /// None of them.
    Login,
}

/// The browsers that may use the console while no client can authenticate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleAccess {
    /// Browsers on this machine.
    Local,
    /// Browsers that call this machine `localhost`, for example through a container's port.
    Localhost,
    /// All browsers that reach the port.
    All,
    /// None. Every browser must authenticate, also on this machine.
    Login,
}

/// The part of the cluster's metadata that decides access.
#[derive(Clone, Copy, Debug)]
pub struct ClusterPolicy<'a> {
    /// All ACLs.
    pub acls: &'a Acls,
    /// Whether there are, or have been, SCRAM users.
    pub has_scram_users: bool,
    /// Whether `gofka user add` has opened its listener.
    pub has_tls_listener: bool,
    /// The state that `gofka acl enforce` sets.
    pub enforces_acls: bool,
    /// The state that `gofka listener close` sets.
    pub plain: PlainAccess,
}

/// The settings of a node that decide access, and its metadata.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts about the node")]
pub struct Policy<'a> {
    /// The settings of the authorizer, if `authorizer.class.name` is set.
    pub authorizer: Option<&'a AuthorizerRules>,
    /// Whether a listener in the settings uses SASL.
    pub has_sasl_listener: bool,
    /// Whether the node is a dedicated controller, which may lack the brokers' settings.
    pub is_dedicated_controller: bool,
    /// Whether to assume that users exist while the metadata is not loaded.
    pub may_have_users: bool,
    /// False promises that the cluster neither has nor enforces ACLs.
    pub may_have_acls: bool,
    /// Returns the metadata, or `None` while the node starts. Most requests of a cluster without
    /// users are decided without this call.
    pub cluster: &'a dyn Fn() -> Option<ClusterPolicy<'a>>,
}

/// Whether `caller` may perform `action`.
#[must_use]
#[inline]
pub fn decide(caller: Caller<'_>, action: Action<'_>, policy: &Policy<'_>) -> bool {
    let is_anonymous = caller.identity == Identity::Anonymous;
    match action {
        Action::Connect => !is_anonymous || policy.serves_anonymous(caller),
        Action::Operate(operation, resource, name) => {
            policy.rule_on(caller, operation, resource, name).is_allowed()
        }
        Action::OperateByCluster(operation, resource, name) => {
            policy.rule_by_cluster(caller, operation, resource, name).is_allowed()
        }
        Action::OperateOnAny(operation, resource) => {
            match policy.scope(caller.identity, administers(operation, resource)) {
                Scope::AllAcls(rules) => (policy.cluster)().is_some_and(|cluster| {
                    cluster.acls.may_somewhere(rules, caller.client(), operation, resource)
                }),
                _ => policy.rule_on(caller, operation, resource, WILDCARD).is_allowed(),
            }
        }
        Action::ManageCredentials => {
            // Otherwise whoever reaches the port could create the first administrator.
            let is_unknown = is_anonymous || caller.identity == Identity::PlaintextNode;
            let alter = Action::Operate(Operation::Alter, ResourceType::Cluster, CLUSTER_NAME);
            (policy.authorizer.is_some() || !is_unknown) && decide(caller, alter, policy)
        }
        Action::ReadMetrics { access: MetricsAccess::All, .. } => true,
        Action::ReadMetrics { .. } if !is_anonymous => policy.may_describe_cluster(caller),
        Action::ReadMetrics { access: MetricsAccess::Login, .. } => false,
        Action::ReadMetrics { has_exposed_plaintext, has_protected_listener, .. } => {
            if (policy.cluster)().is_none() {
                return caller.is_same_machine || !policy.can_authenticate();
            }
            let is_unprotected = !has_protected_listener && !policy.can_authenticate();
            (caller.is_same_machine || has_exposed_plaintext || is_unprotected)
                && policy.serves_anonymous(caller)
                && policy.may_describe_cluster(caller)
        }
        Action::UseRegistry { reaches_plaintext } => {
            !is_anonymous || (reaches_plaintext && policy.serves_anonymous(caller))
        }
        Action::UseRest { access, has_plaintext } => {
            let is_in_reach = match access {
                RestAccess::None => false,
                RestAccess::Local => caller.is_same_machine,
                RestAccess::Users => caller.is_same_machine || !is_anonymous,
                RestAccess::All => true,
                RestAccess::Login => !is_anonymous,
            };
            let has_listener = if is_anonymous {
                has_plaintext && policy.serves_anonymous(caller)
            } else {
                policy.has_sasl_listener
                    || (policy.cluster)().is_some_and(|cluster| cluster.has_tls_listener)
            };
            is_in_reach && has_listener
        }
        Action::OpenConsole { .. } if !is_anonymous => true,
        Action::OpenConsole { access, names_localhost, has_tls } => {
            let is_local = names_localhost && caller.is_same_machine;
            match access {
                ConsoleAccess::Login => false,
                // Over HTTPS, a browser on this machine authenticates too.
                _ if policy.can_authenticate() => is_local && !has_tls,
                ConsoleAccess::Local => is_local,
                ConsoleAccess::Localhost => names_localhost,
                ConsoleAccess::All => true,
            }
        }
        Action::ChangeInConsole { changes, names_address, reaches_listener } => {
            let is_permitted = match changes {
                ConsoleChanges::Auto => reaches_listener,
                ConsoleChanges::All => true,
                ConsoleChanges::None => false,
            };
            // A browser never sends a user's password to another website's name.
            is_permitted && (names_address || !is_anonymous)
        }
    }
}

impl Policy<'_> {
    /// Whether the cluster itself stores users. An anonymous client then cannot administer it.
    #[must_use]
    pub fn has_users(&self) -> bool {
        (self.cluster)().map_or(self.may_have_users, |it| it.has_scram_users || it.has_tls_listener)
    }

    /// Whether a client has a way to authenticate. HTTP then asks other machines to do so.
    #[must_use]
    pub fn can_authenticate(&self) -> bool {
        self.authorizer.is_some() || self.has_sasl_listener || self.has_users()
    }

    /// Whether an anonymous client may administer the cluster, and no ACL could prevent it.
    #[must_use]
    pub fn is_unguarded(&self) -> bool {
        self.authorizer.is_none() && !self.has_users()
    }

    fn serves_anonymous(&self, caller: Caller<'_>) -> bool {
        (self.cluster)().is_some_and(|cluster| match cluster.plain {
            PlainAccess::Open => true,
            PlainAccess::Local => caller.is_same_machine,
            PlainAccess::Closed => false,
        })
    }

    /// Decides a request for metrics, which a dedicated controller serves too.
    fn may_describe_cluster(&self, caller: Caller<'_>) -> bool {
        let Some(cluster) = (self.cluster)() else { return false };
        // ACLs without the listener of `gofka user add` mean that the brokers have an authorizer.
        let brokers_have_authorizer =
            self.is_dedicated_controller && !cluster.acls.is_empty() && !cluster.has_tls_listener;
        let authorizer = self.authorizer.or(brokers_have_authorizer.then_some(&ACLS_ONLY));
        let describe = Action::Operate(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME);
        decide(caller, describe, &Policy { authorizer, ..*self })
    }
}

impl<'a> Caller<'a> {
    fn client(self) -> Client<'a> {
        let user = match self.identity {
            Identity::Certificate(name) | Identity::User(name) => name,
            _ => Principal::anonymous().name(),
        };
        Client { user, host: self.host.to_canonical() }
    }
}

/// Whether an operation changes users, ACLs, quotas, settings or the cluster itself, or obtains the
/// delegation token of another user.
#[must_use]
pub fn administers(operation: Operation, resource: ResourceType) -> bool {
    let alters = matches!(operation, Operation::Alter | Operation::ClusterAction);
    matches!(resource, ResourceType::User | ResourceType::DelegationToken)
        || operation == Operation::AlterConfigs
        || (alters && resource == ResourceType::Cluster)
}
