//! Finds what is valid, but harmful or without effect in this cluster.

use std::collections::{HashMap, HashSet};

use gofka_auth::authorizer::{Operation, Permission, ResourceType};
use gofka_client::blocking::Client;

use super::difference::Entry;
use super::file::{ClusterFile, Topic};
use super::settings::{self, Resource};
use crate::queue::redrive::DEAD_LETTERS;
use crate::queue::settings::TAKES_DEAD_LETTERS;
use crate::{Result, acl_effect, security};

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
            values.push(setting.map_or_else(String::new, |set| settings::normal(name, &set.value)));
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

/// The value of the setting `name` for each topic once the file is applied; empty if unknown.
fn future_values(client: &mut Client, topics: &[&Topic], name: &str) -> Result<Vec<String>> {
    let entries: Vec<_> =
        topics.iter().map(|it| Entry { kind: "topic", name: &it.name, line: it.line }).collect();

    let mut values = Vec::new();
    settings::describe(client, Resource::Topic, &entries, &mut |index, current| {
        // A dry run may lack the permission.
        let current = current.unwrap_or_default();
        let wanted = &topics[index].settings;
        let is_set = settings::find(current, name).is_some_and(settings::is_override);
        let stays = is_set && !wanted.is_complete;

        values.push(match wanted.values.get(name) {
            Some(setting) if !(setting.is_implied && stays) => {
                settings::normal(name, &setting.value)
            }
            None if is_set && !stays => String::new(),
            _ => settings::value_of(current, name),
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
