//! Permission checks that several handlers share, and their error messages.
//!
//! Called by the handlers of topics, settings and the cluster. `RequestContext::check` makes the
//! decisions.

use gofka_auth::access::Action;
use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_raft::ResourceKind;

use crate::RequestContext;

/// The error message for a client that lacks a permission on a topic.
pub(crate) const TOPIC_DENIED: &str = "Topic authorization failed.";

/// Refuses a client that may not perform `operation` on the cluster.
pub fn on_cluster(context: &RequestContext, operation: Operation) -> Result<(), ApiError> {
    context.check_on_cluster(operation).map_err(denied)
}

/// Refuses a client that may not change users or certificates.
pub fn on_credentials(context: &RequestContext) -> Result<(), ApiError> {
    if context.may_on_cluster(Operation::Alter) && context.decide(Action::ManageCredentials) {
        return Ok(());
    }
    let text = "This operation requires an authenticated user with Alter permission on the \
                cluster. Alternatively, run gofka on a node's machine as root or as the node's \
                system user";
    Err(ApiError::new(ErrorCode::ClusterAuthorizationFailed, text))
}

/// Refuses a client that may not perform `operation` on the settings of a resource. The settings of
/// brokers, loggers and telemetry subscriptions belong to the cluster resource.
pub fn on_settings(
    context: &RequestContext,
    operation: Operation,
    kind: ResourceKind,
    name: &str,
) -> Result<(), ApiError> {
    let resource = match kind {
        ResourceKind::Topic => ResourceType::Topic,
        ResourceKind::Group => ResourceType::Group,
        ResourceKind::Broker | ResourceKind::BrokerLogger | ResourceKind::ClientMetrics => {
            return on_cluster(context, operation);
        }
    };
    context.check(operation, resource, name).map_err(denied)
}

/// An authorization error with Kafka's message for it.
pub fn denied(code: ErrorCode) -> ApiError {
    let text = match code {
        ErrorCode::TopicAuthorizationFailed => TOPIC_DENIED,
        ErrorCode::GroupAuthorizationFailed => "Group authorization failed.",
        _ => "Cluster authorization failed.",
    };
    ApiError::new(code, text)
}
