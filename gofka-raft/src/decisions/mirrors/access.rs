//! Applies the source's changes of ACLs and quotas. Both functions return what they could not copy.

use std::collections::{BTreeMap, BTreeSet};

use gofka_auth::authorizer::Acl;
use gofka_mirror::Quota;

use super::Edit;
use crate::decisions::{CHANGES_MAX, alter_quotas, create_acls};
use crate::record::MetadataRecord;
use crate::request_types::QuotaAlteration;

impl Edit<'_> {
    /// An ACL that this cluster had before stays when the source deletes it.
    pub(super) fn copy_acls(&mut self, source: &BTreeSet<Acl>) -> Vec<String> {
        if !self.before.mirror.state.follows() {
            return Vec::new();
        }
        let (copied, acls) = (&self.before.mirror.acls, self.draft.image.acls.clone());
        let gone = acls.all().filter(|(_, acl)| copied.contains(acl) && !source.contains(acl));
        self.draft.add(gone.map(|(id, _)| MetadataRecord::RemoveAcl { id }).collect());
        let new = source.difference(copied).filter(|acl| !acls.contains(acl));
        let new: Vec<Acl> = new.take(CHANGES_MAX).cloned().collect();
        let decision = create_acls(&self.draft.image, self.environment, &new);
        self.draft.add(decision.records);
        let (mut copied, mut notes): (BTreeSet<Acl>, _) = (source & copied, Vec::new());
        let own = source.difference(&copied).filter(|acl| acls.contains(acl));
        let own: BTreeSet<_> = own.map(|acl| acl.principal.clone()).collect();
        notes.extend(own.into_iter().map(|principal| {
            format!(
                "ACLs of {principal} existed here before this mirror copied them, so they stay if \
                 the source deletes them. To let them follow the source, remove them here"
            )
        }));
        for (acl, result) in new.into_iter().zip(decision.answer) {
            match result {
                Ok(_) => drop(copied.insert(acl)),
                Err(error) => {
                    notes.push(format!("an ACL of {} is invalid: {error}", acl.principal));
                }
            }
        }
        self.change_mirror(|mirror| mirror.acls = copied);
        notes
    }

    pub(super) fn copy_quotas(&mut self, source: &[Quota]) -> Vec<String> {
        if !self.before.mirror.state.follows() {
            return Vec::new();
        }
        let by_name = |quotas: &[Quota]| -> BTreeMap<_, _> {
            quotas.iter().map(|it| ((it.entity.clone(), it.key.clone()), it.value)).collect()
        };
        let (before, now) = (by_name(&self.before.mirror.quotas), by_name(source));
        let (mut copied, mut notes) = (Vec::new(), Vec::new());
        for name in before.keys().chain(now.keys()).collect::<BTreeSet<_>>() {
            let ((entity, key), value) = (name.clone(), now.get(name).copied());
            if before.get(name).copied() != value {
                let values = vec![(key.clone(), value)];
                let alteration = [QuotaAlteration { entity: entity.clone(), values }];
                let mut decision = alter_quotas(&self.draft.image, &alteration, false);
                self.draft.add(decision.records);
                if let Some(Err(error)) = decision.answer.pop() {
                    notes.push(format!("the quota {key} is not copied: {error}"));
                    continue;
                }
            }
            copied.extend(value.map(|value| Quota { entity, key, value }));
        }
        self.change_mirror(|mirror| mirror.quotas = copied);
        notes
    }
}
