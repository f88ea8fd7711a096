//! A share partition at its leader: which records are locked by whom, given back, or done with.
//!
//! Its owner reads the log from [`SharePartition::next_offset`], has a member
//! [`acquire`](SharePartition::acquire) of what it has found, and sends the coordinator what
//! [`take_write`](SharePartition::take_write) gives, one write at a time; what happens meanwhile
//! goes into the next one. It also writes the [`dead_letters`](SharePartition::dead_letters).
//!
//! **Invariants:** a record has one lock at most. The start passes no record that is not accepted,
//! given up, or missing from the log. Where the group has a dead-letter topic, nothing is given up
//! before its letter is written. An acknowledgement holds once its write has succeeded; where that
//! fails, the member has its lock again. A record that is given back does not wait for the write,
//! and none is delivered before it is due.

use std::mem;
use std::ops::Range;
use std::time::Duration;

use super::ledger::{Ledger, given_back, given_up};
use super::runs::{Lock, Run, Runs, Stage};
use super::state::combine;
use super::{
    Acknowledgement, Cause, DeadLetter, DeliveryState, ShareSettings, ShareState, StateEpoch,
    Verdict,
};
use crate::error::{ApiError, ErrorCode};
use crate::group::MemberId;
use crate::ids::{LeaderEpoch, Offset};
use crate::time::{MonotonicMs, Now, TimestampMs};

/// How far the rest of a batch may reach beyond the window. With the largest window, the state
/// still fits into one record of the coordinator if each offset fares otherwise.
const OVERSHOOT_MAX: i64 = 20_000;
/// Records that are not done with, in a group with delays. The state still fits into one record of
/// the coordinator if each has a due time of its own, and lies between others that are done with.
const OPEN_MAX: i64 = 20_000;
/// The end of a lock whose member has left.
const ABANDONED: MonotonicMs = MonotonicMs(0);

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
    /// Its records that are not due yet by their headers, in order.
    pub waits: Vec<(Offset, TimestampMs)>,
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
    ledger: Ledger,
    next_write: WriteNumber,
}

/// Up to where new offsets are taken in.
#[derive(Clone, Copy)]
struct Window {
    end: Offset,
    /// The same for the rest of a batch.
    batch_end: Offset,
}

/// One call of `acquire` on its way through the batches.
struct Taking {
    lock: Lock,
    ranges: Vec<Acquired>,
    /// Records that are still wanted.
    left: i64,
    /// Where the group has delays.
    window: Option<Window>,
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
                    DeliveryState::Available | DeliveryState::Acquired => {
                        batch.due.map_or(Stage::Available, Stage::Waiting)
                    }
                    DeliveryState::Acknowledged => Stage::Acknowledged,
                    // As in Kafka, the cause is not kept.
                    DeliveryState::Archiving if batch.count >= settings.delivery_limit => {
                        Stage::Archiving(Cause::DeliveryLimit)
                    }
                    DeliveryState::Archiving => Stage::Archiving(Cause::Rejected),
                    DeliveryState::Archived => Stage::Archived,
                };
            }
        }
        runs.tidy();
        Self {
            settings,
            state_epoch: state.state_epoch,
            leader_epoch: state.leader_epoch,
            runs,
            ledger: Ledger::new(state.given_up),
            next_write: WriteNumber(1),
        }
    }

    /// All before is done with.
    #[must_use]
    pub fn start(&self) -> Offset {
        self.runs.start()
    }

    /// The records that members have.
    #[must_use]
    pub fn locked(&self) -> i64 {
        self.runs.count(|run| run.lock().is_some())
    }

    /// Where the next record is looked for; `None` while the window is full.
    #[must_use]
    pub fn next_offset(&self) -> Option<Offset> {
        let again = self.runs.all().iter().find(|run| run.is_available());
        again.map(|run| run.offsets.start).or_else(|| {
            let window = self.counted_window().unwrap_or_else(|| self.window());
            Some(self.runs.end()).filter(|end| *end < window.end)
        })
    }

    /// Kafka's: it begins at the first record that is not done with.
    fn window(&self) -> Window {
        let end = self.runs.start().plus(self.settings.window);
        Window { end, batch_end: end.plus(OVERSHOOT_MAX) }
    }

    /// That of a group with delays: it counts records, so that one that waits holds up no others.
    fn counted_window(&self) -> Option<Window> {
        self.settings.delays.are_set().then(|| {
            let open = self.runs.count(|run| !run.is_done());
            let in_flight = open - self.runs.count(|run| run.due().is_some());
            let batch_end = self.runs.end().plus(OPEN_MAX - open);
            let end = self.runs.end().plus(self.settings.window - in_flight);
            Window { end: end.min(batch_end), batch_end }
        })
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
        let lock = Lock { member: wanted.member.clone(), until, have_waited: false };
        let window = self.counted_window();
        let mut taking = Taking { lock, ranges: Vec::new(), left: wanted.records, window };
        for batch @ LogBatch { offsets, is_hidden, .. } in batches {
            let is_beyond = from >= self.runs.end().max(self.window_of(&taking).end);
            if is_beyond || from > self.runs.end() || (taking.left <= 0 && !is_hidden) {
                break;
            }
            self.archive(from..if *is_hidden { offsets.end } else { offsets.start });
            if !is_hidden {
                self.take_in(batch, wanted, self.window_of(&taking));
                self.take(offsets, wanted, &mut taking);
            }
            from = from.max(offsets.end);
        }
        self.runs.tidy();
        taking.ranges
    }

    fn window_of(&self, taking: &Taking) -> Window {
        taking.window.unwrap_or_else(|| self.window())
    }

    /// Takes in as much of a batch as `window` has room for, and has those wait that are not due.
    fn take_in(&mut self, batch: &LogBatch, wanted: &Wanted<'_>, window: Window) {
        if self.runs.end() < window.end {
            let end = if wanted.is_strict { window.end } else { window.batch_end };
            self.runs.extend_to(batch.offsets.end.min(end));
        }
        let is_new = |run: &Run| run.is_available() && run.count == 0;
        for &(offset, due) in &batch.waits {
            if self.runs.touching(offset..offset.plus(1)).any(is_new) {
                let run = &mut self.runs.cut(offset..offset.plus(1))[0];
                self.ledger.enter(run, Stage::Waiting(due));
            }
        }
    }

    /// Locks what is available of one batch.
    fn take(&mut self, batch: &Range<Offset>, wanted: &Wanted<'_>, taking: &mut Taking) {
        let mut from = batch.start;
        loop {
            let is_available = |run: &&Run| run.is_available();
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
                let have_waited = run.stage == Stage::Due && run.count == 0;
                let lock = Lock { have_waited, ..taking.lock.clone() };
                (run.stage, run.count) = (Stage::Acquired(lock), count);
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
        for run in self.runs.cut(offsets) {
            match run.stage {
                Stage::Available => {
                    run.undo = None;
                    self.ledger.enter(run, Stage::Archived);
                }
                Stage::Waiting(_) | Stage::Due => self.ledger.lose(run, &self.settings),
                _ => {}
            }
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

    /// How many records the log has lost while they waited, since the last call.
    pub fn take_removed(&mut self) -> i64 {
        mem::take(&mut self.ledger.removed)
    }

    /// Applies all of a member's verdicts, or none. They hold once the write has succeeded whose
    /// number is returned; `None` where there is nothing to write.
    pub fn acknowledge(
        &mut self,
        now: Now,
        member: &MemberId,
        all: &[Acknowledgement],
    ) -> Result<Option<WriteNumber>, ApiError> {
        all.iter().try_for_each(|one| self.check(member, one))?;
        let (settings, mut write) = (&self.settings, None);
        for one in all {
            for run in self.runs.cut(one.first..one.last.plus(1)) {
                let Stage::Acquired(lock) = &mut run.stage else { continue };
                let stage = match one.verdict {
                    Verdict::Renew => {
                        lock.until = now.monotonic.after(settings.lock_duration);
                        continue;
                    }
                    Verdict::Accept => Stage::Acknowledged,
                    Verdict::Release => given_back(run.count, settings, Some(now.wall)),
                    Verdict::Reject => given_up(Cause::Rejected, settings),
                    // Compaction has taken them out of a batch that is still there.
                    Verdict::Gap if lock.have_waited => {
                        self.ledger.lose(run, settings);
                        continue;
                    }
                    Verdict::Gap => Stage::Archived,
                };
                run.undo = Some((self.next_write, lock.clone()));
                self.ledger.enter(run, stage);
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
                lock.until = ABANDONED;
            }
            if run.lock().is_some_and(|lock| lock.member == *member) {
                self.ledger.enter(run, given_back(run.count, &self.settings, None));
            }
        }
        self.runs.tidy();
    }

    /// How long it is until the next lock runs out, or the next record is due.
    #[must_use]
    pub fn next_timer(&self, now: Now) -> Option<Duration> {
        let pause = |run: &Run| match &run.stage {
            Stage::Acquired(lock) => Some(lock.until.since(now.monotonic)),
            Stage::Waiting(due) => {
                Some(Duration::from_millis(due.0.saturating_sub(now.wall.0).max(0).unsigned_abs()))
            }
            _ => None,
        };
        self.runs.all().iter().filter_map(pause).min()
    }

    /// Takes back the records whose locks have run out, and ends the waits that are over, by the
    /// clock or by the settings.
    pub fn on_timer(&mut self, now: Now) {
        let settings = &self.settings;
        for run in self.runs.all_mut() {
            match &run.stage {
                Stage::Acquired(lock) if lock.until <= now.monotonic => {
                    let failed_at = (lock.until != ABANDONED).then_some(now.wall);
                    self.ledger.enter(run, given_back(run.count, settings, failed_at));
                }
                Stage::Waiting(due) if settings.delays.is_over(run.count, *due, now.wall) => {
                    run.stage = Stage::Due;
                }
                Stage::Archiving(_) if settings.dead_letters.is_none() && run.undo.is_none() => {
                    self.ledger.enter(run, Stage::GivenUp);
                }
                _ => {}
            }
        }
        self.runs.tidy();
    }

    /// The records that wait for their dead letters, in order. One that was rejected is among them
    /// once that holds.
    pub fn dead_letters(&self) -> impl Iterator<Item = DeadLetter> {
        let held = self.runs.all().iter().filter(|run| run.undo.is_none());
        let archiving = held.filter_map(|run| match run.stage {
            Stage::Archiving(cause) => Some((run, cause)),
            _ => None,
        });
        archiving.flat_map(|(run, cause)| {
            let letter = move |at| DeadLetter { offset: Offset(at), count: run.count, cause };
            (run.offsets.start.0..run.offsets.end.0).map(letter)
        })
    }

    /// The dead-letter topic has acknowledged these.
    pub fn dead_letters_written(&mut self, letters: &[DeadLetter]) {
        for DeadLetter { offset, .. } in letters {
            for run in self.runs.cut(*offset..offset.plus(1)) {
                if matches!(run.stage, Stage::Archiving(_)) && run.undo.is_none() {
                    self.ledger.enter(run, Stage::GivenUp);
                }
            }
        }
        self.runs.tidy();
    }

    /// Whether anything would be lost with it: a lock, a dead letter, or what is not written.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        let is_busy = |run: &Run| matches!(run.stage, Stage::Acquired(_) | Stage::Archiving(_));
        self.has_unwritten() || self.runs.all().iter().any(is_busy)
    }

    /// Whether [`Self::take_write`] has anything.
    #[must_use]
    pub fn has_unwritten(&self) -> bool {
        self.ledger.has_unwritten()
    }

    /// What the coordinator has to be told. [`Self::written`] comes before the next call.
    pub fn take_write(&mut self) -> Option<(WriteNumber, ShareState)> {
        if !self.has_unwritten() {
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
            given_up: self.ledger.given_up,
            batches: self.ledger.begin_write(start),
        };
        let number = self.next_write;
        self.next_write.0 += 1;
        Some((number, state))
    }

    /// A write has succeeded, or it is not known to have. Then its acknowledgements are taken back,
    /// and the rest of it goes into the next one.
    pub fn written(&mut self, number: WriteNumber, has_succeeded: bool) {
        self.ledger.end_write(has_succeeded);
        for run in self.runs.all_mut() {
            let undo = run.undo.take_if(|(write, _)| *write == number);
            if let Some((_, lock)) = undo.filter(|_| !has_succeeded) {
                self.ledger.undo(run, lock);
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
