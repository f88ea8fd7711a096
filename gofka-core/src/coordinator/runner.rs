//! Runs a state machine over its log: commands are decided, their records appended and replayed,
//! and their replies released.
//!
//! Owned by a shard of the broker, or of the simulator, which calls it from one place at a time.
//! What else a shard needs stays with its owner: a lock, timers, and the wait for a commit.
//!
//! The calls come in this order: [`Runner::start`] once, then commands, timers and markers as they
//! come. After each call the owner takes the replies ([`Runner::take_replies`]) and sets its timer
//! by [`StateMachine::next_deadline`].
//!
//! **Invariant:** the state machine has replayed all that its decisions led to before it decides
//! again. Where an append fails, that cannot be: the call returns the error, nobody hears what was
//! decided, and the owner ends the runner ([`Runner::stop`]) and loads the shard again.

use std::collections::BTreeMap;

use super::append::{ShardLog, append};
use super::{Answer, ReplyTo, StateMachine, Step, Wait};
use crate::error::ErrorCode;
use crate::ids::{Offset, ProducerId};
use crate::time::Now;

/// A state machine with the callers who wait for its replies.
#[derive(Debug)]
pub struct Runner<M: StateMachine, Caller> {
    machine: M,
    /// The callers without a reply, in the order of their commands.
    waiting: BTreeMap<ReplyTo, Caller>,
    last_command: u64,
    /// The offset after the last record that was replayed.
    end: Offset,
    /// Replies until the owner takes them. The memory is used again, so that a command allocates
    /// none for its reply.
    replies: Vec<(Caller, DecidedReply<M::Reply>)>,
}

/// A reply that is decided, and what it waits for.
#[derive(Debug, PartialEq, Eq)]
pub struct DecidedReply<Reply> {
    /// The reply.
    pub reply: Reply,
    /// The log has to be committed up to this offset before the reply leaves.
    pub committed: Option<Offset>,
}

impl<M: StateMachine, Caller> Runner<M, Caller> {
    /// Takes over a state machine that has replayed its log up to `end`.
    pub fn new(machine: M, end: Offset) -> Self {
        Self { machine, waiting: BTreeMap::new(), last_command: 0, end, replies: Vec::new() }
    }

    /// The state machine.
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// The offset after the last record. Once the log is committed up to here, all that was decided
    /// holds for good.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Takes the replies that were decided since the last call, in the order of the decisions.
    pub fn take_replies(&mut self) -> impl Iterator<Item = (Caller, DecidedReply<M::Reply>)> {
        self.replies.drain(..)
    }

    /// Goes into service. As every call that decides, it returns what has happened.
    pub fn start(&mut self, log: &mut impl ShardLog, now: Now) -> Result<Vec<M::Event>, ErrorCode> {
        let step = self.machine.loaded(now);
        self.settle(log, now, step)
    }

    /// Decides a command, whose reply `caller` gets now or later.
    pub fn submit(
        &mut self,
        log: &mut impl ShardLog,
        now: Now,
        caller: Caller,
        command: M::Command,
    ) -> Result<Vec<M::Event>, ErrorCode> {
        let to = self.next_reply();
        self.waiting.insert(to, caller);
        let step = self.machine.handle(now, to, command);
        self.settle(log, now, step)
    }

    /// Decides a command of the owner's own, whose reply nobody gets.
    pub fn command(
        &mut self,
        log: &mut impl ShardLog,
        now: Now,
        command: M::Command,
    ) -> Result<Vec<M::Event>, ErrorCode> {
        let to = self.next_reply();
        let step = self.machine.handle(now, to, command);
        self.settle(log, now, step)
    }

    /// Runs the timers that are due.
    pub fn on_timer(
        &mut self,
        log: &mut impl ShardLog,
        now: Now,
    ) -> Result<Vec<M::Event>, ErrorCode> {
        let step = self.machine.on_timer(now);
        self.settle(log, now, step)
    }

    /// The process stood still, and heard nobody meanwhile.
    pub fn stood_still(
        &mut self,
        log: &mut impl ShardLog,
        now: Now,
    ) -> Result<Vec<M::Event>, ErrorCode> {
        let step = self.machine.stood_still(now);
        self.settle(log, now, step)
    }

    /// Applies the end of a transaction, whose marker the log has at `at`. A marker that was asked
    /// for twice is in the log once, and is applied once.
    pub fn marker_appended(&mut self, at: Offset, producer: ProducerId, commits: bool) {
        if at >= self.end {
            self.machine.replay_marker(at, producer, commits);
            self.end = at.plus(1);
        }
    }

    /// Ends the shard: a refusal for each caller who still waits.
    pub fn stop(self, error: ErrorCode) -> impl Iterator<Item = (Caller, M::Reply)> {
        let decided = self.replies.into_iter().map(|(caller, _)| caller);
        decided.chain(self.waiting.into_values()).map(move |caller| (caller, M::unavailable(error)))
    }

    fn next_reply(&mut self) -> ReplyTo {
        self.last_command += 1;
        ReplyTo(self.last_command)
    }

    /// Carries out a step, and those that follow from it.
    fn settle(
        &mut self,
        log: &mut impl ShardLog,
        now: Now,
        step: Step<M>,
    ) -> Result<Vec<M::Event>, ErrorCode> {
        let mut events = self.carry_out(log, now, step)?;
        while let Some(step) = self.machine.proceed(now) {
            events.extend(self.carry_out(log, now, step)?);
        }
        Ok(events)
    }

    /// Appends the step's records, replays them, and releases its replies.
    fn carry_out(
        &mut self,
        log: &mut impl ShardLog,
        now: Now,
        step: Step<M>,
    ) -> Result<Vec<M::Event>, ErrorCode> {
        let Step { records, transaction, answers, events } = step;
        let mut records_end = None;
        if !records.is_empty() {
            let mut at = append(log, &records, transaction, now.wall)?;
            for record in records {
                self.machine.replay(at, transaction.map(|producer| producer.id), record);
                at = at.plus(1);
            }
            self.end = at;
            records_end = Some(at);
        }
        for Answer { to, reply, wait } in answers {
            let committed = match wait {
                Wait::No => None,
                Wait::Records => records_end,
                Wait::Through(last) => Some(last.plus(1)),
            };
            // Nobody waits for the reply to a command of the owner's own.
            if let Some(caller) = self.waiting.remove(&to) {
                self.replies.push((caller, DecidedReply { reply, committed }));
            }
        }
        Ok(events)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::coordinator::replay_batch;
    use crate::group::command::{Commit, Fetch, MemberOf, OffsetToCommit};
    use crate::group::{Command, Generation, GroupId, MemberId, Reply, Shard};
    use crate::ids::{
        LeaderEpoch, PartitionIndex, ProducerEpoch, ProducerIdAndEpoch, TopicId, TopicName,
    };
    use crate::record::{Batch, Compression, EndTransactionMarker};
    use crate::time::TimestampMs;

    const GROUP: &str = "g";
    const PRODUCER: ProducerIdAndEpoch =
        ProducerIdAndEpoch { id: ProducerId(9), epoch: ProducerEpoch(0) };

    /// A log in memory, with room for a few records in each batch.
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
            self.runner
                .take_replies()
                .map(|(caller, decided)| (caller, decided.committed))
                .collect()
        }

        fn has_pending_offsets(&self) -> bool {
            self.runner.machine().durable().has_any_pending(&GroupId::new(GROUP))
        }

        /// The log gives the same state again.
        fn check_log(&self) {
            let mut loaded = Shard::new(Arc::default());
            for batch in &self.log.batches {
                let replayed =
                    replay_batch(&mut loaded, batch, |at, why| panic!("{why:?} at {at}"));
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
    fn nobody_hears_what_could_not_be_appended() {
        let mut world = World::new();
        world.log.is_broken = true;
        let now = Now::default();
        let failed = world.runner.submit(&mut world.log, now, "writer", commit(1, None));
        assert_eq!(failed, Err(ErrorCode::KafkaStorageError));
        assert_eq!(world.runner.take_replies().count(), 0);
        let refused: Vec<_> = world.runner.stop(ErrorCode::NotCoordinator).collect();
        assert_eq!(refused, [("writer", Reply::Unavailable(ErrorCode::NotCoordinator))]);
    }
}
