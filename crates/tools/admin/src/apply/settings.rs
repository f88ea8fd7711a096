//! Compares and changes the settings of many topics or groups at once.

use std::collections::HashMap;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{Target, text};
use gofka_core::config::ConfigSource;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Current;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{
    DescribeConfigsRequest, DescribeConfigsResponse, IncrementalAlterConfigsRequest,
};

use super::at_line;
use super::difference::{Action, Allowed, Difference, Entry, Obstacle};
use super::file::Settings;
use crate::queue::settings::RESET;
use crate::setting_values::{find, normal, value_of};
use crate::{Result, check_operation, first_errors, record_loss};

/// The resources in one request. Kafka's controller writes at most 10,000 records for a request.
const BATCH: usize = 200;

/// Numbered as Kafka's `ConfigResource.Type`.
#[derive(Clone, Copy)]
pub(super) enum Resource {
    Topic = 2,
    /// With an empty name, all brokers.
    Broker = 4,
    Group = 32,
}

/// New values for the settings of one resource. `None` returns a setting to its default.
#[derive(Clone)]
pub(super) struct Alteration<'a> {
    pub(super) entry: Entry<'a>,
    pub(super) values: Vec<(String, Option<&'a str>)>,
}

/// Gets the index and the settings of an entry.
type Visitor<'a> = &'a mut dyn FnMut(usize, Result<&[Current]>) -> Result<()>;

pub(super) fn describe(
    client: &mut Client,
    resource: Resource,
    entries: &[Entry<'_>],
    visit: Visitor<'_>,
) -> Result<()> {
    for (number, batch) in entries.chunks(BATCH).enumerate() {
        let resources = batch.iter().map(|entry| {
            DescribeConfigsResource::default()
                .with_resource_type(resource as i8)
                .with_resource_name(text(entry.name))
                .with_configuration_keys(None)
        });
        let request = DescribeConfigsRequest::default().with_resources(resources.collect());
        let response =
            client.send(Target::Any, 4, &request, |response: &DescribeConfigsResponse| {
                response.results.iter().map(|result| result.error_code).collect()
            })?;
        let results: HashMap<_, _> =
            response.results.iter().map(|result| (result.resource_name.as_str(), result)).collect();
        for (index, entry) in batch.iter().enumerate() {
            let what = format!("{} {}", entry.kind, entry.name);
            let result = results.get(entry.name);
            let result = result.ok_or_else(|| format!("the broker did not describe {what}"))?;
            let message = result.error_message.as_ref();
            let checked =
                check_operation(Operation::DescribeConfigs, &what, result.error_code, message);
            visit(number * BATCH + index, checked.map(|()| &result.configs[..]))?;
        }
    }
    Ok(())
}

/// Whether somebody has chosen this value for the resource. Throttles belong to a reassignment.
pub(super) fn is_override(setting: &Current) -> bool {
    let source = setting.config_source;
    (source == ConfigSource::Topic as i8 || source == ConfigSource::Group as i8)
        && !setting.read_only
        && !setting.name.ends_with(".throttled.replicas")
}

pub(super) fn plan<'a>(
    client: &mut Client,
    resource: Resource,
    mut wanted: Vec<(Entry<'a>, &'a Settings)>,
    allowed: Allowed,
    differences: &mut Vec<Difference>,
) -> Result<Vec<Alteration<'a>>> {
    wanted.retain(|(_, settings)| settings.is_complete || !settings.values.is_empty());
    let entries: Vec<_> = wanted.iter().map(|(entry, _)| *entry).collect();
    let mut alterations = Vec::new();
    describe(client, resource, &entries, &mut |index, current| {
        let (entry, settings) = wanted[index];
        let current = current.map_err(|error| at_line(entry.line, error))?;
        let values = changed_values(settings, current);
        // Settings depend on each other, so those of one resource change together or not at all.
        let is_held = !allowed.data_loss && may_lose_records(&values, current);
        for (name, new) in &values {
            let line = settings.values.get(name).map_or(entry.line, |setting| setting.line);
            let old = value_of(current, name);
            let old = if old.is_empty() { "empty" } else { &old };
            let origin =
                if find(current, name).is_some_and(is_override) { "" } else { " (default)" };
            let new = new.map_or("default", |new| if new.is_empty() { "empty" } else { new });
            let detail = format!("{name}: {old}{origin} -> {new}");
            let difference = Entry { line, ..entry }.differs(Action::Change, detail);
            differences.push(difference.unless(is_held.then_some(Obstacle::DataLoss)));
        }
        if !is_held && !values.is_empty() {
            alterations.push(Alteration { entry, values });
        }
        Ok(())
    })?;
    Ok(alterations)
}

fn may_lose_records(values: &[(String, Option<&str>)], current: &[Current]) -> bool {
    values.iter().any(|(name, new)| {
        let new = new.map(|new| normal(name, new));
        record_loss::is_possible(name, &value_of(current, name), new.as_deref())
    })
}

fn changed_values<'a>(wanted: &'a Settings, current: &[Current]) -> Vec<(String, Option<&'a str>)> {
    // The settings of a new topic are not compared, and every queue has a start.
    let is_new = find(current, RESET).is_some_and(|reset| !is_override(reset));

    let mut values = Vec::new();
    for (name, setting) in &wanted.values {
        let may_be_set = is_new && find(current, name).is_some_and(|found| !is_override(found));
        if setting.is_initial && !may_be_set {
            continue;
        }

        // An inherited value would change with the broker's default.
        let sources = [ConfigSource::Topic as i8, ConfigSource::Group as i8];
        let is_set =
            find(current, name).is_some_and(|found| sources.contains(&found.config_source));
        let may_stay = setting.is_implied && !wanted.is_complete;
        if !is_set || (!may_stay && value_of(current, name) != normal(name, &setting.value)) {
            values.push((name.clone(), Some(setting.value.as_str())));
        }
    }
    for setting in current.iter().filter(|setting| wanted.is_complete && is_override(setting)) {
        let name = setting.name.as_str();
        if !wanted.values.contains_key(name) {
            values.push((name.to_owned(), None));
        }
    }
    values
}

/// Makes the changes that the user has accepted. Others may have changed the settings since the
/// plan, so each batch is checked again. What would now lose records stays a difference.
pub(super) fn alter_checked(
    client: &mut Client,
    resource: Resource,
    alterations: &[Alteration<'_>],
    allowed: Allowed,
) -> Result<()> {
    if allowed.data_loss {
        return alter(client, resource, alterations, false);
    }

    for batch in alterations.chunks(BATCH) {
        let entries: Vec<_> = batch.iter().map(|alteration| alteration.entry).collect();
        let mut safe = Vec::new();
        describe(client, resource, &entries, &mut |index, current| {
            let current = current.map_err(|error| at_line(entries[index].line, error))?;
            if !may_lose_records(&batch[index].values, current) {
                safe.push(batch[index].clone());
            }
            Ok(())
        })?;
        alter(client, resource, &safe, false)?;
    }
    Ok(())
}

pub(super) fn alter(
    client: &mut Client,
    resource: Resource,
    alterations: &[Alteration<'_>],
    validate_only: bool,
) -> Result<()> {
    for batch in alterations.chunks(BATCH) {
        let resources = batch.iter().map(|alteration| {
            let configs = alteration.values.iter().map(|(name, value)| {
                AlterableConfig::default()
                    .with_name(text(name))
                    .with_config_operation(i8::from(value.is_none()))
                    .with_value(value.map(text))
            });
            AlterConfigsResource::default()
                .with_resource_type(resource as i8)
                .with_resource_name(text(alteration.entry.name))
                .with_configs(configs.collect())
        });
        let request = IncrementalAlterConfigsRequest::default()
            .with_resources(resources.collect())
            .with_validate_only(validate_only);
        let results = client.any().call(1, &request)?.responses;
        first_errors(batch.iter().map(|Alteration { entry, .. }| {
            let what = format!("{} {}", entry.kind, entry.name);
            let result = results.iter().find(|result| result.resource_name.as_str() == entry.name);
            let result =
                result.ok_or_else(|| format!("the broker did not respond about {what}"))?;
            let message = result.error_message.as_ref();
            check_operation(Operation::AlterConfigs, &what, result.error_code, message)
                .map_err(|error| at_line(entry.line, error))
        }))?;
    }
    Ok(())
}
