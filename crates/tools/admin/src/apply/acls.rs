//! Plans and makes the changes to ACLs. A principal in the file gets exactly the listed ACLs.
//!
//! A new ACL can take a permission away too: a Deny, and the first ACL of a resource that
//! `allow.everyone.if.no.acl.found` has left open.

use std::collections::{BTreeMap, HashMap, HashSet};

use gofka_auth::authorizer::{
    Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType, WILDCARD,
};
use gofka_auth::principal::Principal;
use gofka_client::blocking::Client;
use gofka_core::error::ErrorCode;
use gofka_core::security::{ClientKind, SecurityRequest};
use kafka_protocol::messages::ListTransactionsRequest;

use super::context::{Context, Options};
use super::difference::{Action, Difference, Entry, Obstacle};
use super::file::ClusterFile;
use super::{Line, at_line};
use crate::{Result, acls, security};

/// The ACLs in one request.
const BATCH: usize = 1_000;
const EVERYONE: &str = "User:*";
const LOCKS_OUT: &str = "this command's own user would stop being an administrator";

#[derive(Default)]
pub(super) struct AclChanges {
    /// Gofka has no ACLs until it is prepared for users.
    pub(super) needs_preparation: bool,
    new: Vec<Acl>,
    surplus: Vec<Acl>,
}

impl AclChanges {
    pub(super) fn plan(
        client: &mut Client,
        file: &ClusterFile,
        context: &Context,
        differences: &mut Vec<Difference>,
    ) -> Result<Self> {
        let Options { allowed, prunes, .. } = context.options;
        let caller = context.caller.as_deref();

        let mut changes = Self::default();
        let Wanted { principals, acls: wanted } = Wanted::new(client, file)?;
        if principals.is_empty() && !prunes {
            return Ok(changes);
        }
        let first_line = principals.values().min().copied().unwrap_or_default();

        // A new cluster has no clients to lock out. Topics are read first, because a node that
        // applies the same file creates them after the ACLs.
        let allows_everyone = acls::allows_everyone(client)?;
        let is_open = allows_everyone && !client.topics(None)?.is_empty();
        let current = match acls::find(client, &AclFilter::default()) {
            Err(error) if error.is(ErrorCode::SecurityDisabled) => {
                let Some(line) = wanted.values().min() else { return Ok(changes) };
                check_preparation(client, file).map_err(|error| at_line(*line, error))?;
                changes.needs_preparation = true;
                Vec::new()
            }
            found => found.map_err(|error| at_line(first_line, error))?,
        };
        let existing: HashSet<&Acl> = current.iter().collect();
        let missing = wanted.iter().filter(|(acl, _)| !existing.contains(acl));
        let mut held: Vec<&Acl> = missing.clone().map(|(acl, _)| acl).collect();
        let locks_out = |acl: &Acl| denies_administration(acl, caller);
        held.retain(|acl| {
            let takes_access = restricts(acl, &current, is_open) || cuts_off(acl, context);
            locks_out(acl) || (takes_access && !allowed.permission_loss)
        });
        for (acl, line) in missing {
            // An Allow without its Deny would grant more than the file does.
            let is_held = held.iter().any(|other| *other == acl || overrides(other, acl));
            let mut creation = difference(Action::Create, acl, *line, is_held);
            if held.iter().any(|other| locks_out(other) && (*other == acl || overrides(other, acl)))
            {
                creation =
                    creation.manually(format!("{LOCKS_OUT}; if you want that, use gofka acl add"));
            }
            differences.push(creation);
            if !is_held {
                changes.new.push(acl.clone());
            }
        }
        let (surplus, mut kept): (Vec<&Acl>, Vec<&Acl>) = current.iter().partition(|acl| {
            (prunes || principals.contains_key(&acl.principal)) && !wanted.contains_key(acl)
        });
        kept.extend(&changes.new);
        let harmful = harmful_removals(&surplus, &kept, allows_everyone, caller);
        for acl in surplus {
            let line = principals.get(&acl.principal).copied().unwrap_or_default();
            let mut removal = difference(Action::Remove, acl, line, !allowed.permission_loss);
            if let Some(why) = harmful.get(acl) {
                removal =
                    removal.manually(format!("{why}; if you want that, use gofka acl remove"));
            } else if allowed.permission_loss {
                changes.surplus.push(acl.clone());
            }
            differences.push(removal);
        }
        // An interrupted run must not leave an Allow without its Deny.
        changes.new.sort_by_key(|acl| acl.permission == Permission::Allow);
        // At Apache Kafka, a caller with a certificate has no name here, and may
        // be removing its own permission.
        changes.surplus.sort_by_key(|acl| (acl.permission == Permission::Deny, administers(acl)));
        Ok(changes)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.new.is_empty() && self.surplus.is_empty()
    }

    pub(super) fn create(&self, client: &mut Client) -> Result<()> {
        self.new.chunks(BATCH).try_for_each(|batch| acls::create(client, batch))
    }

    pub(super) fn remove(&self, client: &mut Client) -> Result<()> {
        for acl in &self.surplus {
            let filter = AclFilter {
                resource_type: Some(acl.resource_type),
                resource_name: Some(acl.resource_name.clone()),
                pattern: PatternFilter::Is(acl.pattern_type),
                principal: Some(acl.principal.clone()),
                host: Some(acl.host.clone()),
                operation: Some(acl.operation),
                permission: Some(acl.permission),
            };
            acls::delete(client, &filter)?;
        }
        Ok(())
    }
}

/// The principals and ACLs of a file, each with its line.
#[derive(Default)]
struct Wanted {
    principals: HashMap<String, Line>,
    acls: BTreeMap<Acl, Line>,
}

impl Wanted {
    fn new(client: &mut Client, file: &ClusterFile) -> Result<Self> {
        // Since Kafka 3.0, Write permission also allows idempotent writes (KIP-679).
        let is_old = !client.any().supports::<ListTransactionsRequest>(0);
        let mut wanted = Self::default();
        for user in &file.users {
            let principal = Principal::user(user.name.clone()).to_string();
            wanted.add(principal, user.permissions.acls(&user.name, is_old)?, user.line);
        }
        for entry in &file.acls {
            wanted.add(entry.principal.clone(), entry.acls.clone(), entry.line);
        }
        Ok(wanted)
    }

    fn add(&mut self, principal: String, acls: Vec<Acl>, line: Line) {
        self.principals.entry(principal).or_insert(line);
        self.acls.extend(acls.into_iter().map(|acl| (acl, line)));
    }
}

/// Fails unless the users of `file` will turn ACLs on.
fn check_preparation(client: &mut Client, file: &ClusterFile) -> Result<()> {
    let status = security::try_request(client.any(), &SecurityRequest::Describe)?;
    let advice = match status {
        Some(status) if !status.has_own_sasl_listener && !file.users.is_empty() => return Ok(()),
        Some(status) if !status.has_own_sasl_listener => ", or add a user to the file",
        _ => "",
    };
    let why = "ACLs are turned off in this cluster; set authorizer.class.name on the brokers";
    Err(format!("{why}{advice}").into())
}

fn difference(action: Action, acl: &Acl, line: Line, is_held: bool) -> Difference {
    let Acl { permission, operation, resource_type, resource_name, host, .. } = acl;
    let star = if acl.pattern_type == PatternType::Prefixed { WILDCARD } else { "" };
    let from = if host == WILDCARD { String::new() } else { format!(" from {host}") };
    let detail =
        format!("{permission:?} {operation:?} on {resource_type:?} {resource_name}{star}{from}");
    let entry = Entry { kind: "acl", name: &acl.principal, line };
    entry.differs(action, detail).unless(is_held.then_some(Obstacle::PermissionLoss))
}

/// The ACLs of `surplus` whose removal would do more than take their permission away, and why.
fn harmful_removals<'a>(
    surplus: &[&'a Acl],
    kept: &[&Acl],
    allows_everyone: bool,
    caller: Option<&str>,
) -> HashMap<&'a Acl, &'static str> {
    let is_own = |acl: &Acl| applies_to(acl, caller);
    let may_administer = |acls: &[&Acl]| acls.iter().any(|acl| is_own(acl) && administers(acl));
    let locks_out = may_administer(surplus) && !may_administer(kept);
    let mut harmful = HashMap::new();
    for &acl in surplus {
        if locks_out && is_own(acl) {
            harmful.insert(acl, LOCKS_OUT);
        } else if allows_everyone && !kept.iter().any(|other| covers(other, acl)) {
            harmful.insert(acl, "allow.everyone.if.no.acl.found would open the resource to all");
        }
    }
    for &deny in surplus.iter().filter(|acl| acl.permission == Permission::Deny) {
        if harmful.keys().any(|allow| overrides(deny, allow)) {
            harmful.insert(deny, "an Allow that stays would grant more");
        }
    }
    harmful
}

fn applies_to(acl: &Acl, caller: Option<&str>) -> bool {
    caller.is_some_and(|caller| [caller, EVERYONE].contains(&acl.principal.as_str()))
}

/// Whether `acl` would keep `caller` from seeing or changing the ACLs.
fn denies_administration(acl: &Acl, caller: Option<&str>) -> bool {
    acl.resource_type == ResourceType::Cluster
        && acl.permission == Permission::Deny
        && [Operation::All, Operation::Alter, Operation::Describe].contains(&acl.operation)
        && applies_to(acl, caller)
}

/// Whether `acl` is a Deny that may apply to a client that has access without any ACL.
fn cuts_off(acl: &Acl, context: &Context) -> bool {
    let is_anonymous = acl.principal == Principal::anonymous().to_string();
    let may_match = |kind: &ClientKind| {
        acl.principal == EVERYONE || is_anonymous == (*kind == ClientKind::Anonymous)
    };

    acl.permission == Permission::Deny
        && !context.is_new_cluster
        && context.unrestricted.iter().any(may_match)
}

/// Whether `acl` lets its principal change ACLs.
fn administers(acl: &Acl) -> bool {
    acl.resource_type == ResourceType::Cluster
        && acl.permission == Permission::Allow
        && [Operation::All, Operation::Alter].contains(&acl.operation)
}

/// Whether adding `new` may take a permission from somebody.
fn restricts(new: &Acl, current: &[Acl], is_open: bool) -> bool {
    (is_open && !current.iter().any(|acl| covers(acl, new)))
        || current.iter().any(|acl| overrides(new, acl))
}

/// Whether `deny` forbids something that `allow` may grant.
fn overrides(deny: &Acl, allow: &Acl) -> bool {
    // Other operations imply the permission to describe.
    let broad = [Operation::All, Operation::Describe, Operation::DescribeConfigs];
    deny.permission == Permission::Deny
        && allow.permission == Permission::Allow
        && (deny.principal == EVERYONE || [&deny.principal, EVERYONE].contains(&&*allow.principal))
        && (broad.contains(&deny.operation)
            || [deny.operation, Operation::All].contains(&allow.operation))
        && (covers(deny, allow) || covers(allow, deny))
}

/// Whether `wide` applies to all resources of `narrow`.
fn covers(wide: &Acl, narrow: &Acl) -> bool {
    wide.resource_type == narrow.resource_type
        && match wide.pattern_type {
            PatternType::Prefixed => narrow.resource_name.starts_with(&wide.resource_name),
            PatternType::Literal if wide.resource_name == WILDCARD => true,
            PatternType::Literal => {
                narrow.pattern_type == PatternType::Literal
                    && narrow.resource_name == wide.resource_name
            }
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acl(fields: &str) -> Acl {
        let file = ClusterFile::parse(&format!("acls: [{{principal: {fields}}}]"), "".as_ref());
        file.unwrap().acls[0].acls[0].clone()
    }

    #[test]
    fn a_new_acl_restricts_if_it_overrides_a_grant_or_closes_an_open_resource() {
        let current = [acl("ann, allow: read, topic: shop.*")];
        for (new, if_closed, if_open) in [
            ("ann, deny: read, topic: shop.a", true, true),
            ("ann, deny: describe, topic: s*", true, true),
            ("'*', deny: all, topic: '*'", true, true),
            ("ann, deny: write, topic: shop.a", false, false),
            ("bob, deny: read, topic: shop.a", false, false),
            ("ann, deny: read, group: shop.a", false, true),
            ("bob, allow: read, topic: shop.a", false, false),
            ("bob, allow: read, topic: s*", false, true),
        ] {
            let found = [false, true].map(|is_open| restricts(&acl(new), &current, is_open));
            assert_eq!(found, [if_closed, if_open], "{new}");
        }
    }
}
