//! The check for records that a node has lost, has truncated or cannot read.

use gofka_core::tagged_fields::NodeFacts;

use super::findings::Findings;

/// These are warnings, because other replicas may have restored the records.
pub(super) fn check(id: i32, facts: &NodeFacts, findings: &mut Findings) {
    let check = format!("node {id}: records");
    if facts.has_lost_synced_records {
        let detail = "synced records were missing at the node's start, and its log names the \
                      partitions; they are lost unless another replica or a backup has them; this \
                      warning stays until the next restart, even if they have returned";
        findings.warn(&check, detail);
    }
    for (partition, offset) in &facts.unreadable_offsets {
        let detail = format!(
            "{partition} has missing or corrupt records at offset {offset}; restore them from \
             another replica or a backup; an ERROR in the node's log has the details"
        );
        findings.warn(&check, detail);
    }
    if facts.kept_truncations > 0 {
        let detail = "the node has truncated records that may have been acknowledged; its log \
                      names the .truncated files or -stray directories with what was left of them";
        findings.warn(check, detail);
    }
}
