//! `kafka-configs` for users, client IDs and IP addresses: quotas and SCRAM credentials.

use gofka_admin::users::scram;
use gofka_admin::{Result, fail, quotas};
use gofka_auth::sasl::{ITERATIONS, ScramMechanism};
use gofka_client::Mechanism;
use gofka_client::blocking::Client;
use gofka_core::quota::{CLIENT_ID, IP, USER};

use super::{Changes, Entity};
use crate::Stop;
use crate::commands::kafka_tool::java;
use crate::output::print;

/// The most that brokers accept. It is checked here, because hashing comes before the request.
const ITERATIONS_MAX: i32 = 16_384;

fn quota_type(entity: &Entity) -> &'static str {
    if entity.kind == "client" { CLIENT_ID } else { entity.kind }
}

fn quota_entity(entities: &[Entity]) -> quotas::Entity {
    let mut parts = quotas::Entity::new();
    for entity in entities {
        if let Some(name) = &entity.name {
            parts.insert(quota_type(entity).to_owned(), (!name.is_empty()).then(|| name.clone()));
        }
    }
    parts
}

pub(super) fn describe(client: &mut Client, entities: &[Entity]) -> Result<(), Stop> {
    for (found, limits) in quotas::describe(client, &quota_entity(entities))? {
        let has_types = entities.iter().all(|entity| found.contains_key(quota_type(entity)));
        if !has_types || found.len() != entities.len() {
            continue;
        }
        let mut parts = Vec::new();
        for (kind, shown) in [(USER, "user-principal"), (CLIENT_ID, CLIENT_ID), (IP, IP)] {
            parts.extend(found.get(kind).map(|name| match name {
                Some(name) => format!("{shown} '{name}'"),
                None => format!("the default {shown}"),
            }));
        }
        let limits = limits.iter().map(|(key, limit)| format!("{key}={}", java::double(*limit)));
        let limits = limits.collect::<Vec<_>>().join(", ");
        print(&format!("Quota configs for {} are {limits}", parts.join(", ")))?;
    }
    let [Entity { kind: USER, name }] = entities else { return Ok(()) };
    if name.as_deref() == Some("") {
        return Ok(());
    }
    for rows in scram::list(client)?.rows.chunk_by(|left, right| left[0] == right[0]) {
        let user = rows[0][0].as_str().unwrap_or_default();
        if name.as_ref().is_none_or(|name| name == user) {
            let all = rows.iter().map(|row| {
                format!("{}=iterations={}", row[1].as_str().unwrap_or_default(), row[2])
            });
            let all = all.collect::<Vec<_>>().join(", ");
            print(&format!("SCRAM credential configs for user-principal '{user}' are {all}"))?;
        }
    }
    Ok(())
}

pub(super) fn alter(client: &mut Client, entities: &[Entity], changes: &Changes) -> Result<()> {
    let mut credentials = Vec::new();
    let mut limits = quotas::Changes::new();
    for (key, value) in changes {
        if let Some(mechanism) = scram::MECHANISMS.into_iter().find(|known| known.name() == key) {
            let credential = value.as_deref().map(|value| credential(mechanism, value));
            credentials.push((mechanism, credential.transpose()?));
        } else {
            // The value is not shown: after a misspelled mechanism, it is a password.
            let limit = value.as_deref().map(str::parse).transpose().map_err(|_| {
                format!("{key} is not SCRAM-SHA-256, SCRAM-SHA-512, or a quota with a number")
            })?;
            limits.insert(key.clone(), limit);
        }
    }
    if credentials.is_empty() {
        return alter_quotas(client, quota_entity(entities), limits);
    }
    let user = match entities {
        [Entity { kind: USER, name: Some(user) }] if !user.is_empty() && limits.is_empty() => user,
        _ => {
            return fail!("SCRAM credentials require one named user, and a command without quotas");
        }
    };
    // Gofka closes the connection when the credential that authenticated it changes.
    if client.any().mechanism() == Some(Mechanism::Scram(credentials[0].0)) {
        credentials.rotate_left(1);
    }
    for (mechanism, credential) in credentials {
        match credential {
            Some(credential) => scram::set_credential(client, user, mechanism, credential)?,
            None => scram::delete(client, user, &[mechanism as i8])?,
        }
    }
    Ok(())
}

/// The password and the number of iterations.
fn credential(mechanism: ScramMechanism, value: &str) -> Result<(&str, i32)> {
    let (iterations, rest) = value
        .strip_prefix("iterations=")
        .and_then(|rest| rest.split_once(','))
        .unwrap_or(("-1", value));
    match (rest.strip_prefix("password=").filter(|text| !text.is_empty()), iterations.parse()) {
        (Some(password), Ok(-1)) => Ok((password, ITERATIONS)),
        (Some(password), Ok(iterations @ ITERATIONS..=ITERATIONS_MAX)) => {
            Ok((password, iterations))
        }
        _ => fail!(
            "{} requires [password=TEXT] or [iterations=N,password=TEXT], with N from {ITERATIONS} \
             to {ITERATIONS_MAX}",
            mechanism.name()
        ),
    }
}

fn alter_quotas(
    client: &mut Client,
    entity: quotas::Entity,
    limits: quotas::Changes,
) -> Result<()> {
    let before = quotas::describe(client, &entity)?.remove(&entity).unwrap_or_default();
    for (key, limit) in &limits {
        if limit.is_none() && !before.contains_key(key) {
            return fail!("cannot delete {key}, because it is not set; see gofka quota list");
        }
    }
    quotas::alter(client, vec![(entity, limits)])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutation::fuzz;

    #[test]
    fn fuzzed_credentials_keep_the_whole_password() {
        fuzz(&["password=a,b=é", "iterations=8192,password=a"], |input| {
            let text = str::from_utf8(input).ok()?;
            let (password, iterations) = credential(ScramMechanism::Sha256, text).ok()?;
            assert_eq!(password, text.split_once("password=").unwrap().1);
            assert!((ITERATIONS..=ITERATIONS_MAX).contains(&iterations));
            Some(())
        });
    }
}
