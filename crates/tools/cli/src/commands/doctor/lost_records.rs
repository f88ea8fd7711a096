//! The check for records that a node has lost or truncated since its start.

use gofka_core::tagged_fields::NodeFacts;

use super::findings::Findings;

/// These are warnings, because other replicas may have restored the records.
pub(super) fn check(id: i32, facts: &NodeFacts, findings: &mut Findings) {
    let check = format!("node {id}: records");
    if facts.has_lost_synced_records {
        let detail = "synced records were missing at the node's start, and return only from \
                      another replica or a backup; its log names the partitions";
        findings.warn(&check, detail);
    }
    if facts.kept_truncations > 0 {
        let detail = "the node has truncated records that may have been acknowledged; its log \
                      names the .truncated files or -stray directories that have them";
        findings.warn(check, detail);
    }
}
