//! An ACL and the types of its fields, numbered as in Kafka.
//!
//! Used by the rest of `authorizer/`, by the metadata records, and by the ACL APIs.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Matches every name or host.
pub const WILDCARD: &str = "*";
/// The cluster's name as a resource.
pub const CLUSTER_NAME: &str = "kafka-cluster";

macro_rules! numbered {
    ($(
        $(#[$meta:meta])*
        $name:ident { $($(#[$doc:meta])* $variant:ident = $number:literal,)* }
    )*) => {
        $(
            $(#[$meta])*
            #[derive(
                Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
            )]
            #[repr(i8)]
            pub enum $name {
                $($(#[$doc])* $variant = $number,)*
            }

            impl $name {
                /// The variant that Kafka numbers `number`.
                #[must_use]
                pub const fn from_number(number: i8) -> Option<Self> {
                    match number {
                        $($number => Some(Self::$variant),)*
                        _ => None,
                    }
                }
            }
        )*
    };
}

numbered! {
    /// An operation on a resource (`AclOperation`).
    Operation {
        /// Every operation.
        All = 2,
        /// Reading records, and committing offsets.
        Read = 3,
        /// Writing records.
        Write = 4,
        /// Creating topics.
        Create = 5,
        /// Deleting topics, records or groups.
        Delete = 6,
        /// Changing something other than settings, such as the number of partitions.
        Alter = 7,
        /// Seeing that a resource exists, and its state.
        Describe = 8,
        /// Requests between nodes.
        ClusterAction = 9,
        /// Reading settings.
        DescribeConfigs = 10,
        /// Changing settings.
        AlterConfigs = 11,
        /// Writing without duplicates.
        IdempotentWrite = 12,
        /// Creating delegation tokens for a user.
        CreateTokens = 13,
        /// Describing the delegation tokens of a user.
        DescribeTokens = 14,
        /// Transactions that an external system completes.
        TwoPhaseCommit = 15,
    }

    /// The type of a resource (`ResourceType`).
    ResourceType {
        /// A topic.
        Topic = 2,
        /// A group.
        Group = 3,
        /// The cluster itself.
        Cluster = 4,
        /// A transactional id.
        TransactionalId = 5,
        /// A delegation token.
        DelegationToken = 6,
        /// A user for whom other users create delegation tokens.
        User = 7,
    }

    /// How an ACL matches resource names (`PatternType`).
    PatternType {
        /// By exact name. The name `*` matches all.
        Literal = 3,
        /// By prefix.
        Prefixed = 4,
    }

    /// Whether an ACL allows or denies its operation (`AclPermissionType`).
    Permission {
        /// Denies the operation. This overrides every ACL that allows it.
        Deny = 2,
        /// Allows the operation.
        Allow = 3,
    }
}

/// Allows or denies an operation to a principal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Acl {
    /// The type of the resource.
    pub resource_type: ResourceType,
    /// How `resource_name` is matched.
    pub pattern_type: PatternType,
    /// The name or prefix of the resource.
    pub resource_name: String,
    /// The principal, as `User:NAME`. `User:*` matches all users.
    pub principal: String,
    /// The client's address. `*` matches all addresses.
    pub host: String,
    /// The operation.
    pub operation: Operation,
    /// Whether the operation is allowed or denied.
    pub permission: Permission,
}

impl Acl {
    /// Whether the ACL applies to `operation`. Permission to read or change a resource implies
    /// permission to describe it. A denial has no such implication.
    pub(super) fn is_about(&self, operation: Operation) -> bool {
        let implied: &[Operation] = match operation {
            Operation::Describe => {
                &[Operation::Read, Operation::Write, Operation::Delete, Operation::Alter]
            }
            Operation::DescribeConfigs => &[Operation::AlterConfigs],
            _ => &[],
        };
        self.names(operation)
            || (self.permission == Permission::Allow && implied.contains(&self.operation))
    }

    /// Whether the ACL's operation is `operation` or `All`.
    pub(super) fn names(&self, operation: Operation) -> bool {
        [operation, Operation::All].contains(&self.operation)
    }
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { permission, principal, host, operation, .. } = self;
        let Self { resource_type, resource_name, pattern_type, .. } = self;
        write!(f, "{permission:?} {principal} from {host}: {operation:?} on {resource_type:?} ")?;
        write!(f, "{resource_name} ({pattern_type:?})")
    }
}
