//! Finds what is valid, but harmful or without effect in this cluster.

use std::collections::{HashMap, HashSet};

use gofka_auth::authorizer::{Operation, Permission, ResourceType};
use gofka_client::blocking::Client;

use super::difference::Entry;
use super::file::{ClusterFile, Queue, Topic};
use super::settings::{self, Resource};
use crate::queue::create::skipped_jobs;
use crate::queue::settings::{
    DEAD_LETTERS, GroupSettings, ORDER, RESET, TAKES_DEAD_LETTERS, TopicRetention, WAITS_FOR,
};
use crate::queue::{order, overview};
use crate::{Result, acl_effect, security, setting_values};

const POLICY: &str = "cleanup.policy";

/// `new` are the topics that get created, and `grown` those that get more partitions.
pub(super) fn about_topics(
    client: &mut Client,
    file: &ClusterFile,
    new: &[&Topic],
    grown: &[(&Topic, i32)],
) -> Result<Vec<String>> {
    let mut warnings = Vec::new();

    let grown: Vec<_> = grown.iter().map(|(topic, _)| *topic).collect();
    for (topic, policy) in grown.iter().zip(future_values(client, &grown, POLICY)?) {
        if policy.contains("compact") {
            warnings.push(topic.line.before(format_args!(
                "topic {} is compacted, and more partitions move its keys. The old value of a \
                 moved key then stays in its former partition",
                topic.name
            )));
        }
    }

    let by_name: HashMap<_, _> = file.topics.iter().map(|topic| (&topic.name, topic)).collect();
    let names = file.queues.iter().filter_map(|queue| queue.settings.values.get(DEAD_LETTERS));
    let targets = names.filter_map(|name| by_name.get(&name.value).copied());
    // The client would wait for a topic that does not exist yet.
    let new_names: HashSet<_> = new.iter().map(|topic| &topic.name).collect();
    let (new, existing): (Vec<_>, Vec<_>) =
        targets.partition(|topic| new_names.contains(&topic.name));

    for (name, harmful, consequence) in [
        (POLICY, "compact", "it keeps only the last dead letter of each key, and none without one"),
        (TAKES_DEAD_LETTERS, "false", "it gets no dead letters"),
    ] {
        let mut values = future_values(client, &existing, name)?;
        for topic in &new {
            let setting = topic.settings.values.get(name);
            values.push(
                setting.map_or_else(String::new, |set| setting_values::normal(name, &set.value)),
            );
        }

        for (topic, value) in existing.iter().chain(&new).zip(values) {
            if value.contains(harmful) {
                warnings.push(topic.line.before(format_args!(
                    "the dead-letter topic {} has {name}={value}, so {consequence}",
                    topic.name
                )));
            }
        }
    }
    Ok(warnings)
}

/// What `gofka queue create` would say about the queues that `changed` sets up on existing topics.
pub(super) fn about_queues(
    client: &mut Client,
    file: &ClusterFile,
    changed: &[&Queue],
    new: &[&Topic],
) -> Vec<String> {
    let mut warnings = Vec::new();

    for Queue { group, topic, line, .. } in changed {
        let Some(topic) = topic.as_ref().filter(|name| new.iter().all(|new| new.name != **name))
        else {
            continue;
        };

        // The file may change the topic's retention itself. A dry run may lack the permissions.
        let listed = file.topics.iter().filter(|listed| listed.name == *topic);
        let mut settings = listed.flat_map(|listed| &listed.settings.values);
        let is_chosen = settings.any(|(name, setting)| {
            !setting.is_initial && [WAITS_FOR, "retention.ms"].contains(&name.as_str())
        });
        let mut found = match TopicRetention::read(client, topic) {
            Ok(retention) if !is_chosen => retention.risks(group, topic),
            _ => Vec::new(),
        };

        if GroupSettings::read(client, group).is_ok_and(|settings| settings.own(RESET).is_none()) {
            found.extend(skipped_jobs(client, group, topic).unwrap_or_default());
        }
        warnings.extend(found.iter().map(|warning| line.before(format_args!("{warning}"))));
    }
    warnings
}

/// The changes that would interrupt the order of a queue. A dry run may lack the permissions.
pub(super) fn about_order(
    client: &mut Client,
    file: &ClusterFile,
    grown: &[(&Topic, i32)],
) -> Vec<String> {
    let mut warnings = Vec::new();
    let queues = if grown.is_empty() { Ok(Vec::new()) } else { overview::Queue::all(client) };
    let mut queues = queues.unwrap_or_default();
    queues.retain(|queue| {
        let is_wanted = |wanted: &Queue| wanted.group == queue.group && wants_order(wanted);
        queue.settings.is_ordered() || file.queues.iter().any(is_wanted)
    });

    for (topic, _) in grown {
        for warning in queues.iter().filter_map(|queue| order::growth_warning(queue, &topic.name)) {
            warnings.push(topic.line.before(format_args!("{warning}")));
        }
    }

    for queue @ Queue { group, settings: wanted, line, .. } in &file.queues {
        if !wanted.values.contains_key(ORDER) && !wanted.is_complete {
            continue;
        }

        let Ok(present) = GroupSettings::read(client, group) else { continue };
        let warning = match (present.is_ordered(), wants_order(queue)) {
            (true, false) => Some(format!(
                "queue {group} no longer keeps the order of its keys; to keep it, add ordered: true"
            )),
            (false, true) => order::change_warning(client, group),
            _ => None,
        };
        warnings.extend(warning.map(|warning| line.before(format_args!("{warning}"))));
    }
    warnings
}

fn wants_order(queue: &Queue) -> bool {
    let setting = queue.settings.values.get(ORDER);
    setting.is_some_and(|setting| setting_values::normal(ORDER, &setting.value) == "true")
}

/// The value of the setting `name` for each topic once the file is applied; empty if unknown.
fn future_values(client: &mut Client, topics: &[&Topic], name: &str) -> Result<Vec<String>> {
    let entries: Vec<_> =
        topics.iter().map(|it| Entry { kind: "topic", name: &it.name, line: it.line }).collect();

    let mut values = Vec::new();
    settings::describe(client, Resource::Topic, &entries, &mut |index, current| {
        // A dry run may lack the permission.
        let current = current.unwrap_or_default();
        let wanted = &topics[index].settings;
        let is_set = setting_values::find(current, name).is_some_and(settings::is_override);
        let stays = is_set && !wanted.is_complete;

        values.push(match wanted.values.get(name) {
            Some(setting) if !(setting.is_implied && stays) => {
                setting_values::normal(name, &setting.value)
            }
            None if is_set && !stays => String::new(),
            _ => setting_values::value_of(current, name),
        });
        Ok(())
    })?;
    Ok(values)
}

/// Whether `file` lets any principal alter the cluster.
pub(super) fn has_administrator(file: &ClusterFile) -> bool {
    let has_acl = file.acls.iter().flat_map(|entry| &entry.acls).any(|acl| {
        acl.resource_type == ResourceType::Cluster
            && acl.permission == Permission::Allow
            && matches!(acl.operation, Operation::All | Operation::Alter)
    });

    has_acl || file.users.iter().any(|user| user.permissions.admin)
}

pub(super) fn about_acls(client: &mut Client, file: &ClusterFile) -> Vec<String> {
    let gets_enforced = file.cluster.as_ref().is_some_and(|it| it.enforces_acls == Some(true));
    if !file.has_acls() || gets_enforced {
        return Vec::new();
    }

    let status = security::visible_status(client.any());
    let Some(access) = status.and_then(|status| status.access) else { return Vec::new() };
    let users: Vec<_> = file.users.iter().map(|user| user.name.as_str()).collect();
    let acls: Vec<_> = file.acls.iter().flat_map(|entry| entry.acls.clone()).collect();
    acl_effect::warnings(client, &access, &acls, &users)
}
