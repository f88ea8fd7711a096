//! The requests below `/config` and `/mode`. Their scope is a subject, a context or the registry.

use gofka_auth::authorizer::Operation;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::handler::{Handler, Outcome, describe_scope, subject_not_found};
use super::inherit;
use crate::config::{Config, LEVEL, Level, Mode, from_name, name_of};
use crate::error::{Code, Result};
use crate::limits::{CONFIG_BYTES_MAX, SETTINGS_MAX};
use crate::names;
use crate::record::{Key, Record, Value, to_json};

/// `GET /config[/{subject}]`
pub(super) fn get_config(handler: &Handler<'_>) -> Result<Outcome> {
    let (store, scope) = (handler.store, readable_scope(handler)?);
    if is_registry_or_inherits(handler) {
        return Ok(Outcome::json(&store.config(scope)));
    }
    let own = store.own_config(scope).ok_or_else(|| {
        Code::NoOwnConfig.with(format!("{} has no configuration of its own", describe_scope(scope)))
    })?;
    Ok(Outcome::json(&with_level(handler, own)))
}

/// `PUT /config[/{subject}]`. Fields that the request leaves out keep their values.
pub(super) fn put_config(handler: &Handler<'_>) -> Result<Outcome> {
    let (store, scope) = match changeable_scope(handler) {
        Ok(scope) => (handler.store, scope),
        Err(denied) => return confirm_level(handler).ok_or(denied),
    };
    handler.writable_mode(scope)?;
    let mut given: Map<String, Json> = handler.read_body()?;
    given.retain(|_, value| !value.is_null());
    // A client that changes the response of a GET sends the old level along with the new one.
    if given.contains_key("compatibility") {
        given.remove(LEVEL);
    }
    let mut config = store.own_config(scope).cloned().unwrap_or_default();
    for (name, value) in &mut given {
        *value = checked(handler, name, value)?;
        let name = if name == "compatibility" { LEVEL } else { name };
        config.0.insert(name.to_owned(), value.clone());
    }
    if given.is_empty() {
        let why = "The request changes nothing. Send a field such as {\"compatibility\": \"FULL\"}";
        return Err(Code::InvalidConfig.with(why));
    }
    if to_json(&config).len() > CONFIG_BYTES_MAX {
        let why = format!("A configuration may have at most {CONFIG_BYTES_MAX} bytes");
        return Err(Code::TooLarge.with(why));
    }
    check_count(handler, store.own_config(scope).is_none())?;
    let (fields, level) =
        (given.keys().cloned().collect::<Vec<_>>().join(", "), config.0.get(LEVEL));
    let level = level.and_then(Json::as_str).unwrap_or("inherited");
    let change = format!("set {fields} of {}; its level is {level}", audited(scope));
    let record = Record::put(Key::Config(scope.to_owned()), Value::Config(config));
    Ok(Outcome::json(&given).after(vec![record], change))
}

/// The response to a `PUT` that only repeats the level which already applies to a subject. KafkaJS
/// sends one after each registration, so it must not require the permission to change the level.
fn confirm_level(handler: &Handler<'_>) -> Option<Outcome> {
    let scope = readable_scope(handler).ok().filter(|scope| is_subject(scope))?;
    let current = json!({ "compatibility": handler.store.config(scope).level() });
    (handler.read_body::<Json>().ok()? == current).then(|| Outcome::json(&current))
}

/// `DELETE /config[/{subject}]`. It responds with the deleted configuration.
pub(super) fn delete_config(handler: &Handler<'_>) -> Result<Outcome> {
    let scope = changeable_scope(handler)?;
    handler.writable_mode(scope)?;
    match handler.store.own_config(scope) {
        Some(own) => Ok(Outcome::json(&with_level(handler, own)).after(
            vec![Record::tombstone(Key::Config(scope.to_owned()))],
            format!("deleted the configuration of {}", audited(scope)),
        )),
        None if scope.is_empty() => Ok(Outcome::json(&handler.store.config(scope))),
        None => Err(subject_not_found(scope)),
    }
}

/// `GET /mode[/{subject}]`
pub(super) fn get_mode(handler: &Handler<'_>) -> Result<Outcome> {
    let (store, scope) = (handler.store, readable_scope(handler)?);
    let mode = if is_registry_or_inherits(handler) {
        Some(store.mode(scope))
    } else {
        store.own_mode(scope)
    };
    let mode = mode.ok_or_else(|| {
        Code::NoOwnMode.with(format!("{} has no mode of its own", describe_scope(scope)))
    })?;
    Ok(Outcome::json(&json!({ "mode": mode })))
}

/// `PUT /mode[/{subject}]`
pub(super) fn put_mode(handler: &Handler<'_>) -> Result<Outcome> {
    #[derive(Deserialize)]
    struct Body {
        mode: Option<String>,
    }
    let (store, scope) = (handler.store, changeable_scope(handler)?);
    let name = handler.read_body::<Body>()?.mode.unwrap_or_default();
    let mode: Mode = from_name(&name).ok_or_else(|| {
        let modes = "READWRITE, READONLY, READONLY_OVERRIDE or IMPORT";
        Code::InvalidMode.with(format!("'{name}' is not a mode. Use {modes}"))
    })?;
    if mode == Mode::Import {
        handler.access.require_administrator()?;
        let has_versions = |subject: &str| store.visible(subject, false).next_back().is_some();
        let is_used = if is_subject(scope) {
            has_versions(scope)
        } else {
            // The registry's mode applies to all contexts.
            store.subjects(if scope.is_empty() { ":*:" } else { scope }).any(has_versions)
        };
        if is_used && store.mode(scope) != Mode::Import && !handler.query.is_set("force") {
            return Err(Code::NotPermitted.with(format!(
                "{} already has schemas. Add force=true to switch it to import mode anyway",
                describe_scope(scope)
            )));
        }
    }
    check_count(handler, store.own_mode(scope).is_none())?;
    let change = format!("set the mode of {} to {}", audited(scope), name_of(mode));
    let record = Record::put(Key::Mode(scope.to_owned()), Value::Mode(mode));
    Ok(Outcome::json(&json!({ "mode": mode })).after(vec![record], change))
}

/// `DELETE /mode[/{subject}]`. It responds with the deleted mode.
pub(super) fn delete_mode(handler: &Handler<'_>) -> Result<Outcome> {
    let scope = changeable_scope(handler)?;
    match handler.store.own_mode(scope) {
        Some(mode) => Ok(Outcome::json(&json!({ "mode": mode })).after(
            vec![Record::tombstone(Key::Mode(scope.to_owned()))],
            format!("deleted the mode of {}", audited(scope)),
        )),
        None if scope.is_empty() => Ok(Outcome::json(&json!({ "mode": Mode::default() }))),
        None => Err(subject_not_found(scope)),
    }
}

/// The stored value of a field of `PUT /config`.
fn checked(handler: &Handler<'_>, name: &str, value: &Json) -> Result<Json> {
    let upper = value.as_str().map(|text| text.trim().to_ascii_uppercase());
    let (is_valid, expected) = match name {
        "compatibility" | LEVEL => (
            upper.as_deref().and_then(from_name::<Level>).is_some(),
            "NONE, BACKWARD, FORWARD or FULL, or one of the last three with _TRANSITIVE",
        ),
        "compatibilityPolicy" => {
            (matches!(upper.as_deref(), Some("STRICT" | "LENIENT")), "STRICT or LENIENT")
        }
        "normalize" => (value.is_boolean(), "true or false"),
        "compatibilityGroup" => (value.is_string(), "the name of a metadata property"),
        "alias" => (
            value.is_string() && is_subject(&handler.target.subject),
            "the name of a subject, and only on a subject",
        ),
        "defaultMetadata" | "overrideMetadata" | "defaultRuleSet" | "overrideRuleSet" => {
            let invalid = |why| Code::InvalidConfig.with(format!("Invalid value of {name}: {why}"));
            inherit::check(value).map_err(invalid)?;
            (value.is_object(), "a JSON object")
        }
        "validateFields" | "validateRules" => {
            (value == &Json::Bool(false), "false, because this registry has no such validation")
        }
        _ => {
            let why = format!("This registry has no configuration field '{name}'");
            return Err(Code::InvalidConfig.with(why));
        }
    };
    if !is_valid {
        return Err(Code::InvalidConfig.with(format!("Invalid value of {name}. Use {expected}")));
    }
    let is_keyword = matches!(name, "compatibility" | LEVEL | "compatibilityPolicy");
    Ok(upper.filter(|_| is_keyword).map_or_else(|| value.clone(), Json::String))
}

/// Clients require a level in every configuration.
fn with_level(handler: &Handler<'_>, own: &Config) -> Config {
    let mut config = own.clone();
    let level = handler.store.config(&handler.target.subject).level();
    config.0.insert(LEVEL.to_owned(), name_of(level).into());
    config
}

fn is_subject(scope: &str) -> bool {
    !names::split(scope).1.is_empty()
}

/// Whether the response includes what the scope inherits. A client whose URL ends in
/// `/contexts/NAME` takes that context for the whole registry.
fn is_registry_or_inherits(handler: &Handler<'_>) -> bool {
    let target = handler.target;
    let is_root =
        target.subject.is_empty() || (target.context.is_some() && !is_subject(&target.subject));
    is_root || handler.query.is_set("defaultToGlobal")
}

fn readable_scope<'a>(handler: &Handler<'a>) -> Result<&'a str> {
    let scope = handler.target.subject.as_str();
    if is_subject(scope) {
        handler.access.require_read(scope)?;
    }
    Ok(scope)
}

fn changeable_scope<'a>(handler: &Handler<'a>) -> Result<&'a str> {
    let scope = handler.target.subject.as_str();
    names::check_scope(scope)?;
    let is_administrator = handler.access.require_administrator();
    if is_subject(scope) && is_administrator.is_err() {
        handler.access.require(Operation::AlterConfigs, scope)?;
    } else {
        is_administrator?;
    }
    Ok(scope)
}

fn check_count(handler: &Handler<'_>, is_new: bool) -> Result<()> {
    if is_new && handler.store.settings_count() >= SETTINGS_MAX {
        return Err(Code::NotPermitted.with(format!(
            "The registry has reached its limit of {SETTINGS_MAX} configurations and modes. Set \
             them on a context or on the registry instead"
        )));
    }
    Ok(())
}

fn audited(scope: &str) -> &str {
    if scope.is_empty() { "the registry" } else { scope }
}
