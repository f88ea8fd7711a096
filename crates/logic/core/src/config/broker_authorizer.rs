//! Broker settings for authorization. Kafka's broker knows `authorizer.class.name`; the others are
//! those of its `StandardAuthorizer`.

use super::key::{ConfigKey, Kind};

/// The authorizer.
pub(super) const AUTHORIZER: &[ConfigKey] = &[
    ConfigKey::new(
        "allow.everyone.if.no.acl.found",
        Kind::Bool,
        Some("false"),
        "Whether the authorizer allows every user every operation on a resource that no ACL \
         matches.",
    ),
    ConfigKey::new(
        "authorizer.class.name",
        Kind::Text,
        Some(""),
        "Set this to `org.apache.kafka.metadata.authorizer.StandardAuthorizer` to enforce ACLs. \
         Without it, `gofka user add` and `gofka acl enforce` decide who needs ACLs. Set it on all \
         brokers.",
    ),
    ConfigKey::new(
        "super.users",
        Kind::Text,
        None,
        "The users that are allowed every operation, regardless of ACLs, as `User:NAME` entries \
         separated by semicolons.",
    ),
];
