//! What a runner does to a log in memory, and when. It runs the replica of broker 1.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;

use super::*;
use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, Offset};
use crate::record::{Batch, BatchBuilder, Compression, NewRecord, TimestampType};
use crate::time::MonotonicMs;

const NOW: MonotonicMs = MonotonicMs(0);

/// The epochs of its records, which begin at 0.
#[derive(Default)]
struct MemoryLog {
    epochs: RefCell<Vec<LeaderEpoch>>,
    synced: Cell<i64>,
    /// The offsets from which records were kept before a truncation.
    kept: RefCell<Vec<i64>>,
}

impl ReplicaLog for MemoryLog {
    fn log_start_offset(&self) -> Offset {
        Offset::ZERO
    }

    fn log_end_offset(&self) -> Offset {
        Offset(self.epochs.borrow().len() as i64)
    }

    fn synced_offset(&self) -> Offset {
        Offset(self.synced.get())
    }

    fn last_stable_offset(&self) -> Offset {
        self.log_end_offset()
    }

    fn note_high_watermark(&self, _high_watermark: Offset) {}

    fn latest_epoch(&self) -> LeaderEpoch {
        self.epochs.borrow().last().copied().unwrap_or(LeaderEpoch::NONE)
    }

    fn epoch_of(&self, offset: Offset) -> LeaderEpoch {
        self.epochs.borrow().get(offset.0 as usize).copied().unwrap_or(LeaderEpoch::NONE)
    }

    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        let epochs = self.epochs.borrow();
        let end = epochs.partition_point(|other| *other <= epoch);
        (end.checked_sub(1).map_or(epoch, |last| epochs[last]), Offset(end as i64))
    }
}

impl FollowerLog for MemoryLog {
    type Error = Infallible;

    fn append(&self, batches: &[Batch]) -> Result<(), Infallible> {
        for header in batches.iter().map(|batch| &batch.header) {
            let new = vec![header.leader_epoch; header.record_count as usize];
            self.epochs.borrow_mut().extend(new);
        }
        Ok(())
    }

    fn keep_from(&self, from: Offset) -> Result<(), Infallible> {
        assert!(from < self.log_end_offset(), "records are kept before they are truncated");
        self.kept.borrow_mut().push(from.0);
        Ok(())
    }

    fn truncate(&self, to: Offset) -> Result<(), Infallible> {
        self.epochs.borrow_mut().truncate(to.0 as usize);
        Ok(())
    }

    fn start_over(&self, _at: Offset) -> Result<(), Infallible> {
        self.truncate(Offset::ZERO)
    }

    fn adopt_producers(&self, _snapshot: &[u8]) -> Result<(), Infallible> {
        Ok(())
    }

    fn raise_start(&self, _to: Offset) -> Result<(), Infallible> {
        Ok(())
    }
}

struct Case {
    runner: PartitionRunner,
    log: MemoryLog,
    /// The epochs that the log has entered, each with the one that requests saw then.
    entered: RefCell<Vec<(i32, i32)>>,
    unclean_epoch: Cell<Option<LeaderEpoch>>,
    out_of_sync: Cell<Option<i32>>,
}

/// Only what is synced counts.
struct Owner<'a>(&'a Case);

impl PartitionOwner for Owner<'_> {
    type Log = MemoryLog;

    fn log(&self) -> &MemoryLog {
        &self.0.log
    }

    fn counts_unsynced(&self) -> bool {
        false
    }

    fn rules(&self) -> LeaderRules {
        LeaderRules { min_insync_replicas: 1, lag_max: Duration::from_secs(30) }
    }

    fn enter_epoch(&mut self, epoch: LeaderEpoch) {
        let seen = self.0.runner.status().epoch();
        self.0.entered.borrow_mut().push((epoch.0, seen.0));
    }

    fn epoch_has_begun(&mut self) {}

    fn in_sync_changed(&mut self, _before: usize, _now: usize) {}

    fn unparked(&mut self) {}

    fn wants_time(&mut self) {}

    fn committed(&mut self, committed: &Committed) {
        assert_eq!(self.0.runner.high_watermark(), committed.up_to);
    }

    fn appended(&mut self, _batches: &[Batch]) {}

    fn cuts(&mut self, to: Offset) {
        assert!(to < self.0.log.log_end_offset(), "it is told before");
    }

    fn isr_change(&mut self, _change: IsrChange) {}
}

impl Case {
    fn new() -> Self {
        let log = MemoryLog::default();
        let runner = PartitionRunner::new(NodeId(1), &log, Offset::ZERO);
        Self {
            runner,
            log,
            entered: RefCell::default(),
            unclean_epoch: Cell::default(),
            out_of_sync: Cell::default(),
        }
    }

    /// Begins a new epoch in which all `replicas` but `out_of_sync` are in sync.
    fn begin(&self, epoch: i32, leader: i32, replicas: &[i32]) {
        let replica = |id: &i32| Replica {
            id: NodeId(*id),
            in_isr: self.out_of_sync.get() != Some(*id),
            broker_epoch: BrokerEpoch(0),
            may_join: true,
            is_slow: false,
        };
        let members = Members {
            epoch: PartitionEpoch(epoch),
            replicas: replicas.iter().map(replica).collect(),
            copies: replicas.len(),
            others_are_eligible: false,
        };
        let (leader, epoch) = (Some(NodeId(leader)), LeaderEpoch(epoch));
        let told = LeaderAndIsr { leader, epoch, unclean_epoch: self.unclean_epoch.get(), members };
        self.runner.set_leadership(&mut Owner(self), &told, NOW);
    }

    /// Writes and syncs records, without notifying the runner.
    fn write(&self, epoch: i32, count: usize) {
        self.log.epochs.borrow_mut().extend(vec![LeaderEpoch(epoch); count]);
        self.log.synced.set(self.log.log_end_offset().0);
    }

    fn raise(&self) -> i64 {
        self.runner.raise_high_watermark(&mut Owner(self));
        self.runner.high_watermark().0
    }

    /// Broker 2 fetches, and this one was found to lead in `epoch`.
    fn fetched(&self, epoch: i32, offset: i64) -> Result<i64, ErrorCode> {
        let fetch = FollowerFetch {
            replica: NodeId(2),
            broker_epoch: BrokerEpoch(0),
            offset: Offset(offset),
            log_start: Offset::ZERO,
            is_streamed: false,
        };
        self.runner.fetched(&mut Owner(self), NOW, LeaderEpoch(epoch), fetch)?;
        Ok(self.runner.high_watermark().0)
    }

    fn follow(
        &self,
        asked: &Following,
        answer: &LeaderResponse,
        records: Bytes,
    ) -> Option<FollowerAction> {
        let done = self.runner.follow(&mut Owner(self), &self.log, asked, answer, records);
        done.expect("the records are in order")
    }
}

fn answer(diverging: Option<(LeaderEpoch, Offset)>, high_watermark: i64) -> LeaderResponse {
    let high_watermark = Offset(high_watermark);
    LeaderResponse { error: ErrorCode::None, diverging, high_watermark, log_start: Offset::ZERO }
}

#[test]
fn a_single_replica_commits_alone_until_followers_are_added() {
    let case = Case::new();
    case.write(0, 2);
    assert_eq!(case.raise(), 0, "nobody has told who leads");
    case.begin(0, 1, &[1]);
    assert_eq!(case.runner.high_watermark(), Offset(2));
    case.write(0, 1);
    case.begin(1, 1, &[1, 2]);
    assert_eq!(case.runner.high_watermark(), Offset(3), "it was safe before there were others");
    case.write(1, 1);
    assert_eq!(case.raise(), 3);
    assert_eq!(case.fetched(0, 4), Err(ErrorCode::UnknownLeaderEpoch));
    assert_eq!(case.fetched(1, 4), Ok(4));
}

#[test]
fn the_log_enters_an_epoch_before_requests_see_it() {
    let case = Case::new();
    case.begin(3, 1, &[1, 2]);
    case.begin(5, 2, &[1, 2]);
    case.begin(4, 1, &[1, 2]);
    assert_eq!(*case.entered.borrow(), [(3, -1), (5, 3)]);
    assert_eq!(
        case.runner.status().check_leader(LeaderEpoch(5)),
        Err(ErrorCode::NotLeaderOrFollower)
    );
}

#[test]
fn a_follower_cuts_its_log_once_for_an_answer() {
    let case = Case::new();
    case.write(1, 3);
    case.begin(2, 2, &[1, 2]);
    let asked = case.runner.following(&case.log).expect("another broker leads");
    assert_eq!(asked.position, Position { offset: Offset(3), last_epoch: LeaderEpoch(1) });
    let parted = answer(Some((LeaderEpoch(1), Offset(2))), 0);
    let cut = FollowerAction::Truncate { to: Offset(2), loses_committed: false };
    assert_eq!(case.follow(&asked, &parted, Bytes::new()), Some(cut));
    assert_eq!(case.follow(&asked, &parted, Bytes::new()), None, "that comes too late");
    assert_eq!(case.log.log_end_offset(), Offset(2));
}

#[test]
fn a_follower_commits_what_it_has_of_what_its_leader_has_committed() {
    let case = Case::new();
    case.begin(2, 2, &[1, 2]);
    let mut builder = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
    builder.push(&NewRecord::default());
    builder.push(&NewRecord::default());
    let asked = case.runner.following(&case.log).expect("another broker leads");
    assert_eq!(case.runner.lacks(&case.log), None);
    assert_eq!(
        case.follow(&asked, &answer(None, 5), builder.build()),
        Some(FollowerAction::Append)
    );
    assert_eq!(case.runner.high_watermark(), Offset(2));
    assert_eq!(case.runner.lacks(&case.log), Some(3));
}

#[test]
fn truncated_records_are_kept_if_they_may_have_been_acknowledged() {
    let kept = |committed: i64, unclean_epoch: Option<i32>| {
        let mut case = Case::new();
        case.write(3, 10);
        case.runner = PartitionRunner::new(NodeId(1), &case.log, Offset(committed));
        case.unclean_epoch.set(unclean_epoch.map(LeaderEpoch));
        case.out_of_sync.set(Some(1));
        case.begin(5, 2, &[1, 2]);
        let asked = case.runner.following(&case.log).unwrap();
        let answer = LeaderResponse {
            error: ErrorCode::None,
            diverging: Some((LeaderEpoch(3), Offset(6))),
            high_watermark: Offset(6),
            log_start: Offset::ZERO,
        };
        case.runner.follow(&mut Owner(&case), &case.log, &asked, &answer, Bytes::new()).unwrap();
        assert_eq!(case.log.log_end_offset(), Offset(6));
        case.log.kept.take()
    };
    assert_eq!(kept(6, None), [0_i64; 0], "an ordinary failover");
    assert_eq!(kept(6, Some(3)), [0_i64; 0], "the records were written after the unclean election");
    assert_eq!(kept(7, None), [6], "a record below the high watermark");
    assert_eq!(kept(0, Some(4)), [6], "a stale high watermark after an unclean election");
}

#[test]
fn an_in_sync_follower_drops_committed_records_only_after_an_unclean_election() {
    let truncate = answer(Some((LeaderEpoch(3), Offset(6))), 6);
    let start_over = LeaderResponse { error: ErrorCode::OffsetOutOfRange, ..answer(None, 6) };

    for (order, to) in [(truncate, Offset(6)), (start_over, Offset::ZERO)] {
        let mut case = Case::new();
        case.write(3, 10);
        case.runner = PartitionRunner::new(NodeId(1), &case.log, Offset(10));
        let follow_in = |epoch| {
            case.begin(epoch, 2, &[1, 2]);
            case.follow(&case.runner.following(&case.log).unwrap(), &order, Bytes::new());
            (case.log.log_end_offset(), case.runner.refused_truncation())
        };
        assert_eq!(follow_in(4), (Offset(10), Some(to)));

        // The damaged leader removes the follower from the ISR, and restarts.
        case.out_of_sync.set(Some(1));
        assert_eq!(follow_in(4), (Offset(10), Some(to)));
        assert_eq!(follow_in(5), (Offset(10), Some(to)));
        assert!(case.log.kept.borrow().is_empty());

        case.unclean_epoch.set(Some(LeaderEpoch(6)));
        assert_eq!(follow_in(6), (to, None));
        assert_eq!(case.log.kept.take(), [to.0]);
    }
}
