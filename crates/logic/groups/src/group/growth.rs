//! Estimates the memory of a shard, and tells which commands would raise it (ADR 46).

use gofka_core::coordinator::Growth;

use super::table::GroupTable;
use super::types::command::{ByTopic, Command, OffsetToCommit, ShareCommand};
use super::types::ids::GroupId;

/// A group without members and offsets, in all tables.
const GROUP_BYTES: usize = 2_000;
/// Clients put a member ID or a timestamp into the metadata of an offset, and its length varies.
const USUAL_METADATA_BYTES: usize = 128;

impl GroupTable {
    /// Members are not counted, because they expire within their session timeout.
    pub(super) fn memory_bytes(&self) -> usize {
        let groups = self.classic.len().max(self.durable.group_count());
        groups * GROUP_BYTES + self.durable.variable_bytes()
    }

    pub(super) fn growth(&self, command: &Command) -> Option<Growth> {
        let (group, offsets) = match command {
            Command::Join(join) => (&join.group, None),
            Command::ConsumerHeartbeat(heartbeat) => (&heartbeat.member.group, None),
            Command::StreamsHeartbeat(heartbeat) => (&heartbeat.member.group, None),
            Command::Share(group, ShareCommand::Heartbeat(_) | ShareCommand::Reset(_)) => {
                (group, None)
            }
            Command::Commit(commit) => (&commit.member.group, Some(&commit.topics)),
            Command::CopyOffsets(group, topics) | Command::RestoreOffsets(group, topics) => {
                (group, Some(topics))
            }
            _ => return None,
        };

        let is_new = self.group(group).is_none();
        if !is_new && !offsets.is_some_and(|topics| self.needs_memory(group, topics)) {
            return None;
        }
        Some(Growth::new("group", group.as_str(), is_new))
    }

    /// Whether any of these offsets is new, or has much more metadata than the stored one.
    fn needs_memory(&self, group: &GroupId, topics: &ByTopic<OffsetToCommit>) -> bool {
        for (topic, partitions) in topics {
            for (partition, offset) in partitions {
                let Some(stored) = self.durable.offset(group, topic, *partition) else {
                    return true;
                };
                let allowed = stored.committed.metadata.len().max(USUAL_METADATA_BYTES);
                if offset.metadata.as_ref().is_some_and(|metadata| metadata.len() > allowed) {
                    return true;
                }
            }
        }
        false
    }
}
