//! Decides which of the source's changes of ACLs apply here.
//!
//! Operators lock a moved topic's clients out of the source, and that must not lock them out of
//! this cluster. So from the start of a cut-over, the ACLs that those clients need stay unchanged.

use std::collections::BTreeSet;
use std::ops::Bound;

use gofka_auth::authorizer::{Acl, Operation, PatternType, Permission, ResourceType};

use crate::State;
use crate::local_state::View;

const ALL_USERS: &str = "User:*";

#[derive(Debug, Default)]
pub struct Plan {
    pub create: Vec<Acl>,
    pub remove: BTreeSet<Acl>,
    /// Those that the source has added, and that are left out for the sake of a moved topic.
    pub skipped: Vec<Acl>,
    /// Those that the source has removed, and that stay for the sake of a moved topic.
    pub kept: Vec<Acl>,
    /// Those that the source has, and that were removed here. They do not come back.
    pub removed_here: Vec<Acl>,
}

/// Those of `topics` to which `acl` applies.
pub(crate) fn covered<'a>(
    acl: &'a Acl,
    topics: &'a BTreeSet<String>,
) -> impl Iterator<Item = &'a String> {
    named(acl, topics).take_while(|_| acl.resource_type == ResourceType::Topic)
}

/// Those of `names` that the resource name of `acl` matches.
pub(crate) fn named<'a>(
    acl: &'a Acl,
    names: &'a BTreeSet<String>,
) -> impl Iterator<Item = &'a String> {
    let is_wildcard = is_wildcard(acl);
    let name = if is_wildcard { "" } else { acl.resource_name.as_str() };
    let is_prefix = is_wildcard || acl.pattern_type == PatternType::Prefixed;
    names
        .range::<str, _>((Bound::Included(name), Bound::Unbounded))
        .take_while(move |other| if is_prefix { other.starts_with(name) } else { *other == name })
}

pub fn has_numeric_principal(acl: &Acl) -> bool {
    acl.principal.strip_prefix("User:").is_some_and(|name| name.parse::<u64>().is_ok())
}

pub(crate) fn is_wildcard(acl: &Acl) -> bool {
    acl.pattern_type == PatternType::Literal && acl.resource_name == "*"
}

/// The topics whose cut-over has begun, and the principals that may use them.
struct Moved<'a> {
    topics: BTreeSet<String>,
    principals: BTreeSet<&'a str>,
}

impl<'a> Moved<'a> {
    fn new(view: &View, here: &'a BTreeSet<Acl>) -> Self {
        let mut topics = view.mirror.interrupted.clone();
        topics.extend(view.names(|state| state.is_final() || matches!(state, State::Draining(_))));
        let mut principals = BTreeSet::new();
        for acl in here {
            if acl.permission == Permission::Allow && covered(acl, &topics).next().is_some() {
                principals.insert(acl.principal.as_str());
            }
        }
        Self { topics, principals }
    }

    /// An ACL does not say which topics a group or a transactional ID is used with.
    fn depends_on(&self, acl: &Acl) -> bool {
        if acl.resource_type == ResourceType::Topic {
            return covered(acl, &self.topics).next().is_some();
        }
        let is_for_clients = match acl.resource_type {
            ResourceType::Group | ResourceType::TransactionalId => true,
            _ => acl.operation == Operation::IdempotentWrite,
        };
        let is_of_client = self.principals.contains(acl.principal.as_str())
            || self.principals.contains(ALL_USERS)
            || acl.principal == ALL_USERS && !self.principals.is_empty();
        is_for_clients && is_of_client
    }
}

/// Compares the `source`'s ACLs with those that the mirror has seen, and with those `here`.
pub fn plan(view: &View, source: &BTreeSet<Acl>, here: &BTreeSet<Acl>) -> Plan {
    let mirror = &view.mirror;
    let moved = Moved::new(view, here);
    let mut plan = Plan::default();
    for acl in source.difference(here) {
        let is_only_for_moved_topic = acl.resource_type == ResourceType::Topic
            && acl.pattern_type == PatternType::Literal
            && view.has_moved(&acl.resource_name);
        let locks_out = acl.permission == Permission::Deny && moved.depends_on(acl);
        if mirror.acls.contains(acl) || mirror.shared_acls.contains(acl) {
            plan.removed_here.push(acl.clone());
        } else if is_only_for_moved_topic || locks_out {
            plan.skipped.push(acl.clone());
        } else {
            plan.create.push(acl.clone());
        }
    }
    for acl in mirror.acls.difference(source).filter(|acl| here.contains(acl)) {
        if acl.permission == Permission::Allow && moved.depends_on(acl) {
            plan.kept.push(acl.clone());
        } else {
            plan.remove.insert(acl.clone());
        }
    }
    plan
}
