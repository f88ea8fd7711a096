//! The coordinator's runner, with groups as its state machine: replies wait for their records.

use std::sync::Arc;

use gofka_core::coordinator::{Runner, ShardLog, StateMachine, replay_batch};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{
    LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TopicId,
    TopicName,
};
use gofka_core::record::{Batch, Compression, EndTransactionMarker};
use gofka_core::time::{Now, TimestampMs};

use crate::group::command::{Commit, Fetch, MemberOf, OffsetToCommit};
use crate::group::{Command, Generation, GroupId, MemberId, Reply, Shard};

const GROUP: &str = "g";
const PRODUCER: ProducerIdAndEpoch =
    ProducerIdAndEpoch { id: ProducerId(9), epoch: ProducerEpoch(0) };

/// An in-memory log whose batches fit only a few records.
#[derive(Default)]
struct MemoryLog {
    batches: Vec<Batch>,
    is_broken: bool,
}

impl ShardLog for MemoryLog {
    fn compression(&self) -> Compression {
        Compression::None
    }

    fn batch_bytes_max(&self) -> usize {
        500
    }

    fn append(&mut self, mut batch: Batch) -> Result<Offset, ErrorCode> {
        if self.is_broken {
            return Err(ErrorCode::KafkaStorageError);
        }
        let end = self.batches.last().map(|last| last.header.next_offset());
        let at = end.unwrap_or(Offset::ZERO);
        batch.header.base_offset = at;
        self.batches.push(batch);
        Ok(at)
    }
}

/// A shard in service, and its log.
struct World {
    runner: Runner<Shard, &'static str>,
    log: MemoryLog,
}

impl World {
    fn new() -> Self {
        let mut log = MemoryLog::default();
        let mut runner = Runner::new(Shard::new(Arc::default()), Offset::ZERO);
        let events = runner.start(&mut log, Now::default()).expect("nothing is appended");
        assert_eq!(events, []);
        Self { runner, log }
    }

    /// The callers who get a reply now, and what has to be committed before.
    fn ask(
        &mut self,
        caller: &'static str,
        command: Command,
    ) -> Vec<(&'static str, Option<Offset>)> {
        let decided = self.runner.submit(&mut self.log, Now::default(), caller, command);
        decided.expect("the log takes all");
        self.runner.take_replies().map(|(caller, decided)| (caller, decided.committed)).collect()
    }

    fn has_pending_offsets(&self) -> bool {
        self.runner.machine().durable().has_any_pending(&GroupId::new(GROUP))
    }

    /// The log gives the same state again.
    fn check_log(&self) {
        let mut loaded = Shard::new(Arc::default());
        for batch in &self.log.batches {
            let replayed = replay_batch(&mut loaded, batch, |at, why| panic!("{why:?} at {at}"));
            replayed.expect("the batch can be read");
        }
        assert_eq!(loaded.durable(), self.runner.machine().durable());
    }
}

fn commit(partitions: i32, transaction: Option<ProducerIdAndEpoch>) -> Command {
    let offset = OffsetToCommit {
        offset: Offset(5),
        leader_epoch: LeaderEpoch::NONE,
        metadata: None,
        committed_at: None,
        topic_id: TopicId::NONE,
    };
    let partitions = (0..partitions).map(|index| (PartitionIndex(index), offset.clone()));
    Command::Commit(Commit {
        member: MemberOf {
            group: GroupId::new(GROUP),
            member: MemberId::new(""),
            instance: None,
            generation: Generation::NONE,
        },
        transaction,
        knows_member_epochs: true,
        retention_ms: None,
        topics: vec![(TopicName::new("t"), partitions.collect())],
    })
}

fn fetch() -> Command {
    let group = GroupId::new(GROUP);
    Command::Fetch(Fetch { group, member: None, topics: None, require_stable: true })
}

#[test]
fn a_reply_waits_until_what_it_shows_is_committed() {
    let mut world = World::new();
    assert_eq!(world.ask("early", fetch()), [("early", None)]);
    assert_eq!(world.ask("writer", commit(2, None)), [("writer", Some(Offset(2)))]);
    assert_eq!(world.ask("reader", fetch()), [("reader", Some(Offset(2)))]);
}

#[test]
fn records_that_do_not_fit_into_one_batch_have_consecutive_offsets() {
    let mut world = World::new();
    assert_eq!(world.ask("writer", commit(100, None)), [("writer", Some(Offset(100)))]);
    assert!(world.log.batches.len() > 1);
    assert_eq!(world.runner.end(), Offset(100));
    world.check_log();
}

#[test]
fn the_marker_of_a_transaction_is_applied_once() {
    let mut world = World::new();
    world.ask("writer", commit(1, Some(PRODUCER)));
    assert!(world.has_pending_offsets());
    let marker = EndTransactionMarker { commits: true, coordinator_epoch: 0 };
    let at = world.log.append(marker.batch(PRODUCER, TimestampMs(0))).expect("it is appended");
    world.runner.marker_appended(at, PRODUCER.id, marker.commits);
    assert!(!world.has_pending_offsets());
    world.ask("writer", commit(1, Some(PRODUCER)));
    world.runner.marker_appended(at, PRODUCER.id, marker.commits);
    assert!(world.has_pending_offsets(), "the next transaction has not ended");
    world.check_log();
}

#[test]
fn a_decision_whose_append_fails_is_never_replied() {
    let mut world = World::new();
    world.log.is_broken = true;
    let now = Now::default();
    let failed = world.runner.submit(&mut world.log, now, "writer", commit(1, None));
    assert_eq!(failed, Err(ErrorCode::KafkaStorageError));
    assert_eq!(world.runner.take_replies().count(), 0);
    let refused: Vec<_> = world.runner.stop(ErrorCode::NotCoordinator).collect();
    assert_eq!(refused, [("writer", Reply::Unavailable(ErrorCode::NotCoordinator))]);
}
