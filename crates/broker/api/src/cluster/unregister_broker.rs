//! UnregisterBroker (64), version 0: unregisters a decommissioned broker (KIP-500).
//!
//! Behaviour: fails for an unknown id. Unlike Kafka, it also fails for a broker that is running or
//! that has the only in-sync replica of a partition.
//!
//! ACLs: Alter on the cluster.

use gofka_auth::authorizer::Operation;
use gofka_core::ids::NodeId;
use gofka_node::wire::error_parts;
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use kafka_protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

/// This API's entry in the API table.
pub const API: Api =
    Api::new::<UnregisterBrokerRequest>(0, 0).changes(States::ROLES).sees(States::ROLES);

/// Responds when the broker is unregistered.
pub async fn handle(context: &RequestContext, request: UnregisterBrokerRequest) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        let broker = NodeId(request.broker_id.0);
        let forgotten = match permission::on_cluster(&context, Operation::Alter) {
            Ok(()) => context.broker.controller.unregister_broker(broker).await,
            denied => denied,
        };
        let code = forgotten.as_ref().err().map(|error| error.code);
        let (number, message) = forgotten.map_or_else(error_parts, |()| (0, None));
        let response =
            UnregisterBrokerResponse::default().with_error_code(number).with_error_message(message);
        context.reply(&response).with_errors(code)
    })
}
