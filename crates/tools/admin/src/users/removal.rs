//! `gofka user remove`: deletes a user without granting anything to anybody.
//!
//! A certificate or a token may carry the same name, so the user's Deny ACLs stay.

use gofka_auth::authorizer::{Acl, AclFilter, Operation, Permission, WILDCARD};
use gofka_client::blocking::Client;
use gofka_core::error::ErrorCode;

use super::{about, scram, unknown_user};
use crate::{Result, acls, delegation_tokens, quotas};

/// Deletes everything stored for a user name. Other tools may have deleted only part of it.
/// Returns a note for the administrator if Deny ACLs remain.
pub fn remove(client: &mut Client, name: &str) -> Result<Option<String>> {
    let own = match acls::find(client, &about(name)) {
        // Without an authorizer, Apache Kafka has no ACLs.
        Err(error) if error.is(ErrorCode::SecurityDisabled) => Vec::new(),
        found => found?,
    };
    let guards = guards(client, &own)?;
    acls::create(client, &guards)?;
    // Delete the Allow ACLs first, so that a later user with this name cannot inherit them.
    let allowing = AclFilter { permission: Some(Permission::Allow), ..about(name) };
    let rights = acls::delete(client, &allowing)?;
    let had_quotas = quotas::delete(client, name);
    // Last, because it may close this connection. Done even if quotas remain, to lock the user out.
    let mechanisms = scram::mechanisms_of(client, name)?;
    scram::delete(client, name, &mechanisms)?;
    let had_tokens = mechanisms.is_empty() && delegation_tokens::end(client, name)?;
    let had_quotas = had_quotas?;
    if rights.is_empty() && mechanisms.is_empty() && !had_quotas && !had_tokens {
        return Err(unknown_user(name).into());
    }
    if !guards.is_empty() {
        return Ok(Some(format!(
            "{name} had the only ACLs on some resources. Without any ACL, \
             allow.everyone.if.no.acl.found could open those resources to all users, so they \
             now have a Deny ACL for {name}"
        )));
    }
    Ok(own.iter().any(|acl| acl.permission == Permission::Deny).then(|| {
        format!(
            "the Deny ACLs of {name} were kept, because a certificate or a token may \
             authenticate as the same name. Run gofka acl list --principal {name} to see them"
        )
    }))
}

/// A Deny ACL for each resource that would be open to everybody without the user's `own` ACLs.
fn guards(client: &mut Client, own: &[Acl]) -> Result<Vec<Acl>> {
    let Some(first) = own.first() else { return Ok(Vec::new()) };
    if !acls::allows_everyone(client)? {
        return Ok(Vec::new());
    }
    let mut staying = acls::find(client, &AclFilter::default())?;
    staying.retain(|acl| acl.principal != first.principal || acl.permission == Permission::Deny);
    let resource = |acl: &Acl| (acl.resource_type, acl.pattern_type, acl.resource_name.clone());
    let staying: std::collections::BTreeSet<_> = staying.iter().map(resource).collect();
    let deny = |acl: &Acl| Acl {
        host: WILDCARD.to_owned(),
        operation: Operation::All,
        permission: Permission::Deny,
        ..acl.clone()
    };
    let mut guards: Vec<Acl> =
        own.iter().filter(|acl| !staying.contains(&resource(acl))).map(deny).collect();
    guards.sort();
    guards.dedup();
    Ok(guards)
}
