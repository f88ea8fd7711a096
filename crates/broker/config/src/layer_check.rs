//! Checks the names and values of one source of settings, each by itself.

use gofka_core::config::{BrokerName, broker_name, listener_setting};

use super::problems::Problems;
use super::resolve::{BOOTSTRAP_SERVERS, Resolver, VOTERS};
use super::sources::Layer;
use super::unsupported;

/// Checks each setting of a layer by itself. What has no effect is one warning, by name, and so is
/// what Kafka does not know: it has retired it, or hands it to a plug-in. A name that is almost
/// that of a setting is most often a slip, which would go unnoticed.
pub(super) fn check(layer: &Layer, problems: &mut Problems, warnings: &mut Vec<String>) {
    let Layer { name: source, settings, .. } = layer;
    warnings.extend(layer.warnings.iter().cloned());
    let (mut ignored, mut later, mut unknown): (Vec<&str>, Vec<&str>, Vec<&str>) =
        Default::default();
    let asks_for_tls = Resolver(settings).tls_between_nodes();
    for (name, value) in settings {
        let source = layer.place(name);
        if let Some(why) = unsupported::refusal(name, value) {
            problems.push(format!("{source}: {why}"));
            continue;
        }
        let found = broker_name(name);
        let key = match found {
            BrokerName::Known(key) | BrokerName::Ignored(key) => Some(key),
            // What a listener has of its own counts where that listener uses it.
            BrokerName::Listener(_) | BrokerName::AtRunTime(_) | BrokerName::Unknown(_) => None,
        };
        if let Some(Err(why)) = key.map(|key| key.parse(value)) {
            problems.push(format!("{source}: {why}"));
        }
        match found {
            BrokerName::Known(_) => {}
            BrokerName::Ignored(_) if [VOTERS, BOOTSTRAP_SERVERS].contains(&name.as_str()) => {}
            BrokerName::Ignored(_) if asks_for_tls == Some(name) => {}
            BrokerName::Listener(_) if listener_setting(name).is_some() => {}
            BrokerName::Ignored(_) | BrokerName::Listener(_) => ignored.push(name),
            BrokerName::Unknown(Some(meant)) => {
                problems.push(format!(
                    "{source}: {name} is not a known setting. Did you mean {meant}?"
                ));
            }
            BrokerName::AtRunTime(_) => later.push(name),
            BrokerName::Unknown(None) if name.starts_with("ssl.client.auth") => {
                problems.push(format!(
                    "{source}: {name} is not a known setting. Did you mean ssl.client.auth?"
                ));
            }
            BrokerName::Unknown(None) => unknown.push(name),
        }
    }
    if !ignored.is_empty() {
        warnings.push(format!(
            "{source}: these settings have no effect in Gofka: {}",
            ignored.join(", ")
        ));
    }
    if !later.is_empty() {
        let names = later.join(", ");
        warnings.push(format!(
            "{source}: these settings only take effect when set dynamically, while the broker is \
             running: {names}"
        ));
    }
    if !unknown.is_empty() {
        let names = unknown.join(", ");
        warnings.push(format!(
            "{source}: these are not Kafka 4 broker settings and have no effect: {names}"
        ));
    }
}
