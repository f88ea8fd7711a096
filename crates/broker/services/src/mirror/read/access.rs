//! Reads the source's ACLs and quotas.

use std::collections::BTreeSet;

use gofka_auth::authorizer::{Acl, Operation, PatternType, Permission, ResourceType};
use gofka_client::{Client, text};
use gofka_core::error::ErrorCode;
use gofka_mirror::Quota;
use gofka_mirror::acls::has_numeric_principal;
use gofka_mirror::api::{MIRROR, Request, Response};
use gofka_mirror::source_state::{SourceAcls, Unread};
use kafka_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use kafka_protocol::messages::{
    DescribeAclsRequest, DescribeAclsResponse, DescribeClientQuotasRequest, DescribeClusterRequest,
};

use crate::mirror::problem::{Problem, refusal};
use crate::mirror::run::Run;

/// In a filter, matches every value.
const ANY: i8 = 1;
/// With this type in its filter, Confluent Cloud names principals by their resource IDs, such as
/// `sa-1234`, and not by internal numbers.
const RESOURCE_ID_TYPE: &str = "UserV2:";

pub(super) async fn acls(
    run: &Run,
    client: &mut Client,
) -> Result<Result<Option<SourceAcls>, Unread>, Problem> {
    if !client.any().supports::<DescribeAclsRequest>(1) {
        return Ok(Err(Unread::permanent("the source does not support DescribeAcls requests")));
    }
    let all = DescribeAclsRequest::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(None)
        .with_pattern_type_filter(ANY)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY);
    let response = client.any().send(3, &all).await?;
    match response.error_code.into() {
        ErrorCode::None => {}
        ErrorCode::SecurityDisabled => return Ok(Ok(None)),
        _ => return Ok(Err(refusal(response.error_code, "Describe", "the cluster"))),
    }
    let mut acls = parse(&response);
    if let Some(own) = own_acls_of_gofka(run, client).await? {
        acls.own = own;
    } else if acls.own.iter().any(has_numeric_principal) && !has_copied_numbers(run) {
        let named = all.with_principal_filter(Some(text(&format!("{RESOURCE_ID_TYPE}*"))));
        let response = client.any().send(3, &named).await?;
        if response.error_code == 0 && !response.resources.is_empty() {
            acls = parse(&response);
        }
    }
    Ok(Ok(Some(acls)))
}

/// This cluster's users may then have those numbers as their names.
fn has_copied_numbers(run: &Run) -> bool {
    let image = run.image();
    image
        .mirrors
        .get(&run.name)
        .is_some_and(|image| image.mirror.acls.iter().any(has_numeric_principal))
}

/// With mirrors in both directions, an ACL that was revoked here must not come back from its copy.
/// `None` unless the source is Gofka 0.5.0 or later: Kafka ignores an unknown tagged field.
async fn own_acls_of_gofka(
    run: &Run,
    client: &mut Client,
) -> Result<Option<BTreeSet<Acl>>, Problem> {
    if !client.any().supports::<DescribeClusterRequest>(0) {
        return Ok(None);
    }
    let request = Request::AclsFor(run.image().advertised_cluster_id().to_owned());
    let json = serde_json::to_vec(&request).expect("a plain text");
    let carrier = DescribeClusterRequest::default().with_unknown_tagged_field(MIRROR, json.into());
    let response = client.any().send(0, &carrier).await?;
    let Some(json) = response.unknown_tagged_fields.get(&MIRROR) else { return Ok(None) };
    Ok(serde_json::from_slice(json).ok().and_then(Response::ok))
}

fn parse(response: &DescribeAclsResponse) -> SourceAcls {
    let mut acls = SourceAcls::default();
    for resource in &response.resources {
        for entry in &resource.acls {
            if let Some(acl) = acl(resource, entry) {
                acls.own.insert(acl);
            } else {
                acls.unsupported
                    .insert((entry.principal.to_string(), resource.resource_name.to_string()));
            }
        }
    }
    acls.is_empty = acls.own.is_empty() && acls.unsupported.is_empty();
    acls
}

fn acl(resource: &DescribeAclsResource, entry: &AclDescription) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::from_number(resource.resource_type)?,
        pattern_type: PatternType::from_number(resource.pattern_type)?,
        resource_name: resource.resource_name.to_string(),
        principal: match entry.principal.strip_prefix(RESOURCE_ID_TYPE) {
            Some(name) => format!("User:{name}"),
            None => entry.principal.to_string(),
        },
        host: entry.host.to_string(),
        operation: Operation::from_number(entry.operation)?,
        permission: Permission::from_number(entry.permission_type)?,
    })
}

pub(super) async fn quotas(
    run: &Run,
    client: &mut Client,
) -> Result<Result<Option<Vec<Quota>>, Unread>, Problem> {
    if !run.definition.copies_quotas {
        return Ok(Ok(None));
    }
    if !client.any().supports::<DescribeClientQuotasRequest>(0) {
        return Ok(Err(Unread::permanent("a source before Kafka 2.6 does not report them")));
    }
    let response = client.any().send(1, &DescribeClientQuotasRequest::default()).await?;
    if response.error_code != 0 {
        return Ok(Err(refusal(response.error_code, "DescribeConfigs", "the cluster")));
    }
    let mut quotas = Vec::new();
    for entry in response.entries.unwrap_or_default() {
        let parts = entry.entity.iter();
        let parts = parts
            .map(|it| (it.entity_type.to_string(), it.entity_name.as_deref().map(str::to_owned)));
        let entity: Vec<_> = parts.collect::<BTreeSet<_>>().into_iter().collect();
        for it in entry.values.iter().filter(|it| it.value.is_finite()) {
            quotas.push(Quota { entity: entity.clone(), key: it.key.to_string(), value: it.value });
        }
    }
    Ok(Ok(Some(quotas)))
}
