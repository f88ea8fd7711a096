//! Maps the static instance IDs of a consumer or streams group to member IDs.
//!
//! Updated when member records are replayed.

use std::collections::BTreeMap;

use crate::group::types::ids::{InstanceId, MemberId};

/// Each instance ID belongs to the member that used it last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Instances(BTreeMap<InstanceId, MemberId>);

impl Instances {
    pub(super) const NONE: Self = Self(BTreeMap::new());

    pub(super) fn member(&self, instance: &InstanceId) -> Option<&MemberId> {
        self.0.get(instance)
    }

    /// Records that a member changed its instance ID from `before` to `now`.
    pub(super) fn change(
        &mut self,
        id: &MemberId,
        before: Option<&InstanceId>,
        now: Option<&InstanceId>,
    ) {
        if let Some(instance) = before.filter(|it| self.member(it) == Some(id)) {
            self.0.remove(instance);
        }
        self.0.extend(now.map(|instance| (instance.clone(), id.clone())));
    }
}
