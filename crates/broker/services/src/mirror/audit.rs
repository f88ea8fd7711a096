//! Writes what a mirror changes on behalf of its source to the audit log.

use std::collections::HashSet;

use gofka_node::audit::TARGET;
use gofka_node::log;
use gofka_raft::record::MetadataRecord;
use gofka_raft::{MetadataImage, ResourceKind};

/// `records` were decided on the image `before`. A change that is not confirmed may still be made.
pub(super) fn log_changes(
    mirror: &str,
    before: &MetadataImage,
    records: &[MetadataRecord],
    is_confirmed: bool,
) {
    let outcome = if is_confirmed { "by a mirror" } else { "by a mirror, but not confirmed" };
    let mut removed = HashSet::new();
    for record in records {
        match record {
            MetadataRecord::Acl { acl, .. } => {
                log::info!(target: TARGET, mirror, acl = acl.to_string(), "ACL created {outcome}");
            }
            MetadataRecord::RemoveAcl { id } => drop(removed.insert(*id)),
            MetadataRecord::ClientQuota(change) => {
                log::info!(target: TARGET, mirror, ?change, "quota changed {outcome}");
            }
            MetadataRecord::Config { resource, name, value }
                if resource.kind == ResourceKind::Group =>
            {
                let group = &resource.name;
                log::info!(target: TARGET, mirror, group, name, ?value,
                    "setting changed {outcome}");
            }
            _ => {}
        }
    }
    for (_, acl) in before.acls.all().filter(|(id, _)| removed.contains(id)) {
        log::info!(target: TARGET, mirror, acl = acl.to_string(), "ACL deleted {outcome}");
    }
}
