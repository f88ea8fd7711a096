//! A share partition at its leader: which records are locked by whom, given back, or done with.
//!
//! Its owner reads the log from [`SharePartition::next_offset`], has a member
//! [`acquire`](SharePartition::acquire) of what it has found, and sends the coordinator what
//! [`take_write`](SharePartition::take_write) gives, one write at a time; what happens meanwhile
//! goes into the next one.
//!
//! **Invariants:** a record has one lock at most. The start passes no record that is not accepted,
//! rejected, delivered as often as it may be, or missing from the log. An acknowledgement holds
//! once its write has succeeded; where that fails, the member has its lock again. A record that is
//! given back does not wait for the write: it is delivered again at once.

use std::mem;
use std::ops::Range;

use super::runs::{Lock, Run, Runs, Stage};
use super::state::combine;
use super::{
    Acknowledgement, DeliveryState, ShareSettings, ShareState, StateBatch, StateEpoch, Verdict,
};
use crate::error::{ApiError, ErrorCode};
use crate::group::MemberId;
use crate::ids::{LeaderEpoch, Offset};
use crate::time::MonotonicMs;

/// How far the rest of a batch may reach beyond the window. With the largest window, the state
/// still fits into one record of the coordinator if each offset fares otherwise.
const OVERSHOOT_MAX: i64 = 20_000;

/// Counts the writes of a share partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteNumber(pub u64);

/// A batch of the log that can be put into the answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogBatch {
    /// Its offsets.
    pub offsets: Range<Offset>,
    /// It is for no consumer: a marker, or aborted, or empty.
    pub is_hidden: bool,
}

/// What a member asks for.
#[derive(Clone, Copy, Debug)]
pub struct Wanted<'a> {
    /// Who.
    pub member: &'a MemberId,
    /// How many records. The last batch is given to its end, unless `is_strict`.
    pub records: i64,
    /// Not one more (KIP-1206).
    pub is_strict: bool,
    /// After so many records, the next batch begins another range.
    pub range_size: i64,
}

/// Consecutive offsets that a member has got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acquired {
    /// Which.
    pub offsets: Range<Offset>,
    /// For which time, counted from 1.
    pub count: i16,
}

/// One group's reading of one partition, in one term of its leader.
#[derive(Debug)]
pub struct SharePartition {
    /// They may be changed at any time.
    pub settings: ShareSettings,
    state_epoch: StateEpoch,
    leader_epoch: LeaderEpoch,
    runs: Runs,
    /// What the next write tells.
    unwritten: Vec<StateBatch>,
    next_write: WriteNumber,
}

/// One call of `acquire` on its way through the batches.
struct Taking {
    lock: Lock,
    ranges: Vec<Acquired>,
    /// Records that are still wanted.
    left: i64,
}

impl SharePartition {
    /// Goes on from what the coordinator has kept, as the leader of `state.leader_epoch`.
    #[must_use]
    pub fn new(state: &ShareState, settings: ShareSettings) -> Self {
        let mut runs = Runs::new(state.start);
        for batch in combine(&[], &state.batches, state.start) {
            runs.extend_to(batch.last.plus(1));
            for run in runs.cut(batch.first..batch.last.plus(1)) {
                run.count = batch.count.clamp(0, i16::MAX - 1);
                run.stage = match batch.state {
                    DeliveryState::Available | DeliveryState::Acquired => Stage::Available,
                    DeliveryState::Acknowledged => Stage::Acknowledged,
                    DeliveryState::Archiving | DeliveryState::Archived => Stage::Archived,
                };
            }
        }
        runs.tidy();
        Self {
            settings,
            state_epoch: state.state_epoch,
            leader_epoch: state.leader_epoch,
            runs,
            unwritten: Vec::new(),
            next_write: WriteNumber(1),
        }
    }

    /// All before is done with.
    #[must_use]
    pub fn start(&self) -> Offset {
        self.runs.start()
    }

    /// Where the next record is looked for; `None` while the window is full.
    #[must_use]
    pub fn next_offset(&self) -> Option<Offset> {
        let again = self.runs.all().iter().find(|run| run.stage == Stage::Available);
        let end = self.runs.end();
        again.map(|run| run.offsets.start).or((end < self.window_end()).then_some(end))
    }

    fn window_end(&self) -> Offset {
        self.runs.start().plus(self.settings.window)
    }

    /// Locks records of `batches`, which a read from `from` on has found. Offsets that lie between
    /// them are not in the log, and are done with; no range that is given has any of those.
    pub fn acquire(
        &mut self,
        now: MonotonicMs,
        wanted: &Wanted<'_>,
        mut from: Offset,
        batches: &[LogBatch],
    ) -> Vec<Acquired> {
        let until = now.after(self.settings.lock_duration);
        let lock = Lock { member: wanted.member.clone(), until };
        let mut taking = Taking { lock, ranges: Vec::new(), left: wanted.records };
        for LogBatch { offsets, is_hidden } in batches {
            let is_beyond = from >= self.runs.end().max(self.window_end());
            if is_beyond || from > self.runs.end() || (taking.left <= 0 && !is_hidden) {
                break;
            }
            self.archive(from..if *is_hidden { offsets.end } else { offsets.start });
            if !is_hidden {
                self.take(offsets, wanted, &mut taking);
            }
            from = from.max(offsets.end);
        }
        self.runs.tidy();
        taking.ranges
    }

    /// Locks what is available of one batch.
    fn take(&mut self, batch: &Range<Offset>, wanted: &Wanted<'_>, taking: &mut Taking) {
        let limit = self.window_end();
        if self.runs.end() < limit {
            let overshoot = if wanted.is_strict { 0 } else { OVERSHOOT_MAX };
            self.runs.extend_to(batch.end.min(limit.plus(overshoot)));
        }
        let mut from = batch.start;
        loop {
            let is_available = |run: &&Run| run.stage == Stage::Available;
            let Some(run) = self.runs.touching(from..batch.end).find(is_available) else { return };
            let (first, count) = (run.offsets.start.max(from), run.count + 1);
            let mut end = run.offsets.end.min(batch.end);
            if wanted.is_strict {
                end = end.min(first.plus(taking.left));
            }
            let few = self.few(run.count, batch.end.0 - batch.start.0);
            if end == first || (few.is_some() && !taking.ranges.is_empty()) {
                taking.left = 0;
                return;
            }
            end = few.map_or(end, |few| end.min(first.plus(few)));
            for run in self.runs.cut(first..end) {
                (run.stage, run.count) = (Stage::Acquired(taking.lock.clone()), count);
                run.undo = None;
            }
            taking.add(Acquired { offsets: first..end, count }, wanted);
            if few.is_some() {
                taking.left = 0;
                return;
            }
            from = end;
        }
    }

    /// How many records of a batch of `size` go out together, and without others, after `count`
    /// deliveries. One of them may be what makes members fail: fewer and fewer share its fate, and
    /// each has its last delivery alone. `None` where there is no such suspicion yet.
    fn few(&self, count: i16, size: i64) -> Option<i64> {
        let limit = self.settings.delivery_limit;
        let halvings = u32::try_from(count - (limit - limit / 2).max(2)).ok()? + 1;
        let is_last = count + 1 >= limit;
        Some(if is_last { 1 } else { size.checked_shr(halvings).unwrap_or(0).max(1) })
    }

    /// There is nothing to deliver at `offsets`.
    fn archive(&mut self, offsets: Range<Offset>) {
        if offsets.is_empty() {
            return;
        }
        self.runs.extend_to(offsets.end);
        for run in self.runs.cut(offsets).iter_mut().filter(|run| run.stage == Stage::Available) {
            (run.stage, run.undo) = (Stage::Archived, None);
            self.unwritten.push(run.batch());
        }
        self.runs.advance();
    }

    /// The log begins at `log_start`. Members may still acknowledge what they have of the records
    /// before it.
    pub fn log_starts_at(&mut self, log_start: Offset) {
        if log_start > self.runs.start() {
            self.archive(self.runs.start()..log_start);
            self.runs.tidy();
        }
    }

    /// Applies all of a member's verdicts, or none. They hold once the write has succeeded whose
    /// number is returned; `None` where there is nothing to write.
    pub fn acknowledge(
        &mut self,
        now: MonotonicMs,
        member: &MemberId,
        all: &[Acknowledgement],
    ) -> Result<Option<WriteNumber>, ApiError> {
        all.iter().try_for_each(|one| self.check(member, one))?;
        let (settings, mut write) = (self.settings, None);
        for one in all {
            for run in self.runs.cut(one.first..one.last.plus(1)) {
                let Stage::Acquired(lock) = &mut run.stage else { continue };
                let stage = match one.verdict {
                    Verdict::Renew => {
                        lock.until = now.after(settings.lock_duration);
                        continue;
                    }
                    Verdict::Accept => Stage::Acknowledged,
                    Verdict::Release => given_back(run.count, &settings),
                    Verdict::Gap | Verdict::Reject => Stage::Archived,
                };
                run.undo = Some((self.next_write, lock.clone()));
                run.stage = stage;
                self.unwritten.push(run.batch());
                write = Some(self.next_write);
            }
        }
        self.runs.tidy();
        Ok(write)
    }

    /// As in Kafka, what lies before the start may be acknowledged by anybody, to no effect.
    fn check(&self, member: &MemberId, one: &Acknowledgement) -> Result<(), ApiError> {
        let refuse = |why| Err(ApiError::new(ErrorCode::InvalidRecordState, why));
        if one.last < self.runs.start() {
            return Ok(());
        }
        if self.runs.all().is_empty() {
            return refuse("No record of the partition is under way.");
        }
        if one.last >= self.runs.end() {
            let why = "The acknowledgement reaches beyond the records that were delivered.";
            return Err(ApiError::new(ErrorCode::InvalidRequest, why));
        }
        if one.verdict == Verdict::Renew && !self.settings.may_renew {
            return refuse("The group may not renew locks: see share.renew.acknowledge.enable.");
        }
        let is_held = |run: &Run| run.lock().is_some_and(|lock| lock.member == *member);
        if !self.runs.touching(one.first..one.last.plus(1)).all(is_held) {
            return refuse("The member does not hold the record, or its lock has run out.");
        }
        Ok(())
    }

    /// Takes back all that a member has, whose session has ended.
    pub fn release_all(&mut self, member: &MemberId) {
        for run in self.runs.all_mut() {
            // Where its last acknowledgement fails, nobody is left to repeat it.
            if let Some((_, lock)) = run.undo.as_mut().filter(|(_, lock)| lock.member == *member) {
                lock.until = MonotonicMs(0);
            }
        }
        self.unlock(&|lock| lock.member == *member);
    }

    /// When the next lock runs out.
    #[must_use]
    pub fn next_deadline(&self) -> Option<MonotonicMs> {
        self.runs.all().iter().filter_map(|run| Some(run.lock()?.until)).min()
    }

    /// Takes back the records whose locks have run out.
    pub fn on_timer(&mut self, now: MonotonicMs) {
        self.unlock(&|lock| lock.until <= now);
    }

    fn unlock(&mut self, is_over: &dyn Fn(&Lock) -> bool) {
        for run in self.runs.all_mut().iter_mut().filter(|run| run.lock().is_some_and(is_over)) {
            run.stage = given_back(run.count, &self.settings);
            self.unwritten.push(run.batch());
        }
        self.runs.tidy();
    }

    /// Whether [`Self::take_write`] has anything.
    #[must_use]
    pub fn has_unwritten(&self) -> bool {
        !self.unwritten.is_empty()
    }

    /// What the coordinator has to be told. [`Self::written`] comes before the next call.
    pub fn take_write(&mut self) -> Option<(WriteNumber, ShareState)> {
        if self.unwritten.is_empty() {
            return None;
        }
        let runs = self.runs.all();
        let open = runs.iter().find(|run| !run.is_complete());
        let start = open.map_or(self.runs.end(), |run| run.offsets.start);
        let complete = runs.iter().filter(|run| run.is_complete() && run.offsets.start > start);
        let state = ShareState {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start,
            complete: complete.map(Run::len).sum::<i64>().try_into().unwrap_or(i32::MAX),
            batches: combine(&[], &mem::take(&mut self.unwritten), start),
        };
        let number = self.next_write;
        self.next_write.0 += 1;
        Some((number, state))
    }

    /// A write has succeeded, or it is not known to have.
    pub fn written(&mut self, number: WriteNumber, has_succeeded: bool) {
        for run in self.runs.all_mut() {
            let undo = run.undo.take_if(|(write, _)| *write == number);
            if let Some((_, lock)) = undo.filter(|_| !has_succeeded) {
                run.stage = Stage::Acquired(lock);
            }
        }
        self.runs.tidy();
    }
}

impl Taking {
    fn add(&mut self, new: Acquired, wanted: &Wanted<'_>) {
        self.left -= new.offsets.end.0 - new.offsets.start.0;
        let has_room = |it: &Acquired| {
            wanted.is_strict || it.offsets.end.0 - it.offsets.start.0 < wanted.range_size
        };
        match self.ranges.last_mut() {
            Some(tail)
                if (tail.offsets.end, tail.count) == (new.offsets.start, new.count)
                    && has_room(tail) =>
            {
                tail.offsets.end = new.offsets.end;
            }
            _ => self.ranges.push(new),
        }
    }
}

/// What becomes of records that come back after `count` deliveries.
fn given_back(count: i16, settings: &ShareSettings) -> Stage {
    if count >= settings.delivery_limit { Stage::Archived } else { Stage::Available }
}
