//! DescribeClientQuotas (48), versions 0-1: the quotas of users, clients and IPs (KIP-546).
//!
//! Behaviour: returns the entities that match every component of the filter and, if it is strict,
//! have no other components. As in Kafka, a filter that can never match is rejected. So is a filter
//! whose matches exceed the response size limit.
//!
//! ACLs: DescribeConfigs on the cluster.
//!
//! Version notes: 1 is flexible.

use std::collections::{BTreeMap, HashSet};

use gofka_auth::authorizer::Operation;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::quota::{CLIENT_ID, IP, QuotaEntity, QuotaKey, Quotas, USER};
use gofka_node::wire::error_parts;
use gofka_requests::budget::{ResponseLimit, TOO_MUCH};
use gofka_requests::{Api, Outcome, RequestContext, permission};
use kafka_protocol::messages::describe_client_quotas_request::ComponentData;
use kafka_protocol::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use kafka_protocol::messages::{DescribeClientQuotasRequest, DescribeClientQuotasResponse};
use kafka_protocol::protocol::StrBytes;

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescribeClientQuotasRequest>(0, 1);

const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const ANY: i8 = 2;

/// Responds from the metadata image.
pub async fn handle(context: &RequestContext, request: DescribeClientQuotasRequest) -> Outcome {
    let image = context.broker.controller.image();
    let checked = permission::on_cluster(context, Operation::DescribeConfigs)
        .and_then(|()| check(&request.components));
    let described = match checked {
        Ok(()) => describe(&image.quotas, &request.components, request.strict).await,
        Err(error) => Err(error),
    };
    let response = DescribeClientQuotasResponse::default();
    match described {
        Ok(entries) => context.now(&response.with_entries(Some(entries))),
        Err(error) => {
            let refused = error.code;
            let (code, message) = error_parts(error);
            let response = response.with_error_code(code).with_error_message(message);
            Outcome::Now(context.reply(&response.with_entries(None)).with_error(refused))
        }
    }
}

/// The entities that match `filter`, with their quotas.
async fn describe(
    quotas: &Quotas,
    filter: &[ComponentData],
    strict: bool,
) -> Result<Vec<EntryData>, ApiError> {
    let found = quotas.iter().filter(|(entity, _)| is_meant(entity, filter, strict));
    let found: Vec<_> = found.collect();
    let mut budget = ResponseLimit::default();
    let mut entries = Vec::with_capacity(found.len());
    for (entity, values) in found {
        budget.turn().await;
        let parts = entity.parts();
        let names = parts.iter().filter_map(|(_, name)| *name).map(str::len).sum();
        if !budget.take(1 + parts.len() + values.len(), names) {
            return Err(ApiError::new(ErrorCode::InvalidRequest, TOO_MUCH));
        }
        entries.push(entry(entity, values));
    }
    Ok(entries)
}

/// Whether `entity` matches all components of `filter` and, if `strict`, has no others.
fn is_meant(entity: &QuotaEntity, filter: &[ComponentData], strict: bool) -> bool {
    let parts = entity.parts();
    let has = |component: &ComponentData| {
        let part = parts.iter().find(|(kind, _)| *kind == component.entity_type.as_str());
        let wanted = component._match.as_deref();
        part.is_some_and(|(_, name)| component.match_type == ANY || *name == wanted)
    };
    filter.iter().all(has) && (!strict || parts.len() == filter.len())
}

fn entry(entity: &QuotaEntity, values: &BTreeMap<QuotaKey, f64>) -> EntryData {
    let parts = entity.parts().into_iter().map(|(kind, name)| {
        EntityData::default()
            .with_entity_type(StrBytes::from_static_str(kind))
            .with_entity_name(name.map(|name| StrBytes::from_string(name.to_owned())))
    });
    let values = values.iter().map(|(key, value)| {
        ValueData::default().with_key(StrBytes::from_static_str(key.name())).with_value(*value)
    });
    EntryData::default().with_entity(parts.collect()).with_values(values.collect())
}

/// Whether there could be a quota that all of `components` match.
fn check(components: &[ComponentData]) -> Result<(), ApiError> {
    let invalid = |text: String| Err(ApiError::new(ErrorCode::InvalidRequest, text));
    let mut kinds = HashSet::new();
    for component in components {
        let kind = component.entity_type.as_str();
        if kind.is_empty() {
            return invalid("the entity type must not be empty".to_owned());
        }
        if kinds.contains(kind) {
            return invalid(format!("the filter contains the entity type {kind} more than once"));
        }
        if ![USER, CLIENT_ID, IP].contains(&kind) {
            let text =
                format!("the entity type {kind} is not supported; use user, client-id or ip");
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, text));
        }
        match (component.match_type, &component._match) {
            (EXACT, Some(_)) | (DEFAULT | ANY, None) => kinds.insert(kind),
            (EXACT, None) => return invalid(format!("an exact match on {kind} requires a name")),
            (DEFAULT | ANY, Some(_)) => {
                return invalid(format!("a name for {kind} is allowed only with an exact match"));
            }
            (other, _) => return invalid(format!("match type {other} is unknown")),
        };
    }
    if kinds.contains(IP) && kinds.len() > 1 {
        return invalid("a filter cannot combine ip with user or client-id".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filter(parts: &[(&'static str, i8, Option<&'static str>)]) -> Vec<ComponentData> {
        let components = parts.iter().map(|(kind, match_type, name)| {
            ComponentData::default()
                .with_entity_type(StrBytes::from_static_str(kind))
                .with_match_type(*match_type)
                .with_match(name.map(StrBytes::from_static_str))
        });
        components.collect()
    }

    #[test]
    fn a_filter_finds_who_has_its_parts() {
        let name = |text: &str| Some(text.to_owned());
        let all = [
            QuotaEntity::User(name("ann")),
            QuotaEntity::User(None),
            QuotaEntity::UserAndClientId(name("ann"), name("app")),
            QuotaEntity::Ip(None),
        ];
        let found = |parts: &[_], strict| -> Vec<usize> {
            let filter = filter(parts);
            (0..all.len()).filter(|at| is_meant(&all[*at], &filter, strict)).collect()
        };
        assert_eq!(found(&[], false), [0, 1, 2, 3]);
        assert_eq!(found(&[(USER, EXACT, Some("ann"))], false), [0, 2]);
        assert_eq!(found(&[(USER, EXACT, Some("ann"))], true), [0]);
        assert_eq!(found(&[(USER, DEFAULT, None)], false), [1]);
        assert_eq!(found(&[(USER, ANY, None)], true), [0, 1]);
        assert_eq!(found(&[(USER, ANY, None), (CLIENT_ID, ANY, None)], true), [2]);
    }

    #[test]
    fn filters_that_match_nothing_anywhere_are_refused() {
        let code = |parts: &[_]| check(&filter(parts)).err().map(|error| error.code);
        assert_eq!(code(&[]), None);
        assert_eq!(code(&[("user", EXACT, Some("ann")), ("client-id", ANY, None)]), None);
        assert_eq!(code(&[("ip", DEFAULT, None)]), None);
        assert_eq!(code(&[("group", ANY, None)]), Some(ErrorCode::UnsupportedVersion));
        for refused in [
            &[("", ANY, None)][..],
            &[("user", ANY, None), ("user", DEFAULT, None)],
            &[("user", EXACT, None)],
            &[("user", DEFAULT, Some("ann"))],
            &[("user", 3, None)],
            &[("ip", ANY, None), ("user", ANY, None)],
        ] {
            assert_eq!(code(refused), Some(ErrorCode::InvalidRequest), "{refused:?}");
        }
    }
}
