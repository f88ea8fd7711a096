//! Gives `gofka_auth::access::decide` the settings and the metadata of this node.

use std::net::Ipv4Addr;

use gofka_auth::access::{Action, Caller, ClusterPolicy, Identity, Policy, decide};
use gofka_config::{Role, ServerConfig};
use gofka_raft::MetadataImage;

/// The policy of a node with these settings. `cluster` is called only where the metadata matters.
#[inline]
pub fn of_node<'a>(
    config: &'a ServerConfig,
    cluster: &'a dyn Fn() -> Option<ClusterPolicy<'a>>,
) -> Policy<'a> {
    Policy {
        authorizer: config.authorizer.as_ref(),
        has_sasl_listener: !config.logins.is_empty(),
        is_dedicated_controller: config.role == Role::Controller,
        may_have_users: true,
        may_have_acls: true,
        cluster,
    }
}

/// The part of `image` that decides access.
pub fn of_cluster(image: &MetadataImage) -> ClusterPolicy<'_> {
    ClusterPolicy {
        acls: &image.acls,
        has_scram_users: image.has_users(),
        has_tls_listener: image.trust.policy.has_tls_listener,
        enforces_acls: image.trust.policy.enforces_acls,
        plain: image.trust.policy.plain,
    }
}

/// Whether an anonymous client may connect, from this machine or from another one.
pub fn admits_anonymous(
    config: &ServerConfig,
    image: &MetadataImage,
    is_same_machine: bool,
) -> bool {
    let host = Ipv4Addr::UNSPECIFIED.into();
    let caller = Caller { identity: Identity::Anonymous, host, is_same_machine };
    decide(caller, Action::Connect, &of_node(config, &|| Some(of_cluster(image))))
}
