//! The permission checks that handlers call before they act or disclose anything.
//!
//! `gofka_auth::access` decides. This file describes the caller to it, and audits denials.

use std::cell::LazyCell;

use gofka_auth::access::{self, Action, Caller, Identity, Policy};
use gofka_auth::authorizer::{CLUSTER_NAME, Operation, ResourceType, WILDCARD};
use gofka_core::error::ErrorCode;
use gofka_core::ids::NodeId;
use gofka_core::security::{REST_LISTENER, TLS_LISTENER};
use gofka_node::audit::{self, Denied};
use gofka_node::security::policy;

use crate::{ListenerKind, RequestContext};

impl RequestContext {
    /// Whether the client may perform `operation` on this resource.
    pub fn may(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        let is_allowed = self.is_allowed(operation, resource, name);
        if !is_allowed {
            self.tell_denied(operation, resource, name);
        }
        is_allowed
    }

    /// The same check for the cluster resource.
    pub fn may_on_cluster(&self, operation: Operation) -> bool {
        self.may(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Whether the client may act as cluster member `node`. Plaintext cannot tell members apart.
    pub(crate) fn may_speak_for(&self, node: NodeId) -> bool {
        self.listener().kind == ListenerKind::Internal
            && self.connection.principal.get().is_none_or(|it| it.node_id() == Some(node))
    }

    /// Refuses a client that may not perform `operation` on this resource.
    pub fn check(
        &self,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> Result<(), ErrorCode> {
        if self.may(operation, resource, name) { Ok(()) } else { Err(refusal(resource)) }
    }

    /// The same check for the cluster resource.
    pub fn check_on_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.check(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Whether the client may perform `operation` on at least one resource of this type.
    pub fn may_somewhere(&self, operation: Operation, resource: ResourceType) -> bool {
        let is_allowed = self.decide(Action::OperateOnAny(operation, resource));
        if !is_allowed {
            self.tell_denied(operation, resource, WILDCARD);
        }
        is_allowed
    }

    /// As [`RequestContext::may`], but not audited, for checks that refuse no request: the client
    /// asks for its authorized operations, a list is filtered, or another permission is enough.
    pub fn is_allowed(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        self.decide(Action::Operate(operation, resource, name))
    }

    /// The same check for the cluster resource.
    pub fn is_allowed_on_cluster(&self, operation: Operation) -> bool {
        self.is_allowed(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Whether a permission on the cluster lets the client perform `operation` on this resource.
    pub fn is_allowed_by_cluster(
        &self,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> bool {
        self.decide(Action::OperateByCluster(operation, resource, name))
    }

    /// Whether the client may create `topic`, by a permission on it or on the cluster.
    pub fn may_create_topic(&self, topic: &str) -> bool {
        self.is_allowed_by_cluster(Operation::Create, ResourceType::Topic, topic)
            || self.may(Operation::Create, ResourceType::Topic, topic)
    }

    /// Whether the client may perform `action`. A denial is not audited.
    pub fn decide(&self, action: Action<'_>) -> bool {
        let (config, caller) = (&self.broker.config, self.caller());
        let image = LazyCell::new(|| self.broker.controller.image());
        let cluster = || Some(policy::of_cluster(&image));
        let may_have_acls = config.authorizer.is_some() || self.broker.controller.uses_acls();
        let policy = Policy { may_have_acls, ..policy::of_node(config, &cluster) };
        let decide = || access::decide(caller, action, &policy);

        let is_client = !matches!(caller.identity, Identity::Trusted | Identity::PlaintextNode);
        let may_search_acls = may_have_acls && is_client;
        match action {
            Action::Operate(operation, ResourceType::Topic, name) if may_search_acls => {
                self.connection.allowed_topics.has(&image, operation, name, decide)
            }
            _ => decide(),
        }
    }

    /// Whether a broker makes this request for a client of the REST API.
    pub fn is_from_http(&self) -> bool {
        self.listener().name == REST_LISTENER
    }

    fn caller(&self) -> Caller<'_> {
        let (listener, logins) = (self.listener(), &self.broker.config.logins);
        let has_sasl = || listener.name == TLS_LISTENER || logins.contains_key(&listener.name);
        let identity = match (listener.kind, self.connection.principal.get()) {
            (ListenerKind::Client, None) => Identity::Anonymous,
            (ListenerKind::Client, Some(user)) if has_sasl() || self.is_from_http() => {
                Identity::User(user.name())
            }
            (ListenerKind::Client, Some(user)) => Identity::Certificate(user.name()),
            (_, None) => Identity::PlaintextNode,
            (_, Some(_)) => Identity::Trusted,
        };
        Caller {
            identity,
            host: self.peer().ip(),
            is_same_machine: self.connection.is_same_machine(),
        }
    }

    fn tell_denied(&self, operation: Operation, resource: ResourceType, name: &str) {
        let (principal, name) = (audit::who(self.principal()), audit::shown(name).to_owned());
        let denied = Denied { principal, operation, resource, name };
        self.broker.audit.denied(self.now.monotonic, self.peer(), denied);
    }
}

/// The authorization error for this resource type.
fn refusal(resource: ResourceType) -> ErrorCode {
    match resource {
        ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
        ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
        ResourceType::Cluster => ErrorCode::ClusterAuthorizationFailed,
        ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
        ResourceType::DelegationToken | ResourceType::User => {
            ErrorCode::DelegationTokenAuthorizationFailed
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::path::Path;
    use std::sync::Arc;

    use gofka_assembly::Broker;
    use gofka_auth::authorizer::{Acl, PatternType, Permission};
    use gofka_auth::principal::Principal;
    use gofka_config::{Inputs, Role, ServerConfig};
    use gofka_node::transport::MemoryBudget;
    use gofka_wire::ApiKey;

    use super::*;
    use crate::operations;
    use crate::{ConnectionInfo, ListenerInfo};

    async fn start(dir: &Path, settings: &[(&str, &str)]) -> Arc<Broker> {
        let log_dir = dir.display().to_string();
        let flags = settings.iter().copied().chain([("log.dir", log_dir.as_str())]);
        let flags = flags.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        let config = ServerConfig::load(&inputs).expect("the settings are valid");
        gofka_assembly::broker_without_sockets(config).await.expect("opens")
    }

    /// A request of `user` at a listener of this kind.
    fn request(broker: &Arc<Broker>, kind: ListenerKind, user: &str) -> RequestContext {
        let address: SocketAddr = "[::ffff:10.0.0.1]:5000".parse().unwrap();
        let listener = Arc::new(ListenerInfo { name: "SASL_SSL".to_owned(), kind });
        let connection = ConnectionInfo::new(1, address, address, listener);
        connection.principal.set(Principal::user(user.to_owned())).unwrap();
        RequestContext {
            broker: broker.clone(),
            connection: Arc::new(connection),
            api_key: ApiKey::Metadata,
            api_version: 0,
            client_id: None,
            now: broker.clock.now(),
            reply_memory: MemoryBudget::new(1 << 20),
            cost: None,
        }
    }

    async fn stop(broker: Arc<Broker>) {
        broker.stop_coordinating().await;
        broker.close().await.expect("closes");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn clients_may_do_what_acls_say_and_members_everything() {
        let dir = tempfile::tempdir().unwrap();
        let class = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        let settings = [("authorizer.class.name", class), ("super.users", "User:root")];
        let broker = start(dir.path(), &settings).await;
        let acl = Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Prefixed,
            resource_name: "or".to_owned(),
            principal: "User:ann".to_owned(),
            host: "10.0.0.1".to_owned(),
            operation: Operation::Read,
            permission: Permission::Allow,
        };
        assert_eq!(broker.controller.create_acls(vec![acl.clone()]).await, [Ok(true)]);
        let [ann, root] = ["ann", "root"].map(|it| request(&broker, ListenerKind::Client, it));
        let member = request(&broker, ListenerKind::Internal, "ann");
        for (asks, may_all) in [(&ann, false), (&root, true), (&member, true)] {
            assert!(asks.may(Operation::Read, ResourceType::Topic, "orders"));
            assert!(asks.may_somewhere(Operation::Read, ResourceType::Topic));
            assert_eq!(asks.may(Operation::Write, ResourceType::Topic, "orders"), may_all);
            assert_eq!(asks.may_somewhere(Operation::Write, ResourceType::Topic), may_all);
            assert_eq!(asks.may_on_cluster(Operation::Alter), may_all);
            assert_eq!(asks.check(Operation::Read, ResourceType::Group, "g").is_ok(), may_all);
        }
        let read_and_describe = (1 << 3) | (1 << 8);
        assert_eq!(operations::of_topic(&ann, "orders", true), read_and_describe);
        assert_eq!(operations::of_topic(&ann, "orders", false), operations::NOT_ASKED);
        assert_eq!(operations::of_cluster(&ann, true), 0);
        let metrics = broker.metrics.prometheus_text();
        for (resource, count) in [("Topic", 2), ("Group", 1), ("Cluster", 1)] {
            let line = format!("gofka_denials_total{{resource=\"{resource}\"}} {count}\n");
            assert!(metrics.contains(&line), "{line} is not in\n{metrics}");
        }
        let denial = Acl { permission: Permission::Deny, ..acl };
        assert_eq!(broker.controller.create_acls(vec![denial]).await, [Ok(true)]);
        assert!(!ann.may(Operation::Read, ResourceType::Topic, "orders"), "on the same connection");
        stop(broker).await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn without_an_authorizer_everybody_may_do_everything() {
        let dir = tempfile::tempdir().unwrap();
        let broker = start(dir.path(), &[]).await;
        let ann = request(&broker, ListenerKind::Client, "ann");
        assert!(ann.may(Operation::Write, ResourceType::Topic, "orders"));
        assert!(ann.may_somewhere(Operation::Write, ResourceType::Topic));
        // The value that Apache Kafka returns.
        assert_eq!(operations::of_topic(&ann, "orders", true), 3576);
        assert_eq!(operations::of_group(&ann, "g", true), 3400);
        assert_eq!(operations::of_cluster(&ann, true), 8096);
        stop(broker).await;
    }
}
