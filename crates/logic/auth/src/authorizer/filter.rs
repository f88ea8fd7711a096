//! Selects the ACLs to describe or delete.
//!
//! Built by the handlers of DescribeAcls and DeleteAcls.

use serde::{Deserialize, Serialize};

use super::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};

/// Matches the ACLs that have all of these values. `None` matches any value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclFilter {
    /// The type of the resource.
    pub resource_type: Option<ResourceType>,
    /// How `resource_name` is matched.
    pub pattern: PatternFilter,
    /// The name of the resource.
    pub resource_name: Option<String>,
    /// The principal.
    pub principal: Option<String>,
    /// The host. An ACL for all addresses has the host `*`.
    pub host: Option<String>,
    /// The operation.
    pub operation: Option<Operation>,
    /// Whether the operation is allowed or denied.
    pub permission: Option<Permission>,
}

/// What a filter's name is compared with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PatternFilter {
    /// The resource name of an ACL with any pattern type.
    #[default]
    Any,
    /// The resources that an ACL covers: selects the ACLs that apply to a resource of this name.
    Match,
    /// The resource name of an ACL with this pattern type.
    Is(PatternType),
}

impl AclFilter {
    /// Whether the filter matches `acl`.
    #[must_use]
    pub fn matches(&self, acl: &Acl) -> bool {
        has(self.resource_type.as_ref(), &acl.resource_type)
            && self.matches_name(acl)
            && has(self.principal.as_ref(), &acl.principal)
            && has(self.host.as_ref(), &acl.host)
            && has(self.operation.as_ref(), &acl.operation)
            && has(self.permission.as_ref(), &acl.permission)
    }

    fn matches_name(&self, acl: &Acl) -> bool {
        let is_same = |name: &String| *name == acl.resource_name;
        let name = self.resource_name.as_ref();
        match (self.pattern, acl.pattern_type) {
            (PatternFilter::Is(wanted), found) if wanted != found => false,
            (PatternFilter::Match, PatternType::Literal) => {
                acl.resource_name == WILDCARD || name.is_none_or(is_same)
            }
            (PatternFilter::Match, PatternType::Prefixed) => {
                name.is_none_or(|name| name.starts_with(&acl.resource_name))
            }
            _ => name.is_none_or(is_same),
        }
    }
}

fn has<T: PartialEq>(wanted: Option<&T>, found: &T) -> bool {
    wanted.is_none_or(|wanted| wanted == found)
}
