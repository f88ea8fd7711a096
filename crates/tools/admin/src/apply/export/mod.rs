//! Describes a cluster as a YAML file, which changes nothing when it is applied there.

mod cluster;
mod schemas;
mod yaml;

use std::collections::BTreeMap;

use gofka_auth::authorizer::{Acl, AclFilter, Operation, PatternType, Permission, WILDCARD};
use gofka_client::blocking::Client;
use gofka_client::name_of;
use gofka_core::error::ErrorCode;
use gofka_core::topic_name::SCHEMAS;
use kafka_protocol::messages::{
    DescribeClientQuotasRequest, DescribeUserScramCredentialsRequest, ListConfigResourcesRequest,
};
use serde_json::{Map, Value, json};

use super::Line;
use super::difference::Entry;
use super::file::{DEFAULT_ENTITY, ENTITY_FIELDS, RESOURCES};
use super::plan::Cluster;
use super::settings::{self, Resource};
use super::topics::replication_factor;
use crate::registry::{Registry, RegistryError};
use crate::users::scram;
use crate::{Result, acls, check_operation, quotas, security};
use yaml::Item;

const USUAL_REPLICAS: usize = 3;

/// `note` gets a sentence for each part of the cluster that the file lacks.
pub fn export(cluster: &mut Cluster, note: &mut dyn FnMut(&str)) -> Result<String> {
    let client = &mut cluster.client;
    let status = security::visible_status(client.any());
    let mut text = yaml::table("cluster", &cluster::item(client, status.as_ref(), note)?);
    text += &yaml::list("topics", &topics(client)?);
    // Older brokers have no share groups.
    if client.any().supports::<ListConfigResourcesRequest>(1) {
        let (queues, groups) = queues_and_groups(client)?;
        text += &yaml::list("queues", &queues);
        text += &yaml::list("groups", &groups);
    }
    if client.any().supports::<DescribeUserScramCredentialsRequest>(0) {
        let users = scram::described(client, None)?;
        let users: Vec<_> = users.iter().map(|user| vec![("name", json!(*user.user))]).collect();
        if !users.is_empty() {
            note("passwords cannot be exported; to create the users elsewhere, add password_file");
        }
        text += &yaml::list("users", &users);
    } else {
        note("users are not exported, because this broker cannot list them");
    }
    match acls::find(client, &AclFilter::default()) {
        Err(error) if error.is(ErrorCode::SecurityDisabled) => {}
        found => text += &yaml::list("acls", &acl_items(found?)),
    }
    if client.any().supports::<DescribeClientQuotasRequest>(0) {
        text += &yaml::list("quotas", &quota_items(client)?);
    } else {
        note("quotas are not exported, because this broker cannot list them");
    }
    let registry = cluster.registry.as_ref().filter(|registry| !yields_to_another(registry));
    match registry {
        Some(registry) => text += &yaml::list("schemas", &schemas::items(registry)?),
        None => note("schemas are not exported; pass --registry URL to include them"),
    }

    cluster::note_other_omissions(client, status.as_ref(), registry, note)?;
    Ok(text)
}

/// Whether this is Gofka's registry, while another one has the topic `_schemas`.
fn yields_to_another(registry: &Registry) -> bool {
    const FOREIGN_TOPIC: i32 = 50301;
    matches!(
        registry.subjects(false),
        Err(RegistryError::Refused { code: Some(FOREIGN_TOPIC), .. })
    )
}

fn topics(client: &mut Client) -> Result<Vec<Item>> {
    let mut topics = client.topics(None)?;
    topics.retain(|topic| !topic.is_internal && name_of(topic) != SCHEMAS);
    let entries: Vec<_> = topics
        .iter()
        .map(|topic| Entry { kind: "topic", name: name_of(topic), line: Line::default() })
        .collect();
    let configs = overrides(client, Resource::Topic, &entries)?;
    let brokers = client.ids()?.len();

    let mut items = Vec::new();
    for (topic, config) in topics.iter().zip(configs) {
        let mut item =
            vec![("name", name_of(topic).into()), ("partitions", topic.partitions.len().into())];

        // A small cluster could not have more replicas, and adds some when it grows.
        let factor = replication_factor(topic);
        if brokers >= USUAL_REPLICAS || usize::try_from(factor) != Ok(brokers) {
            item.push(("replication_factor", factor.into()));
        }
        item.push(("config", config.into()));
        items.push(item);
    }
    Ok(items)
}

/// The groups with settings for share groups, and those with other settings. A cluster does not
/// store the topic of a queue.
fn queues_and_groups(client: &mut Client) -> Result<(Vec<Item>, Vec<Item>)> {
    let request =
        ListConfigResourcesRequest::default().with_resource_types(vec![Resource::Group as i8]);
    let response = client.any().call(1, &request)?;
    check_operation(Operation::DescribeConfigs, "queues", response.error_code, None)?;
    let groups = response.config_resources.iter();
    let mut entries: Vec<_> = groups
        .map(|group| Entry { kind: "group", name: &group.resource_name, line: Line::default() })
        .collect();
    entries.sort_by_key(|entry| entry.name);

    let mut queues = Vec::new();
    let mut groups = Vec::new();
    for (entry, config) in entries.iter().zip(overrides(client, Resource::Group, &entries)?) {
        if config.keys().any(|name| name.starts_with("share.") || name.starts_with("errors.")) {
            queues.push(vec![("group", entry.name.into()), ("config", config.into())]);
        } else if !config.is_empty() {
            groups.push(vec![("name", entry.name.into()), ("config", config.into())]);
        }
    }
    Ok((queues, groups))
}

fn overrides(
    client: &mut Client,
    resource: Resource,
    entries: &[Entry<'_>],
) -> Result<Vec<Map<String, Value>>> {
    let mut configs = vec![Map::new(); entries.len()];
    settings::describe(client, resource, entries, &mut |index, current| {
        for setting in current?.iter().filter(|setting| settings::is_override(setting)) {
            let value = setting.value.as_deref().unwrap_or_default();
            configs[index].insert(setting.name.to_string(), value.into());
        }
        Ok(())
    })?;
    Ok(configs)
}

/// One entry for the ACLs that differ only in their operation.
fn acl_items(mut all: Vec<Acl>) -> Vec<Item> {
    all.sort();
    let mut groups: BTreeMap<_, Vec<Operation>> = BTreeMap::new();
    for acl in all {
        let operation = acl.operation;
        let key = (acl.principal.clone(), Acl { operation: Operation::All, ..acl });
        groups.entry(key).or_default().push(operation);
    }
    groups.iter().map(|((_, acl), operations)| acl_item(acl, operations)).collect()
}

fn acl_item(acl: &Acl, operations: &[Operation]) -> Item {
    let is_prefixed = acl.pattern_type == PatternType::Prefixed;
    let starred = format!("{}{}", acl.resource_name, if is_prefixed { WILDCARD } else { "" });
    let resource = RESOURCES.iter().find(|(_, kind)| *kind == acl.resource_type);
    let is_usual = acls::pattern(&starred) == (acl.pattern_type, &acl.resource_name)
        && (resource.is_some() || !is_prefixed)
        && acls::principal(&acl.principal).as_ref() == Ok(&acl.principal)
        && acls::host(&acl.host).as_ref() == Ok(&acl.host)
        && acls::check_operations(acl.resource_type, operations).is_ok();
    let name = if is_usual { &starred } else { &acl.resource_name };
    let mut item = vec![
        ("principal", json!(acl.principal)),
        (if acl.permission == Permission::Allow { "allow" } else { "deny" }, json!(operations)),
        resource.map_or(("cluster", json!(true)), |(field, _)| (*field, json!(name))),
    ];
    if acl.host != WILDCARD {
        item.push(("host", json!(acl.host)));
    }
    if !is_usual {
        item.push(("pattern", json!(acl.pattern_type)));
    }
    item
}

fn quota_items(client: &mut Client) -> Result<Vec<Item>> {
    let mut items = Vec::new();
    for (entity, limits) in quotas::describe(client, &quotas::Entity::new())? {
        let mut item = Item::new();
        for (field, kind) in ENTITY_FIELDS {
            let Some(name) = entity.get(kind) else { continue };
            let name = name.as_deref().unwrap_or(DEFAULT_ENTITY);
            // Reading the file removes one such prefix.
            let prefix = if field == "user" && name.starts_with("User:") { "User:" } else { "" };
            item.push((field, format!("{prefix}{name}").into()));
        }
        for (name, limit) in limits {
            let key = gofka_core::quota::QuotaKey::from_name(&name);
            let key = key.ok_or_else(|| format!("a file cannot describe the quota {name}"))?;
            item.push((key.name(), limit.to_string().into()));
        }
        items.push(item);
    }
    Ok(items)
}

#[cfg(test)]
mod tests {
    use gofka_auth::authorizer::ResourceType;
    use proptest::prelude::*;

    use super::*;
    use crate::apply::file::ClusterFile;

    const TEXT: &str =
        "(?s)(User:)?.{1,6}|[-a0-9.*: #]{1,4}|null|True|[\u{7f}-\u{a0}\u{2028}\u{feff}]";

    proptest! {
        #[test]
        fn any_acl_is_read_as_it_was_written(
            name in TEXT, user in TEXT, host in prop_oneof!["[*]", TEXT], kind in "User|Group",
            resource in 0..RESOURCES.len(), operation in 2..16_i8, pattern in 3..5_i8,
        ) {
            let resource_type: ResourceType = RESOURCES[resource].1;
            let acls = vec![Acl {
                resource_type,
                pattern_type: PatternType::from_number(pattern).unwrap(),
                resource_name: name,
                principal: format!("{kind}:{user}"),
                host,
                operation: Operation::from_number(operation).unwrap(),
                permission: Permission::Deny,
            }];
            let text = yaml::list("acls", &acl_items(acls.clone()));
            let file = ClusterFile::parse(&text, "".as_ref()).unwrap();
            prop_assert_eq!(&file.acls[0].acls, &acls);
        }
    }
}
