//! The state of a partition that every request checks, in one atomic word: whether the partition is
//! open, the leader epoch, whether this broker leads in it, and what keeps the leader from
//! committing records.
//!
//! Kept and changed by `partition_runner`. A request reads the word once and takes no lock, so it
//! never sees the epoch of one leader with the flags of another.

use std::sync::atomic::{AtomicU64, Ordering};

use super::epoch::check_epoch;
use crate::error::ErrorCode;
use crate::ids::LeaderEpoch;
use crate::record::Origin;

// The lower half of the word is the leader epoch. Above it are the error code of a closed
// partition, which is 0 while the partition is open, and the flags.
const CODE_SHIFT: u32 = 32;
const CODE: u64 = 0xffff << CODE_SHIFT;
const LEADS: u64 = 1 << 48;
const IS_ISOLATED: u64 = 1 << 49;
const IS_UNDER_MIN_ISR: u64 = 1 << 50;
const IS_SUSPENDED: u64 = 1 << 51;

/// The status of a partition at one moment.
#[derive(Clone, Copy, Debug)]
pub struct PartitionStatus(u64);

impl PartitionStatus {
    /// An error if the partition is closed.
    pub fn check_open(self) -> Result<(), ErrorCode> {
        let code = (self.0 >> CODE_SHIFT) as i16;
        if code == 0 {
            return Ok(());
        }
        Err(ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError))
    }

    /// An error if the partition is closed or suspended.
    pub fn check_serving(self) -> Result<(), ErrorCode> {
        if self.0 & (CODE | IS_SUSPENDED) == 0 {
            return Ok(());
        }
        self.check_open().and(Err(ErrorCode::NotLeaderOrFollower))
    }

    /// Whether the replica neither leads nor follows for now, because a disk is stalled.
    pub fn is_suspended(self) -> bool {
        self.0 & IS_SUSPENDED != 0
    }

    /// The leader epoch; -1 before the first metadata.
    pub fn epoch(self) -> LeaderEpoch {
        LeaderEpoch(self.0 as i32)
    }

    /// Whether this broker leads the partition.
    pub fn leads(self) -> bool {
        self.0 & LEADS != 0
    }

    /// Whether this broker leads, and another broker may lead by now.
    pub fn is_isolated(self) -> bool {
        self.0 & IS_ISOLATED != 0
    }

    /// Whether too few replicas are in sync for anything to be committed.
    pub fn is_under_min_isr(self) -> bool {
        self.0 & IS_UNDER_MIN_ISR != 0
    }

    /// Whether this broker leads, for a request to any replica in epoch `believed` (-1: any).
    pub fn check_replica(self, believed: LeaderEpoch) -> Result<bool, ErrorCode> {
        self.check_serving()?;
        check_epoch(believed, self.epoch())?;
        Ok(self.leads())
    }

    /// Whether requests are served that only the leader serves, at the epoch that the client
    /// believes in (-1: any).
    pub fn check_leader(self, believed: LeaderEpoch) -> Result<(), ErrorCode> {
        if self.check_replica(believed)? { Ok(()) } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    /// Whether records of `origin` are accepted. An append that `waits_for_all` in-sync replicas
    /// requires enough of them.
    pub fn check_append(self, origin: Origin, waits_for_all: bool) -> Result<(), ErrorCode> {
        self.check_serving()?;
        // Clients have to look for another leader as soon as there may be one.
        let is_isolated = origin == Origin::Client && self.is_isolated();
        if !self.leads() || is_isolated {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        if waits_for_all && self.is_under_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        Ok(())
    }
}

/// The status as it changes. Different threads may change different parts of it at the same time.
#[derive(Debug)]
pub(super) struct AtomicStatus(AtomicU64);

impl AtomicStatus {
    /// The status of an open partition before the first metadata.
    pub(super) fn unknown() -> Self {
        Self(AtomicU64::new(word_of(LeaderEpoch::NONE)))
    }

    /// The status at this moment.
    pub(super) fn load(&self) -> PartitionStatus {
        PartitionStatus(self.0.load(Ordering::SeqCst))
    }

    /// Closes the partition with `code`; false if it is closed already, which keeps the first code.
    pub(super) fn close(&self, code: ErrorCode) -> bool {
        let code = u64::from(code.code() as u16) << CODE_SHIFT;
        let close = |word: u64| (word & CODE == 0).then_some(word | code);
        self.0.fetch_update(Ordering::SeqCst, Ordering::SeqCst, close).is_ok()
    }

    /// Begins a leader epoch. A controller has just announced it, so the leader is not isolated.
    pub(super) fn begin_epoch(&self, epoch: LeaderEpoch, leads: bool) {
        let flags = if leads { LEADS } else { 0 };
        let begin = |word: u64| {
            Some((word & (CODE | IS_UNDER_MIN_ISR | IS_SUSPENDED)) | flags | word_of(epoch))
        };
        // Always succeeds: `begin` never gives `None`.
        let _ = self.0.fetch_update(Ordering::SeqCst, Ordering::SeqCst, begin);
    }

    /// Changes whether the leader is isolated; whether it was before.
    pub(super) fn set_isolated(&self, is_isolated: bool) -> bool {
        self.set(IS_ISOLATED, is_isolated).is_isolated()
    }

    pub(super) fn set_suspended(&self, is_suspended: bool) {
        self.set(IS_SUSPENDED, is_suspended);
    }

    /// Changes whether too few replicas are in sync. Called for each append to a replicated
    /// partition, so it writes only if there is a change. Calls must not overlap.
    pub(super) fn set_under_min_isr(&self, is_under_min_isr: bool) {
        if self.load().is_under_min_isr() != is_under_min_isr {
            self.set(IS_UNDER_MIN_ISR, is_under_min_isr);
        }
    }

    /// Sets or clears `flag`, and gives the status before.
    fn set(&self, flag: u64, is_set: bool) -> PartitionStatus {
        PartitionStatus(if is_set {
            self.0.fetch_or(flag, Ordering::SeqCst)
        } else {
            self.0.fetch_and(!flag, Ordering::SeqCst)
        })
    }
}

fn word_of(epoch: LeaderEpoch) -> u64 {
    u64::from(epoch.0 as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The epoch, and whether the broker leads, is isolated, and has too few replicas in sync.
    fn parts(status: &AtomicStatus) -> (i32, bool, bool, bool) {
        let now = status.load();
        (now.epoch().0, now.leads(), now.is_isolated(), now.is_under_min_isr())
    }

    #[test]
    fn a_new_epoch_ends_the_isolation_and_leaves_the_rest() {
        let status = AtomicStatus::unknown();
        assert_eq!(parts(&status), (-1, false, false, false));
        status.set_under_min_isr(true);
        status.begin_epoch(LeaderEpoch(i32::MAX), true);
        assert!(!status.set_isolated(true));
        assert!(status.set_isolated(true));
        assert_eq!(parts(&status), (i32::MAX, true, true, true));
        status.begin_epoch(LeaderEpoch(7), true);
        assert_eq!(parts(&status), (7, true, false, true));
        status.set_under_min_isr(false);
        status.begin_epoch(LeaderEpoch(8), false);
        assert_eq!(parts(&status), (8, false, false, false));
        assert_eq!(status.load().check_open(), Ok(()));
    }

    #[test]
    fn a_leader_that_may_be_replaced_takes_nothing_from_clients() {
        let status = AtomicStatus::unknown();
        let check = |origin, waits_for_all, expected| {
            assert_eq!(status.load().check_append(origin, waits_for_all), expected, "{origin:?}");
        };
        check(Origin::Internal, false, Err(ErrorCode::NotLeaderOrFollower));
        status.begin_epoch(LeaderEpoch(3), true);
        check(Origin::Client, true, Ok(()));
        status.set_isolated(true);
        check(Origin::Client, true, Err(ErrorCode::NotLeaderOrFollower));
        check(Origin::Internal, true, Ok(()));
        status.set_under_min_isr(true);
        check(Origin::Internal, true, Err(ErrorCode::NotEnoughReplicas));
        check(Origin::Internal, false, Ok(()));
    }

    #[test]
    fn a_closed_partition_keeps_its_first_code() {
        for code in [ErrorCode::UnknownServerError, ErrorCode::KafkaStorageError] {
            let status = AtomicStatus::unknown();
            status.begin_epoch(LeaderEpoch(3), true);
            assert!(status.close(code));
            assert!(!status.close(ErrorCode::NotLeaderOrFollower));
            status.begin_epoch(LeaderEpoch(4), true);
            assert_eq!(status.load().check_open(), Err(code));
            assert_eq!(parts(&status), (4, true, false, false));
        }
    }
}
