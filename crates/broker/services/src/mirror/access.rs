//! Reads the source's ACLs and quotas, and has the controller follow them. Each function adds what
//! it cannot read to `notes`.

use std::collections::BTreeSet;

use gofka_auth::authorizer::{Acl, Operation, PatternType, Permission, ResourceType};
use gofka_client::Client;
use gofka_client::explanations::explained;
use gofka_core::error::ErrorCode;
use gofka_mirror::{Change, Quota};
use kafka_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use kafka_protocol::messages::{DescribeAclsRequest, DescribeClientQuotasRequest};

use super::problem::Problem;
use super::run::Run;

/// In a filter, matches every value.
const ANY: i8 = 1;

pub(super) async fn follow(
    run: &Run,
    client: &mut Client,
    notes: &mut Vec<String>,
) -> Result<(), Problem> {
    let acls = acls(run, client, notes).await?.filter(|_| enforces_acls(run)).map(Change::Acls);
    let quotas = quotas(run, client, notes).await?.map(Change::Quotas);
    for change in [acls, quotas] {
        let Some(change) = change else { continue };
        notes.extend(run.change_if_new(change).await.unwrap_or_else(|why| vec![why.0]));
    }
    Ok(())
}

fn enforces_acls(run: &Run) -> bool {
    run.options.config.authorizer.is_some() || run.image().trust.policy.has_tls_listener
}

/// The note for an error `code`, if the user needs `permission` on the cluster for `what`.
pub(super) fn unreadable(what: &str, permission: &str, code: i16) -> String {
    if code == ErrorCode::ClusterAuthorizationFailed.code() {
        return format!("{what}: the user lacks {permission} permission on the source cluster");
    }
    format!("{what}: they cannot be read: {}", explained(code, ""))
}

pub(super) async fn acls(
    run: &Run,
    client: &mut Client,
    notes: &mut Vec<String>,
) -> Result<Option<BTreeSet<Acl>>, Problem> {
    if !run.definition.copies_acls || !client.any().supports::<DescribeAclsRequest>(1) {
        return Ok(None);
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
    if response.error_code != 0 {
        let is_off = response.error_code == ErrorCode::SecurityDisabled.code();
        notes.extend((!is_off).then(|| unreadable("ACLs", "Describe", response.error_code)));
        return Ok(None);
    }
    let mut acls = BTreeSet::new();
    for resource in &response.resources {
        for entry in &resource.acls {
            match acl(resource, entry) {
                Some(acl) => drop(acls.insert(acl)),
                None => notes.push(format!(
                    "ACLs: one of {} on {} has a resource type or an operation that Gofka lacks",
                    entry.principal, resource.resource_name
                )),
            }
        }
    }
    if !acls.is_empty() && !enforces_acls(run) {
        notes.push(format!(
            "ACLs: the source's {} are copied only once this cluster has users (gofka user add) or \
             an authorizer",
            acls.len()
        ));
    }
    Ok(Some(acls))
}

fn acl(resource: &DescribeAclsResource, entry: &AclDescription) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::from_number(resource.resource_type)?,
        pattern_type: PatternType::from_number(resource.pattern_type)?,
        resource_name: resource.resource_name.to_string(),
        principal: entry.principal.to_string(),
        host: entry.host.to_string(),
        operation: Operation::from_number(entry.operation)?,
        permission: Permission::from_number(entry.permission_type)?,
    })
}

pub(super) async fn quotas(
    run: &Run,
    client: &mut Client,
    notes: &mut Vec<String>,
) -> Result<Option<Vec<Quota>>, Problem> {
    if !run.definition.copies_quotas {
        return Ok(None);
    }
    if !client.any().supports::<DescribeClientQuotasRequest>(0) {
        notes.push("quotas: a source before Kafka 2.6 does not report them".to_owned());
        return Ok(None);
    }
    let response = client.any().send(1, &DescribeClientQuotasRequest::default()).await?;
    if response.error_code != 0 {
        notes.push(unreadable("quotas", "DescribeConfigs", response.error_code));
        return Ok(None);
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
    Ok(Some(quotas))
}
