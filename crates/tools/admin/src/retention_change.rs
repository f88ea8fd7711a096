//! Changes the settings that a user has typed, and warns if retention can now delete more records.
//!
//! `gofka apply` refuses such a change. Single commands only warn, because scripts depend on them.

use std::collections::BTreeMap;

use gofka_client::blocking::Client;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Current;

use crate::configs::{self, Resource};
use crate::queue::settings::quoted;
use crate::setting_values::{find, value_of};
use crate::{OffsetSpec, Result, offsets, record_loss};

const POLICY: &str = "cleanup.policy";
/// The topic settings that delete records which are stored already.
const DELETING: [&str; 3] = [POLICY, "retention.bytes", "retention.ms"];

/// Does [`configs::change`], and returns the warnings. Each has the command that undoes its cause,
/// which ends with `connection_flags`.
pub fn change(
    client: &mut Client,
    resource: &Resource,
    settings: Vec<(String, Option<String>)>,
    connection_flags: &str,
) -> Result<Vec<String>> {
    let mut names: Vec<String> = settings.iter().map(|(name, _)| name.clone()).collect();
    names.retain(|name| is_deleting(name));
    if names.is_empty() {
        return configs::change(client, resource, settings).map(|()| Vec::new());
    }

    // If the change fails too, its error is the better one.
    let before = effective_settings(client, resource);
    configs::change(client, resource, settings)?;
    let compared = before.and_then(|before| Ok((before, effective_settings(client, resource)?)));
    let (before, after) = match compared {
        Ok(compared) => compared,
        Err(why) => return Ok(vec![format!("cannot check whether records can be lost: {why}")]),
    };

    let mut warnings = Vec::new();
    for name in &names {
        let found = before
            .iter()
            .find_map(|(owner, before)| warning(resource, name, before, after.get(owner)?));
        warnings.extend(found.map(|warning| format!("{warning}{connection_flags}")));
    }

    if !warnings.is_empty()
        && let Some(topic) = resource.topic_name()
        && is_empty(client, topic).unwrap_or(false)
    {
        warnings.clear();
    }
    Ok(warnings)
}

fn is_deleting(name: &str) -> bool {
    DELETING.contains(&record_loss::inheriting_key(name).map_or(name, |key| key.name))
}

/// The settings of each topic or broker that `resource` stands for. Brokers can differ.
fn effective_settings(
    client: &mut Client,
    resource: &Resource,
) -> Result<BTreeMap<String, Vec<Current>>> {
    let mut found = BTreeMap::new();
    if !resource.is_all_brokers() {
        found.insert(resource.shown(), configs::describe(client, resource, false)?);
        return Ok(found);
    }

    for id in client.ids()? {
        let broker = Resource::broker(id.to_string());
        found.insert(broker.shown(), configs::describe(client, &broker, false)?);
    }
    Ok(found)
}

fn warning(
    resource: &Resource,
    name: &str,
    before: &[Current],
    after: &[Current],
) -> Option<String> {
    let previous = find(before, name)?;

    let inherited = record_loss::inheriting_key(name);
    let setting = inherited.map_or(name, |key| key.name);
    let [old, new] = [before, after].map(|settings| match inherited {
        Some(key) => record_loss::inherited_value(key, settings),
        None => value_of(settings, name),
    });

    // Retention deletes nothing from a topic that is only compacted.
    let applies =
        inherited.is_some() || name == POLICY || value_of(after, POLICY).contains("delete");
    if !applies || !record_loss::is_possible(setting, &old, Some(&new)) {
        return None;
    }

    let change = match inherited {
        Some(_) => format!("the default of {setting} has changed from {old} to {new}, so topics"),
        None => format!("{setting} has changed from {old} to {new}, so {}", resource.shown()),
    };
    let flag = resource.config_flag();
    let undo = if resource.is_source(previous.config_source) {
        format!("set {flag} {}", quoted(&format!("{name}={}", value_of(before, name))))
    } else {
        format!("delete {flag} {name}")
    };
    Some(format!("{change} can lose records within minutes. To undo that, run gofka config {undo}"))
}

fn is_empty(client: &mut Client, topic: &str) -> Result<bool> {
    let topics = client.topics(Some(&[topic.to_owned()]))?;

    let starts = offsets::resolve(client, &topics, OffsetSpec::Beginning)?;
    Ok(starts == offsets::resolve(client, &topics, OffsetSpec::End)?)
}
