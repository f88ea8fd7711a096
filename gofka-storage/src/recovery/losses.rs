//! Compares a recovered log with what it should have, and notes the difference as damage.

use gofka_core::ids::Offset;

use super::{Recovery, RecoveryInput};
use crate::damage::Damage;
use crate::manifest::Manifest;

impl Recovery<'_> {
    /// The damage of the log, which begins at `start`.
    pub(super) fn take_damage(
        &mut self,
        start: Offset,
        before: &RecoveryInput,
        manifest: Option<&Manifest>,
    ) -> Damage {
        let mut damage = std::mem::take(&mut self.damage);
        let lost = self.end..self.durable_end;
        if lost.is_empty() {
            damage.lost_end = None;
        } else {
            damage.note_lost_end(lost.end, before.clean);
        }
        damage.limit_to(start..self.end);

        match manifest {
            Some(Manifest { epochs, .. }) => {
                let starts = epochs.starts().filter(|start| lost.contains(start));
                damage.lost_epochs.splice(..0, starts.map(|start| (epochs.epoch_of(start), start)));
            }
            None => damage.has_unconfirmed_start |= start > before.start,
        }
        damage
    }
}
