//! DescribeCluster (60), versions 0-2: the cluster's id, its brokers and its controller (KIP-700).
//!
//! Behaviour: each broker is listed with the address that the client can reach
//! (`requests/src/addresses.rs`). Only the endpoint type "brokers" (1) is supported here;
//! controllers have their own listener. With `tagged_fields::SLOW_REQUESTS` or `HISTORY`, the
//! response includes this node's slow requests or history; with `WAITING_PARTITIONS`, the offline
//! partitions; with `REGISTRY_ADDRESS`, where this node serves the schema registry. With
//! `storage::STORAGE`, the request is one about the object store (`storage.rs`), and with `MIRROR`,
//! about mirrors (`mirrors.rs`). With `REGISTRY_CALL`, the node's owner uses the schema registry.
//!
//! ACLs: none, except Describe on the cluster for the authorized operations and for the first three
//! tagged fields, which name clients, groups and topics.
//!
//! Version notes: 1 endpoint type (KIP-919); 2 fenced brokers on request (KIP-1073).

use gofka_auth::authorizer::Operation;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::tagged_fields::{
    FAULT_RULES, FAULTS_ADDRESS, HISTORY, REGISTRY_ADDRESS, REGISTRY_CALL, SLOW_REQUESTS,
    WAITING_PARTITIONS,
};
use gofka_mirror::api::MIRROR;
use gofka_node::tasks::blocking;
use gofka_node::wire::{broker_id, error_parts};
use gofka_requests::addresses::AdvertisedAddresses;
use gofka_requests::{Api, ListenerKind, Outcome, RequestContext, States, operations, permission};
use gofka_services::registry::Client;
use gofka_wire::storage::STORAGE;
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse};
use kafka_protocol::protocol::StrBytes;

use super::{mirrors, storage};

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescribeClusterRequest>(0, 2).sees(States::ROLES);

const BROKERS: i8 = 1;

/// Responds from the metadata image.
pub async fn handle(context: &RequestContext, request: DescribeClusterRequest) -> Outcome {
    if context.api_version >= 1 && request.endpoint_type != BROKERS {
        return refuse(context, wrong_endpoint(request.endpoint_type));
    }
    let mut fields = request.unknown_tagged_fields.iter();
    if let Some((tag, field)) = fields.find(|(tag, _)| [STORAGE, MIRROR].contains(tag)) {
        return own_request(context.clone(), *tag, field.clone());
    }
    if let Some(field) = request.unknown_tagged_fields.get(&REGISTRY_CALL)
        && context.listener().kind == ListenerKind::Owner
        && context.broker.schemas.served_at.get().is_some()
    {
        return registry_call(context.clone(), field.clone());
    }
    let [wants_slow, wants_history] =
        [SLOW_REQUESTS, HISTORY].map(|tag| request.unknown_tagged_fields.contains_key(&tag));
    if (wants_slow || wants_history)
        && let Err(error) = permission::on_cluster(context, Operation::Describe)
    {
        return refuse(context, error);
    }
    let image = context.broker.controller.image();
    let advertised = AdvertisedAddresses::of(context, &image).for_people();
    let shown = |fenced: bool| !fenced || request.include_fenced_brokers;
    let brokers = image.brokers.values().filter(|broker| shown(broker.fenced));
    let brokers = brokers.filter_map(|broker| {
        let address = advertised.to(broker)?;
        let found = DescribeClusterBroker::default()
            .with_broker_id(broker_id(Some(broker.id)))
            .with_host(StrBytes::from_string(address.host))
            .with_port(address.port.into())
            .with_rack(broker.rack.clone().map(StrBytes::from_string))
            .with_is_fenced(broker.fenced);
        Some(found)
    });
    let asked = request.include_cluster_authorized_operations;
    let cluster_id = image.advertised_cluster_id();
    let mut response = DescribeClusterResponse::default()
        .with_cluster_id(StrBytes::from_string(cluster_id.to_owned()))
        .with_controller_id(broker_id(Some(context.broker.node)))
        .with_brokers(brokers.collect())
        .with_cluster_authorized_operations(operations::of_cluster(context, asked));
    if request.unknown_tagged_fields.contains_key(&WAITING_PARTITIONS)
        && permission::on_cluster(context, Operation::Describe).is_ok()
    {
        let waiting = Box::pin(context.broker.log_collector().describe()).await;
        response.unknown_tagged_fields.insert(WAITING_PARTITIONS, json(&waiting));
    }
    if request.unknown_tagged_fields.contains_key(&REGISTRY_ADDRESS)
        && let Some(location) = context.broker.schemas.served_at.get()
    {
        response.unknown_tagged_fields.insert(REGISTRY_ADDRESS, json(location));
    }
    if request.unknown_tagged_fields.contains_key(&FAULTS_ADDRESS)
        && let Some(faults) = context.broker.faults.get()
    {
        response.unknown_tagged_fields.insert(FAULTS_ADDRESS, json(&faults.address));
    }
    if request.unknown_tagged_fields.contains_key(&FAULT_RULES)
        && let Some(faults) = context.broker.faults.get()
        && permission::on_cluster(context, Operation::Describe).is_ok()
    {
        let rules = Box::pin(faults.describe()).await;
        response.unknown_tagged_fields.insert(FAULT_RULES, json(&rules));
    }
    if !wants_slow && !wants_history {
        return context.now(&response);
    }
    let context = context.clone();
    // Encoding an hour of history takes 1 ms or more. Each connection encodes one at a time.
    let reply = blocking(move || {
        let (broker, fields) = (&context.broker, &mut response.unknown_tagged_fields);
        if wants_slow {
            fields.insert(SLOW_REQUESTS, json(&broker.trace.slowest.list(broker.clock.now())));
        }
        if wants_history {
            let samples = broker.trace.history.list(broker.clock.now(), &broker.metrics.totals());
            fields.insert(HISTORY, json(&samples));
        }
        context.reply(&response)
    });
    Outcome::Now(reply.await)
}

fn own_request(context: RequestContext, tag: i32, field: bytes::Bytes) -> Outcome {
    Outcome::later(async move {
        let json = if tag == STORAGE {
            Box::pin(storage::respond(&context, &field)).await
        } else {
            Box::pin(mirrors::respond(&context, &field)).await
        };
        let response = DescribeClusterResponse::default();
        context.reply(&response.with_unknown_tagged_field(tag, json.into()))
    })
}

fn registry_call(context: RequestContext, field: bytes::Bytes) -> Outcome {
    Outcome::later(async move {
        let owner =
            context.principal().name().strip_prefix("uid=").and_then(|uid| uid.parse().ok());
        let client = Client { user: None, has_certificate: false, address: context.peer(), owner };
        let field = context.broker.schemas.router.serve_field(client, &field).await;
        let response = DescribeClusterResponse::default();
        context.reply(&response.with_unknown_tagged_field(REGISTRY_CALL, field))
    })
}

pub(super) fn json(list: &impl serde::Serialize) -> bytes::Bytes {
    serde_json::to_vec(list).expect("plain texts and numbers").into()
}

fn wrong_endpoint(endpoint_type: i8) -> ApiError {
    if endpoint_type == 2 {
        let text = "The request is for a controller endpoint, but was sent to a broker endpoint.";
        ApiError::new(ErrorCode::MismatchedEndpointType, text)
    } else {
        let text = format!("Unsupported endpoint type {endpoint_type}");
        ApiError::new(ErrorCode::UnsupportedEndpointType, text)
    }
}

fn refuse(context: &RequestContext, error: ApiError) -> Outcome {
    let code = error.code;
    let (number, message) = error_parts(error);
    let response = DescribeClusterResponse::default()
        .with_error_code(number)
        .with_error_message(message)
        .with_cluster_authorized_operations(operations::NOT_ASKED);
    Outcome::Now(context.reply(&response).with_error(code))
}
