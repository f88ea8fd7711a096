//! Changes the settings that a user has typed, and warns if retention can now delete more records.
//!
//! `gofka apply` refuses such a change. Single commands only warn, because scripts depend on them.

use gofka_client::blocking::Client;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Current;

use super::cluster::settings_of_one_broker;
use super::record_loss;
use super::settings::{find, value_of};
use crate::configs::{self, Resource};
use crate::queue::settings::quoted;
use crate::{OffsetSpec, Result, offsets};

/// The topic settings that delete records which are stored already.
const DELETING: [&str; 3] = ["cleanup.policy", "retention.bytes", "retention.ms"];

/// Does [`configs::change`], and returns the warnings, each with the command that undoes its cause.
pub fn change(
    client: &mut Client,
    resource: &Resource,
    settings: Vec<(String, Option<String>)>,
) -> Result<Vec<String>> {
    let mut names: Vec<String> = settings.iter().map(|(name, _)| name.clone()).collect();
    names.retain(|name| is_deleting(name));
    if names.is_empty() {
        return configs::change(client, resource, settings).map(|()| Vec::new());
    }

    // If the settings cannot be read, the change itself fails with a better message.
    let before = effective_settings(client, resource).unwrap_or_default();
    configs::change(client, resource, settings)?;
    let after = effective_settings(client, resource).unwrap_or_default();

    let warnings = names.iter().filter_map(|name| warning(resource, name, &before, &after));
    let warnings: Vec<String> = warnings.collect();
    if !warnings.is_empty()
        && let Some(topic) = resource.topic_name()
        && is_empty(client, topic).unwrap_or(false)
    {
        return Ok(Vec::new());
    }
    Ok(warnings)
}

fn is_deleting(name: &str) -> bool {
    DELETING.contains(&record_loss::inheriting_key(name).map_or(name, |key| key.name))
}

fn effective_settings(client: &mut Client, resource: &Resource) -> Result<Vec<Current>> {
    if resource.is_all_brokers() {
        return settings_of_one_broker(client);
    }
    configs::describe(client, resource, false)
}

fn warning(
    resource: &Resource,
    name: &str,
    before: &[Current],
    after: &[Current],
) -> Option<String> {
    let previous = find(before, name)?;
    find(after, name)?;

    let (key, old, new, topics) = match record_loss::inheriting_key(name) {
        Some(key) => (
            key.name,
            record_loss::inherited_value(key, before),
            record_loss::inherited_value(key, after),
            "topics that use the default".to_owned(),
        ),
        None => (name, value_of(before, name), value_of(after, name), resource.shown()),
    };
    if !record_loss::is_possible(key, &old, Some(&new)) {
        return None;
    }

    let flag = resource.config_flag();
    let undo = if resource.is_source(previous.config_source) {
        format!("set {flag} {}", quoted(&format!("{name}={}", value_of(before, name))))
    } else {
        format!("delete {flag} {name}")
    };
    Some(format!(
        "{key} has changed from {old} to {new}, so {topics} can lose records within minutes. To \
         keep them, run gofka config {undo}"
    ))
}

fn is_empty(client: &mut Client, topic: &str) -> Result<bool> {
    let topics = client.topics(Some(&[topic.to_owned()]))?;

    let starts = offsets::resolve(client, &topics, OffsetSpec::Beginning)?;
    Ok(starts == offsets::resolve(client, &topics, OffsetSpec::End)?)
}
