//! The console's ACL list, and the changes that add and remove ACLs.

use std::collections::BTreeSet;

use gofka_admin::{Result, acls};
use gofka_auth::authorizer::{
    AclFilter, CLUSTER_NAME, Operation, PatternFilter, PatternType, Permission, ResourceType,
    WILDCARD,
};
use gofka_core::error::ErrorCode;
use serde::Deserialize;
use serde_json::{Value, json};

use super::request::{Change, ClientSettings, invalid};

/// All ACLs, and the operations that a new ACL can have, by resource type. Returns `null` if
/// authorization is disabled.
pub(crate) fn list(settings: &ClientSettings) -> Result<Value> {
    use ResourceType::{Cluster, Group, Topic, TransactionalId};
    let found = match acls::find(&mut settings.connect()?, &AclFilter::default()) {
        Err(why) if why.is(ErrorCode::SecurityDisabled) => return Ok(Value::Null),
        found => found?,
    };
    let operations =
        [Topic, Group, TransactionalId, Cluster].map(|kind| (kind, acls::operations_with(kind)));
    Ok(json!({"acls": acls::table(&found).to_json(), "operations": operations}))
}

/// Creates one ACL for each operation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AddAcls {
    principal: String,
    permission: Permission,
    operations: BTreeSet<Operation>,
    resource: ResourceType,
    /// A trailing `*` makes the name a prefix. The cluster needs no name.
    #[serde(default)]
    name: String,
    host: Option<String>,
}

impl Change for AddAcls {
    fn describe(&self) -> String {
        let Self { principal, permission, operations, resource, name, host } = self;
        let host = host.as_deref().unwrap_or(WILDCARD);
        // The audit log cuts long lines, so a long name must not push out the other parts.
        format!(
            "add ACLs: {permission:?} {operations:?} on {resource:?} {name:.300} for \
             {principal:.300} from {host}"
        )
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let principal = acls::principal(&self.principal).map_err(invalid)?;
        let host = acls::host(self.host.as_deref().unwrap_or(WILDCARD));
        let host = host.map_err(|why| invalid(format!("host: {why}")))?;
        let operations: Vec<Operation> = self.operations.into_iter().collect();
        acls::check_operations(self.resource, &operations).map_err(invalid)?;
        let name = if self.resource == ResourceType::Cluster { CLUSTER_NAME } else { &self.name };
        if operations.is_empty() || name.is_empty() {
            return Err(invalid("an ACL requires a resource name and at least one operation"));
        }
        let mut new = acls::allowing(&principal, &operations, self.resource, name);
        for acl in &mut new {
            acl.permission = self.permission;
            acl.host.clone_from(&host);
        }
        acls::create(&mut settings.connect()?, &new)?;
        Ok(json!({}))
    }
}

/// Deletes exactly one ACL, given as a row of [`list`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RemoveAcl {
    principal: String,
    permission: Permission,
    operation: Operation,
    resource: ResourceType,
    name: String,
    pattern: PatternType,
    host: String,
}

impl Change for RemoveAcl {
    fn describe(&self) -> String {
        let Self { principal, permission, operation, resource, name, pattern, host } = self;
        format!(
            "remove ACL: {permission:?} {operation:?} on {pattern:?} {resource:?} {name:.300} for \
             {principal:.300} from {host}"
        )
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        let filter = AclFilter {
            resource_type: Some(self.resource),
            pattern: PatternFilter::Is(self.pattern),
            resource_name: Some(self.name),
            principal: Some(self.principal),
            host: Some(self.host),
            operation: Some(self.operation),
            permission: Some(self.permission),
        };
        if acls::delete(&mut settings.connect()?, &filter)?.is_empty() {
            return Err(invalid("the ACL does not exist; somebody may have removed it already"));
        }
        Ok(json!({}))
    }
}
