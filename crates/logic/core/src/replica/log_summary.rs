//! A replica's description of its log, and the comparison of two logs before an election.
//!
//! Used for a partition that has no leader and no replica that is known to be complete. The logs do
//! not change in that state.

use serde::{Deserialize, Serialize};

use super::partition_runner::PartitionRunner;
use super::replica_log::ReplicaLog;
use crate::ids::{LeaderEpoch, Offset};

/// Replicas diverge within their last few epochs. Older epochs are left out.
const EPOCHS_MAX: usize = 8;

/// The end of a replica's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogSummary {
    /// The last leader epochs that have records, each with its first offset, the newest first.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    /// The log end offset.
    pub end: Offset,
    /// The high watermark. After a crash it is only as recent as its checkpoint.
    pub high_watermark: Offset,
}

/// How one log relates to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogOrder {
    /// Both have the same records.
    Same,
    /// The log has all records of the other one, and more.
    Longer,
    /// The other log has all records of this one, and more.
    Shorter,
    /// Each log has records from this offset on that the other one lacks.
    Diverged(Offset),
}

impl LogSummary {
    /// The epoch of the last record, or -1.
    pub fn last_epoch(&self) -> LeaderEpoch {
        self.epochs.first().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch)
    }

    /// Compares this log with `other`.
    pub fn compare(&self, other: &Self) -> LogOrder {
        let shared = self.shared_end(other);
        match (self.end > shared, other.end > shared) {
            (false, false) => LogOrder::Same,
            (true, false) => LogOrder::Longer,
            (false, true) => LogOrder::Shorter,
            (true, true) => LogOrder::Diverged(shared),
        }
    }

    /// The offset up to which the logs agree: where the first of them leaves the last common epoch.
    pub fn shared_end(&self, other: &Self) -> Offset {
        let common = self.epoch_ends().find_map(|(epoch, end)| {
            let (_, theirs) = other.epoch_ends().find(|(theirs, _)| *theirs == epoch)?;
            Some(end.min(theirs))
        });
        // Without a common epoch, the logs differ wherever both summaries describe records.
        common.unwrap_or_else(|| self.start().max(other.start()).min(self.end).min(other.end))
    }

    fn epoch_ends(&self) -> impl Iterator<Item = (LeaderEpoch, Offset)> {
        let starts = self.epochs.iter().map(|(_, start)| *start);
        self.epochs.iter().map(|(epoch, _)| *epoch).zip([self.end].into_iter().chain(starts))
    }

    fn start(&self) -> Offset {
        self.epochs.last().map_or(self.end, |(_, start)| *start)
    }
}

impl PartitionRunner {
    /// The summary of `log`, if this replica knows that the partition has no leader in `epoch`.
    pub fn summarize(&self, log: &impl ReplicaLog, epoch: LeaderEpoch) -> Option<LogSummary> {
        let _locked = self.lock();
        if self.leader_and_epoch() != (None, epoch) || self.status().check_open().is_err() {
            return None;
        }
        let (log_start, end) = (log.log_start_offset(), log.log_end_offset());
        let (mut epochs, mut start) = (Vec::new(), end);
        while start > log_start && epochs.len() < EPOCHS_MAX {
            let epoch = log.epoch_of(start.plus(-1));
            if epoch == LeaderEpoch::NONE {
                break;
            }
            start = log.end_offset_for_epoch(LeaderEpoch(epoch.0 - 1)).1.max(log_start);
            epochs.push((epoch, start));
        }
        Some(LogSummary { epochs, end, high_watermark: self.high_watermark() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(epochs: &[(i32, i64)], end: i64) -> LogSummary {
        let newest_first = epochs.iter().rev();
        let epochs = newest_first.map(|(epoch, start)| (LeaderEpoch(*epoch), Offset(*start)));
        LogSummary { epochs: epochs.collect(), end: Offset(end), high_watermark: Offset::ZERO }
    }

    #[test]
    fn logs_are_compared_by_epochs_and_end_offsets() {
        use LogOrder::{Diverged, Longer, Same, Shorter};
        for (one, other, order) in [
            (log(&[], 0), log(&[], 0), Same),
            (log(&[(1, 0)], 5), log(&[(1, 3)], 5), Same),
            (log(&[(1, 0)], 5), log(&[], 0), Longer),
            (log(&[(1, 0)], 9), log(&[(1, 0)], 5), Longer),
            (log(&[(1, 0), (4, 5)], 6), log(&[(1, 0)], 5), Longer),
            // Retention has removed everything that the other log has.
            (log(&[], 200), log(&[(1, 0)], 100), Longer),
            (log(&[(30, 150)], 200), log(&[(1, 0)], 100), Longer),
            (log(&[(1, 0), (4, 5)], 6), log(&[(1, 0)], 9), Diverged(Offset(5))),
            (log(&[(1, 0), (2, 4)], 6), log(&[(1, 0), (3, 5)], 6), Diverged(Offset(4))),
            (log(&[(2, 0)], 3), log(&[(1, 0)], 5), Diverged(Offset(0))),
        ] {
            assert_eq!(one.compare(&other), order, "{one:?} {other:?}");
            let reverse = if order == Longer { Shorter } else { order };
            assert_eq!(other.compare(&one), reverse, "{other:?} {one:?}");
        }
    }
}
