//! Reads and changes the settings of topics, groups and brokers.

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{Connection, text};
use gofka_core::config::{Dynamic, any_broker_key, units};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};
use kafka_protocol::protocol::StrBytes;
use serde_json::Value;

use crate::{List, Result, check_operation};

/// Kafka's `ConfigResource.Type` of a broker.
const BROKER: i8 = 4;
/// Kafka's `ConfigResource.Type` of the loggers of a broker.
const LOGGERS: i8 = 8;
/// Kafka's `ConfigResource.Type` of a subscription to client metrics.
pub const CLIENT_METRICS: i8 = 16;
/// Kafka's `ConfigResource.Type` of a group.
const GROUP: i8 = 32;
/// Kafka's `ConfigEntry.ConfigSource` of a static broker setting.
const STATIC_BROKER: i8 = 4;

/// What a setting belongs to, by the numbers of Kafka's `ConfigResource.Type`.
pub struct Resource {
    kind: i8,
    name: String,
}

impl Resource {
    pub fn topic(name: &str) -> Self {
        Self { kind: 2, name: name.to_owned() }
    }

    /// An empty name means all brokers.
    pub fn broker(name: String) -> Self {
        Self { kind: BROKER, name }
    }

    pub fn loggers(broker: i32) -> Self {
        Self { kind: LOGGERS, name: broker.to_string() }
    }

    pub fn subscription(name: &str) -> Self {
        Self { kind: CLIENT_METRICS, name: name.to_owned() }
    }

    pub fn group(name: &str) -> Self {
        Self { kind: GROUP, name: name.to_owned() }
    }

    pub(crate) fn topic_name(&self) -> Option<&str> {
        (self.kind == 2).then_some(&self.name)
    }

    pub(crate) fn is_all_brokers(&self) -> bool {
        self.kind == BROKER && self.name.is_empty()
    }

    /// Whether a value from this source was set for exactly this resource.
    pub(crate) fn is_source(&self, source: i8) -> bool {
        source_name(source) == resource_source(self)
    }

    /// What to do, if a running broker does not accept a change of the setting `name` here.
    fn instead_of_changing(&self, name: &str) -> Option<String> {
        match any_broker_key(name).filter(|_| self.kind == BROKER)?.dynamic {
            Dynamic::ReadOnly => {
                Some(format!("set {name} in each broker's settings file or flags, and restart it"))
            }
            Dynamic::PerBroker if self.name.is_empty() => {
                Some(format!("set {name} for each broker, with --broker ID"))
            }
            _ => None,
        }
    }

    /// Says how to find the settings that this resource can have.
    fn hint(&self, client: &mut Client) -> Result<String> {
        Ok(match self.kind {
            LOGGERS => "gofka logger list shows the loggers".to_owned(),
            CLIENT_METRICS => "see gofka telemetry set --help".to_owned(),
            _ => format!("gofka config list {} --all shows every setting", self.flag(client)?),
        })
    }

    /// The flag with which `gofka config list --all` shows the settings that this resource can
    /// have.
    fn flag(&self, client: &mut Client) -> Result<String> {
        if self.is_all_brokers() {
            return Ok(format!("--broker {}", client.ids()?.first().unwrap_or(&0)));
        }
        Ok(self.config_flag())
    }

    /// The flag that selects this resource in `gofka config`.
    pub(crate) fn config_flag(&self) -> String {
        match (self.kind, self.name.as_str()) {
            (2, name) => format!("--topic {name}"),
            (GROUP, name) => format!("--group {}", shlex::try_quote(name).unwrap_or("NAME".into())),
            (_, "") => "--brokers".to_owned(),
            (_, id) => format!("--broker {id}"),
        }
    }

    pub fn shown(&self) -> String {
        match (self.kind, self.name.as_str()) {
            (2, name) => format!("topic {name}"),
            (GROUP, name) => format!("group {name}"),
            (CLIENT_METRICS, name) => format!("subscription {name}"),
            (_, "") => "all brokers".to_owned(),
            (_, id) => format!("broker {id}"),
        }
    }
}

/// Which settings of a resource are listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Defaults, too.
    All,
    /// Settings that were set for the resource, statically or dynamically.
    Set,
    /// Only dynamic settings, which clients have set.
    SetWhileRunning,
}

impl Scope {
    fn has(self, source: &str, resource: &Resource) -> bool {
        let of_start = resource.kind == BROKER && source == source_name(STATIC_BROKER);
        match self {
            Self::All => true,
            Self::Set => of_start || source == resource_source(resource),
            Self::SetWhileRunning => source == resource_source(resource),
        }
    }
}

/// Settings of `resource`, in the order of their names.
pub fn list(client: &mut Client, resource: &Resource, which: Scope) -> Result<List> {
    let mut list = List::new(&["setting", "value", "source"]);
    for (name, value, source) in settings(client, resource)? {
        let source = source_name(source);
        if which.has(source, resource) {
            list.push([name.into(), value.map_or(Value::Null, Into::into), source.into()]);
        }
    }
    Ok(list)
}

/// A topic's own overrides, as `KEY=VALUE`.
pub fn of_topic(client: &mut Client, name: &str) -> Result<Vec<String>> {
    let resource = Resource::topic(name);
    let all = settings(client, &resource)?.into_iter();
    let own = all.filter(|(.., source)| resource.is_source(*source));
    Ok(own.map(|(name, value, _)| format!("{name}={}", value.unwrap_or_default())).collect())
}

/// The value of the setting `name` for those of `topics` that exist, and that this user may read.
pub(crate) fn values_of_topics(
    client: &mut Client,
    topics: &[&str],
    name: &str,
) -> Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();

    for batch in topics.chunks(1_000) {
        let resources = batch.iter().map(|topic| {
            DescribeConfigsResource::default()
                .with_resource_type(2)
                .with_resource_name(text(topic))
                .with_configuration_keys(Some(vec![text(name)]))
        });
        let request = DescribeConfigsRequest::default().with_resources(resources.collect());

        for result in client.any().call(4, &request)?.results {
            if result.error_code == 0 {
                let value = value(Some(&result.configs), name).unwrap_or_default();
                found.insert(result.resource_name.to_string(), value.to_owned());
            }
        }
    }
    Ok(found)
}

/// The defaults for new topics, as `KEY VALUE`.
pub(crate) fn of_new_topics(client: &mut Client, brokers: &[i32]) -> Result<Vec<String>> {
    let names = ["default.replication.factor", "min.insync.replicas"];
    let own = of_one_broker(client, brokers, &names)?;
    let shown = own.into_iter().flatten().map(|setting| {
        format!("{} {}", setting.name.as_str(), setting.value.as_deref().unwrap_or_default())
    });
    Ok(shown.collect())
}

/// The named settings of a broker; `None` if this user may not read them. The request names all
/// `brokers` but goes to only one, which responds for itself.
pub fn of_one_broker(
    client: &mut Client,
    brokers: &[i32],
    names: &[impl AsRef<str>],
) -> Result<Option<Vec<DescribeConfigsResourceResult>>> {
    let names: Vec<StrBytes> = names.iter().map(|name| text(name.as_ref())).collect();
    let asked = |broker: &i32| {
        DescribeConfigsResource::default()
            .with_resource_type(BROKER)
            .with_resource_name(StrBytes::from_string(broker.to_string()))
            .with_configuration_keys(Some(names.clone()))
    };
    let request = DescribeConfigsRequest::default();
    let request = request.with_resources(brokers.iter().map(asked).collect());
    let mut results = client.any().call(4, &request)?.results.into_iter();
    Ok(results.find(|result| result.error_code == 0).map(|result| result.configs))
}

/// Name, value and source of each setting, in the order of names.
pub fn settings(
    client: &mut Client,
    resource: &Resource,
) -> Result<Vec<(String, Option<String>, i8)>> {
    let settings = describe(client, resource, false)?.into_iter().map(|setting| {
        let value = setting.value.map(|value| value.as_str().to_owned());
        (setting.name.as_str().to_owned(), value, setting.config_source)
    });
    let mut settings: Vec<_> = settings.collect();
    settings.sort();
    Ok(settings)
}

/// The settings as the broker reports them.
pub fn describe(
    client: &mut Client,
    resource: &Resource,
    with_synonyms: bool,
) -> Result<Vec<DescribeConfigsResourceResult>> {
    let asked = DescribeConfigsResource::default()
        .with_resource_type(resource.kind)
        .with_resource_name(StrBytes::from_string(resource.name.clone()))
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default().with_resources(vec![asked]);
    let request = request.with_include_synonyms(with_synonyms);
    let response = of_whom(client, resource)?.call(4, &request)?;
    let mut settings = Vec::new();
    for result in response.results {
        let (code, message) = (result.error_code, result.error_message.as_ref());
        check_operation(Operation::DescribeConfigs, &resource.shown(), code, message)?;
        settings.extend(result.configs);
    }
    Ok(settings)
}

/// Only the broker itself knows its static settings and its log levels.
fn of_whom<'a>(client: &'a mut Client, resource: &Resource) -> Result<&'a mut Connection> {
    match (resource.kind, resource.name.parse()) {
        (BROKER | LOGGERS, Ok(id)) => Ok(client.node(id)?),
        _ => Ok(client.any()),
    }
}

/// Sets the settings that have a value, and deletes those that have none. Values may have units.
pub fn change(
    client: &mut Client,
    resource: &Resource,
    settings: Vec<(String, Option<String>)>,
) -> Result<()> {
    alter(client, resource, settings, false)
}

/// Whether the broker would accept that [`change`].
pub(crate) fn validate(
    client: &mut Client,
    resource: &Resource,
    settings: Vec<(String, Option<String>)>,
) -> Result<()> {
    alter(client, resource, settings, true)
}

fn alter(
    client: &mut Client,
    resource: &Resource,
    settings: Vec<(String, Option<String>)>,
    validate_only: bool,
) -> Result<()> {
    let next_step = settings.iter().find_map(|(name, _)| resource.instead_of_changing(name));
    let changes = settings.into_iter().map(|(key, value)| {
        let value = value.map(|value| units::plain_value(&key, &value)).transpose()?;
        Ok(AlterableConfig::default()
            .with_name(StrBytes::from_string(key))
            .with_config_operation(i8::from(value.is_none()))
            .with_value(value.map(StrBytes::from_string)))
    });
    let altered = AlterConfigsResource::default()
        .with_resource_type(resource.kind)
        .with_resource_name(StrBytes::from_string(resource.name.clone()))
        .with_configs(changes.collect::<Result<_>>()?);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![altered]);
    let request = request.with_validate_only(validate_only);
    for result in of_whom(client, resource)?.call(1, &request)?.responses {
        let mut message = result.error_message;
        if result.error_code == ErrorCode::InvalidConfig.code() {
            let reason =
                message.as_deref().unwrap_or("the setting is invalid").trim_end_matches(['.', '!']);
            let hint = resource.hint(client)?;
            message = Some(text(&format!("{reason}; {hint}")));
        }
        let code = result.error_code;
        if let Some(step) = next_step.as_ref().filter(|_| code == ErrorCode::InvalidRequest.code())
        {
            message = message.map(|reason| text(&format!("{}; {step}", reason.as_str())));
        }
        check_operation(Operation::AlterConfigs, &resource.shown(), code, message.as_ref())?;
    }
    Ok(())
}

/// Kafka's `ConfigEntry.ConfigSource`, in words.
fn source_name(source: i8) -> &'static str {
    match source {
        1 => "topic",
        2 => "broker",
        3 => "all brokers",
        STATIC_BROKER => "file or flag",
        5 => "default",
        6 => "logger",
        8 => "group",
        _ => "unknown",
    }
}

/// The source of what was set for exactly this resource.
fn resource_source(resource: &Resource) -> &'static str {
    match (resource.kind, resource.name.as_str()) {
        (2, _) => source_name(1),
        (GROUP, _) => source_name(8),
        (_, "") => source_name(3),
        _ => source_name(2),
    }
}

/// The value of a broker setting: empty if it is not set, `None` if it is not reported. Apache
/// Kafka hides the settings that only its authorizer knows.
pub fn value<'a>(
    reported: Option<&'a [DescribeConfigsResourceResult]>,
    name: &str,
) -> Option<&'a str> {
    match reported?.iter().find(|setting| setting.name.as_str() == name) {
        Some(setting) if setting.is_sensitive => None,
        Some(setting) => Some(setting.value.as_deref().unwrap_or_default()),
        None => Some(""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tables_include_static_broker_settings() {
        let [broker, topic] = [Resource::broker("0".to_owned()), Resource::topic("a")];
        let shown = |which: Scope, of: &Resource| -> Vec<i8> {
            (1..=5).filter(|source| which.has(source_name(*source), of)).collect()
        };
        assert_eq!(shown(Scope::Set, &broker), [2, 4]);
        assert_eq!(shown(Scope::SetWhileRunning, &broker), [2]);
        assert_eq!(shown(Scope::Set, &topic), [1]);
        assert_eq!(shown(Scope::All, &topic).len(), 5);
    }

    #[test]
    fn a_hidden_setting_differs_from_an_unset_one() {
        let setting = |name: &'static str| {
            DescribeConfigsResourceResult::default()
                .with_name(StrBytes::from_static_str(name))
                .with_value(None)
        };
        let users = Some(StrBytes::from_static_str("User:root"));
        let reported =
            [setting("a").with_is_sensitive(true), setting("b"), setting("c").with_value(users)];
        let found = ["a", "b", "c", "d"].map(|name| value(Some(&reported), name));
        assert_eq!(found, [None, Some(""), Some("User:root"), Some("")]);
        assert_eq!(value(None, "c"), None);
    }
}
