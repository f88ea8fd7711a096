//! Runs a state machine over its log: commands are decided, their records appended and replayed,
//! and their replies released.
//!
//! Owned by a shard of the broker, which calls it from one place at a time.
//! What else a shard needs stays with its owner: a lock, timers, and the wait for a commit.
//!
//! The calls come in this order: [`Runner::start`] once, then commands, timers and markers as they
//! come. After each call the owner takes the replies ([`Runner::take_replies`]) and sets its timer
//! by [`StateMachine::next_deadline`].
//!
//! **Invariant:** the state machine has replayed the records of all its decisions before it decides
//! again. If an append fails, the call returns the error, no reply is sent, and the owner stops the
//! runner ([`Runner::stop`]) and loads the shard again.

use std::collections::BTreeMap;

use super::append::{ShardLog, append};
use super::{PendingReply, ReplyTo, StateMachine, Step, Wait};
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

    /// The offset after the last record. All decisions are final once it is committed.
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

    /// Decides a command of the owner itself, and discards the reply.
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

    /// The process was paused, so it has missed heartbeats.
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

    /// Stops the shard, and returns an error reply for each waiting caller.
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
        for PendingReply { to, reply, wait } in answers {
            let committed = match wait {
                Wait::No => None,
                Wait::Records => records_end,
                Wait::Through(last) => Some(last.plus(1)),
            };
            // No caller waits for the reply to a command of the owner itself.
            if let Some(caller) = self.waiting.remove(&to) {
                self.replies.push((caller, DecidedReply { reply, committed }));
            }
        }
        Ok(events)
    }
}
