//! Evaluates the ACLs, and reports which ACL decided.
//!
//! Nothing is allocated, because a broker calls this for each topic of each request.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;

use super::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};
use super::index::{Acls, beginnings};

/// The prefix of user principals.
const USER_PREFIX: &str = "User:";
/// The resource name that Kafka tries first when it authorizes by resource type.
const SOME_NAME: &str = "hardcode";

/// The authorizer settings that apply in addition to the ACLs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthorizerRules {
    /// Names of users who may do everything.
    pub super_users: BTreeSet<String>,
    /// Whether everyone may do everything with a resource that has no ACL.
    pub allow_everyone_if_no_acl_found: bool,
}

/// The client to authorize.
#[derive(Clone, Copy, Debug)]
pub struct Client<'a> {
    /// The user's name.
    pub user: &'a str,
    /// The client's address; IPv4 must not be written as IPv6.
    pub host: IpAddr,
}

/// A decision and its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict<'a> {
    /// Allowed: the user is a super user.
    SuperUser,
    /// Allowed or denied, as this ACL says.
    ByAcl(&'a Acl),
    /// Denied: the resource has ACLs, but none allows this.
    NotAllowed,
    /// The resource has no ACL.
    NoAcl {
        /// Whether everyone is allowed in that case.
        allowed: bool,
    },
}

impl Verdict<'_> {
    /// Whether the operation is allowed.
    #[must_use]
    pub fn is_allowed(&self) -> bool {
        match self {
            Self::SuperUser => true,
            Self::ByAcl(acl) => acl.permission == Permission::Allow,
            Self::NotAllowed => false,
            Self::NoAcl { allowed } => *allowed,
        }
    }
}

/// Programs read these texts in the output of `gofka acl explain`.
impl fmt::Display for Verdict<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SuperUser => f.write_str("super.users"),
            Self::ByAcl(acl) => acl.fmt(f),
            Self::NotAllowed => f.write_str("no ACL allows it"),
            Self::NoAcl { allowed: true } => f.write_str("allow.everyone.if.no.acl.found"),
            Self::NoAcl { allowed: false } => f.write_str("no ACL is about it"),
        }
    }
}

impl Client<'_> {
    /// The ACLs that apply to this client. `acls` must be sorted and have the same resource name.
    fn own(self, acls: &[Arc<Acl>]) -> impl Iterator<Item = &Acl> {
        let all = of_user(acls, self.user).iter().chain(of_user(acls, WILDCARD));
        all.map(|acl| &**acl).filter(move |acl| self.is_at(&acl.host))
    }

    /// Whether an ACL's `host` matches this client. A value that is neither an address nor a
    /// network matches no client.
    fn is_at(&self, host: &str) -> bool {
        let is_own = |address: IpAddr| address.to_canonical() == self.host;
        host == WILDCARD
            || host.parse::<IpAddr>().is_ok_and(is_own)
            || network(host).is_some_and(|network| network.contains(&self.host))
    }
}

/// Parses an ACL's host as a network (KIP-1276). Rejects an IPv4 network in IPv6 notation, which
/// would match no client.
pub fn network(host: &str) -> Option<IpNet> {
    let is_canonical = |network: &IpNet| network.addr().to_canonical() == network.addr();
    host.contains('/').then(|| host.parse().ok())?.filter(is_canonical)
}

fn of_user<'a>(acls: &'a [Arc<Acl>], user: &str) -> &'a [Arc<Acl>] {
    // Compares each principal with `User:` + `user`, without allocating that string.
    let order = |acl: &Arc<Acl>| match acl.principal.strip_prefix(USER_PREFIX) {
        Some(name) => name.cmp(user),
        None => acl.principal.as_str().cmp(USER_PREFIX),
    };
    let begin = acls.partition_point(|acl| order(acl) == Ordering::Less);
    let rest = &acls[begin..];
    &rest[..rest.partition_point(|acl| order(acl) == Ordering::Equal)]
}

impl Acls {
    /// Whether `client` may perform `operation` on the resource `name`, and why.
    #[must_use]
    pub fn decide(
        &self,
        rules: &AuthorizerRules,
        client: Client<'_>,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Verdict<'_> {
        if rules.super_users.contains(client.user) {
            return Verdict::SuperUser;
        }
        let (mut is_named, mut allows) = (false, None);
        for acls in self.about(resource_type, name) {
            is_named = true;
            for acl in client.own(acls).filter(|acl| acl.is_about(operation)) {
                match acl.permission {
                    Permission::Deny => return Verdict::ByAcl(acl),
                    Permission::Allow => allows = Some(acl),
                }
            }
        }
        match allows {
            Some(acl) => Verdict::ByAcl(acl),
            None if is_named => Verdict::NotAllowed,
            None => Verdict::NoAcl { allowed: rules.allow_everyone_if_no_acl_found },
        }
    }

    /// Whether `client` may perform `operation` on any resource of this type, existing or not. As
    /// in Kafka, implied permissions do not count, and an allowing ACL is ignored if a denying ACL
    /// covers all of its resources.
    #[must_use]
    pub fn may_somewhere(
        &self,
        rules: &AuthorizerRules,
        client: Client<'_>,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        if self.decide(rules, client, operation, resource_type, SOME_NAME).is_allowed() {
            return true;
        }
        let says = |acls: &[Arc<Acl>], permission: Permission| {
            client.own(acls).any(|acl| acl.permission == permission && acl.names(operation))
        };
        let literal = self.names(resource_type, PatternType::Literal);
        let prefixed = self.names(resource_type, PatternType::Prefixed);
        if let Some(acls) = literal.and_then(|names| names.get(WILDCARD)) {
            if says(acls, Permission::Deny) {
                return false;
            }
            if says(acls, Permission::Allow) {
                return true;
            }
        }
        let is_denied = |name: &str| {
            let mut denials = prefixed.into_iter().flat_map(|names| beginnings(names, name));
            denials.any(|acls| says(acls, Permission::Deny))
        };
        let of_names = literal.into_iter().flatten();
        let mut of_names = of_names.filter(|(_, acls)| !says(acls, Permission::Deny));
        let mut of_beginnings = prefixed.into_iter().flatten();
        of_names.any(|(name, acls)| says(acls, Permission::Allow) && !is_denied(name))
            || of_beginnings.any(|(name, acls)| says(acls, Permission::Allow) && !is_denied(name))
    }
}
