//! Judges the source's ACLs.

use std::collections::{BTreeMap, BTreeSet};

use gofka_auth::authorizer::{Acl, PatternType, ResourceType};
use gofka_core::topic_name::SCHEMAS;
use gofka_core::user_messages::short_list;

use super::item::{Item, Kind};
use crate::acls::{covered, has_numeric_principal, is_wildcard, named, plan};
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
        (&plan.kept, "the source has revoked these, and they stay because a cut-over has begun"),
        (
            &plan.skipped,
            "the source has added these, and they are left out because a cut-over has begun",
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
    restricted(view, &topics, items);
    if view.denies_without_acls {
        let all: Vec<_> = here.iter().chain(&plan.create).collect();
        without_acls(source, &all, topics, items);
    }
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

/// The operator may have locked the clients out of the source before the cut-over.
fn restricted(view: &View, topics: &BTreeSet<String>, items: &mut Vec<Item>) {
    let mut by_topic: BTreeMap<&String, Vec<&Acl>> = BTreeMap::new();
    for acl in view.mirror.restrictions.iter().rev() {
        for topic in covered(acl, topics) {
            by_topic.entry(topic).or_default().push(acl);
        }
    }
    for (topic, acls) in by_topic {
        items.push(Item::for_topic(Kind::Revoked, topic, topic).with_warning(format!(
            "the source has taken these permissions away, and so has the mirror. If clients still \
             need them, change the ACLs here: {}",
            short_list(acls, SHOWN)
        )));
    }
}

/// The source may let everyone use a topic or a group without ACLs, and does not reveal that.
fn without_acls(
    source: &SourceState,
    acls: &[&Acl],
    mut topics: BTreeSet<String>,
    items: &mut Vec<Item>,
) {
    topics.remove(SCHEMAS);
    let mut groups = BTreeSet::new();
    groups.extend(source.groups().map(|(name, _)| name.clone()));
    let mut open_topics = topics.clone();
    for acl in acls {
        let names = match acl.resource_type {
            ResourceType::Topic => &mut open_topics,
            ResourceType::Group => &mut groups,
            _ => continue,
        };
        for name in named(acl, names).cloned().collect::<Vec<_>>() {
            names.remove(&name);
        }
    }
    let unknown = Unread::permanent(
        "it has no ACL, so only super users can use it here, while the source may allow everyone. \
         Add ACLs for its clients here",
    );
    for topic in &open_topics {
        items.push(
            Item::for_topic(Kind::Acls, &format!("open/topic/{topic}"), topic).unchecked(&unknown),
        );
    }
    for (name, group) in source.groups().filter(|(name, _)| groups.contains(*name)) {
        let mut item = Item::new(Kind::Acls, &format!("open/group/{name}")).unchecked(&unknown);
        item.topics.extend(group.positions.keys().filter(|topic| topics.contains(*topic)).cloned());
        if !item.topics.is_empty() {
            items.push(item);
        }
    }
}
