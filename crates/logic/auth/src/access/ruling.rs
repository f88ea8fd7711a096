//! Which ACLs apply to a caller, and what they say about one operation.
//!
//! Requests and `gofka acl explain` both get their result from [`Policy::rule_on`].

use std::fmt;

use super::{ACLS_ONLY, Caller, Identity, Policy, administers};
use crate::authorizer::{
    AuthorizerRules, CLUSTER_NAME, Operation, Permission, ResourceType, Verdict,
};

/// The decision about an operation, and its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ruling<'a> {
    /// Allowed: the caller is a node or its owner.
    Trusted,
    /// Allowed: the caller needs no Allow ACL, and no Deny ACL applies.
    NotEnforced,
    /// Denied: an anonymous client may not administer a cluster that has users.
    NeedsUser,
    /// Denied: the node has not loaded its ACLs yet.
    Starting,
    /// The ACLs decide.
    ByAcls(Verdict<'a>),
}

/// The ACLs that apply to a caller.
pub(super) enum Scope<'a> {
    Trusted,
    NeedsUser,
    DenyAcls,
    AllAcls(&'a AuthorizerRules),
}

impl Ruling<'_> {
    /// Whether the operation is allowed.
    #[must_use]
    pub fn is_allowed(&self) -> bool {
        match self {
            Self::Trusted | Self::NotEnforced => true,
            Self::NeedsUser | Self::Starting => false,
            Self::ByAcls(verdict) => verdict.is_allowed(),
        }
    }
}

impl fmt::Display for Ruling<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Trusted => f.write_str("the node trusts its owner and other nodes"),
            Self::NotEnforced => f.write_str("this client needs no Allow ACL"),
            Self::NeedsUser => f.write_str("only users may administer the cluster"),
            Self::Starting => f.write_str("the node is starting"),
            Self::ByAcls(verdict) => verdict.fmt(f),
        }
    }
}

impl<'a> Policy<'a> {
    /// Decides whether `caller` may perform `operation` on the resource `name`.
    #[must_use]
    #[inline]
    pub fn rule_on(
        &self,
        caller: Caller<'_>,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> Ruling<'a> {
        let verdict = |rules| {
            let cluster = (self.cluster)()?;
            Some(cluster.acls.decide(rules, caller.client(), operation, resource, name))
        };

        match self.scope(caller.identity, administers(operation, resource)) {
            Scope::Trusted => Ruling::Trusted,
            Scope::NeedsUser => Ruling::NeedsUser,
            Scope::AllAcls(rules) => verdict(rules).map_or(Ruling::Starting, Ruling::ByAcls),
            Scope::DenyAcls if !self.may_have_acls => Ruling::NotEnforced,
            Scope::DenyAcls => match verdict(&ACLS_ONLY) {
                Some(denial @ Verdict::ByAcl(acl)) if acl.permission == Permission::Deny => {
                    Ruling::ByAcls(denial)
                }
                _ => Ruling::NotEnforced,
            },
        }
    }

    /// Decides [`super::Action::OperateByCluster`]. Kafka's authorizer then ignores the resource's
    /// own ACLs. Without it, a Deny ACL of the resource takes precedence.
    #[must_use]
    pub fn rule_by_cluster(
        &self,
        caller: Caller<'_>,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> Ruling<'a> {
        if self.authorizer.is_none()
            && let denial @ Ruling::ByAcls(Verdict::ByAcl(acl)) =
                self.rule_on(caller, operation, resource, name)
            && acl.permission == Permission::Deny
        {
            return denial;
        }

        self.rule_on(caller, operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Whether a client with `identity` needs an Allow ACL to read or write.
    #[must_use]
    pub fn requires_acls_of(&self, identity: Identity<'_>) -> bool {
        matches!(self.scope(identity, false), Scope::AllAcls(_))
    }

    #[inline]
    pub(super) fn scope(&self, identity: Identity<'_>, administers: bool) -> Scope<'a> {
        let is_enforced =
            || self.may_have_acls && (self.cluster)().is_some_and(|cluster| cluster.enforces_acls);

        match (identity, self.authorizer) {
            (Identity::Trusted | Identity::PlaintextNode, _) => Scope::Trusted,
            (_, Some(rules)) => Scope::AllAcls(rules),
            (Identity::Anonymous, None) if administers && self.has_users() => Scope::NeedsUser,
            _ if is_enforced() => Scope::AllAcls(&ACLS_ONLY),
            (Identity::Anonymous, None) => Scope::DenyAcls,
            // A client with a certificate keeps what it could do before the first user existed.
            (Identity::Certificate(_), None) if !administers => Scope::DenyAcls,
            _ if (self.cluster)().is_some_and(|cluster| !cluster.has_tls_listener) => {
                Scope::DenyAcls
            }
            _ => Scope::AllAcls(&ACLS_ONLY),
        }
    }
}
