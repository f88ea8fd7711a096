//! ListGroups, DescribeGroups, ConsumerGroupDescribe, DeleteGroups.
//!
//! Called by `Shard::handle`.

use gofka_core::coordinator::{ReplyTo, Wait};

use super::GroupTable;
use super::any_group::AnyGroup;
use super::offsets::tombstone;
use crate::group::types::command::ListFilter;
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::GroupId;
use crate::group::types::reply::{ListedGroup, Reply};

impl GroupTable {
    pub(in crate::group) fn list(&self, filter: &ListFilter, to: ReplyTo, step: &mut Effects) {
        let passes = |wanted: &[String], name: &str| {
            // Kafka's filter spells one state differently.
            let spelled = if name == "NotReady" { "not_ready" } else { name };
            let is_named =
                |it: &String| it.eq_ignore_ascii_case(name) || it.eq_ignore_ascii_case(spelled);
            wanted.is_empty() || wanted.iter().any(is_named)
        };
        let shown = |group: &ListedGroup| {
            passes(&filter.states, group.state) && passes(&filter.types, group.group_type)
        };
        let groups = self.all_groups().map(|(id, group)| group.list(id)).filter(shown).collect();
        let wait = Wait::through(self.durable.last_record());
        step.answers.push(PendingReply { to, reply: Reply::List(groups), wait });
    }

    pub(in crate::group) fn describe(&self, id: &GroupId, to: ReplyTo, step: &mut Effects) {
        let reply = match self.group(id) {
            None => Reply::Describe(None),
            Some(AnyGroup::Classic(group)) => Reply::Describe(Some(group.describe())),
            Some(_) => Reply::OtherType,
        };
        let wait = Wait::through(self.durable.visible_through(id));
        step.answers.push(PendingReply { to, reply, wait });
    }

    pub(in crate::group) fn describe_consumer_group(
        &self,
        id: &GroupId,
        to: ReplyTo,
        step: &mut Effects,
    ) {
        let reply = match self.group(id) {
            None => Reply::DescribeConsumerGroup(None),
            Some(AnyGroup::Consumer(group)) => {
                Reply::DescribeConsumerGroup(Some(group.describe(&self.settings)))
            }
            Some(_) => Reply::OtherType,
        };
        let wait = Wait::through(self.durable.visible_through(id));
        step.answers.push(PendingReply { to, reply, wait });
    }

    /// Writes a tombstone for each offset of a group, including those of open transactions.
    pub(in crate::group) fn delete_all_offsets(&self, id: &GroupId, step: &mut Effects) {
        let offsets = self.durable.group(id).map(|durable| &durable.offsets);
        for (topic, partitions) in offsets.into_iter().flatten() {
            for partition in partitions.keys() {
                step.records.push(tombstone(id, topic, *partition));
            }
        }
        for (topic, partition) in self.durable.pending_of(id) {
            if self.durable.offset(id, topic, partition).is_none() {
                step.records.push(tombstone(id, topic, partition));
            }
        }
    }
}
