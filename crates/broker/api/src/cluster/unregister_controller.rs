//! UnregisterController (94), version 0: unregisters a decommissioned controller.
//!
//! Behaviour: also removes it from the voters. Fails for an unknown controller id. Unlike Kafka, it
//! also fails for a controller that is running or that is also a broker.
//!
//! ACLs: Alter on the cluster.

use gofka_auth::authorizer::Operation;
use gofka_core::ids::NodeId;
use gofka_node::wire::error_parts;
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use gofka_wire::messages::unregister_controller::{
    UnregisterControllerRequest, UnregisterControllerResponse,
};

/// This API's entry in the API table.
pub const API: Api =
    Api::new::<UnregisterControllerRequest>(0, 0).changes(States::ROLES).sees(States::ROLES);

/// Responds when the controller is unregistered.
pub async fn handle(context: &RequestContext, request: UnregisterControllerRequest) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        let id = NodeId(request.controller_id);
        let forgotten = match permission::on_cluster(&context, Operation::Alter) {
            Ok(()) => context.broker.controller.unregister_controller(id).await,
            denied => denied,
        };
        let code = forgotten.as_ref().err().map(|error| error.code);
        let (error_code, error_message) = forgotten.map_or_else(error_parts, |()| (0, None));
        let response =
            UnregisterControllerResponse { throttle_time_ms: 0, error_code, error_message };
        context.reply(&response).with_errors(code)
    })
}
