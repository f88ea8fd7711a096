//! Converts the protocol's numeric codes to ACLs and filters.
//!
//! Called by the handlers of ACLs.

use gofka_auth::authorizer::{
    Acl, AclFilter, CLUSTER_NAME, Operation, PatternFilter, PatternType, Permission, ResourceType,
};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_requests::{RequestContext, permission};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::protocol::StrBytes;

/// The code for an unknown value. Kafka cannot parse a request with it, and closes the connection.
const UNKNOWN: i8 = 0;
/// In filters, matches any value.
const ANY: i8 = 1;
/// In filters, matches all patterns that apply to a name.
const MATCH: i8 = 2;

/// The error if the client may not describe or alter ACLs: ACLs are not enabled, or the client
/// lacks `operation` on the cluster.
pub(crate) fn refusal(context: &RequestContext, operation: Operation) -> Option<ApiError> {
    // ACLs that are left from an authorizer can deny access, so they must be visible.
    let image = context.broker.controller.image();
    let has_acls = image.trust.policy.has_tls_listener || !image.acls.is_empty();
    if context.broker.config.authorizer.is_none() && !has_acls {
        let text = "No Authorizer is configured.";
        return Some(ApiError::new(ErrorCode::SecurityDisabled, text));
    }
    permission::on_cluster(context, operation).err()
}

/// Whether an ACL has a code that makes Kafka close the connection.
pub(crate) fn is_unreadable(creation: &AclCreation) -> bool {
    numbers(creation).contains(&UNKNOWN)
}

/// Whether an ACL has a code that is valid only in filters.
pub(crate) fn is_filter(creation: &AclCreation) -> bool {
    numbers(creation).contains(&ANY) || creation.resource_pattern_type == MATCH
}

fn numbers(it: &AclCreation) -> [i8; 4] {
    [it.resource_type, it.resource_pattern_type, it.operation, it.permission_type]
}

/// The ACL that a client wants to add.
pub(crate) fn acl(creation: &AclCreation) -> Result<Acl, ApiError> {
    let resource_name = creation.resource_name.to_string();
    if creation.resource_type == ResourceType::Cluster as i8 && resource_name != CLUSTER_NAME {
        let text = format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}");
        return Err(invalid(text));
    }
    if resource_name.is_empty() {
        return Err(invalid("Invalid empty resource name"));
    }
    let pattern_type = creation.resource_pattern_type;
    Ok(Acl {
        resource_type: known(creation.resource_type, ResourceType::from_number, "resourceType")?,
        pattern_type: known(pattern_type, PatternType::from_number, "patternType")?,
        resource_name,
        principal: creation.principal.to_string(),
        host: creation.host.to_string(),
        operation: known(creation.operation, Operation::from_number, "operation")?,
        permission: known(creation.permission_type, Permission::from_number, "permissionType")?,
    })
}

/// Parses the code in the ACL's field `name`.
fn known<T>(number: i8, from_number: fn(i8) -> Option<T>, name: &str) -> Result<T, ApiError> {
    from_number(number).ok_or_else(|| invalid(format!("Invalid {name} UNKNOWN")))
}

/// Whether a filter has a code that makes Kafka close the connection.
pub(crate) fn is_unreadable_filter(filter: &DeleteAclsFilter) -> bool {
    let types = [filter.resource_type_filter, filter.pattern_type_filter];
    types.contains(&UNKNOWN) || [filter.operation, filter.permission_type].contains(&UNKNOWN)
}

/// Converts a client's filter. A filter with a code that no ACL can have matches nothing.
pub(crate) fn filter(filter: &DeleteAclsFilter) -> Result<AclFilter, ApiError> {
    const PATTERN: &str = "Unknown patternFilter.";
    const ENTRY: &str = "Unknown entryFilter.";
    let text = |text: &Option<StrBytes>| text.as_ref().map(ToString::to_string);
    let pattern = match filter.pattern_type_filter {
        ANY => PatternFilter::Any,
        MATCH => PatternFilter::Match,
        number => {
            let pattern_type = PatternType::from_number(number).ok_or_else(|| invalid(PATTERN))?;
            PatternFilter::Is(pattern_type)
        }
    };
    Ok(AclFilter {
        resource_type: wanted(filter.resource_type_filter, ResourceType::from_number, PATTERN)?,
        pattern,
        resource_name: text(&filter.resource_name_filter),
        principal: text(&filter.principal_filter),
        host: text(&filter.host_filter),
        operation: wanted(filter.operation, Operation::from_number, ENTRY)?,
        permission: wanted(filter.permission_type, Permission::from_number, ENTRY)?,
    })
}

/// Parses a field of a filter; `None` matches any value.
fn wanted<T>(
    number: i8,
    from_number: fn(i8) -> Option<T>,
    unknown: &str,
) -> Result<Option<T>, ApiError> {
    if number == ANY {
        return Ok(None);
    }
    from_number(number).map(Some).ok_or_else(|| invalid(unknown))
}

fn invalid(text: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn creation(numbers: [i8; 4], name: &'static str) -> AclCreation {
        let [resource_type, pattern_type, operation, permission_type] = numbers;
        AclCreation::default()
            .with_resource_type(resource_type)
            .with_resource_pattern_type(pattern_type)
            .with_resource_name(StrBytes::from_static_str(name))
            .with_principal(StrBytes::from_static_str("User:ann"))
            .with_host(StrBytes::from_static_str("*"))
            .with_operation(operation)
            .with_permission_type(permission_type)
    }

    #[test]
    fn an_acl_has_numbers_that_kafka_knows() {
        let added = acl(&creation([2, 4, 3, 3], "or")).unwrap();
        assert_eq!(added.to_string(), "Allow User:ann from *: Read on Topic or (Prefixed)");
        for (numbers, name, expected) in [
            ([9, 3, 3, 3], "t", "Invalid resourceType UNKNOWN"),
            ([2, 9, 3, 3], "t", "Invalid patternType UNKNOWN"),
            ([2, 3, 99, 3], "t", "Invalid operation UNKNOWN"),
            ([2, 3, 3, 9], "t", "Invalid permissionType UNKNOWN"),
            ([2, 3, 3, 3], "", "Invalid empty resource name"),
            ([4, 3, 3, 3], "t", "The only valid name for the CLUSTER resource is kafka-cluster"),
        ] {
            let refused = acl(&creation(numbers, name)).unwrap_err();
            assert_eq!(refused, invalid(expected), "{numbers:?}");
        }
        for (numbers, unreadable, of_filters) in [
            ([2, 3, 2, 2], false, false),
            ([2, 3, 0, 3], true, false),
            ([1, 3, 3, 3], false, true),
            ([2, 2, 3, 3], false, true),
        ] {
            let creation = creation(numbers, "t");
            assert_eq!((is_unreadable(&creation), is_filter(&creation)), (unreadable, of_filters));
        }
    }

    #[test]
    fn a_filter_has_values_or_takes_any() {
        let any = DeleteAclsFilter::default()
            .with_resource_type_filter(ANY)
            .with_pattern_type_filter(ANY)
            .with_resource_name_filter(None)
            .with_principal_filter(None)
            .with_host_filter(None)
            .with_operation(ANY)
            .with_permission_type(ANY);
        assert_eq!(filter(&any), Ok(AclFilter::default()));
        let name = StrBytes::from_static_str("t");
        let matching = any
            .clone()
            .with_resource_type_filter(2)
            .with_pattern_type_filter(MATCH)
            .with_resource_name_filter(Some(name))
            .with_operation(3);
        let expected = AclFilter {
            resource_type: Some(ResourceType::Topic),
            pattern: PatternFilter::Match,
            resource_name: Some("t".to_owned()),
            operation: Some(Operation::Read),
            ..AclFilter::default()
        };
        assert_eq!(filter(&matching), Ok(expected));
        let unknown = filter(&any.clone().with_pattern_type_filter(9));
        assert_eq!(unknown, Err(invalid("Unknown patternFilter.")));
        assert_eq!(filter(&any.clone().with_operation(99)), Err(invalid("Unknown entryFilter.")));
        assert!(is_unreadable_filter(&any.with_operation(UNKNOWN)));
    }
}
