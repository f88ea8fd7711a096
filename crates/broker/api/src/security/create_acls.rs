//! CreateAcls (30), versions 1-3: creates ACLs that allow or deny operations (KIP-140).
//!
//! Behaviour: each ACL succeeds or fails independently. An existing ACL is not an error. If ACLs
//! are not enabled, each fails with SECURITY_DISABLED. TLS between nodes is enabled before the
//! first ACL is stored.
//!
//! Version notes: 1 prefixed names (KIP-290); 2 flexible; 3 users as resources.

use gofka_auth::authorizer::{Acl, Operation};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_node::wire::error_parts;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::create_acls_response::AclCreationResult;
use kafka_protocol::messages::{CreateAclsRequest, CreateAclsResponse};

use super::acl_wire;
use crate::common::audit_events;

/// This API's entry in the API table.
pub const API: Api = Api::new::<CreateAclsRequest>(1, 3);

/// Sends the change to the controller and waits until this broker has applied it.
pub async fn handle(context: &RequestContext, request: CreateAclsRequest) -> Outcome {
    let refuse_all = |error: ApiError| {
        answer(context, request.creations.iter().map(|_| Err(error.clone())).collect())
    };
    if let Some(error) = acl_wire::refusal(context, Operation::Alter) {
        return refuse_all(error);
    }
    if request.creations.iter().any(acl_wire::is_unreadable) {
        return Outcome::Close;
    }
    if request.creations.iter().any(acl_wire::is_filter) {
        return refuse_all(ErrorCode::UnknownServerError.into());
    }
    let asked: Vec<Result<Acl, ApiError>> = request.creations.iter().map(acl_wire::acl).collect();
    let good: Vec<Acl> = asked.iter().flatten().cloned().collect();
    if let Err(error) = context.broker.trust.encrypt_for_users().await {
        return refuse_all(error);
    }
    let mut created = context.broker.controller.create_acls(good).await.into_iter();
    let answers = asked.into_iter().map(|asked| -> Result<(), ApiError> {
        let acl = asked?;
        let is_new = created.next().expect("the controller answers for each")?;
        if is_new {
            audit_events::acl_added(context, &acl);
        }
        Ok(())
    });
    answer(context, answers.collect())
}

fn answer(context: &RequestContext, answers: Vec<Result<(), ApiError>>) -> Outcome {
    let codes: Vec<ErrorCode> =
        answers.iter().filter_map(|answer| answer.as_ref().err()).map(|it| it.code).collect();
    let results = answers.into_iter().map(|answer| match answer {
        Ok(()) => AclCreationResult::default(),
        Err(error) => {
            let (code, message) = error_parts(error);
            AclCreationResult::default().with_error_code(code).with_error_message(message)
        }
    });
    let response = CreateAclsResponse::default().with_results(results.collect());
    Outcome::Now(context.reply(&response).with_errors(codes))
}
