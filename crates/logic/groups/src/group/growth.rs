//! Estimates the memory of a shard, and tells which commands would raise it (ADR 46).

use gofka_core::coordinator::{Growth, GrowthKind};

use super::table::GroupTable;
use super::types::command::{ByTopic, Command, OffsetToCommit, ShareCommand};
use super::types::ids::GroupId;

/// A group without members and offsets, in all tables.
const GROUP_BYTES: usize = 2_000;
/// Clients put a member ID or a timestamp into the metadata of an offset, and its length varies.
const USUAL_METADATA_BYTES: usize = 128;

impl GroupTable {
    /// A member of a classic group counts from its first generation on.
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
        let grows = match offsets {
            Some(topics) => self.needs_memory(group, topics),
            None => self.adds_another_member(group, command),
        };
        let kind = if is_new { GrowthKind::NewOwner } else { GrowthKind::Lasting };
        (is_new || grows).then(|| Growth::new("group", group.as_str(), kind))
    }

    /// The first member is never refused, so that an existing group can always consume.
    fn adds_another_member(&self, group: &GroupId, command: &Command) -> bool {
        let Some(durable) = self.durable.group(group) else { return false };

        let (member, instance) = match command {
            Command::Join(join) if join.member.as_str().is_empty() => {
                (&join.member, join.instance.as_ref())
            }
            Command::ConsumerHeartbeat(heartbeat) => {
                (&heartbeat.member.member, heartbeat.member.instance.as_ref())
            }
            Command::StreamsHeartbeat(heartbeat) => {
                (&heartbeat.member.member, heartbeat.member.instance.as_ref())
            }
            Command::Share(_, ShareCommand::Heartbeat(heartbeat)) => (&heartbeat.member, None),
            _ => return false,
        };

        // A static member usually replaces itself.
        instance.is_none() && durable.has_members() && durable.member_bytes(member) == 0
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
