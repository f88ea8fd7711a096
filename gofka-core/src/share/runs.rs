//! The records of a share partition that are under way, as runs of offsets that fare alike.
//!
//! Owned by `partition`. Memory follows the number of runs, not that of records.
//!
//! **Invariant:** the runs cover the offsets from `start` to `end`, in order and without a gap.

use std::ops::Range;

use super::{Cause, DeliveryState, StateBatch, WriteNumber};
use crate::group::MemberId;
use crate::ids::Offset;
use crate::time::{MonotonicMs, TimestampMs};

/// Who has records, and until when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Lock {
    pub(super) member: MemberId,
    pub(super) until: MonotonicMs,
    /// Their headers had them wait, so they were records once. A retry may be of a gap.
    pub(super) have_waited: bool,
}

/// Where records are on their way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Available,
    /// Until this time.
    Waiting(TimestampMs),
    /// Available, after a wait.
    Due,
    Acquired(Lock),
    Acknowledged,
    /// Given up once the dead letter is written.
    Archiving(Cause),
    GivenUp,
    /// There is no record, or it is not known any more how it came to be done with.
    Archived,
}

/// Consecutive offsets that fare alike.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Run {
    pub(super) offsets: Range<Offset>,
    pub(super) stage: Stage,
    /// How often they were delivered.
    pub(super) count: i16,
    /// The write that makes an acknowledgement hold, and the lock that is back where it fails.
    pub(super) undo: Option<(WriteNumber, Lock)>,
}

impl Run {
    pub(super) fn len(&self) -> i64 {
        self.offsets.end.0 - self.offsets.start.0
    }

    /// Whether they are not delivered again, if what is being written holds.
    pub(super) fn is_complete(&self) -> bool {
        matches!(self.stage, Stage::Acknowledged | Stage::GivenUp | Stage::Archived)
    }

    /// Whether they are done with for good.
    pub(super) fn is_done(&self) -> bool {
        self.is_complete() && self.undo.is_none()
    }

    pub(super) fn is_available(&self) -> bool {
        matches!(self.stage, Stage::Available | Stage::Due)
    }

    pub(super) fn due(&self) -> Option<TimestampMs> {
        match self.stage {
            Stage::Waiting(due) => Some(due),
            _ => None,
        }
    }

    pub(super) fn lock(&self) -> Option<&Lock> {
        match &self.stage {
            Stage::Acquired(lock) => Some(lock),
            _ => None,
        }
    }

    /// As the coordinator keeps it.
    pub(super) fn batch(&self) -> StateBatch {
        let state = match self.stage {
            Stage::Available | Stage::Waiting(_) | Stage::Due => DeliveryState::Available,
            Stage::Acquired(_) => DeliveryState::Acquired,
            Stage::Acknowledged => DeliveryState::Acknowledged,
            Stage::Archiving(_) => DeliveryState::Archiving,
            Stage::GivenUp | Stage::Archived => DeliveryState::Archived,
        };
        let (first, last) = (self.offsets.start, self.offsets.end.plus(-1));
        StateBatch { first, last, state, count: self.count, due: self.due() }
    }
}

/// All runs of a share partition.
#[derive(Debug)]
pub(super) struct Runs {
    start: Offset,
    runs: Vec<Run>,
}

impl Runs {
    pub(super) fn new(start: Offset) -> Self {
        Self { start, runs: Vec::new() }
    }

    /// All before is done with for good.
    pub(super) fn start(&self) -> Offset {
        self.start
    }

    /// Nothing from here on was looked at.
    pub(super) fn end(&self) -> Offset {
        self.runs.last().map_or(self.start, |run| run.offsets.end)
    }

    pub(super) fn all(&self) -> &[Run] {
        &self.runs
    }

    pub(super) fn all_mut(&mut self) -> &mut [Run] {
        &mut self.runs
    }

    /// The number of offsets in the runs that are `such`.
    pub(super) fn count(&self, such: impl Fn(&Run) -> bool) -> i64 {
        self.runs.iter().filter(|run| such(run)).map(Run::len).sum()
    }

    /// Takes in the offsets before `end`, as never delivered.
    pub(super) fn extend_to(&mut self, end: Offset) {
        if end > self.end() {
            let offsets = self.end()..end;
            self.runs.push(Run { offsets, stage: Stage::Available, count: 0, undo: None });
        }
    }

    /// The runs that have any of `offsets`.
    pub(super) fn touching(&self, offsets: Range<Offset>) -> impl Iterator<Item = &Run> {
        let from = self.runs.partition_point(|run| run.offsets.end <= offsets.start);
        let is_inside = move |run: &&Run| run.offsets.start.max(offsets.start) < offsets.end;
        self.runs[from..].iter().take_while(is_inside)
    }

    /// The runs of `offsets`, cut so that they have no others.
    pub(super) fn cut(&mut self, offsets: Range<Offset>) -> &mut [Run] {
        let from = self.cut_at(offsets.start);
        let to = self.cut_at(offsets.end.max(offsets.start));
        &mut self.runs[from..to]
    }

    /// The index of the first run that begins at `offset` or later.
    fn cut_at(&mut self, offset: Offset) -> usize {
        let at = self.runs.partition_point(|run| run.offsets.end <= offset);
        let Some(run) = self.runs.get_mut(at).filter(|run| run.offsets.start < offset) else {
            return at;
        };
        let rest = Run { offsets: offset..run.offsets.end, ..run.clone() };
        run.offsets.end = offset;
        self.runs.insert(at + 1, rest);
        at + 1
    }

    /// Moves the start past what is done with for good.
    pub(super) fn advance(&mut self) {
        let done = self.runs.iter().take_while(|run| run.is_done());
        if let Some(last) = self.runs.drain(..done.count()).next_back() {
            self.start = last.offsets.end;
        }
    }

    /// The same, and joins the neighbours that fare alike.
    pub(super) fn tidy(&mut self) {
        self.advance();
        self.runs.dedup_by(|next, run| {
            let is_alike = (run.is_done() && next.is_done())
                || (&run.stage, run.count, &run.undo) == (&next.stage, next.count, &next.undo);
            if is_alike {
                run.offsets.end = next.offsets.end;
            }
            is_alike
        });
    }
}
