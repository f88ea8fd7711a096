//! Reports who has access to this node, for `gofka acl`, `apply` and `doctor`.
//!
//! Each result comes from the functions that decide real requests.

use std::sync::Weak;

use gofka_assembly::Broker;
use gofka_auth::access::{Action, Caller, Identity, Policy, Ruling, decide};
use gofka_auth::authorizer::{Operation, ResourceType, WILDCARD};
use gofka_auth::principal::Principal;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::security::{
    AccessDecision, AccessQuery, AccessStatus, ClientKind, Reach, RouteAccess, TLS_LISTENER,
};
use gofka_node::security::policy::{admits_anonymous, of_cluster, of_node};
use gofka_raft::MetadataImage;
use gofka_requests::{ListenerKind, RequestContext};

/// A listener, and one way in which it lets clients in.
struct Entrance<'a> {
    listener: &'a str,
    kind: ClientKind,
    is_loopback: bool,
}

fn entrances<'a>(broker: &'a Broker, image: &MetadataImage) -> Vec<Entrance<'a>> {
    let config = &broker.config;
    let mut all = Vec::new();

    for listener in &config.listeners {
        let name = listener.name.as_str();
        let is_loopback = listener.address.is_loopback();
        let mut add = |kind| all.push(Entrance { listener: name, kind, is_loopback });
        if listener.protocol.has_login() {
            add(ClientKind::Sasl);
            continue;
        }

        if config.accepts_certificate(name) {
            add(ClientKind::Certificate);
        }
        if !config.requires_certificate(name) {
            add(ClientKind::Anonymous);
        }
    }

    if image.trust.policy.has_tls_listener {
        all.push(Entrance { listener: TLS_LISTENER, kind: ClientKind::Sasl, is_loopback: false });
    }
    all
}

fn identity(kind: ClientKind, name: &str) -> Identity<'_> {
    match kind {
        ClientKind::Anonymous => Identity::Anonymous,
        ClientKind::Certificate => Identity::Certificate(name),
        ClientKind::Sasl => Identity::User(name),
    }
}

/// The decision of each listener at which a client can be the principal of `query`.
pub(super) fn explain(
    broker: &Broker,
    query: &AccessQuery,
) -> Result<Vec<AccessDecision>, ApiError> {
    let unknown = || ApiError::new(ErrorCode::InvalidRequest, "unknown operation or resource type");
    let operation = Operation::from_number(query.operation).ok_or_else(unknown)?;
    let resource = ResourceType::from_number(query.resource_type).ok_or_else(unknown)?;

    let image = broker.controller.image();
    let cluster = || Some(of_cluster(&image));
    let policy = of_node(&broker.config, &cluster);

    let is_anonymous = query.user == Principal::anonymous().name();
    let mut entrances = entrances(broker, &image);
    entrances.retain(|entrance| (entrance.kind == ClientKind::Anonymous) == is_anonymous);
    if entrances.is_empty() {
        let kind = if is_anonymous { ClientKind::Anonymous } else { ClientKind::Sasl };
        entrances.push(Entrance { listener: "", kind, is_loopback: false });
    }

    let mut decisions = Vec::new();
    for entrance in entrances {
        let caller = Caller {
            identity: identity(entrance.kind, &query.user),
            host: query.host,
            is_same_machine: query.host.is_loopback() || query.host.is_unspecified(),
        };
        let (is_allowed, reason) = if is_anonymous && entrance.listener.is_empty() {
            (false, "every listener requires authentication".to_owned())
        } else if decide(caller, Action::Connect, &policy) {
            let ruling = rule_on(&policy, caller, operation, resource, &query.name);
            let mut reason = ruling.to_string();

            let describe = policy.rule_on(caller, Operation::Describe, resource, &query.name);
            // Metadata and FindCoordinator come before any read or write.
            let needs_describe = matches!(operation, Operation::Read | Operation::Write);
            if ruling.is_allowed() && needs_describe && !describe.is_allowed() {
                reason = format!(
                    "{reason}; but clients also need Describe, which is denied ({describe})"
                );
            }
            (ruling.is_allowed(), reason)
        } else {
            (false, "the listener is closed to unauthenticated clients".to_owned())
        };
        decisions.push(AccessDecision {
            listener: entrance.listener.to_owned(),
            is_allowed,
            reason,
        });
    }
    Ok(decisions)
}

/// As the handlers do it: a permission on the cluster is enough to create or delete a topic.
fn rule_on<'a>(
    policy: &Policy<'a>,
    caller: Caller<'_>,
    operation: Operation,
    resource: ResourceType,
    name: &str,
) -> Ruling<'a> {
    let own = policy.rule_on(caller, operation, resource, name);
    let has_second_way = resource == ResourceType::Topic
        && matches!(operation, Operation::Create | Operation::Delete);
    if own.is_allowed() || !has_second_way {
        return own;
    }

    let by_cluster = policy.rule_by_cluster(caller, operation, resource, name);
    if by_cluster.is_allowed() { by_cluster } else { own }
}

pub(super) fn status(context: &RequestContext) -> AccessStatus {
    let broker = &context.broker;
    let image = broker.controller.image();
    let cluster = || Some(of_cluster(&image));
    let policy = of_node(&broker.config, &cluster);

    let mut routes = listener_routes(broker, &image);
    let mut warnings = Vec::new();
    if let Some(others) = broker.other_ports.get().and_then(Weak::upgrade) {
        routes.extend(others.routes());
        warnings = others.warnings();
    }

    let is_owner = context.listener().kind == ListenerKind::Owner;
    AccessStatus {
        enforces_acls: image.trust.policy.enforces_acls,
        has_authorizer: broker.config.authorizer.is_some(),
        has_older_brokers: image.broker_before_0_6().is_some(),
        unrestricted: unrestricted(broker, &image, &policy),
        super_users: policy.authorizer.iter().flat_map(|rules| rules.super_users.clone()).collect(),
        routes,
        warnings,
        caller: (!is_owner).then(|| context.principal().to_string()),
        caller_sees_all_topics: image.topics.keys().all(|name| {
            context.is_allowed(Operation::Describe, ResourceType::Topic, name.as_str())
        }),
        caller_reads_all_topics: reads_all_topics(context, &image),
    }
}

fn unrestricted(broker: &Broker, image: &MetadataImage, policy: &Policy<'_>) -> Vec<ClientKind> {
    let entrances = entrances(broker, image);
    let mut kinds = vec![ClientKind::Certificate, ClientKind::Sasl];
    if admits_anonymous(&broker.config, image, true) {
        kinds.push(ClientKind::Anonymous);
    }

    kinds.retain(|kind| {
        entrances.iter().any(|entrance| entrance.kind == *kind)
            && !policy.requires_acls_of(identity(*kind, ""))
    });
    kinds
}

fn listener_routes(broker: &Broker, image: &MetadataImage) -> Vec<RouteAccess> {
    let entrances = entrances(broker, image);
    let reach = |listener: &str| {
        let mut own = entrances.iter().filter(|entrance| entrance.listener == listener);
        own.find(|entrance| entrance.kind == ClientKind::Anonymous).map_or(Reach::Nowhere, |open| {
            Reach::of_port(open.is_loopback, |is_same_machine| {
                admits_anonymous(&broker.config, image, is_same_machine)
            })
        })
    };

    let listeners = broker.config.listeners.iter();
    let configured = listeners.map(|it| (it.name.as_str(), it.address.to_string()));
    let for_users = broker.tls_address.get().map(|address| (TLS_LISTENER, address.clone()));
    let route = |(name, address)| RouteAccess {
        address,
        route: format!("listener {name}"),
        reach: reach(name),
    };
    configured.chain(for_users).map(route).collect()
}

/// A topic that the caller may not read matches either an ACL, or none like the wildcard.
fn reads_all_topics(context: &RequestContext, image: &MetadataImage) -> bool {
    let acls = image.acls.all().filter(|(_, acl)| acl.resource_type == ResourceType::Topic);
    let mut names = acls.map(|(_, acl)| acl.resource_name.as_str()).chain([WILDCARD]);

    names.all(|name| {
        context.is_allowed(Operation::Read, ResourceType::Topic, name)
            && context.is_allowed(Operation::Describe, ResourceType::Topic, name)
    })
}
