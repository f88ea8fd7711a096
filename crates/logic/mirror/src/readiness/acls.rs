//! Judges the source's ACLs.

use std::collections::{BTreeMap, BTreeSet};

use gofka_auth::authorizer::{Acl, Operation, PatternType, Permission, ResourceType};
use gofka_core::topic_name::SCHEMAS;
use gofka_core::user_messages::short_list;

use super::item::{Item, Kind};
use crate::acls::{covered, has_numeric_principal, is_wildcard, plan};
use crate::local_state::View;
use crate::source_state::{SourceAcls, SourceState, Unread};

const SHOWN: usize = 5;

pub(super) fn judge(view: &View, source: &SourceState, items: &mut Vec<Item>) {
    let mut all = Item::new(Kind::Acls, "");
    let acls = match &source.acls {
        Ok(Some(acls)) => acls,
        Ok(None) => return,
        Err(unread) => return items.push(all.unchecked(unread)),
    };
    let count = acls.own.len();
    let Some(here) = &view.acls else {
        if count > 0 {
            all = all.missing(format!(
                "the source's {count} ACLs are copied only once this cluster has users (gofka user \
                 add) or an authorizer"
            ));
        }
        return items.push(all);
    };
    let mut topics = BTreeSet::new();
    topics.extend(source.topics.keys().filter(|topic| !view.has_moved(topic)).cloned());
    let plan = plan(view, &acls.own, here);
    let is_pending = !view.exists || !view.mirror.follows();
    let has_changes = !plan.create.is_empty() || !plan.remove.is_empty();
    if acls.is_empty && !plan.remove.is_empty() {
        all = all.unchecked(&Unread::permanent(format!(
            "the source lists no ACL at all, so the copied ones stay here. If it has really \
             revoked them, remove them here too: {}",
            short_list(&plan.remove, SHOWN)
        )));
    } else if is_pending && has_changes || !plan.remove.is_empty() {
        all = all.behind("the source's changes are not copied yet");
    }
    let shared = view.mirror.shared_acls.difference(&acls.own).filter(|acl| here.contains(acl));
    let shared: Vec<_> = shared.cloned().collect();
    for (list, what) in [
        (&plan.kept, "the source has revoked these, and they stay for the clients of moved topics"),
        (
            &plan.skipped,
            "the source has added these, and they are left out for the clients of moved topics",
        ),
        (
            &shared,
            "the source has revoked these, and they stay because this mirror did not create them",
        ),
    ] {
        if !list.is_empty() {
            all = all.with_warning(format!("{what}: {}", short_list(list, SHOWN)));
        }
    }
    items.push(all);
    if !is_pending {
        missing(&plan.create, "these could not be created here", &topics, items);
    }
    missing(&plan.removed_here, "the source has these, and they were removed here", &topics, items);
    unusable(acls, items);
    without_writers(here.iter().chain(&plan.create), &topics, items);
}

/// One item for each principal and resource. An ACL for none of the `topics` is not needed.
fn missing(acls: &[Acl], what: &str, topics: &BTreeSet<String>, items: &mut Vec<Item>) {
    let mut by_name: BTreeMap<String, Vec<&Acl>> = BTreeMap::new();
    for acl in acls {
        let kind = format!("{:?}", acl.resource_type).to_lowercase();
        let star = if acl.pattern_type == PatternType::Prefixed { "*" } else { "" };
        let name = format!("{}/{kind}/{}{star}", acl.principal, acl.resource_name);
        by_name.entry(name).or_default().push(acl);
    }
    for (name, acls) in by_name {
        let mut item = Item::new(Kind::Acls, &name);
        if acls[0].resource_type == ResourceType::Topic && !is_wildcard(acls[0]) {
            item.topics.extend(covered(acls[0], topics).cloned());
            if item.topics.is_empty() {
                continue;
            }
        }
        items.push(item.missing(format!("{what}: {}", short_list(acls, SHOWN))));
    }
}

fn unusable(acls: &SourceAcls, items: &mut Vec<Item>) {
    for (principal, resource) in &acls.unsupported {
        let item = Item::new(Kind::Acls, &format!("{principal}/{resource}"));
        items.push(item.missing("it has a resource type or an operation that Gofka lacks"));
    }
    let mut numeric = BTreeSet::new();
    for acl in &acls.own {
        if has_numeric_principal(acl) {
            numeric.insert(&acl.principal);
        }
    }
    if !numeric.is_empty() {
        items.push(Item::new(Kind::Acls, "numeric").with_warning(format!(
            "these principals are numbers, as Confluent Cloud lists service accounts, so their \
             ACLs apply here only to users with those numbers as names: {}",
            short_list(numeric, SHOWN)
        )));
    }
}

/// The source may let everyone use a topic without ACLs, or its operator may have locked the
/// producers out before the cut-over.
fn without_writers<'a>(
    acls: impl Iterator<Item = &'a Acl>,
    topics: &BTreeSet<String>,
    items: &mut Vec<Item>,
) {
    let mut closed = topics.clone();
    closed.remove(SCHEMAS);
    for acl in acls.filter(|acl| acl.permission == Permission::Allow) {
        if matches!(acl.operation, Operation::Write | Operation::All) && !closed.is_empty() {
            for topic in covered(acl, topics) {
                closed.remove(topic);
            }
        }
    }
    if !closed.is_empty() {
        let warning = format!(
            "no ACL allows writes to these topics, so their producers may be refused here: {}",
            short_list(&closed, SHOWN)
        );
        let item = Item::new(Kind::Acls, "writers").with_warning(warning);
        items.push(Item { topics: closed.into_iter().collect(), ..item });
    }
}
