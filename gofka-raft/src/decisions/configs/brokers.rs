//! Checks dynamic changes of broker settings, as Kafka's brokers do.

use gofka_core::config::{
    BACKUP_SETTINGS, BrokerName, ConfigLayers, Dynamic, any_broker_key, broker_name,
};
use gofka_core::error::ApiError;

use super::change::{Change, invalid_config, invalid_request};
use crate::decisions::AGREED_SETTINGS;

/// The settings of keys and certificates, which belong to one listener each.
const PER_LISTENER: &[&str] = &["ssl.key.password", "ssl.keystore.", "ssl.truststore."];

/// Numbers of threads, which may at most double or halve in one step.
const THREADS: &[&str] = &[
    "background.threads",
    "log.cleaner.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.reader.threads",
];

/// Checks what becomes different.
pub(super) fn check(change: &Change<'_>) -> Result<(), ApiError> {
    let Change { present, wanted, .. } = *change;
    let changing = || wanted.iter().filter(|(name, value)| present.get(*name) != Some(*value));
    let refuse = |why: &str, concerns: &dyn Fn(&str) -> bool| {
        let names: Vec<&str> =
            changing().map(|(name, _)| name.as_str()).filter(|name| concerns(name)).collect();
        if names.is_empty() {
            return Ok(());
        }
        Err(invalid_request(format!("{why}: [{}]", names.join(", "))))
    };
    refuse("Cannot update these configs dynamically", &|name| {
        dynamic(name) == Some(Dynamic::ReadOnly)
    })?;
    refuse(
        "These security configs can be dynamically updated only per-listener using the listener \
         prefix",
        &|name| PER_LISTENER.iter().any(|prefix| name.starts_with(prefix)),
    )?;
    for (name, value) in changing() {
        if let Some(key) = any_broker_key(name) {
            key.parse(value).map_err(invalid_request)?;
        }
    }
    if change.resource.name.is_empty() {
        refuse(
            "Cannot update these configs at default cluster level, broker id must be specified",
            &|name| dynamic(name) == Some(Dynamic::PerBroker),
        )?;
    }
    for (name, value) in changing().filter(|(name, _)| THREADS.contains(&name.as_str())) {
        check_threads(change, name, value.trim())?;
    }
    AGREED_SETTINGS.iter().try_for_each(|name| check_agreed(change, name))?;
    if !change.resource.name.is_empty() && change.image.brokers.len() > 1 {
        refuse("These configs belong to the cluster, so set them without a broker id", &|name| {
            BACKUP_SETTINGS.contains(&name)
        })?;
    }
    check_fit(change)
}

/// Several brokers must agree on the setting `name`.
fn check_agreed(change: &Change<'_>, name: &str) -> Result<(), ApiError> {
    let (present, wanted) = (change.present.get(name), change.wanted.get(name));
    if present == wanted || change.image.brokers.len() < 2 {
        return Ok(());
    }
    let why = match (change.resource.name.is_empty(), wanted) {
        (false, Some(_)) => format!("Broker-level {name} cannot be altered"),
        (true, None) => format!("Cluster-level {name} cannot be removed"),
        _ => return Ok(()),
    };
    Err(invalid_config(format!("{why} while there are several brokers.")))
}

/// Rejects conflicts between settings that the change introduces.
fn check_fit(change: &Change<'_>) -> Result<(), ApiError> {
    let now = layers_now(change);
    let then = if change.resource.name.is_empty() {
        ConfigLayers { cluster: change.wanted, ..now }
    } else {
        ConfigLayers { broker: change.wanted, ..now }
    };
    let before = now.misfits_at_run_time();
    match then.misfits_at_run_time().into_iter().find(|misfit| !before.contains(misfit)) {
        Some(misfit) => Err(invalid_request(misfit)),
        None => Ok(()),
    }
}

/// The effective settings before the change.
fn layers_now<'a>(change: &Change<'a>) -> ConfigLayers<'a> {
    change.image.broker_layers(change.environment.node, change.environment.fixed)
}

/// How a setting changes; `None` for one that is not known: as in Kafka it may belong to something
/// that is plugged in, and is kept for it.
fn dynamic(name: &str) -> Option<Dynamic> {
    match broker_name(name) {
        BrokerName::Known(key) | BrokerName::Ignored(key) | BrokerName::AtRunTime(key) => {
            Some(key.dynamic)
        }
        BrokerName::Listener(dynamic) => Some(dynamic),
        BrokerName::Unknown(_) => None,
    }
}

fn check_threads(change: &Change<'_>, name: &str, value: &str) -> Result<(), ApiError> {
    let layers = layers_now(change);
    let number = |text: &str| text.trim().parse::<i64>().ok();
    let current = layers.broker_value(name).as_deref().and_then(number);
    let (Some(wanted), Some(current)) = (number(value), current) else { return Ok(()) };

    let why = match wanted {
        ..1 => "value should be at least 1".to_owned(),
        _ if wanted < current / 2 => {
            format!("value should be at least half the current value {current}")
        }
        _ if wanted > current * 2 => {
            format!("value should not be greater than double the current value {current}")
        }
        _ => return Ok(()),
    };
    Err(invalid_request(format!(
        "Invalid value org.apache.kafka.common.config.ConfigException: Dynamic thread count \
         update validation failed for {name}={value}, {why} for configuration Invalid dynamic \
         configuration"
    )))
}
