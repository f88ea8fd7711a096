//! The settings of topics and brokers, as the console shows and changes them.

use gofka_admin::Result;
use gofka_admin::configs::{self, Resource, Scope};
use gofka_client::blocking::Client;
use gofka_core::config::{ConfigKey, Dynamic, any_broker_key, topic_key, units};
use serde::Deserialize;
use serde_json::{Value, json};

use super::request::{Change, ClientSettings, invalid};

/// The settings of a topic, each with its `description`.
pub(super) fn of_topic(client: &mut Client, name: &str) -> Result<Value> {
    let mut rows = configs::list(client, &Resource::topic(name), Scope::All)?.to_json();
    for row in rows.as_array_mut().into_iter().flatten() {
        row["description"] = row["setting"].as_str().and_then(topic_key).map(|it| it.doc).into();
    }
    Ok(rows)
}

/// The settings of a node, each with its `description` and the `scope` in which it can change.
pub(crate) fn of_node(settings: &ClientSettings, id: i32) -> Result<Value> {
    let resource = Resource::broker(id.to_string());
    let mut rows = configs::list(&mut settings.connect()?, &resource, Scope::All)?.to_json();
    for row in rows.as_array_mut().into_iter().flatten() {
        let key = row["setting"].as_str().and_then(any_broker_key);
        row["description"] = key.map(|key| key.doc).into();
        row["scope"] = key.map_or("broker", scope).into();
    }
    Ok(rows)
}

fn scope(key: &ConfigKey) -> &'static str {
    match key.dynamic {
        Dynamic::ReadOnly => "read-only",
        Dynamic::PerBroker => "broker",
        Dynamic::ClusterWide => "cluster",
    }
}

/// Whose setting is changed: `{"topic": NAME}`, `{"broker": ID}` or `"brokers"`.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Owner {
    Topic(String),
    Broker(i32),
    Brokers,
}

/// Sets one setting, or resets it to its default.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangeSetting {
    owner: Owner,
    name: String,
    /// May have a unit, such as `7d`. `null` resets the setting, so the field is required.
    #[serde(deserialize_with = "Option::deserialize")]
    value: Option<String>,
}

impl Change for ChangeSetting {
    fn describe(&self) -> String {
        let verb = if self.value.is_some() { "set" } else { "reset" };
        let owner = match &self.owner {
            Owner::Topic(name) => format!("topic {name}"),
            Owner::Broker(id) => format!("broker {id}"),
            Owner::Brokers => "all brokers".to_owned(),
        };
        format!("{verb} {} of {owner}", self.name)
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let Self { owner, name, value } = self;
        let resource = match owner {
            Owner::Topic(name) => Resource::topic(&name),
            Owner::Broker(id) => Resource::broker(id.to_string()),
            Owner::Brokers => Resource::broker(String::new()),
        };
        let value = value.map(|value| units::plain_value(&name, &value));
        let value = value.transpose().map_err(invalid)?;
        configs::change(&mut settings.connect()?, &resource, vec![(name, value)])?;
        Ok(json!({}))
    }
}
