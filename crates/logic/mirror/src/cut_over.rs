//! The steps of a cut-over, after which a topic accepts writes.
//!
//! 1. **Draining.** One broker waits with a [`Drain`], and then for the readiness check. A
//!    forced cut-over of a paused or failed topic skips this step.
//! 2. **Sealing.** The controller raises the leader epochs, which ends all fetching. Each leader
//!    appends its [`seal`].
//! 3. The controller lets the topic accept writes when those batches are committed.
//!
//! The step is in the metadata, and each step can be repeated, so any broker can continue.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gofka_core::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch};
use gofka_core::record::{
    Batch, EndTransactionMarker, FOREIGN_COORDINATOR_EPOCH, PRODUCER_RESET, PRODUCER_RESET_EPOCHS,
    resets_producers,
};
use gofka_core::time::{MonotonicMs, TimestampMs};

use crate::CutOver;
use crate::report::PartitionReport;

/// An offset for each partition, by topic.
pub type Ends = BTreeMap<String, Vec<Offset>>;
/// What the leader of each partition reports, by topic. `None` if no leader has responded.
pub type Reports = BTreeMap<String, Vec<Option<PartitionReport>>>;

/// What a cut-over is waiting for.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Wait {
    #[error("the source still receives records for {0}; stop its producers")]
    Growing(String),
    #[error("the source must receive no records for {} s", .0.as_secs_f32())]
    Quiet(Duration),
    #[error("{0}-{1} has no leader here")]
    Leader(String, usize),
    #[error("{0}-{1} has not reached the end of the source")]
    Lag(String, usize),
}

/// Waits until the source's end stands still and is reached.
#[derive(Clone, Debug, Default)]
pub struct Drain {
    ends: Ends,
    since: MonotonicMs,
    growing: Option<String>,
}

impl Drain {
    /// Takes in the high watermarks of the source. The result has the producers with an open
    /// transaction. A planned cut-over waits for those too.
    pub fn observe(
        &mut self,
        cut_over: CutOver,
        (ends, reports): (&Ends, &Reports),
        now: MonotonicMs,
    ) -> Result<BTreeSet<ProducerId>, Wait> {
        if self.ends != *ends {
            let has_grown =
                |name: &&String| self.ends.get(*name).is_some_and(|it| *it != ends[*name]);
            let growing = ends.keys().find(has_grown).cloned();
            *self = Self { ends: ends.clone(), since: now, growing };
        }
        let (still, quiet) = (now.since(self.since), Duration::from_millis(cut_over.quiet_ms));
        if still < quiet {
            return Err(self.growing.clone().map_or(Wait::Quiet(quiet), Wait::Growing));
        }
        let mut open = BTreeSet::new();
        for (topic, ends) in ends {
            for (index, end) in ends.iter().enumerate() {
                let report = reports.get(topic).and_then(|all| all.get(index)?.as_ref());
                let report = report.ok_or_else(|| Wait::Leader(topic.clone(), index))?;
                // The leader must have compared its log with the source's since that has this end.
                let is_compared = report.is_verified && report.source_end == Some(*end);
                if report.high_watermark != *end || !is_compared {
                    return Err(Wait::Lag(topic.clone(), index));
                }
                open.extend(&report.open_transactions);
            }
        }
        Ok(open)
    }
}

/// The committed end offsets of the copy.
pub fn copied_ends(reports: &Reports) -> Result<Ends, Wait> {
    let of_topic = |(topic, all): (&String, &Vec<Option<PartitionReport>>)| {
        let end = |(index, report): (usize, &Option<PartitionReport>)| {
            let end = report.as_ref().map(|report| report.high_watermark);
            end.ok_or_else(|| Wait::Leader(topic.clone(), index))
        };
        Ok((topic.clone(), all.iter().enumerate().map(end).collect::<Result<_, _>>()?))
    };
    reports.iter().map(of_topic).collect()
}

/// Where the committed copy ends in a log that may have its [`seal`]. `epoch_end` is the end of the
/// epoch in [`crate::State::Sealing`], or [`Offset::NONE`] if the log has no later epoch.
pub fn end_before_seal(epoch_end: Offset, high_watermark: Offset) -> Offset {
    if epoch_end == Offset::NONE { high_watermark } else { epoch_end.min(high_watermark) }
}

/// The leader epoch above which a partition continues that was last copied in `copied`. With
/// `may_reset`, it makes every replica forget the source's producers, unless the epochs run out.
pub fn sealing_epoch(copied: LeaderEpoch, may_reset: bool) -> LeaderEpoch {
    // Another mirror must still accept the batches.
    let has_room = copied.0 < crate::batches::EPOCH_MAX.0 - 2 * PRODUCER_RESET_EPOCHS;
    let step = if may_reset && has_room { PRODUCER_RESET_EPOCHS } else { 1 };
    LeaderEpoch(copied.0.saturating_add(step))
}

/// The batches in `epoch` that follow a log at `end`, which was last copied in the epoch `copied`.
/// They abort the `open` transactions, which have no coordinator here. If `epoch` does not make the
/// replicas forget the source's producers, one more marker does.
pub fn seal(
    end: Offset,
    open: &[ProducerIdAndEpoch],
    copied: LeaderEpoch,
    epoch: LeaderEpoch,
    now: TimestampMs,
) -> Vec<Batch> {
    if end == Offset::ZERO {
        return Vec::new();
    }
    if resets_producers(copied, epoch) {
        return aborts(end, open, FOREIGN_COORDINATOR_EPOCH, epoch, now);
    }
    let reset = ProducerIdAndEpoch { id: PRODUCER_RESET, epoch: ProducerEpoch(0) };
    aborts(end, &[open, &[reset]].concat(), 0, epoch, now)
}

/// An abort marker for each of `producers`, at the offsets from `first` on.
pub(crate) fn aborts(
    first: Offset,
    producers: &[ProducerIdAndEpoch],
    coordinator_epoch: i32,
    epoch: LeaderEpoch,
    now: TimestampMs,
) -> Vec<Batch> {
    let marker = |(offset, producer): (i64, &ProducerIdAndEpoch)| {
        let marker = EndTransactionMarker { commits: false, coordinator_epoch };
        let mut batch = marker.batch(*producer, now);
        (batch.header.base_offset, batch.header.leader_epoch) = (Offset(offset), epoch);
        batch
    };
    (first.0..).zip(producers).map(marker).collect()
}
