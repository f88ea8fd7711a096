//! Writes one audit log line for each change that a client makes to topics, settings, users, ACLs,
//! quotas and features: what changed, and who requested it.
//!
//! Called after the change by the handlers, because only they know the client.

use std::fmt::Write;
use std::net::SocketAddr;

use gofka_auth::authorizer::Acl;
use gofka_auth::sasl::DelegationToken;
use gofka_core::config::is_sensitive;
use gofka_core::ids::{TopicId, TopicName};
use gofka_core::secrets::holds_secret;
use gofka_core::security::SecurityRequest;
use gofka_core::tagged_fields::DamagedReplica;
use gofka_core::time::TimestampMs;
use gofka_node::audit::{self, TARGET};
use gofka_node::log;
use gofka_raft::{
    AlterOp, ConfigAlteration, CreatedTopic, FeatureUpdate, QuotaAlteration, ResourceKind,
};
use gofka_requests::RequestContext;

/// The most characters that one line uses to describe changes: a value may be 32 KiB.
const CHANGES_SHOWN_MAX: usize = 1_000;

/// The client's principal, address and client id.
fn who(context: &RequestContext) -> (String, SocketAddr, &str) {
    (audit::who(context.principal()), context.peer(), context.client_shown())
}

/// A topic was created; `why` says whether that was requested explicitly.
pub(crate) fn created(context: &RequestContext, topic: &CreatedTopic, why: &str) {
    let (principal, peer, client) = who(context);
    log::info!(
        target: TARGET,
        topic = %topic.name,
        id = %topic.id,
        partitions = topic.partitions,
        replication_factor = topic.replication_factor,
        principal,
        %peer,
        client,
        "topic created {why}"
    );
}

/// Certificates, tokens or listeners have changed, or a token was disclosed.
pub(crate) fn security_changed(context: &RequestContext, request: &SecurityRequest) {
    let (principal, peer, client) = who(context);
    if let SecurityRequest::MetricsToken(user) = request {
        log::info!(target: TARGET, user, principal, %peer, client, "token for metrics shown");
    } else {
        log::info!(target: TARGET, ?request, principal, %peer, client, "security changed");
    }
}

/// Balancing or decommissioning was started, paused, resumed or cancelled.
pub(crate) fn balancing_changed(context: &RequestContext, request: gofka_balance::Request) {
    let (principal, peer, client) = who(context);
    log::info!(target: TARGET, ?request, principal, %peer, client, "balancing changed");
}

/// An operator gives up the damaged records of a replica.
pub(crate) fn loss_accepted(context: &RequestContext, replica: &DamagedReplica) {
    let (principal, peer, client) = who(context);
    log::info!(target: TARGET, principal, %peer, client, "loss accepted: {replica}");
}

/// The broker writes to the object store on a client's request; `what` says why.
pub(crate) fn object_store_used(context: &RequestContext, what: &str) {
    let (principal, peer, client) = who(context);
    log::info!(target: TARGET, principal, %peer, client, "object store {what}");
}

/// A mirror was changed, or a source was probed.
pub(crate) fn mirror_used(context: &RequestContext, mirror: &str, what: &str) {
    let (principal, peer, client) = who(context);
    let what: String = what.chars().take(CHANGES_SHOWN_MAX).collect();
    log::info!(target: TARGET, mirror, principal, %peer, client, "mirror {what}");
}

/// A topic was deleted.
pub(crate) fn deleted(context: &RequestContext, topic: &TopicName, id: TopicId) {
    let (principal, peer, client) = who(context);
    log::info!(target: TARGET, %topic, %id, principal, %peer, client, "topic deleted");
}

/// A topic has `count` partitions from now on.
pub(crate) fn grown(context: &RequestContext, topic: &str, count: i32) {
    let (principal, peer, client) = who(context);
    log::info!(
        target: TARGET,
        topic,
        partitions = count,
        principal,
        %peer,
        client,
        "partitions added"
    );
}

/// Settings have changed; `changes` is their description from [`changes`].
pub(crate) fn altered(context: &RequestContext, changes: &str) {
    let (principal, peer, client) = who(context);
    log::info!(target: TARGET, principal, %peer, client, "settings changed: {changes}");
}

/// A user's password was set or deleted.
pub(crate) fn password_changed(context: &RequestContext, user: &str) {
    let (principal, peer, client) = who(context);
    log::info!(target: TARGET, user, principal, %peer, client, "a password was changed");
}

/// A delegation token is valid until `expiry`; `what` says what happened to it.
pub(crate) fn token_changed(
    context: &RequestContext,
    token: &DelegationToken,
    expiry: TimestampMs,
    what: &str,
) {
    let (principal, peer, client) = who(context);
    let (id, owner) = (&token.id, audit::shown(&token.owner));
    log::info!(
        target: TARGET, id, owner, %expiry, principal, %peer, client, "a delegation token {what}"
    );
}

/// An ACL was added.
pub(crate) fn acl_added(context: &RequestContext, acl: &Acl) {
    let (principal, peer, client) = who(context);
    let acl = shortened(acl.to_string());
    log::info!(target: TARGET, principal, %peer, client, "ACL added: {acl}");
}

/// An ACL was removed.
pub(crate) fn acl_removed(context: &RequestContext, acl: &Acl) {
    let (principal, peer, client) = who(context);
    let acl = shortened(acl.to_string());
    log::info!(target: TARGET, principal, %peer, client, "ACL removed: {acl}");
}

/// A feature has this level from now on.
pub(crate) fn feature_set(context: &RequestContext, update: &FeatureUpdate) {
    let (principal, peer, client) = who(context);
    let FeatureUpdate { name, level, .. } = update;
    log::info!(target: TARGET, principal, %peer, client, "feature set: {name}={level}");
}

/// Quotas of an entity have changed.
pub(crate) fn quotas_changed(context: &RequestContext, alteration: &QuotaAlteration) {
    let (principal, peer, client) = who(context);
    let changes = quotas(alteration);
    log::info!(target: TARGET, principal, %peer, client, "quotas changed: {changes}");
}

fn quotas(alteration: &QuotaAlteration) -> String {
    let entity = alteration.entity.iter().map(|(kind, name)| {
        name.as_ref().map_or_else(|| format!("default {kind}"), |name| format!("{kind} {name}"))
    });
    let values = alteration.values.iter().map(|(key, value)| {
        value.map_or_else(|| format!("{key} removed"), |value| format!("{key}={value}"))
    });
    let (entity, values): (Vec<_>, Vec<_>) = (entity.collect(), values.collect());
    shortened(format!("{}: {}", entity.join(", "), values.join(", ")))
}

fn shortened(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(CHANGES_SHOWN_MAX) {
        text.truncate(end);
        text.push_str("...");
    }
    text
}

/// Describes `alteration`, without sensitive values.
pub(crate) fn changes(alteration: &ConfigAlteration) -> String {
    let resource = alteration.resource();
    let kind = match resource.kind {
        ResourceKind::Topic => "topic",
        ResourceKind::Broker if resource.name.is_empty() => "all brokers",
        ResourceKind::Broker => "broker",
        ResourceKind::BrokerLogger => "loggers of broker",
        ResourceKind::ClientMetrics => "client metrics",
        ResourceKind::Group => "group",
    };
    let mut text = format!("{kind} {}", resource.name).trim_end().to_owned();
    let mut separator = ": ";
    let mut tell = |name: &str, sign: &str, value: Option<&str>| {
        let hidden =
            value.is_some_and(|it| is_sensitive(resource.kind as i8, name) || holds_secret(it));
        let value = if hidden { "[hidden]" } else { value.unwrap_or_default() };
        write!(text, "{separator}{name}{sign}{value}").expect("a string takes all");
        separator = ", ";
    };
    match alteration {
        ConfigAlteration::Incremental { changes, .. } => {
            for (name, op, value) in changes {
                let value = value.as_deref();
                match op {
                    AlterOp::Set => tell(name, "=", value),
                    AlterOp::Append => tell(name, "+=", value),
                    AlterOp::Subtract => tell(name, "-=", value),
                    AlterOp::Delete => tell(name, " to its default", None),
                }
            }
        }
        ConfigAlteration::Replace { configs, .. } => {
            for (name, value) in configs {
                tell(name, "=", value.as_deref());
            }
            tell("all others", " to their defaults", None);
        }
    }
    shortened(text)
}

#[cfg(test)]
mod tests {
    use gofka_raft::ConfigResource;

    use super::*;

    #[test]
    fn changes_are_told_and_secrets_are_not() {
        let incremental = |kind, name: &str, changes: &[(&str, AlterOp, Option<&str>)]| {
            let changes = changes
                .iter()
                .map(|(name, op, value)| ((*name).to_owned(), *op, value.map(str::to_owned)));
            changes_of(kind, name, changes.collect())
        };
        let cases = [
            (
                incremental(
                    ResourceKind::Topic,
                    "t",
                    &[
                        ("retention.ms", AlterOp::Set, Some("5")),
                        ("cleanup.policy", AlterOp::Append, Some("compact")),
                        ("segment.ms", AlterOp::Delete, None),
                    ],
                ),
                "topic t: retention.ms=5, cleanup.policy+=compact, segment.ms to its default",
            ),
            (
                incremental(
                    ResourceKind::Broker,
                    "",
                    &[
                        ("ssl.key.password", AlterOp::Set, Some("s3cret")),
                        ("of.a.plugin", AlterOp::Set, Some("s3cret")),
                    ],
                ),
                "all brokers: ssl.key.password=[hidden], of.a.plugin=[hidden]",
            ),
            (
                incremental(
                    ResourceKind::BrokerLogger,
                    "0",
                    &[("root", AlterOp::Set, Some("DEBUG"))],
                ),
                "loggers of broker 0: root=DEBUG",
            ),
        ];
        for (found, expected) in cases {
            assert_eq!(found, expected);
        }
    }

    #[test]
    fn what_is_not_named_goes_back_to_its_default() {
        let found = changes(&ConfigAlteration::Replace {
            resource: ConfigResource::group("g"),
            configs: vec![("consumer.session.timeout.ms".to_owned(), Some("45000".to_owned()))],
        });
        let expected = "group g: consumer.session.timeout.ms=45000, all others to their defaults";
        assert_eq!(found, expected);
    }

    #[test]
    fn quotas_are_told_with_whom_they_hold_for() {
        let found = quotas(&QuotaAlteration {
            entity: vec![
                ("user".to_owned(), Some("ann".to_owned())),
                ("client-id".to_owned(), None),
            ],
            values: vec![
                ("producer_byte_rate".to_owned(), Some(1024.0)),
                ("request_percentage".to_owned(), None),
            ],
        });
        let expected =
            "user ann, default client-id: producer_byte_rate=1024, request_percentage removed";
        assert_eq!(found, expected);
    }

    #[test]
    fn a_long_value_does_not_make_a_long_line() {
        let long = "é".repeat(30_000);
        let change = ("retention.ms".to_owned(), AlterOp::Set, Some(long));
        let found = changes_of(ResourceKind::Topic, "t", vec![change]);
        assert_eq!(found.chars().count(), CHANGES_SHOWN_MAX + 3);
    }

    fn changes_of(
        kind: ResourceKind,
        name: &str,
        changes: Vec<(String, AlterOp, Option<String>)>,
    ) -> String {
        let resource = ConfigResource { kind, name: name.to_owned() };
        super::changes(&ConfigAlteration::Incremental { resource, changes })
    }
}
