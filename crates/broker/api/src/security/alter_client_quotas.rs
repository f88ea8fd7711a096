//! AlterClientQuotas (49), versions 0-1: sets quotas for users, clients and IP addresses (KIP-546).
//!
//! Behaviour: the controller handles each entity independently. Each broker enforces the quota on
//! its own clients, so the cluster as a whole allows the quota times the number of brokers.
//!
//! ACLs: AlterConfigs on the cluster.
//!
//! Version notes: 1 is flexible.

use gofka_auth::authorizer::Operation;
use gofka_core::error::ErrorCode;
use gofka_raft::QuotaAlteration;
use gofka_requests::{Api, Outcome, RequestContext, permission};
use kafka_protocol::messages::alter_client_quotas_request::EntryData;
use kafka_protocol::messages::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, alter_client_quotas_response as response,
};
use kafka_protocol::protocol::StrBytes;

use crate::common::audit_events;

/// This API's entry in the API table.
pub const API: Api = Api::new::<AlterClientQuotasRequest>(0, 1);

/// Sends the change to the controller and waits until this broker has applied it.
pub async fn handle(context: &RequestContext, request: AlterClientQuotasRequest) -> Outcome {
    let alterations: Vec<QuotaAlteration> = request.entries.iter().map(alteration).collect();
    let answers = match permission::on_cluster(context, Operation::AlterConfigs) {
        Ok(()) => {
            let controller = &context.broker.controller;
            controller.alter_quotas(alterations.clone(), request.validate_only).await
        }
        Err(denied) => vec![Err(denied); alterations.len()],
    };
    for (alteration, answer) in alterations.iter().zip(&answers) {
        if answer.is_ok() && !request.validate_only {
            audit_events::quotas_changed(context, alteration);
        }
    }
    let errors = answers.iter().filter_map(|answer| answer.as_ref().err());
    let codes: Vec<ErrorCode> = errors.map(|error| error.code).collect();
    let results = request.entries.into_iter().zip(answers).map(|(entry, answer)| {
        let (code, text) =
            answer.err().map_or((ErrorCode::None, None), |error| (error.code, error.message));
        response::EntryData::default()
            .with_error_code(code.code())
            .with_error_message(text.map(StrBytes::from_string))
            .with_entity(entity(entry))
    });
    let response = AlterClientQuotasResponse::default().with_entries(results.collect());
    Outcome::Now(context.reply(&response).with_errors(codes))
}

fn alteration(entry: &EntryData) -> QuotaAlteration {
    let entity = entry.entity.iter().map(|part| {
        (part.entity_type.to_string(), part.entity_name.as_ref().map(ToString::to_string))
    });
    let values = entry.ops.iter().map(|op| (op.key.to_string(), (!op.remove).then_some(op.value)));
    QuotaAlteration { entity: entity.collect(), values: values.collect() }
}

/// The entity as the client named it.
fn entity(entry: EntryData) -> Vec<response::EntityData> {
    let parts = entry.entity.into_iter().map(|part| {
        response::EntityData::default()
            .with_entity_type(part.entity_type)
            .with_entity_name(part.entity_name)
    });
    parts.collect()
}
