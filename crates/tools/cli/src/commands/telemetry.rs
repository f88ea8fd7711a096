//! `gofka telemetry`: manages the subscriptions that make clients push their metrics (KIP-714).

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use gofka_admin::configs::{self, CLIENT_METRICS, Resource};
use gofka_admin::{List, Result, check_operation, fail};
use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_core::config::units;
use kafka_protocol::messages::ListConfigResourcesRequest;
use serde_json::Value;

use crate::{Stop, Subcommands};

/// The settings of a subscription.
const METRICS: &str = "metrics";
const MATCH: &str = "match";
const INTERVAL: &str = "interval.ms";

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// List the subscriptions to client metrics
    ///
    /// Example: gofka telemetry list
    List,
    /// Create a subscription, or change the given parts of an existing one
    ///
    /// Example: gofka telemetry set tills --metrics org.apache.kafka.producer. --interval 15s
    Set(Set),
    /// Delete a subscription
    ///
    /// Example: gofka telemetry delete tills
    Delete {
        /// The name of the subscription
        name: String,
    },
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("parts").required(true).multiple(true)))]
pub(crate) struct Set {
    /// The name of the subscription
    name: String,
    /// The name prefixes of the metrics that clients push, or * for all metrics
    #[arg(long, value_name = "PREFIX,...", group = "parts")]
    metrics: Vec<String>,
    /// Apply only to clients that match, such as client_id=till-.*; can be repeated [default: all
    /// clients]
    #[arg(long = "match", value_name = "PROPERTY=REGEX", group = "parts")]
    matches: Vec<String>,
    /// How often clients push their metrics [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = units::duration, group = "parts")]
    interval: Option<Duration>,
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        match self.action {
            Action::List => self.output.print_found(&list(&mut client)?),
            Action::Set(set) => Ok(set.run(&mut client)?),
            Action::Delete { name } => Ok(delete(&mut client, &name)?),
        }
    }
}

impl Set {
    fn run(self, client: &mut Client) -> Result<()> {
        let Self { name, metrics, matches, interval } = self;
        if metrics.is_empty() && !names(client)?.contains(&name) {
            return fail!("subscription {name} does not exist; pass --metrics to create it");
        }
        let joined = |parts: Vec<String>| (!parts.is_empty()).then(|| parts.join(","));
        let interval = interval.map(|interval| interval.as_millis().to_string());
        let parts = [(METRICS, joined(metrics)), (MATCH, joined(matches)), (INTERVAL, interval)];
        let given = parts.into_iter().filter(|(_, value)| value.is_some());
        let settings = given.map(|(key, value)| (key.to_owned(), value)).collect();
        configs::change(client, &Resource::subscription(&name), settings)
    }
}

fn names(client: &mut Client) -> Result<Vec<String>> {
    let mut request = ListConfigResourcesRequest::default();
    // Version 0 has no resource types, and lists only subscriptions.
    if client.any().supports::<ListConfigResourcesRequest>(1) {
        request.resource_types.push(CLIENT_METRICS);
    }
    let response = client.any().call(1, &request)?;
    check_operation(Operation::DescribeConfigs, "subscriptions", response.error_code, None)?;
    let names = response.config_resources.iter().map(|it| it.resource_name.to_string());
    let mut names: Vec<String> = names.collect();
    names.sort();
    Ok(names)
}

fn list(client: &mut Client) -> Result<List> {
    let mut list = List::new(&["subscription", "metrics", "match", "interval_ms"]);
    for name in names(client)? {
        let settings = configs::settings(client, &Resource::subscription(&name))?;
        let value = |key: &str| {
            let value = settings.iter().find(|it| it.0 == key).and_then(|it| it.1.as_deref());
            value.filter(|value| !value.is_empty())
        };
        let [metrics, matches] = [METRICS, MATCH]
            .map(|key| value(key).map_or(Value::Null, |list| list.split(',').collect()));
        let interval = value(INTERVAL).and_then(|ms| ms.parse::<i64>().ok());
        list.push([name.into(), metrics, matches, interval.into()]);
    }
    Ok(list)
}

/// A subscription exists for as long as it has any setting.
fn delete(client: &mut Client, name: &str) -> Result<()> {
    if !names(client)?.iter().any(|known| known == name) {
        return fail!(
            "subscription {name} does not exist; gofka telemetry list shows the subscriptions"
        );
    }
    let settings = [METRICS, MATCH, INTERVAL].map(|key| (key.to_owned(), None));
    configs::change(client, &Resource::subscription(name), settings.into())
}
