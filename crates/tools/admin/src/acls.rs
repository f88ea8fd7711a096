//! Requests that describe, create and delete ACLs.
//!
//! Used by `gofka acl` and `gofka user`.

use std::net::IpAddr;

use gofka_auth::authorizer::{
    Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType, WILDCARD,
    network,
};
use gofka_auth::principal::Principal;
use gofka_client::blocking::Client;
use gofka_client::text;
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};
use kafka_protocol::protocol::StrBytes;

use crate::{List, Result, check_operation, configs, fail};

/// In a filter, matches any value.
const ANY: i8 = 1;
/// In a filter, matches all patterns that apply to a name.
const MATCH: i8 = 2;
const UNKNOWN: &str = "the broker returned a type of ACL that this version of gofka does not \
                       support; use a newer version";

/// Converts a name to an ACL pattern: `orders.*` means the prefix `orders.`.
pub fn pattern(name: &str) -> (PatternType, &str) {
    match name.strip_suffix(WILDCARD) {
        Some(beginning) if !beginning.is_empty() => (PatternType::Prefixed, beginning),
        _ => (PatternType::Literal, name),
    }
}

/// A warning if the ACL's resource name looks like a pattern or a list, which ACLs do not have.
pub fn misleading_name(acl: &Acl) -> Option<String> {
    let name = &acl.resource_name;
    let advice = if name != WILDCARD && name.contains(WILDCARD) {
        "a * is a wildcard only at the end of a name"
    } else if name.contains(',') {
        "create one ACL for each name"
    } else {
        return None;
    };

    let permission = acl.permission;
    Some(format!(
        "the {permission:?} ACL takes {name:?} literally, so it may match nothing; {advice}"
    ))
}

/// ACLs that allow `principal` these operations on the name or pattern `name`, from any host.
pub fn allowing(
    principal: &str,
    operations: &[Operation],
    resource_type: ResourceType,
    name: &str,
) -> Vec<Acl> {
    let (pattern_type, resource_name) = pattern(name);
    let acl = |operation: &Operation| Acl {
        resource_type,
        pattern_type,
        resource_name: resource_name.to_owned(),
        principal: principal.to_owned(),
        host: WILDCARD.to_owned(),
        operation: *operation,
        permission: Permission::Allow,
    };
    operations.iter().map(acl).collect()
}

/// The ACLs that match `filter`.
pub fn find(client: &mut Client, filter: &AclFilter) -> Result<Vec<Acl>> {
    let wanted = on_wire(filter);
    let request = DescribeAclsRequest::default()
        .with_resource_type_filter(wanted.resource_type_filter)
        .with_resource_name_filter(wanted.resource_name_filter)
        .with_pattern_type_filter(wanted.pattern_type_filter)
        .with_principal_filter(wanted.principal_filter)
        .with_host_filter(wanted.host_filter)
        .with_operation(wanted.operation)
        .with_permission_type(wanted.permission_type);
    let response = client.any().call(3, &request)?;
    check_operation(
        Operation::Describe,
        "ACLs",
        response.error_code,
        response.error_message.as_ref(),
    )?;
    let mut found = Vec::new();
    for resource in &response.resources {
        for acl in &resource.acls {
            let types = [resource.resource_type, resource.pattern_type];
            let says = [acl.operation, acl.permission_type];
            let acl = read(types, &resource.resource_name, &acl.principal, &acl.host, says);
            found.push(acl.ok_or(UNKNOWN)?);
        }
    }
    Ok(found)
}

/// Creates the ACLs. Existing ACLs are kept.
pub fn create(client: &mut Client, acls: &[Acl]) -> Result<()> {
    if acls.is_empty() {
        return Ok(());
    }
    let creations = acls.iter().map(|acl| {
        AclCreation::default()
            .with_resource_type(acl.resource_type as i8)
            .with_resource_name(text(&acl.resource_name))
            .with_resource_pattern_type(acl.pattern_type as i8)
            .with_principal(text(&acl.principal))
            .with_host(text(&acl.host))
            .with_operation(acl.operation as i8)
            .with_permission_type(acl.permission as i8)
    });
    let request = CreateAclsRequest::default().with_creations(creations.collect());
    for result in client.any().call(3, &request)?.results {
        let message = result.error_message.as_ref();
        check_operation(Operation::Alter, "ACLs", result.error_code, message)?;
    }
    Ok(())
}

/// Deletes and returns the ACLs that match `filter`. Without an authorizer there are none.
pub fn delete(client: &mut Client, filter: &AclFilter) -> Result<Vec<Acl>> {
    let request = DeleteAclsRequest::default().with_filters(vec![on_wire(filter)]);
    let mut gone = Vec::new();
    for result in client.any().call(3, &request)?.filter_results {
        if result.error_code == ErrorCode::SecurityDisabled.code() {
            continue;
        }
        let message = result.error_message.as_ref();
        check_operation(Operation::Alter, "ACLs", result.error_code, message)?;
        for acl in &result.matching_acls {
            check_operation(Operation::Alter, "ACLs", acl.error_code, acl.error_message.as_ref())?;
            let types = [acl.resource_type, acl.pattern_type];
            let says = [acl.operation, acl.permission_type];
            gone.extend(read(types, &acl.resource_name, &acl.principal, &acl.host, says));
        }
    }
    Ok(gone)
}

/// One row per ACL, sorted by principal.
pub fn table(acls: &[Acl]) -> List {
    let mut acls: Vec<&Acl> = acls.iter().collect();
    acls.sort_by(|a, b| (&a.principal, a).cmp(&(&b.principal, b)));
    let mut list =
        List::new(&["principal", "permission", "operation", "resource", "name", "pattern", "host"]);
    for acl in acls {
        list.push([
            acl.principal.as_str().into(),
            format!("{:?}", acl.permission).into(),
            format!("{:?}", acl.operation).into(),
            format!("{:?}", acl.resource_type).into(),
            acl.resource_name.as_str().into(),
            format!("{:?}", acl.pattern_type).into(),
            acl.host.as_str().into(),
        ]);
    }
    list
}

fn on_wire(filter: &AclFilter) -> DeleteAclsFilter {
    let pattern = match filter.pattern {
        PatternFilter::Any => ANY,
        PatternFilter::Match => MATCH,
        PatternFilter::Is(pattern_type) => pattern_type as i8,
    };
    DeleteAclsFilter::default()
        .with_resource_type_filter(filter.resource_type.map_or(ANY, |it| it as i8))
        .with_resource_name_filter(filter.resource_name.as_deref().map(text))
        .with_pattern_type_filter(pattern)
        .with_principal_filter(filter.principal.as_deref().map(text))
        .with_host_filter(filter.host.as_deref().map(text))
        .with_operation(filter.operation.map_or(ANY, |it| it as i8))
        .with_permission_type(filter.permission.map_or(ANY, |it| it as i8))
}

/// Builds an ACL from response fields: resource type, pattern type, principal, operation and
/// permission.
fn read(
    types: [i8; 2],
    resource_name: &StrBytes,
    principal: &StrBytes,
    host: &StrBytes,
    says: [i8; 2],
) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::from_number(types[0])?,
        pattern_type: PatternType::from_number(types[1])?,
        resource_name: resource_name.to_string(),
        principal: principal.to_string(),
        host: host.to_string(),
        operation: Operation::from_number(says[0])?,
        permission: Permission::from_number(says[1])?,
    })
}

/// Refuses an operation that brokers never authorize for this resource type.
pub fn check_operations(resource_type: ResourceType, operations: &[Operation]) -> Result<()> {
    let known = operations_with(resource_type);
    match operations.iter().find(|it| !known.contains(it)) {
        None => Ok(()),
        Some(unknown) => fail!(
            "{unknown:?} is not a valid operation on a {resource_type:?} resource; the valid \
             operations are {known:?}"
        ),
    }
}

/// The operations that brokers authorize for a resource type.
pub fn operations_with(resource_type: ResourceType) -> &'static [Operation] {
    use Operation::{
        All, Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs,
        IdempotentWrite, Read, TwoPhaseCommit, Write,
    };
    match resource_type {
        ResourceType::Topic => {
            &[All, Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs]
        }
        ResourceType::Group => &[All, Read, Delete, Describe, DescribeConfigs, AlterConfigs],
        ResourceType::Cluster => &[
            All,
            Create,
            Delete,
            Alter,
            Describe,
            ClusterAction,
            DescribeConfigs,
            AlterConfigs,
            IdempotentWrite,
        ],
        ResourceType::TransactionalId => &[All, Write, Describe, TwoPhaseCommit],
        // No flag selects the other resource types.
        _ => &[],
    }
}

/// Converts a user name to Kafka's principal format. Names may contain colons.
pub fn principal(text: &str) -> Result<String> {
    let name = match text.split_once(':') {
        Some((kind, name)) if kind.eq_ignore_ascii_case(Principal::KIND) => name,
        _ => text,
    };
    if name.is_empty() {
        return Err("expected a user name, such as ann or User:ann".into());
    }
    Ok(Principal::user(name.to_owned()).to_string())
}

/// Normalizes an address to the form that Kafka compares. Kafka does not abbreviate IPv6 addresses.
pub fn host(text: &str) -> Result<String> {
    match text.parse() {
        Ok(IpAddr::V6(address)) => Ok(address.segments().map(|part| format!("{part:x}")).join(":")),
        Ok(IpAddr::V4(address)) => Ok(address.to_string()),
        Err(_) if text == WILDCARD || network(text).is_some() => Ok(text.to_owned()),
        Err(_) => {
            Err("expected an IP address such as 10.0.0.1, a network such as 10.0.0.0/8, or * for \
                 any address"
                .into())
        }
    }
}

pub const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// Whether a resource without ACLs is open to everyone. True if the broker does not report it.
pub(crate) fn allows_everyone(client: &mut Client) -> Result<bool> {
    let brokers = client.ids()?;
    let reported = configs::of_one_broker(client, &brokers, &[ALLOW_EVERYONE])?;
    Ok(configs::value(reported.as_deref(), ALLOW_EVERYONE)
        .is_none_or(|it| it.eq_ignore_ascii_case("true")))
}

/// Parses an operation name. Both `describe-configs` and Kafka's `DescribeConfigs` are accepted.
pub fn operation(text: &str) -> Result<Operation> {
    let name = text.replace(['-', '_'], "");
    let all: Vec<Operation> = (0..=i8::MAX).filter_map(Operation::from_number).collect();
    let found = all.iter().find(|known| format!("{known:?}").eq_ignore_ascii_case(&name));
    Ok(found.copied().ok_or_else(|| format!("expected one of {all:?}"))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trailing_star_makes_a_prefixed_pattern() {
        for (name, expected) in [
            ("orders", (PatternType::Literal, "orders")),
            ("orders.*", (PatternType::Prefixed, "orders.")),
            ("*", (PatternType::Literal, "*")),
            ("*.orders", (PatternType::Literal, "*.orders")),
        ] {
            assert_eq!(pattern(name), expected);
        }
    }

    #[test]
    fn a_filter_takes_any_value_where_it_has_none() {
        let any = on_wire(&AclFilter::default());
        let numbers = [any.resource_type_filter, any.pattern_type_filter, any.operation];
        assert_eq!((numbers, any.principal_filter, any.host_filter), ([ANY; 3], None, None));
        let own = allowing("User:ann", &[Operation::Read], ResourceType::Group, "bill*");
        let filter = AclFilter {
            pattern: PatternFilter::Is(own[0].pattern_type),
            resource_name: Some(own[0].resource_name.clone()),
            ..AclFilter::default()
        };
        assert!(filter.matches(&own[0]));
        assert_eq!(on_wire(&filter).pattern_type_filter, PatternType::Prefixed as i8);
    }
}
