//! One mirrored partition at its leader: applies what the source has sent.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::ids::{LeaderEpoch, Offset, ProducerIdAndEpoch};
use gofka_core::time::TimestampMs;
use gofka_mirror::copy::{Fetched, OwnLog, Progress, Refusal, Step};
use gofka_mirror::{Failure, MirrorTopic, batches};
use gofka_node::tasks::blocking;
use gofka_raft::{Controller, TieringChange};
use gofka_replicas::partition::Partition;
use gofka_storage::LogDirs;
use parking_lot::Mutex;

/// A partition in one leader epoch.
#[derive(Debug)]
pub(super) struct PartitionCopy {
    pub(super) partition: Arc<Partition>,
    pub(super) epoch: LeaderEpoch,
    pub(super) topic: Arc<MirrorTopic>,
    /// Kept for as long as this broker leads.
    pub(super) progress: Arc<Mutex<Progress>>,
}

/// What the fetcher has to do after a partition's part of a response.
#[derive(Debug)]
pub(super) enum Outcome {
    Unchanged,
    Appended(Offset),
    /// The leader epoch has to be raised above this one.
    RaiseEpoch(LeaderEpoch),
    Refused(Refusal),
    /// The source's leader has changed, or its metadata is not complete yet.
    Moved(String),
    Retry(String),
    Failed(Failure),
}

/// Begins the progress of a partition that this broker has begun to lead. Waits for the disk.
pub(super) fn first_progress(
    partition: &Partition,
    topic: &MirrorTopic,
    now: TimestampMs,
) -> Progress {
    let log = partition.log();
    if !partition.config().cleanup_policy.compact || log.log_start_offset() == log.log_end_offset()
    {
        return Progress::new(now);
    }
    let newest = log.max_timestamp_offset(log.log_end_offset()).ok().flatten();
    Progress::new(newest.map_or(topic.created_at, |(_, time)| time.max(topic.created_at)).min(now))
}

impl PartitionCopy {
    pub(super) fn own_log(&self) -> OwnLog {
        let (log, config) = (self.partition.log(), self.partition.config());
        let has_tombstones = config.cleanup_policy.compact && !self.topic.ignores_tombstones;
        OwnLog {
            start: self.partition.log_start_offset(),
            end: log.log_end_offset(),
            last_epoch: log.latest_epoch(),
            leader_epoch: self.epoch,
            delete_retention: has_tombstones
                .then(|| Duration::from_millis(config.delete_retention_ms)),
        }
    }

    pub(super) fn position(&self) -> (Offset, LeaderEpoch) {
        self.progress.lock().position(&self.own_log())
    }

    pub(super) fn diverged(&self) -> Failure {
        let (partition, end) = (self.partition.id().1.0, self.partition.log().log_end_offset());
        Failure::Diverged { partition, end }
    }

    /// Appends `records`, when the source has the offsets `source`. Waits for the disk.
    pub(super) fn apply(
        &self,
        (records, source): (Bytes, Range<Offset>),
        dirs: &LogDirs,
        now: TimestampMs,
    ) -> Outcome {
        let log = self.own_log();
        let batches = match batches::split(records) {
            Ok(batches) => batches,
            Err(why) => {
                return Outcome::Retry(format!(
                    "the source's records at offset {} are corrupt: {why}",
                    self.position().0
                ));
            }
        };
        let (partition, open) = (self.partition.id().1.0, || open_transactions(&self.partition));
        let step = self.progress.lock().fetched(&log, Fetched { batches, source }, open, now);
        let batches = match step {
            Step::Append(batches) => batches,
            Step::RaiseEpoch(epoch) => return Outcome::RaiseEpoch(epoch),
            Step::Diverged => return Outcome::Failed(self.diverged()),
            Step::MissedTransactions => {
                return Outcome::Failed(Failure::MissedTransactions { partition });
            }
            Step::MissedTombstones => {
                return Outcome::Failed(Failure::MissedTombstones { partition });
            }
        };
        let Some(newest) = batches.last().map(|last| last.header.max_timestamp) else {
            self.progress.lock().appended(log.end, None, now);
            return Outcome::Unchanged;
        };
        let end = match self.partition.append_numbered(dirs, &batches, self.epoch, now) {
            Ok(end) => end,
            Err(refusal) => return Outcome::Retry(format!("cannot append: {}", refusal.message)),
        };
        self.progress.lock().appended(end, Some(newest), now);
        Outcome::Appended(end)
    }

    /// The source's log start offset, if this log has not reached it yet.
    pub(super) fn start_to_reach(&self) -> Option<Offset> {
        let start = self.progress.lock().source.as_ref()?.start;
        (start > self.partition.log_start_offset()).then_some(start)
    }

    /// Deletes the committed records that the source has deleted. The caller repeats it until
    /// [`Self::start_to_reach`] is `None`.
    pub(super) async fn trim(&self, controller: &Controller) {
        let Some(start) = self.start_to_reach() else { return };
        let (partition, start) =
            (self.partition.clone(), start.min(self.partition.high_watermark()));
        if start <= partition.log_start_offset() || partition.check_leader(self.epoch).is_err() {
            return;
        }
        if partition.config().tiering.is_some() {
            let raise =
                TieringChange::RaiseStart { partition: partition.id(), epoch: self.epoch, start };
            if controller.change_tiering(vec![raise]).await.iter().any(Result::is_err) {
                return;
            }
        }
        let raised =
            blocking(move || partition.trimming(|log| log.set_log_start_offset(start))).await;
        if let Err(error) = raised {
            self.partition.storage_failure(&error, "mirroring");
        }
    }
}

pub(super) fn open_transactions(partition: &Partition) -> Vec<ProducerIdAndEpoch> {
    let producers = partition.log().active_producers().into_iter();
    let open = producers.filter(|it| it.current_txn_start.is_some());
    open.map(|it| ProducerIdAndEpoch { id: it.producer_id, epoch: it.epoch }).collect()
}
