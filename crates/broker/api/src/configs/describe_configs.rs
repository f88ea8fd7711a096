//! DescribeConfigs (32), versions 1-4: the settings of topics, brokers, loggers, groups and
//! telemetry subscriptions, with the source of each value.
//!
//! Behaviour: each resource is handled independently. A broker describes only its own settings or,
//! for the empty name, the cluster-wide defaults. A group need not exist. Resources that exceed the
//! response size limit are refused individually.
//!
//! ACLs: DescribeConfigs on the topic or group; for all others, on the cluster.
//!
//! Version notes: 1 sources and synonyms (KIP-226); 3 types and documentation (KIP-569).

mod entry;

use std::collections::HashSet;

use entry::Entries;
use gofka_auth::authorizer::Operation;
use gofka_core::config::{
    CLIENT_METRICS_CONFIGS, ConfigLayers, ConfigSource, GROUP_CONFIGS, StaticConfig, TOPIC_CONFIGS,
    all_broker_keys, run_time_keys,
};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::topic_name;
use gofka_node::wire::{error_parts, resource_kind};
use gofka_raft::{ConfigResource, Endpoint, MetadataImage, ResourceKind};
use gofka_requests::budget::{ResponseLimit, TOO_MUCH};
use gofka_requests::{Api, Outcome, RequestContext, addresses, permission};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use kafka_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use kafka_protocol::protocol::StrBytes;

/// The row of the API table.
pub const API: Api = Api::new::<DescribeConfigsRequest>(1, 4);

/// The prefix of settings that apply to one listener.
const LISTENER_PREFIX: &str = "listener.name.";

/// Responds from the image and the settings of this process.
pub async fn handle(context: &RequestContext, request: DescribeConfigsRequest) -> Outcome {
    let image = context.broker.controller.image();
    let mut codes = HashSet::new();
    let mut results = Vec::with_capacity(request.resources.len());
    let mut budget = ResponseLimit::default();
    for resource in &request.resources {
        let entries = Entries {
            names: resource.configuration_keys.as_deref().filter(|names| !names.is_empty()),
            synonyms: request.include_synonyms,
            documentation: request.include_documentation,
        };
        let result = DescribeConfigsResult::default()
            .with_resource_type(resource.resource_type)
            .with_resource_name(resource.resource_name.clone());
        budget.turn().await;
        let described = if budget.is_spent() {
            Err(invalid(TOO_MUCH.to_owned()))
        } else {
            describe(context, &image, resource, &entries)
        };
        results.push(match described.and_then(|configs| within(&mut budget, configs)) {
            Ok(configs) => result.with_configs(configs),
            Err(error) => {
                codes.insert(error.code);
                let (code, message) = error_parts(error);
                result.with_error_code(code).with_error_message(message)
            }
        });
    }
    let response = DescribeConfigsResponse::default().with_results(results);
    Outcome::Now(context.reply(&response).with_errors(codes))
}

/// Returns `configs` if they fit into the response.
fn within(
    budget: &mut ResponseLimit,
    configs: Vec<DescribeConfigsResourceResult>,
) -> Result<Vec<DescribeConfigsResourceResult>, ApiError> {
    let length = |text: &Option<StrBytes>| text.as_ref().map_or(0, |text| text.len());
    let bytes = |config: &DescribeConfigsResourceResult| {
        let synonyms = config.synonyms.iter().map(|it| it.name.len() + length(&it.value));
        config.name.len()
            + length(&config.value)
            + length(&config.documentation)
            + synonyms.sum::<usize>()
    };
    let structures = configs.iter().map(|config| 1 + config.synonyms.len()).sum();
    let fits = budget.take(structures, configs.iter().map(bytes).sum());
    if fits { Ok(configs) } else { Err(invalid(TOO_MUCH.to_owned())) }
}

fn describe(
    context: &RequestContext,
    image: &MetadataImage,
    resource: &DescribeConfigsResource,
    entries: &Entries<'_>,
) -> Result<Vec<DescribeConfigsResourceResult>, ApiError> {
    let name = resource.resource_name.as_str();
    let layers = image.broker_layers(context.broker.node, &context.broker.config.fixed);
    let kind = resource_kind(resource.resource_type).map_err(|_| invalid(UNKNOWN_TYPE))?;
    permission::on_settings(context, Operation::DescribeConfigs, kind, name)?;
    let own = |kind| image.configs_of(&ConfigResource { kind, name: name.to_owned() });
    let not_empty = |what: &str| match name {
        "" => Err(invalid(format!("{what} name must not be empty"))),
        _ => Ok(()),
    };
    match kind {
        ResourceKind::Topic => {
            if image.topic(name).is_none() {
                topic_name::check(name)
                    .map_err(|why| ApiError::new(ErrorCode::InvalidTopicException, why))?;
                return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, ""));
            }
            let replicas = image.replicas_of(name);
            let layers = ConfigLayers { own: own(kind), replicas, ..layers };
            Ok(entries.own(TOPIC_CONFIGS, &layers, ConfigSource::Topic))
        }
        ResourceKind::Broker if name.is_empty() => {
            let set = image.configs_of(&ConfigResource::all_brokers());
            let mut configs = entries.of_all_brokers(set);
            entries.of_plugins(&mut configs, set, ConfigSource::DynamicDefaultBroker);
            Ok(configs)
        }
        ResourceKind::Broker => {
            check_broker(context, name, "expected {} or empty string, but")?;
            let fixed = started_with(context, image);
            let layers = ConfigLayers { fixed: &fixed, ..layers };
            Ok(of_this_broker(entries, &layers, &context.broker.config.fixed))
        }
        ResourceKind::BrokerLogger => {
            if name.is_empty() {
                return Err(invalid("Broker id must not be empty"));
            }
            check_broker(context, name, "expected {} but")?;
            Ok(entries.loggers(&context.broker.logging.levels()))
        }
        ResourceKind::Group => {
            not_empty("Group")?;
            let layers = ConfigLayers { own: own(kind), ..layers };
            Ok(entries.own(GROUP_CONFIGS, &layers, ConfigSource::Group))
        }
        ResourceKind::ClientMetrics => {
            not_empty("Client metrics subscription")?;
            let layers = ConfigLayers { own: own(kind), ..layers };
            Ok(entries.own(CLIENT_METRICS_CONFIGS, &layers, ConfigSource::ClientMetrics))
        }
    }
}

/// All known settings of this broker, which was started with `given`.
fn of_this_broker(
    entries: &Entries<'_>,
    layers: &ConfigLayers<'_>,
    given: &StaticConfig,
) -> Vec<DescribeConfigsResourceResult> {
    let quotas = run_time_keys().filter(|key| layers.is_set(key.name));
    let mut configs = entries.broker(all_broker_keys().iter().copied().chain(quotas), layers);
    for config in &mut configs {
        tell_default(config, given);
    }
    entries.of_plugins(&mut configs, layers.broker, ConfigSource::DynamicBroker);
    entries.of_plugins(&mut configs, layers.cluster, ConfigSource::DynamicDefaultBroker);
    let of_listeners = given.0.iter().filter(|(name, _)| name.starts_with(LISTENER_PREFIX));
    let of_listeners = of_listeners.map(|(name, value)| (name.clone(), value.clone())).collect();
    entries.of_plugins(&mut configs, &of_listeners, ConfigSource::StaticBroker);
    configs
}

/// The startup settings, plus the values that the broker detected itself.
fn started_with(context: &RequestContext, image: &MetadataImage) -> StaticConfig {
    let broker = &context.broker;
    let mut fixed = StaticConfig::clone(&broker.config.fixed);
    let mut tell = |name: &str, value: String| fixed.0.insert(name.to_owned(), value);
    tell("node.id", broker.node.to_string());
    tell("broker.id", broker.node.to_string());
    if let Some(registered) = image.brokers.get(&broker.node) {
        let advertised = addresses::general(registered).map(|endpoint| {
            let Endpoint { listener, host, port, .. } = endpoint;
            format!("{listener}://{host}:{port}")
        });
        tell("advertised.listeners", advertised.collect::<Vec<_>>().join(","));
    }
    let dirs = broker.config.log_dirs.iter().map(|dir| dir.display().to_string());
    tell("log.dirs", dirs.collect::<Vec<_>>().join(","));
    fixed
}

/// Reports a value that the broker detected itself as a default, because nobody set it.
fn tell_default(config: &mut DescribeConfigsResourceResult, given: &StaticConfig) {
    let (start, default) = (ConfigSource::StaticBroker as i8, ConfigSource::Default as i8);
    if config.config_source == start && !given.0.contains_key(config.name.as_str()) {
        config.config_source = default;
        for synonym in config.synonyms.iter_mut().filter(|synonym| synonym.source == start) {
            synonym.source = default;
        }
    }
}

/// Only this broker knows its own settings.
fn check_broker(context: &RequestContext, name: &str, expected: &str) -> Result<(), ApiError> {
    let node = context.broker.node;
    match name.parse::<i32>() {
        Ok(id) if id == node.0 => Ok(()),
        Ok(id) => {
            let expected = expected.replace("{}", &node.to_string());
            Err(invalid(format!("Unexpected broker id, {expected} received {id}")))
        }
        Err(_) => Err(invalid(format!("Broker id must be an integer, but it is: {name}"))),
    }
}

fn invalid(text: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, text)
}

/// Kafka's message for an unknown resource type.
const UNKNOWN_TYPE: &str = "This most likely occurs because of a request being malformed by the \
                            client library or the message was sent to an incompatible broker. \
                            See the broker logs for more details.";
