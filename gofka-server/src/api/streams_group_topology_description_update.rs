//! StreamsGroupTopologyDescriptionUpdate (93), version 0: a member hands in a drawing of its
//! topology (KIP-1331).
//!
//! Behaviour: Kafka keeps these only in a plug-in, and has none unless it is given one. As it does
//! then, Gofka asks no member for one, and answers UNSUPPORTED_VERSION.
//!
//! Rights: Read on the group.

use gofka_core::authorizer::{Operation, ResourceType};
use gofka_core::error::{ApiError, ErrorCode};

use super::messages::streams_group_topology_description_update::{
    DescriptionUpdateRequest, DescriptionUpdateResponse,
};
use super::wire::error_parts;
use super::{Api, Outcome, RequestContext};

/// The row of the table.
pub const API: Api = Api::new::<DescriptionUpdateRequest>(0, 0);

/// Answers at once.
pub async fn handle(context: &RequestContext, request: DescriptionUpdateRequest) -> Outcome {
    let error = match context.check(Operation::Read, ResourceType::Group, &request.group_id) {
        Ok(()) => ApiError::new(ErrorCode::UnsupportedVersion, "No descriptions are kept"),
        Err(code) => code.into(),
    };
    let code = error.code;
    let (error_code, error_message) = error_parts(error);
    let response = DescriptionUpdateResponse { error_code, error_message, throttle_time_ms: 0 };
    Outcome::Now(context.reply(&response).with_error(code))
}
