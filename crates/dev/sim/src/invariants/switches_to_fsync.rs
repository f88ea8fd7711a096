//! Once a leader knows that its topic has switched to `fsync`, it commits only records that each
//! in-sync replica has synced, although a follower may learn of the switch much later.

use gofka_core::ids::Offset;
use gofka_raft::record::MetadataRecord;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

#[derive(Default)]
pub(super) struct SwitchesToFsync {
    /// Where the metadata ends with the last change of `durability`.
    changed_at: Offset,
}

impl Invariant for SwitchesToFsync {
    fn name(&self) -> &'static str {
        "a switch to fsync applies to all replicas"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        match fact {
            Fact::Applied { metadata, .. } if metadata.records.iter().any(sets_durability) => {
                self.changed_at = self.changed_at.max(metadata.image.offset);
            }
            // Otherwise a follower may know already that the topic has switched back.
            Fact::CommitsAfterSwitch { partition, known, to, isr } if *known >= self.changed_at => {
                for member in isr.iter().filter(|member| !history.has_lost(**member)) {
                    // The history does not record the sync when a log is opened.
                    let log = history.log(*member, *partition).filter(|log| log.was_synced);
                    let synced = log.map_or(*to, |log| log.safe);
                    holds(synced >= *to, || {
                        format!("{partition} is committed to {to}, {member} has synced {synced}")
                    })?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

fn sets_durability(record: &MetadataRecord) -> bool {
    matches!(record, MetadataRecord::Config { name, .. } if name == "durability")
}
