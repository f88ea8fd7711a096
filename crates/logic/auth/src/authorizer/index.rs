//! All ACLs, indexed by resource and then by principal, so that a decision examines few of them.
//!
//! The index is part of the metadata. `decide.rs` reads it.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use gofka_core::ids::Uuid;

use super::acl::{Acl, PatternType, ResourceType, WILDCARD};

/// The sorted ACLs of one resource type and pattern type, by resource name. No list is empty.
pub(super) type ByName = BTreeMap<String, Vec<Arc<Acl>>>;

/// All ACLs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acls {
    by_id: BTreeMap<Uuid, Arc<Acl>>,
    by_type: BTreeMap<(ResourceType, PatternType), ByName>,
}

impl Acls {
    /// Whether there are no ACLs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// All ACLs, each with its id.
    pub fn all(&self) -> impl Iterator<Item = (Uuid, &Acl)> {
        self.by_id.iter().map(|(id, acl)| (*id, &**acl))
    }

    /// Whether an identical ACL exists.
    #[must_use]
    pub fn contains(&self, acl: &Acl) -> bool {
        let names = self.names(acl.resource_type, acl.pattern_type);
        let same_name = names.and_then(|names| names.get(&acl.resource_name));
        same_name.is_some_and(|acls| acls.binary_search_by(|other| (**other).cmp(acl)).is_ok())
    }

    /// Adds an ACL, replacing any ACL with the same id.
    pub fn insert(&mut self, id: Uuid, acl: Acl) {
        self.remove(id);
        let acl = Arc::new(acl);
        let names = self.by_type.entry((acl.resource_type, acl.pattern_type)).or_default();
        let same_name = names.entry(acl.resource_name.clone()).or_default();
        let place = same_name.binary_search(&acl).unwrap_or_else(|place| place);
        same_name.insert(place, acl.clone());
        self.by_id.insert(id, acl);
    }

    /// Removes the ACL with this id and returns it, if it exists.
    pub fn remove(&mut self, id: Uuid) -> Option<Arc<Acl>> {
        let acl = self.by_id.remove(&id)?;
        let types = (acl.resource_type, acl.pattern_type);
        let names = self.by_type.get_mut(&types)?;
        let same_name = names.get_mut(&acl.resource_name)?;
        let place = same_name.binary_search(&acl).ok()?;
        same_name.remove(place);
        if same_name.is_empty() {
            names.remove(&acl.resource_name);
        }
        if names.is_empty() {
            self.by_type.remove(&types);
        }
        Some(acl)
    }

    /// The ACLs that apply to the resource `name`, grouped by the resource name in the ACL.
    pub(super) fn about(
        &self,
        resource_type: ResourceType,
        name: &str,
    ) -> impl Iterator<Item = &[Arc<Acl>]> {
        let literal = self.names(resource_type, PatternType::Literal);
        let prefixed = self.names(resource_type, PatternType::Prefixed);
        let named = [name, WILDCARD].into_iter().filter_map(move |name| literal?.get(name));
        let begun = prefixed.into_iter().flat_map(move |names| beginnings(names, name));
        named.map(Vec::as_slice).chain(begun)
    }

    pub(super) fn names(
        &self,
        resource_type: ResourceType,
        pattern_type: PatternType,
    ) -> Option<&ByName> {
        self.by_type.get(&(resource_type, pattern_type))
    }
}

/// The ACLs of each prefix of `name`, longest prefix first. Visits only a few of the other names,
/// however many there are.
pub(super) fn beginnings<'a>(
    names: &'a ByName,
    name: &str,
) -> impl Iterator<Item = &'a [Arc<Acl>]> {
    let mut end = Bound::Included(name);
    std::iter::from_fn(move || {
        loop {
            let range: (Bound<&str>, Bound<&str>) = (Bound::Unbounded, end);
            let (found, acls) = names.range::<str, _>(range).next_back()?;
            if name.starts_with(found.as_str()) {
                end = Bound::Excluded(&name[..found.len()]);
                return Some(acls.as_slice());
            }
            // The names in between are not prefixes of `name` either.
            end = Bound::Included(&name[..bytes_in_common(name, found)]);
        }
    })
}

fn bytes_in_common(one: &str, other: &str) -> usize {
    let same = one.chars().zip(other.chars()).take_while(|(one, other)| one == other);
    same.map(|(letter, _)| letter.len_utf8()).sum()
}
