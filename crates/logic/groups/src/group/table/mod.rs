//! The groups of a shard, and the operations that are the same for all protocols: lookup, offsets,
//! expiry and listing.
//!
//! Owned by `Shard`, which lends it to the consumer, share and streams protocols.

mod admin;
pub(super) mod any_group;
mod copied_offsets;
mod expiry;
mod offsets;

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_core::coordinator::batch_bytes;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::time::Now;

use self::any_group::AnyGroup;
use super::classic::{ClassicGroup, Context};
use super::durable::Durable;
use super::settings::GroupSettings;
use super::types::cluster::{ClusterView, FixedCluster};
use super::types::effects::Effects;
use super::types::ids::GroupId;
use super::types::record::GroupRecord;
use super::types::reply::Event;
use super::types::timer::Timers;

/// The part of a shard that all protocols use.
#[derive(Debug)]
pub(super) struct GroupTable {
    pub(super) settings: Arc<GroupSettings>,
    pub(super) durable: Durable,
    /// The classic groups, and those that only commit offsets. All other groups are in `durable`.
    pub(super) classic: BTreeMap<GroupId, ClassicGroup>,
    pub(super) cluster: Arc<dyn ClusterView>,
    pub(super) timers: Timers,
}

impl GroupTable {
    pub(super) fn new(settings: Arc<GroupSettings>) -> Self {
        Self {
            settings,
            durable: Durable::default(),
            classic: BTreeMap::new(),
            cluster: Arc::new(FixedCluster::unknown()),
            timers: Timers::default(),
        }
    }

    pub(super) fn group(&self, id: &GroupId) -> Option<AnyGroup<'_>> {
        let consumer = || self.durable.consumer_group(id).map(AnyGroup::Consumer);
        let share = || self.durable.share_group(id).map(AnyGroup::Share);
        let streams = || self.durable.streams_group(id).map(AnyGroup::Streams);
        self.classic
            .get(id)
            .map(AnyGroup::Classic)
            .or_else(consumer)
            .or_else(share)
            .or_else(streams)
    }

    pub(super) fn all_groups(&self) -> impl Iterator<Item = (&GroupId, AnyGroup<'_>)> {
        let classic = self.classic.iter().map(|(id, group)| (id, AnyGroup::Classic(group)));
        let consumer = self.durable.consumer_groups();
        let share = self.durable.share_groups().map(|(id, group)| (id, AnyGroup::Share(group)));
        let streams = self.durable.streams_groups().map(|(id, it)| (id, AnyGroup::Streams(it)));
        classic
            .chain(consumer.map(|(id, group)| (id, AnyGroup::Consumer(group))))
            .chain(share)
            .chain(streams)
    }

    pub(super) fn create_if_missing(&mut self, id: GroupId, now: Now) {
        if self.group(&id).is_some() {
            return;
        }
        let group = match self.durable.group(&id).and_then(|durable| durable.metadata.as_ref()) {
            Some(metadata) => ClassicGroup::load(id.clone(), metadata),
            None => ClassicGroup::new(id.clone(), now.wall),
        };
        self.classic.insert(id, group);
    }

    /// Creates a simple group for an ID that no longer has a group of any type, but still has
    /// offsets.
    pub(super) fn create_if_stored(&mut self, id: GroupId, now: Now) {
        if self.durable.group(&id).is_some() {
            self.create_if_missing(id, now);
        }
    }

    /// Runs `act` on a classic group, if there is one.
    pub(super) fn with_group<T>(
        &mut self,
        now: Now,
        id: &GroupId,
        step: &mut Effects,
        act: impl FnOnce(&mut ClassicGroup, &mut Context<'_>) -> T,
    ) -> Option<T> {
        let Self { settings, classic: groups, timers, .. } = self;
        let group = groups.get_mut(id)?;
        Some(act(group, &mut Context { now, settings, timers, step }))
    }

    /// Drops a group that has no members and no stored state.
    pub(super) fn drop_if_unused(&mut self, id: &GroupId, step: &mut Effects) {
        let idle = self.classic.get(id).is_some_and(ClassicGroup::is_idle);
        let about_to_be_stored = || step.records.iter().any(|record| record.group() == id);
        let is_stored = || self.durable.group(id).is_some() || self.durable.has_any_pending(id);
        if idle && !is_stored() && !about_to_be_stored() {
            self.classic.remove(id);
            step.events.push(Event::GroupRemoved(id.clone()));
        }
    }

    /// Removes a classic group, except for its offsets, and writes the records of the group that
    /// replaces it. Changes nothing if the records do not fit into one batch.
    pub(super) fn replace_classic_group(
        &mut self,
        now: Now,
        id: &GroupId,
        successor: impl IntoIterator<Item = GroupRecord>,
        step: &mut Effects,
    ) -> Result<(), ApiError> {
        let mut records = Vec::new();
        if self.durable.group(id).is_some_and(|durable| durable.metadata.is_some()) {
            records.push(GroupRecord::Group { group: id.clone(), value: None });
        }
        records.extend(successor);
        if batch_bytes(&records) > self.settings.record_bytes_max {
            let text = format!(
                "Cannot upgrade classic group {id}: its records would exceed max.message.bytes of \
                 __consumer_offsets"
            );
            return Err(ApiError::new(ErrorCode::GroupIdNotFound, text));
        }
        let Self { settings, classic: groups, timers, .. } = self;
        if let Some(classic) = groups.remove(id) {
            classic.dissolve(&mut Context { now, settings, timers, step });
        }
        step.records.extend(records);
        Ok(())
    }
}
