//! DescribeAcls (29), versions 1-3: lists ACLs (KIP-140).
//!
//! Behaviour: returns the ACLs that match the filter, grouped by resource. Fails with
//! SECURITY_DISABLED without an authorizer.
//!
//! Version notes: 1 prefixed names (KIP-290); 2 flexible; 3 users as resources.

use std::collections::BTreeMap;

use gofka_auth::authorizer::{Acl, AclFilter, Acls, Operation};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_node::wire::error_parts;
use gofka_requests::budget::{ResponseLimit, TOO_MUCH};
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use kafka_protocol::messages::{DescribeAclsRequest, DescribeAclsResponse};

use super::acl_wire;
use crate::common::group_wire::text;

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescribeAclsRequest>(1, 3);

/// Responds from the metadata image.
pub async fn handle(context: &RequestContext, request: DescribeAclsRequest) -> Outcome {
    if let Some(error) = acl_wire::refusal(context, Operation::Describe) {
        return refuse(context, error);
    }
    let filter = filter(request);
    if acl_wire::is_unreadable_filter(&filter) {
        return Outcome::Close;
    }
    let image = context.broker.controller.image();
    let described = match acl_wire::filter(&filter) {
        Ok(filter) => describe(&image.acls, &filter).await,
        Err(_) => Ok(Vec::new()),
    };
    match described {
        Ok(resources) => context.now(&DescribeAclsResponse::default().with_resources(resources)),
        Err(error) => refuse(context, error),
    }
}

fn refuse(context: &RequestContext, error: ApiError) -> Outcome {
    let code = error.code;
    let (number, message) = error_parts(error);
    let response =
        DescribeAclsResponse::default().with_error_code(number).with_error_message(message);
    Outcome::Now(context.reply(&response).with_error(code))
}

/// Converts the request's filter to the type that DeleteAcls uses.
fn filter(request: DescribeAclsRequest) -> DeleteAclsFilter {
    DeleteAclsFilter::default()
        .with_resource_type_filter(request.resource_type_filter)
        .with_resource_name_filter(request.resource_name_filter)
        .with_pattern_type_filter(request.pattern_type_filter)
        .with_principal_filter(request.principal_filter)
        .with_host_filter(request.host_filter)
        .with_operation(request.operation)
        .with_permission_type(request.permission_type)
}

async fn describe(acls: &Acls, filter: &AclFilter) -> Result<Vec<DescribeAclsResource>, ApiError> {
    let taken: Vec<&Acl> = acls.all().map(|(_, acl)| acl).filter(|it| filter.matches(it)).collect();
    let mut budget = ResponseLimit::default();
    let mut resources: BTreeMap<_, Vec<AclDescription>> = BTreeMap::new();
    for acl in taken {
        budget.turn().await;
        if !budget.take(1, acl.resource_name.len() + acl.principal.len() + acl.host.len()) {
            return Err(ApiError::new(ErrorCode::InvalidRequest, TOO_MUCH));
        }
        let description = AclDescription::default()
            .with_principal(text(&acl.principal))
            .with_host(text(&acl.host))
            .with_operation(acl.operation as i8)
            .with_permission_type(acl.permission as i8);
        let resource = (acl.resource_type, acl.pattern_type, &acl.resource_name);
        resources.entry(resource).or_default().push(description);
    }
    let resources = resources.into_iter().map(|((resource_type, pattern_type, name), acls)| {
        DescribeAclsResource::default()
            .with_resource_type(resource_type as i8)
            .with_resource_name(text(name))
            .with_pattern_type(pattern_type as i8)
            .with_acls(acls)
    });
    Ok(resources.collect())
}

#[cfg(test)]
mod tests {
    use gofka_auth::authorizer::{PatternType, Permission, ResourceType};
    use gofka_core::ids::Uuid;

    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[tokio::test]
    async fn acls_about_the_same_are_told_together() {
        let acl = |name: &str, user: &str| Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            resource_name: name.to_owned(),
            principal: format!("User:{user}"),
            host: "*".to_owned(),
            operation: Operation::Read,
            permission: Permission::Allow,
        };
        let mut acls = Acls::default();
        for (id, acl) in (1..).zip([acl("b", "ann"), acl("a", "ann"), acl("b", "bob")]) {
            acls.insert(Uuid::from_u128(id), acl);
        }
        let described = describe(&acls, &AclFilter::default()).await.unwrap();
        let names = described.iter().map(|it| (it.resource_name.as_str(), it.acls.len()));
        assert_eq!(names.collect::<Vec<_>>(), [("a", 1), ("b", 2)]);
        let response = DescribeAclsResponse::default().with_resources(described);
        assert_encodes(&API, |_| response.clone());
    }
}
