//! The follower's side of [`PartitionRunner`]: what it fetches next, and how the leader's response
//! changes its log. [`interpret`] decides what a response means.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::follower::{FollowerAction, LeaderResponse, OwnLog, Position, interpret, taken};
use super::partition_runner::{PartitionOwner, PartitionRunner};
use super::replica_log::{FollowerLog, ReplicaLog};
use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, NodeId, Offset};
use crate::record::{Batch, split};

/// What a follower fetches next, and from which leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Following {
    /// The leader.
    pub leader: NodeId,
    /// The leader's epoch.
    pub epoch: LeaderEpoch,
    /// The end of the follower's log.
    pub position: Position,
    /// The start of the follower's log.
    pub log_start: Offset,
    /// The high watermark that the leader has reported.
    pub high_watermark: Offset,
}

/// Why a response could not be applied.
#[derive(Debug)]
pub enum FollowerError<E> {
    /// The leader's records are not what they have to be.
    Records(String),
    /// The log has not done what it should.
    Log(E),
}

impl PartitionRunner {
    /// What to fetch next, and from which leader; `None` if this broker leads the partition, or no
    /// broker does.
    pub fn following(&self, log: &impl ReplicaLog) -> Option<Following> {
        let (leader, epoch) = self.other_leader()?;
        self.status().check_open().ok()?;
        let offset = log.log_end_offset();
        Some(Following {
            leader,
            epoch,
            position: Position { offset, last_epoch: log.latest_epoch() },
            log_start: log.log_start_offset(),
            high_watermark: self.high_watermark(),
        })
    }

    /// How many committed records this replica lacks; `None` until it has a high watermark.
    pub fn lacks(&self, log: &impl ReplicaLog) -> Option<u64> {
        let committed = self.leaders_high_watermark.load(Ordering::Relaxed);
        let lacks = committed.saturating_sub(log.log_end_offset().0).max(0);
        (committed >= 0).then_some(lacks.unsigned_abs())
    }

    /// Applies the leader's response to the fetch `asked`, with its records, to the owner's `log`.
    /// Returns the action, or `None` for a late response, which changes nothing.
    pub fn follow<L: FollowerLog>(
        &self,
        owner: &mut impl PartitionOwner,
        log: &L,
        asked: &Following,
        answer: &LeaderResponse,
        records: Bytes,
    ) -> Result<Option<FollowerAction>, FollowerError<L::Error>> {
        let _locked = self.lock();
        let is_late = |here: Following| {
            (here.leader, here.epoch, here.position) != (asked.leader, asked.epoch, asked.position)
        };
        if self.following(owner.log()).is_none_or(is_late) {
            return Ok(None);
        }
        let own = self.own_log(owner.log());
        let act = interpret(&own, answer, |epoch| owner.log().end_offset_for_epoch(epoch));
        if self.refuses(act) {
            return Ok(Some(FollowerAction::Wait));
        }

        match act {
            FollowerAction::Append => {
                self.take_records(owner, log, asked.epoch, answer, records)?;
            }
            FollowerAction::Truncate { to, loses_committed } => {
                self.prepare_truncation(owner, log, to, loses_committed)?;
                let done = log.truncate(to);
                self.uncommit(owner.log());
                done.map_err(FollowerError::Log)?;
            }
            FollowerAction::StartOver { at, loses_committed } => {
                self.prepare_truncation(owner, log, at, loses_committed)?;
                let done = log.start_over(at);
                self.uncommit(owner.log());
                done.map_err(FollowerError::Log)?;
                // With this error, the leader sends a producer snapshot in place of records.
                if answer.error == ErrorCode::OffsetMovedToTieredStorage {
                    log.adopt_producers(&records).map_err(FollowerError::Log)?;
                }
            }
            FollowerAction::Wait => {}
        }
        Ok(Some(act))
    }

    /// Whether `action` would drop committed records without a recorded reason. A leader has all
    /// that its in-sync followers know as committed, unless an unclean election or a rollback has
    /// happened. So such an order shows that the leader is damaged.
    fn refuses(&self, action: FollowerAction) -> bool {
        let is_witness =
            self.was_in_sync.load(Ordering::Relaxed) || self.refused_truncation().is_some();
        let refused = match action {
            FollowerAction::Truncate { to, loses_committed: true }
            | FollowerAction::StartOver { at: to, loses_committed: true }
                if is_witness && to.0 >= self.protected_end.load(Ordering::Relaxed) =>
            {
                to
            }
            FollowerAction::Wait => return false,
            _ => Offset::NONE,
        };

        self.refused_truncation.store(refused.0, Ordering::Relaxed);
        refused != Offset::NONE
    }

    /// The offset to which the leader wants this follower to truncate committed records, in vain.
    pub fn refused_truncation(&self) -> Option<Offset> {
        let offset = Offset(self.refused_truncation.load(Ordering::Relaxed));
        (offset != Offset::NONE).then_some(offset)
    }

    /// Treats all records that are in `log` now as possibly acknowledged, whatever the high
    /// watermark says. A leader may have been elected without them, and after a crash the high
    /// watermark is only as recent as its checkpoint.
    pub fn protect_records(&self, log: &impl ReplicaLog) {
        self.protected_end.store(log.log_end_offset().0, Ordering::Relaxed);
    }

    /// Keeps the records from `to` on if they may have been acknowledged. The log is not truncated
    /// while that fails.
    fn prepare_truncation<L: FollowerLog>(
        &self,
        owner: &mut impl PartitionOwner,
        log: &L,
        to: Offset,
        loses_committed: bool,
    ) -> Result<(), FollowerError<L::Error>> {
        if loses_committed || to.0 < self.protected_end.load(Ordering::Relaxed) {
            log.keep_from(to).map_err(FollowerError::Log)?;
        }
        self.protected_end.fetch_min(to.0, Ordering::Relaxed);
        owner.cuts(to);
        Ok(())
    }

    fn own_log(&self, log: &impl ReplicaLog) -> OwnLog {
        OwnLog {
            start: log.log_start_offset(),
            end: log.log_end_offset(),
            high_watermark: self.high_watermark(),
        }
    }

    fn take_records<L: FollowerLog>(
        &self,
        owner: &mut impl PartitionOwner,
        log: &L,
        epoch: LeaderEpoch,
        answer: &LeaderResponse,
        records: Bytes,
    ) -> Result<(), FollowerError<L::Error>> {
        if !records.is_empty() {
            let batches = check(records, epoch).map_err(FollowerError::<L::Error>::Records)?;
            if let Some(start) = begin_inside_a_batch(&self.own_log(owner.log()), &batches) {
                log.start_over(start).map_err(FollowerError::Log)?;
            }
            log.append(&batches).map_err(FollowerError::Log)?;
            owner.appended(&batches);
        }
        self.leaders_high_watermark.store(answer.high_watermark.0, Ordering::Relaxed);
        let taken = taken(&self.own_log(owner.log()), answer);
        self.commit(owner, taken.high_watermark);
        if taken.log_start > owner.log().log_start_offset() {
            log.raise_start(taken.log_start).map_err(FollowerError::Log)?;
        }
        Ok(())
    }
}

/// If the leader's records are deleted up to the middle of a batch, a follower that fetches from
/// there gets the whole batch: its empty log has to start where the batch does. That offset, if so.
fn begin_inside_a_batch(log: &OwnLog, batches: &[Batch]) -> Option<Offset> {
    let first = &batches.first()?.header;
    let is_inside = first.base_offset < log.end && first.last_offset() >= log.end;
    (log.start == log.end && is_inside).then_some(first.base_offset)
}

/// Splits the records that the leader of `epoch` has sent into batches, and checks each batch.
fn check(records: Bytes, epoch: LeaderEpoch) -> Result<Vec<Batch>, String> {
    let batches = split(records).map_err(|error| error.to_string())?;
    for batch in &batches {
        let at = batch.header.base_offset;
        batch.check_crc().map_err(|error| format!("offset {at}: {error}"))?;
        if batch.header.leader_epoch > epoch {
            let later = batch.header.leader_epoch;
            return Err(format!(
                "offset {at} has leader epoch {later}, which is newer than the current epoch \
                 {epoch}"
            ));
        }
    }
    Ok(batches)
}
