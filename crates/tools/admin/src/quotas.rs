//! Requests that describe and alter quotas.
//!
//! Used by `gofka quota`, and by `gofka user remove`.

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::text;
use gofka_core::config::units;
use gofka_core::quota::{QuotaKey, USER};
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::describe_client_quotas_request::ComponentData;
use kafka_protocol::messages::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, DescribeClientQuotasRequest,
};

use crate::{Result, all_done, check_operation};

/// The match types of a filter.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;

/// The clients that a quota applies to: a name for each entity type, or `None` for the default.
pub type Entity = BTreeMap<String, Option<String>>;

/// New limits by quota name. `None` deletes the quota.
pub type Changes = BTreeMap<String, Option<f64>>;

/// The limits of all entities that have every part of `filter`, by quota name.
pub fn describe(
    client: &mut Client,
    filter: &Entity,
) -> Result<BTreeMap<Entity, BTreeMap<String, f64>>> {
    let components = filter.iter().map(|(kind, name)| {
        ComponentData::default()
            .with_entity_type(text(kind))
            .with_match_type(if name.is_some() { EXACT } else { DEFAULT })
            .with_match(name.as_deref().map(text))
    });
    let request = DescribeClientQuotasRequest::default().with_components(components.collect());
    let response = client.any().call(1, &request)?;
    let message = response.error_message.as_ref();
    check_operation(Operation::DescribeConfigs, "quotas", response.error_code, message)?;
    let entries = response.entries.into_iter().flatten().map(|entry| {
        let parts = entry.entity.into_iter().map(|part| {
            (part.entity_type.to_string(), part.entity_name.map(|name| name.to_string()))
        });
        let limits = entry.values.into_iter().map(|quota| (quota.key.to_string(), quota.value));
        (parts.collect(), limits.collect())
    });
    Ok(entries.collect())
}

/// Sets and deletes quotas.
pub fn alter(client: &mut Client, changes: Vec<(Entity, Changes)>) -> Result<()> {
    send(client, changes, false)
}

pub(crate) fn send(
    client: &mut Client,
    changes: Vec<(Entity, Changes)>,
    validate_only: bool,
) -> Result<()> {
    let entries = changes.into_iter().map(|(entity, changes)| {
        let parts = entity.iter().map(|(kind, name)| {
            let name = name.as_deref().map(text);
            EntityData::default().with_entity_type(text(kind)).with_entity_name(name)
        });
        let ops = changes.iter().map(|(key, limit)| {
            let op = OpData::default().with_key(text(key)).with_remove(limit.is_none());
            op.with_value(limit.unwrap_or_default())
        });
        EntryData::default().with_entity(parts.collect()).with_ops(ops.collect())
    });
    let request = AlterClientQuotasRequest::default()
        .with_entries(entries.collect())
        .with_validate_only(validate_only);
    let codes = |response: &AlterClientQuotasResponse| {
        response.entries.iter().map(|result| result.error_code).collect()
    };
    all_done(client.send_to_controller(1, &request, codes)?.entries.into_iter().map(|result| {
        let message = result.error_message.as_ref();
        check_operation(Operation::AlterConfigs, "quotas", result.error_code, message)
    }))
}

/// Deletes the quotas of `user`, including those per client ID. Returns whether there were any.
pub fn delete(client: &mut Client, user: &str) -> Result<bool> {
    let found = describe(client, &Entity::from([(USER.to_owned(), Some(user.to_owned()))]))?;
    if found.is_empty() {
        return Ok(false);
    }
    let deletions = found
        .into_iter()
        .map(|(entity, limits)| (entity, limits.into_keys().map(|key| (key, None)).collect()));
    alter(client, deletions.collect())?;
    Ok(true)
}

/// Parses a limit of the quota `key`, with or without its unit.
pub fn limit(key: QuotaKey, value: &str) -> Result<f64> {
    let value = value.trim();
    let suffix = if key == QuotaKey::RequestPercentage { "%" } else { "/s" };
    let limit = match (value.strip_suffix(suffix).unwrap_or(value).parse::<f64>(), key) {
        (Ok(limit), _) => limit,
        (Err(_), QuotaKey::ProducerByteRate | QuotaKey::ConsumerByteRate) => {
            units::rate(value)? as f64
        }
        (Err(_), _) => f64::NAN,
    };
    if !limit.is_finite() || limit <= 0.0 {
        let why = "the limit must be a number above 0; gofka quota delete removes a limit";
        return Err(why.into());
    }
    Ok(limit)
}
