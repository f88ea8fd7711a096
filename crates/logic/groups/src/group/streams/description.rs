//! The description of a group's topology (KIP-1331). It is requested from one member and stored in
//! the topology record, so it survives a coordinator change and is deleted with the group.
//!
//! Called by `Shard::handle`, and for each heartbeat response.

use std::time::Duration;

use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::time::Now;

use super::context::StreamsContext;
use super::decider::Decider;
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::record::{StoredTopology, StreamsProfile, StreamsRecord};
use crate::group::types::reply::Reply;
use crate::group::types::streams::messages::TopologyDescription;

/// A description of this size fits into a response when decoded, whatever it contains.
const BYTES_MAX: usize = 512 << 10;

/// The initial and the maximum pause between two requests. The pause doubles each time.
const PAUSES: [Duration; 2] = [Duration::from_secs(30), Duration::from_secs(3600)];

impl StreamsContext<'_> {
    pub(in crate::group) fn store_description(
        &mut self,
        now: Now,
        sent: TopologyDescription,
        to: ReplyTo,
        step: &mut Effects,
    ) {
        let id = sent.member.group.clone();
        if self.table.durable.streams_group(&id).is_some() {
            let mut decider = self.streams_decider(now, &id, step);
            let outcome = decider.store_description(sent);
            return decider.answer(to, Reply::StoreDescription(outcome));
        }
        let text = format!("Streams group {id} does not exist.");
        let reply = Reply::StoreDescription(Err(ApiError::new(ErrorCode::GroupIdNotFound, text)));
        let wait = Wait::through(self.table.durable.visible_through(&id));
        step.answers.push(PendingReply { to, reply, wait });
    }
}

impl Decider<'_> {
    fn store_description(&mut self, sent: TopologyDescription) -> Result<(), ApiError> {
        let TopologyDescription { member, topology_epoch, description } = sent;
        self.group.claimed(&member)?;
        let Some(topology) = self.group.topology.clone().filter(|it| it.epoch == topology_epoch)
        else {
            let text = format!("The group does not have a topology with epoch {topology_epoch}");
            return Err(ApiError::new(ErrorCode::InvalidRequest, text));
        };
        if self.group.description.as_ref() == Some(&description) {
            return Ok(());
        }
        let (bytes, description) = (description.len(), Some(description));
        let record = StreamsRecord::Topology(Some(StoredTopology { topology, description }));
        if bytes > BYTES_MAX || !self.fits(&record) {
            let text = format!(
                "The topology description is too large ({bytes} bytes). The limit is {BYTES_MAX} \
                 bytes, and the description and the topology together must fit in \
                 max.message.bytes of __consumer_offsets"
            );
            return Err(ApiError::new(ErrorCode::StreamsTopologyDescriptionUpdateFailed, text));
        }
        self.record(record);
        Ok(())
    }

    /// Whether to request the description from this member now. Some members never send it.
    pub(super) fn asks_for_description(&mut self, profile: &StreamsProfile) -> bool {
        let (group, now, [first, longest]) = (self.group, self.now.monotonic, PAUSES);
        let runs_it = group.topology.as_ref().is_some_and(|it| it.epoch <= profile.topology_epoch);
        let is_due = self.live.asked.is_none_or(|(at, pause)| now.since(at) >= pause);
        let asks = group.description.is_none() && runs_it && is_due;
        if asks {
            let pause = self.live.asked.map_or(first, |(_, pause)| longest.min(pause * 2));
            self.live.asked = Some((now, pause));
        }
        asks
    }
}
