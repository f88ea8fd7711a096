//! DeleteAcls (31), versions 1-3: deletes the ACLs that match filters (KIP-140).
//!
//! Behaviour: each filter's result lists all ACLs that it matches, including those that another
//! filter also matches. Without an authorizer, each filter fails with SECURITY_DISABLED.
//!
//! Version notes: 1 prefixed names (KIP-290); 2 flexible; 3 users as resources.

use std::collections::BTreeSet;

use gofka_auth::authorizer::{Acl, AclFilter, Operation};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_node::wire::error_parts;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl,
};
use kafka_protocol::messages::{DeleteAclsRequest, DeleteAclsResponse};
use kafka_protocol::protocol::StrBytes;

use super::acl_wire;
use crate::common::audit_events;

/// This API's entry in the API table.
pub const API: Api = Api::new::<DeleteAclsRequest>(1, 3);

/// Sends the change to the controller and waits until this broker has applied it.
pub async fn handle(context: &RequestContext, request: DeleteAclsRequest) -> Outcome {
    if let Some(error) = acl_wire::refusal(context, Operation::Alter) {
        let refused = request.filters.iter().map(|_| Err(error.clone()));
        return answer(context, refused.collect());
    }
    if request.filters.iter().any(acl_wire::is_unreadable_filter) {
        return Outcome::Close;
    }
    let asked: Vec<Result<AclFilter, ApiError>> =
        request.filters.iter().map(acl_wire::filter).collect();
    let good = asked.iter().flatten().cloned().collect();
    let deleted = context.broker.controller.delete_acls(good).await;
    let gone: BTreeSet<&Acl> = deleted.iter().flatten().flatten().collect();
    for acl in gone {
        audit_events::acl_removed(context, acl);
    }
    let mut deleted = deleted.into_iter();
    let mut next = || deleted.next().expect("the controller answers for each");
    answer(context, asked.into_iter().map(|asked| asked.and_then(|_| next())).collect())
}

fn answer(context: &RequestContext, answers: Vec<Result<Vec<Acl>, ApiError>>) -> Outcome {
    let codes: Vec<ErrorCode> =
        answers.iter().filter_map(|answer| answer.as_ref().err()).map(|it| it.code).collect();
    let results = answers.into_iter().map(result).collect();
    let response = DeleteAclsResponse::default().with_filter_results(results);
    Outcome::Now(context.reply(&response).with_errors(codes))
}

fn result(answer: Result<Vec<Acl>, ApiError>) -> DeleteAclsFilterResult {
    let result = DeleteAclsFilterResult::default();
    match answer {
        Ok(acls) => result
            .with_error_message(None)
            .with_matching_acls(acls.into_iter().map(matching).collect()),
        Err(error) => {
            let (code, message) = error_parts(error);
            result.with_error_code(code).with_error_message(message)
        }
    }
}

fn matching(acl: Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(acl.resource_type as i8)
        .with_resource_name(StrBytes::from_string(acl.resource_name))
        .with_pattern_type(acl.pattern_type as i8)
        .with_principal(StrBytes::from_string(acl.principal))
        .with_host(StrBytes::from_string(acl.host))
        .with_operation(acl.operation as i8)
        .with_permission_type(acl.permission as i8)
}
