//! Applies the source's changes of ACLs and quotas. Both functions return what they could not copy.

use std::collections::{BTreeMap, BTreeSet};

use gofka_auth::authorizer::{Acl, Permission};
use gofka_mirror::Quota;

use super::Edit;
use crate::decisions::{CHANGES_MAX, alter_quotas, create_acls};
use crate::record::MetadataRecord;
use crate::request_types::QuotaAlteration;

const RESTRICTIONS_MAX: usize = 100;

impl Edit<'_> {
    /// [`gofka_mirror::acls`] has the rules.
    pub(super) fn copy_acls(&mut self, source: &BTreeSet<Acl>) -> Vec<String> {
        let before = &self.before.mirror;
        if !before.follows() {
            return Vec::new();
        }
        let mut view = self.draft.image.mirror_view(self.name, true);
        let here = view.acls.take().unwrap_or_default();
        let plan = gofka_mirror::acls::plan(&view, source, &here);
        let gone = self.draft.image.acls.all().filter(|(_, acl)| plan.remove.contains(acl));
        self.draft.add(gone.map(|(id, _)| MetadataRecord::RemoveAcl { id }).collect());
        let mut copied = source & &before.acls;
        copied.extend(plan.kept);
        let mut notes = Vec::new();
        let new = &plan.create[..plan.create.len().min(CHANGES_MAX)];
        let decision = create_acls(&self.draft.image, self.environment, new);
        self.draft.add(decision.records);
        for (acl, result) in new.iter().zip(decision.answer) {
            match result {
                Ok(_) => drop(copied.insert(acl.clone())),
                Err(error) => {
                    notes.push(format!("an ACL of {} is invalid: {error}", acl.principal));
                }
            }
        }
        let mut shared = before.shared_acls.clone();
        shared.retain(|acl| source.contains(acl) || here.contains(acl));
        let mut restrictions = before.restrictions.clone();
        if view.is_upgraded {
            restrictions.extend(plan.remove);
            restrictions.extend(
                new.iter().filter(|acl| !before.acls.is_empty() && copied.contains(acl)).cloned(),
            );
            let acls = &self.draft.image.acls;
            restrictions.retain(|acl| (acl.permission == Permission::Deny) == acls.contains(acl));
            restrictions.drain(..restrictions.len().saturating_sub(RESTRICTIONS_MAX));
            shared.extend(source.difference(&copied).filter(|acl| here.contains(acl)).cloned());
        }
        self.change_mirror(|mirror| {
            mirror.acls = copied;
            mirror.shared_acls = shared;
            mirror.restrictions = restrictions;
        });
        notes
    }

    pub(super) fn copy_quotas(&mut self, source: &[Quota]) -> Vec<String> {
        if !self.before.mirror.follows() {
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
