//! Gives each SASL listener its login modules, from Bitnami's variables or from the JAAS file that
//! `KAFKA_OPTS` names. As in Kafka, a `sasl.jaas.config` for the listener takes precedence.

use std::fmt::Write as _;

use gofka_auth::sasl::Mechanism;
use gofka_core::config::{LoginModule, SettingError, jaas_file};

use super::given::{Given, listener_setting};
use crate::listeners::Listener;
use crate::problems::Problems;
use crate::sources::Layer;

const OPTION: &str = "-Djava.security.auth.login.config=";
/// The user and the password of Bitnami's image, if nothing else is given.
pub const BITNAMI_DEFAULT: (&str, &str) = ("user", "bitnami");

/// The enabled mechanisms of a listener, or none if it does not use SASL.
pub(super) fn mechanisms(given: &Given<'_>, listener: &Listener) -> Vec<Mechanism> {
    let names = if given.is_for_controllers(listener) {
        given.get("sasl.mechanism.controller.protocol")
    } else {
        given.of_listener(listener, "sasl.enabled.mechanisms")
    };
    let names = names.unwrap_or("GSSAPI").split(',').filter(|_| listener.protocol.has_login());
    names.filter_map(|name| Mechanism::of(name.trim())).collect()
}

/// The name of the setting with the login module for `mechanism` on `listener`.
pub(super) fn setting(listener: &Listener, mechanism: Mechanism) -> String {
    let mechanism = mechanism.name().to_ascii_lowercase();
    listener_setting(listener, &format!("{mechanism}.sasl.jaas.config"))
}

pub(super) fn derive(given: &Given<'_>, derived: &mut Layer, problems: &mut Problems) {
    let users = bitnami_users(given, problems);
    for listener in given.listeners.iter().filter(|it| !given.is_for_controllers(it)) {
        for mechanism in mechanisms(given, listener) {
            let name = setting(listener, mechanism);
            let module = match mechanism {
                _ if given.get(&name).is_some() => None,
                // These users are in the metadata.
                Mechanism::Scram(_) => None,
                Mechanism::Plain if !users.is_empty() => Some(plain_module(&users)),
                _ => in_file(given, listener, mechanism, problems),
            };
            derived.settings.extend(module.map(|module| (name, module)));
        }
    }
}

/// The path after the JVM option. With a second `=`, Java reads no other JAAS file.
fn path<'a>(given: &'a Given<'_>) -> Option<&'a str> {
    let options = given.variables.raw("KAFKA_OPTS")?.split_whitespace();
    let mut paths = options.filter_map(|option| option.trim_matches('"').strip_prefix(OPTION));
    let path = paths.next_back()?.trim_start_matches('=');
    Some(path.strip_prefix("file:").unwrap_or(path))
}

fn read_file(given: &Given<'_>, path: &str) -> Result<Vec<(String, String)>, String> {
    jaas_file::modules(&given.variables.read("KAFKA_OPTS", path)?).map_err(|line| {
        format!(
            "the JAAS file {path}, line {line}: each section must have the form \
             KafkaServer {{ MODULE required NAME=\"VALUE\"; }};"
        )
    })
}

/// The module for `mechanism` in the listener's own section of the JAAS file. Only a listener
/// without a section uses the general one.
pub(super) fn in_file(
    given: &Given<'_>,
    listener: &Listener,
    mechanism: Mechanism,
    problems: &mut Problems,
) -> Option<String> {
    let modules = match read_file(given, path(given)?) {
        Ok(modules) => modules,
        Err(why) => {
            let why = SettingError::from(why);
            problems.extend((!problems.0.contains(&why)).then_some(why));
            return None;
        }
    };
    let own = format!("{}.KafkaServer", listener.name.to_ascii_lowercase());
    let has_own = modules.iter().any(|(section, _)| *section == own);
    let section = if has_own { own.as_str() } else { "KafkaServer" };
    let class = match mechanism {
        Mechanism::Plain => "PlainLoginModule",
        Mechanism::Scram(_) => "ScramLoginModule",
        Mechanism::OAuthBearer => "OAuthBearerLoginModule",
        Mechanism::Gssapi => "Krb5LoginModule",
    };
    let mut texts = modules.iter().filter(|it| it.0 == section).map(|(_, text)| text);
    texts.find(|text| LoginModule::parse(text).is_some_and(|it| it.class == class)).cloned()
}

/// The names and passwords in Bitnami's variables. Its default user exists only if nothing else
/// defines users.
pub(super) fn bitnami_users(given: &Given<'_>, problems: &mut Problems) -> Vec<(String, String)> {
    let variables = given.variables;
    if !variables.is_bitnami() || !given.listeners.iter().any(|it| it.protocol.has_login()) {
        return Vec::new();
    }
    let mut read = |name: &str| variables.secret(name, problems);
    let (names, passwords) = (read("KAFKA_CLIENT_USERS"), read("KAFKA_CLIENT_PASSWORDS"));
    let broker = read("KAFKA_INTER_BROKER_PASSWORD").map(|password| {
        (read("KAFKA_INTER_BROKER_USER").unwrap_or_else(|| BITNAMI_DEFAULT.0.to_owned()), password)
    });
    let has_modules =
        path(given).is_some() || given.settings.keys().any(|it| it.ends_with(".sasl.jaas.config"));
    if names.is_none() && passwords.is_none() {
        if has_modules {
            return Vec::new();
        }
        if let Some(broker) = broker.clone().filter(|(name, _)| name == BITNAMI_DEFAULT.0) {
            return vec![broker];
        }
    }
    let split = |list: Option<String>, default: &str| -> Vec<String> {
        let list = list.unwrap_or_else(|| default.to_owned());
        list.split([',', ';', ' ', '\t', '\r', '\n'])
            .filter(|it| !it.is_empty())
            .map(str::to_owned)
            .collect()
    };
    let (names, passwords) = (split(names, BITNAMI_DEFAULT.0), split(passwords, BITNAMI_DEFAULT.1));
    if names.len() != passwords.len() {
        problems.push(format!(
            "KAFKA_CLIENT_USERS has {} names, but KAFKA_CLIENT_PASSWORDS has {} passwords. Give \
             one password for each user, separated by commas",
            names.len(),
            passwords.len()
        ));
    }
    let broker = broker.filter(|(name, _)| !names.contains(name));
    names.into_iter().zip(passwords).chain(broker).collect()
}

fn plain_module(users: &[(String, String)]) -> String {
    let escaped = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"");
    let mut module = "org.apache.kafka.common.security.plain.PlainLoginModule required".to_owned();
    for (name, password) in users {
        let _ = write!(module, " \"user_{}\"=\"{}\"", escaped(name), escaped(password));
    }
    module + ";"
}
