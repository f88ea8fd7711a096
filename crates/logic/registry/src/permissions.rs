//! Which ACLs each request requires. Permissions follow topics.
//!
//! A subject such as `orders-value` has the permissions of its topic. Any other subject, such as
//! `shop/money.proto`, is shared: serializers register and fetch it on behalf of any topic. So
//! every user of a topic may fetch it, and writers may add to it, as
//! [`Access::require_register`] says. Anything else requires a permission on the topic resource
//! with the subject's name.

use std::collections::BTreeSet;

use gofka_auth::authorizer::{CLUSTER_NAME, Operation, ResourceType};

use crate::error::Denial;
use crate::names;
use crate::store::{Store, Version};

/// The ACLs of one caller.
pub trait Permissions {
    /// Whether the caller may perform `operation` on this resource.
    fn may(&self, operation: Operation, resource: ResourceType, name: &str) -> bool;

    /// Whether the caller may perform `operation` on at least one topic.
    fn may_on_any_topic(&self, operation: Operation) -> bool;

    /// Whether an ACL for this topic name or a prefix of it lets anybody write.
    fn has_owner(&self, _name: &str) -> bool {
        false
    }
}

/// The rules, applied to one caller.
#[derive(Clone, Copy)]
pub(crate) struct Access<'a> {
    pub(crate) permissions: &'a dyn Permissions,
    pub(crate) store: &'a Store,
}

impl<'a> Access<'a> {
    /// Requires `operation` on the topic resource of `subject`.
    pub(crate) fn require(self, operation: Operation, subject: &str) -> Result<(), Denial> {
        let topic = resource_of(subject);
        let is_allowed = self.permissions.may(operation, ResourceType::Topic, topic);
        is_allowed.then_some(()).ok_or_else(|| denial(operation, subject))
    }

    /// Requires the permission to change what concerns all subjects.
    pub(crate) fn require_administrator(self) -> Result<(), Denial> {
        let operation = Operation::AlterConfigs;
        let is_allowed = self.permissions.may(operation, ResourceType::Cluster, CLUSTER_NAME);
        is_allowed.then_some(()).ok_or(Denial { operation, topic: None })
    }

    pub(crate) fn may_read(self, subject: &str) -> bool {
        [Operation::Read, Operation::Write].into_iter().any(|operation| {
            match names::topic_of(subject) {
                Some(topic) => self.permissions.may(operation, ResourceType::Topic, topic),
                None => self.permissions.may_on_any_topic(operation),
            }
        })
    }

    pub(crate) fn require_read(self, subject: &str) -> Result<(), Denial> {
        self.may_read(subject).then_some(()).ok_or_else(|| denial(Operation::Read, subject))
    }

    /// The same for one version. A caller also needs the references of the schemas that it reads.
    pub(crate) fn require_read_version(self, subject: &str, number: i32) -> Result<(), Denial> {
        let is_allowed = self.may_read_version(subject, number, &mut BTreeSet::new());
        is_allowed.then_some(()).ok_or_else(|| denial(Operation::Read, subject))
    }

    /// The first of `versions` that the caller may read. Without one, the error is the denial of
    /// the first version, or `None` if there are no versions.
    pub(crate) fn first_readable(
        self,
        versions: impl Iterator<Item = (&'a str, &'a Version)>,
    ) -> Result<(&'a str, &'a Version), Option<Denial>> {
        let (mut first, mut denied) = (None, BTreeSet::new());
        for (subject, version) in versions {
            if self.may_read_version(subject, version.number, &mut denied) {
                return Ok((subject, version));
            }
            first = first.or(Some(subject));
        }
        Err(first.map(|subject| denial(Operation::Read, subject)))
    }

    /// `denied` collects the importing versions that were checked, so that each is checked once.
    fn may_read_version(
        self,
        subject: &str,
        number: i32,
        denied: &mut BTreeSet<(&'a str, i32)>,
    ) -> bool {
        if self.may_read(subject) {
            return true;
        }
        let mut next = vec![(subject, number)];
        while let Some((subject, number)) = next.pop() {
            for referrer in self.store.referrers(subject, number).filter(|it| denied.insert(*it)) {
                if self.may_read(referrer.0) {
                    return true;
                }
                next.push(referrer);
            }
        }
        false
    }

    /// Requires the permission to add a version to `subject`.
    ///
    /// Any writer may create a shared subject that has no owner. It may add a version if that is
    /// checked for compatibility, and if it may write to each topic whose schemas import it.
    pub(crate) fn require_register(self, subject: &str) -> Result<(), Denial> {
        self.require(Operation::Write, subject).or_else(|denial| {
            let is_open = names::topic_of(subject).is_none()
                && self.permissions.may_on_any_topic(Operation::Write)
                && !self.permissions.has_owner(resource_of(subject));
            let may_add = || {
                self.store.versions(subject).is_empty()
                    || (!self.store.config(subject).level().directions().is_empty()
                        && self.may_write_to_importers(subject))
            };
            (is_open && may_add()).then_some(()).ok_or(denial)
        })
    }

    fn may_write_to_importers(self, subject: &str) -> bool {
        let mut next: Vec<_> =
            self.store.versions(subject).iter().map(|it| (subject, it.number)).collect();
        let mut seen = BTreeSet::new();
        while let Some((subject, number)) = next.pop() {
            if names::topic_of(subject).is_some()
                && self.require(Operation::Write, subject).is_err()
            {
                return false;
            }
            next.extend(self.store.referrers(subject, number).filter(|it| seen.insert(*it)));
        }
        true
    }
}

fn resource_of(subject: &str) -> &str {
    names::topic_of(subject).unwrap_or(names::split(subject).1)
}

fn denial(operation: Operation, subject: &str) -> Denial {
    Denial { operation, topic: Some(resource_of(subject).to_owned()) }
}
