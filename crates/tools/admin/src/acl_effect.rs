//! Finds the ACLs that do not restrict their principals.
//!
//! Used by `gofka acl add`, `apply` and `doctor`.

use std::collections::BTreeSet;

use gofka_auth::access::administers;
use gofka_auth::authorizer::{Acl, Permission, ResourceType, WILDCARD};
use gofka_auth::principal::Principal;
use gofka_client::blocking::Client;
use gofka_core::security::{AccessStatus, ClientKind};

use crate::users::scram;

const PRINCIPALS_SHOWN: usize = 3;

/// Warnings if some of `acls` do not restrict their principals on a node with `access`.
/// `new_users` are about to get a password.
pub fn warnings(
    client: &mut Client,
    access: &AccessStatus,
    acls: &[Acl],
    new_users: &[&str],
) -> Vec<String> {
    let has_denial = acls.iter().any(|acl| acl.permission == Permission::Deny);
    let about_denials = about_older_brokers(access).filter(|_| has_denial).map(str::to_owned);

    let about_allows = about_allows(client, access, acls, new_users);
    [about_allows, about_denials, about_super_users(access, acls)].into_iter().flatten().collect()
}

fn about_super_users(access: &AccessStatus, acls: &[Acl]) -> Option<String> {
    let denials = acls.iter().filter(|acl| acl.permission == Permission::Deny);
    let denied: BTreeSet<_> =
        denials.filter_map(|acl| acl.principal.strip_prefix("User:")).collect();

    let mut names: Vec<_> = access.super_users.iter().map(String::as_str).collect();
    // A Deny for everyone is not meant for the administrators, but it is for anonymous clients.
    let anonymous = Principal::anonymous();
    names.retain(|name| {
        denied.contains(name) || (*name == anonymous.name() && denied.contains(WILDCARD))
    });
    if names.is_empty() {
        return None;
    }

    Some(format!(
        "the Deny ACLs do not restrict {}, because super users may do everything. To apply them, \
         remove the name from super.users on all brokers",
        crate::list::first_of(&names, PRINCIPALS_SHOWN)
    ))
}

/// A warning if other brokers of the cluster ignore Deny ACLs that this one applies.
pub fn about_older_brokers(access: &AccessStatus) -> Option<&'static str> {
    (access.has_older_brokers && !access.unrestricted.is_empty()).then_some(
        "some brokers run 0.5.0 or an earlier release, and ignore Deny ACLs for clients that need \
         no Allow ACL; upgrade them",
    )
}

fn about_allows(
    client: &mut Client,
    access: &AccessStatus,
    acls: &[Acl],
    new_users: &[&str],
) -> Option<String> {
    let is_unrestricted = |kind| access.unrestricted.contains(&kind);
    let allows =
        acls.iter().filter(|acl| acl.permission == Permission::Allow && !may_administer(acl));
    let names: BTreeSet<_> = allows.filter_map(|acl| acl.principal.strip_prefix("User:")).collect();

    // A name with a password is probably not that of a certificate.
    let mut users: BTreeSet<String> = new_users.iter().map(|&name| name.to_owned()).collect();
    if is_unrestricted(ClientKind::Certificate) {
        let stored = scram::described(client, None).unwrap_or_default();
        users.extend(stored.iter().map(|user| user.user.to_string()));
    }

    let mut names: Vec<_> = names.into_iter().collect();
    names.retain(|name| {
        if *name == Principal::anonymous().name() {
            return is_unrestricted(ClientKind::Anonymous);
        }
        is_unrestricted(ClientKind::Sasl)
            || (is_unrestricted(ClientKind::Certificate) && !users.contains(*name))
            || (is_unrestricted(ClientKind::Anonymous) && *name == WILDCARD)
    });
    if names.is_empty() {
        return None;
    }

    let advice = if is_unrestricted(ClientKind::Sasl) {
        "set authorizer.class.name on all brokers"
    } else {
        "run gofka acl enforce"
    };
    Some(format!(
        "the Allow ACLs of {} restrict nothing: such a client can read, write and delete every \
         topic that no Deny ACL names. To require an Allow ACL of every client, {advice}",
        crate::list::first_of(&names, PRINCIPALS_SHOWN)
    ))
}

/// Every client needs an ACL for administration, so such an ACL has an effect.
fn may_administer(acl: &Acl) -> bool {
    acl.resource_type == ResourceType::Cluster || administers(acl.operation, acl.resource_type)
}
