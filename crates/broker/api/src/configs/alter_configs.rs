//! AlterConfigs (33), versions 0-2: replaces all settings of a resource.
//!
//! Behaviour: a setting that is not named reverts to its default, which is why KIP-339 added
//! IncrementalAlterConfigs. Each resource is changed atomically.
//!
//! ACLs: AlterConfigs on the topic or group; for all others, on the cluster.

use gofka_node::wire::resource_kind;
use gofka_raft::{ConfigAlteration, ConfigResource};
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::alter_configs_request::AlterConfigsResource;
use kafka_protocol::messages::alter_configs_response::AlterConfigsResourceResponse;
use kafka_protocol::messages::{AlterConfigsRequest, AlterConfigsResponse};

use super::config_changes::{self, Change};

/// The row of the API table.
pub const API: Api = Api::new::<AlterConfigsRequest>(0, 2);

/// Calls the controller and waits until this broker has applied the change.
pub async fn handle(context: &RequestContext, request: AlterConfigsRequest) -> Outcome {
    let changes = request.resources.iter().map(change).collect();
    let (codes, answers) = config_changes::apply(context, changes, request.validate_only).await;
    let responses = answers.into_iter().map(|answer| {
        AlterConfigsResourceResponse::default()
            .with_error_code(answer.code)
            .with_error_message(answer.message)
            .with_resource_type(answer.kind)
            .with_resource_name(answer.name)
    });
    let response = AlterConfigsResponse::default().with_responses(responses.collect());
    Outcome::Now(context.reply(&response).with_errors(codes))
}

fn change(resource: &AlterConfigsResource) -> Change {
    let name = resource.resource_name.to_string();
    let configs = resource
        .configs
        .iter()
        .map(|config| (config.name.to_string(), config.value.as_ref().map(ToString::to_string)));
    let alteration = resource_kind(resource.resource_type).map(|kind| ConfigAlteration::Replace {
        resource: ConfigResource { kind, name: name.clone() },
        configs: configs.collect(),
    });
    Change { resource: (resource.resource_type, name), alteration }
}
