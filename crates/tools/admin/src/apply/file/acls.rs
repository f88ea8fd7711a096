//! The entries of `acls`, whose fields are the flags of `gofka acl add`.

use gofka_auth::authorizer::{Acl, CLUSTER_NAME, PatternType, Permission, ResourceType, WILDCARD};

use crate::apply::Line;
use crate::apply::document::{Fields, Node};
use crate::{Result, acls};

/// The fields that name a resource. The cluster has no name.
pub(in crate::apply) const RESOURCES: [(&str, ResourceType); 5] = [
    ("topic", ResourceType::Topic),
    ("group", ResourceType::Group),
    ("transactional_id", ResourceType::TransactionalId),
    ("delegation_token", ResourceType::DelegationToken),
    ("token_owner", ResourceType::User),
];

pub(in crate::apply) struct AclEntry {
    pub(in crate::apply) line: Line,
    pub(in crate::apply) principal: String,
    /// Empty if the entry has only a principal.
    pub(in crate::apply) acls: Vec<Acl>,
}

impl AclEntry {
    pub(super) fn parse(node: &Node, warnings: &mut Vec<String>) -> Result<Self> {
        let mut known = vec!["principal", "allow", "deny", "host", "pattern", "cluster"];
        known.extend(RESOURCES.map(|(field, _)| field));
        let fields = node.fields("an ACL", &known)?;
        // With a pattern, nothing is interpreted, so that an export can describe any ACL.
        let pattern = fields.parsed("pattern", pattern_type)?;
        let mut principal = fields.required("principal")?;
        if pattern.is_none() && principal.to_lowercase().starts_with("group:") {
            return Err(node.error("a principal of the type Group requires the field pattern"));
        }
        if pattern.is_none() || !principal.contains(':') {
            principal = acls::principal(&principal).map_err(|error| node.error(error))?;
        }
        let mut entry = Self { line: node.line, principal, acls: Vec::new() };
        if node.members("an ACL")?.len() == 1 {
            return Ok(entry);
        }
        let host = if pattern.is_some() {
            fields.text("host")?
        } else {
            fields.parsed("host", acls::host)?
        };
        let (resource_type, name) = resource(node, &fields)?;
        let (pattern_type, name) = pattern.map_or(acls::pattern(&name), |given| (given, &name));
        for (field, permission) in [("allow", Permission::Allow), ("deny", Permission::Deny)] {
            let Some(list) = fields.get(field) else { continue };
            for operation in fields.names(field)? {
                let operation = acls::operation(&operation).map_err(|error| list.error(error))?;
                if pattern.is_none() && !acls::operations_with(resource_type).is_empty() {
                    acls::check_operations(resource_type, &[operation])
                        .map_err(|error| list.error(error))?;
                }
                entry.acls.push(Acl {
                    resource_type,
                    pattern_type,
                    resource_name: name.to_owned(),
                    principal: entry.principal.clone(),
                    host: host.as_deref().unwrap_or(WILDCARD).to_owned(),
                    operation,
                    permission,
                });
            }
        }
        if entry.acls.is_empty() {
            return Err(node.error("an ACL requires operations in allow or deny"));
        }

        if fields.is_null("host") {
            let why = "host has no value, so the ACL applies to every host; give it an address, or \
                       remove it";
            warnings.push(node.line.before(why));
        }
        if pattern.is_none() {
            warnings.extend(acls::misleading_name(&entry.acls[0]).map(|why| node.line.before(why)));
        }
        Ok(entry)
    }
}

fn resource(node: &Node, fields: &Fields<'_>) -> Result<(ResourceType, String)> {
    let mut named = Vec::new();
    for (field, resource_type) in RESOURCES {
        if fields.get(field).is_some() {
            named.push((resource_type, fields.required(field)?));
        }
    }
    if fields.flag("cluster")? {
        named.push((ResourceType::Cluster, CLUSTER_NAME.to_owned()));
    }
    let why = "an ACL requires exactly one resource, such as topic, group or cluster";
    named.pop().filter(|_| named.is_empty()).ok_or_else(|| node.error(why))
}

fn pattern_type(text: &str) -> Result<PatternType> {
    match text.to_ascii_lowercase().as_str() {
        "literal" => Ok(PatternType::Literal),
        "prefixed" => Ok(PatternType::Prefixed),
        _ => Err("expected literal or prefixed".into()),
    }
}
