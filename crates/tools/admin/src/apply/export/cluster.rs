//! Exports the table `cluster`, and names the parts of a cluster that no file can describe.

use gofka_client::blocking::Client;
use gofka_core::config::ConfigSource;
use gofka_core::security::{PlainAccess, SecurityStatus};
use gofka_mirror::api::{Request, Status};
use kafka_protocol::messages::ListConfigResourcesRequest;
use serde_json::{Map, Value};

use super::schemas::DEFAULT_LEVEL;
use super::yaml::Item;
use crate::apply::cluster::settings_of_one_broker;
use crate::apply::file::access_name;
use crate::list::first_of;
use crate::registry::{Registry, escape};
use crate::{Result, configs, mirrors};

/// Parts of the names of settings that belong to one machine, and not to a cluster's behaviour.
const OF_MACHINE: [&str; 14] = [
    "addr",
    "bootstrap",
    "broker.id",
    "broker.rack",
    "cluster.id",
    "cluster.secret",
    "controller.quorum",
    ".dir",
    "join",
    "listener",
    "node.id",
    "peers",
    "process.roles",
    "ssl.",
];
const NAMES_SHOWN: usize = 10;

type Note<'a> = &'a mut dyn FnMut(&str);

pub(super) fn item(
    client: &mut Client,
    status: Option<&SecurityStatus>,
    note: Note<'_>,
) -> Result<Item> {
    let mut item = Item::new();
    match shared_settings(client, status.is_some(), note) {
        Ok(config) if config.is_empty() => {}
        Ok(config) => item.push(("config", config.into())),
        Err(error) if error.is_denial() => {
            note(&format!("the brokers' settings are not exported: {error}"));
        }
        Err(error) => return Err(error),
    }

    let Some(status) = status else { return Ok(item) };
    if status.access.as_ref().is_some_and(|access| access.enforces_acls) {
        item.push(("enforce_acls", true.into()));
    }
    if status.plain != PlainAccess::Open {
        item.push(("anonymous_access", access_name(status.plain).into()));
    }
    Ok(item)
}

/// The settings that were set for all brokers while they ran.
fn shared_settings(
    client: &mut Client,
    is_gofka: bool,
    note: Note<'_>,
) -> Result<Map<String, Value>> {
    let mut config = Map::new();
    let mut left_out = Vec::new();

    for (name, value, _) in configs::settings(client, &configs::Resource::broker(String::new()))? {
        // A copy must not write to the original's store, and a throttle belongs to a reassignment.
        let is_bound = name.starts_with("remote.storage.") || name.ends_with(".throttled.rate");
        match value {
            // Kafka sets this by itself.
            Some(value) if !is_gofka && name == "min.insync.replicas" && value == "1" => {}
            Some(value) if !is_bound => drop(config.insert(name, value.into())),
            _ => left_out.push(name),
        }
    }

    let own = [ConfigSource::StaticBroker as i8, ConfigSource::DynamicBroker as i8];
    for setting in settings_of_one_broker(client)? {
        let is_of_machine = OF_MACHINE.iter().any(|part| setting.name.contains(part));
        if own.contains(&setting.config_source) && !is_of_machine {
            left_out.push(setting.name.to_string());
        }
    }

    if !left_out.is_empty() {
        left_out.sort();
        left_out.dedup();
        note(&format!(
            "these broker settings are not exported, so give them to another cluster's brokers \
             yourself: {}",
            left_out.join(", ")
        ));
    }
    Ok(config)
}

pub(super) fn note_other_omissions(
    client: &mut Client,
    status: Option<&SecurityStatus>,
    registry: Option<&Registry>,
    note: Note<'_>,
) -> Result<()> {
    let access = status.and_then(|status| status.access.as_ref());
    if access.is_some_and(|access| !access.caller_reads_all_topics) {
        note(
            "the file may lack topics and schemas, because this user may not read all topics; \
             export as an administrator",
        );
    }

    let mirrors = mirrors::try_request::<Vec<Status>>(client.any(), &Request::Describe(None))?;
    let mirrors: Vec<_> = mirrors.iter().flatten().map(|mirror| mirror.name.as_str()).collect();
    if !mirrors.is_empty() {
        note(&format!("mirrors are not exported: {}", first_of(&mirrors, NAMES_SHOWN)));
    }

    if client.any().supports::<ListConfigResourcesRequest>(1) {
        let request = ListConfigResourcesRequest::default()
            .with_resource_types(vec![configs::CLIENT_METRICS]);
        let found = client.any().call(1, &request)?.config_resources;
        let names: Vec<_> = found.iter().map(|found| found.resource_name.as_str()).collect();
        if !names.is_empty() {
            let names = first_of(&names, NAMES_SHOWN);
            note(&format!("subscriptions to client metrics are not exported: {names}"));
        }
    }

    if let Some(registry) = registry {
        note_registry_defaults(registry, note);
        note_subject_settings(registry, note)?;
    }
    Ok(())
}

fn note_registry_defaults(registry: &Registry, note: Note<'_>) {
    match registry.compatibility(None) {
        Ok(level) if level == DEFAULT_LEVEL => {}
        Ok(level) => note(&format!(
            "the registry's compatibility level for new subjects, {level}, is not exported"
        )),
        Err(_) => note("the registry's compatibility level for new subjects is not exported"),
    }

    // Not every registry has modes.
    let response: Value = registry.get("/mode").unwrap_or_default();
    if let Some(mode) = response["mode"].as_str().filter(|mode| *mode != "READWRITE") {
        note(&format!("the registry's mode, {mode}, is not exported"));
    }
}

/// A file has only the compatibility level of a subject.
fn note_subject_settings(registry: &Registry, note: Note<'_>) -> Result<()> {
    let mut subjects = registry.subjects(false)?;
    subjects.retain(|subject| {
        // A subject without settings of its own gets an error.
        let get = |kind| registry.get::<Value>(&format!("/{kind}/{}", escape(subject))).ok();
        let has_mode = get("mode").is_some_and(|found| found["mode"] != "READWRITE");
        let config = get("config").unwrap_or_default();
        let mut names = config.as_object().into_iter().flat_map(Map::keys);
        has_mode || names.any(|name| name != "compatibilityLevel")
    });

    if !subjects.is_empty() {
        note(&format!(
            "the modes and settings of these subjects are not exported, except for their \
             compatibility: {}",
            first_of(&subjects, NAMES_SHOWN)
        ));
    }
    Ok(())
}
