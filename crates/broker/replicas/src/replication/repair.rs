//! Repairs the damaged replicas of this broker from their other copies (ADR 44).
//!
//! A few tasks take replicas from the `RepairQueue`. Each attempt runs on a blocking thread, which
//! its task awaits even at a stop.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_storage::{Log, LogDirs, RepairError, RepairRun};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::options::ReplicationOptions;
use super::repair_sources::Sources;
use crate::partition::{Partition, RepairJob, RepairOutcome};

/// One long repair must not delay all others.
pub(super) const TASKS: usize = 4;
/// A leader whose repair takes longer hands the partition over. A shorter repair disturbs the
/// clients less than a change of the leader would.
const HAND_OVER_AFTER: Duration = Duration::from_secs(2);

const CANCEL_INTERVAL: Duration = Duration::from_millis(20);

/// [`LogDirs::repair`] or [`LogDirs::accept_loss`].
type Operation = fn(&LogDirs, &Log, &RepairRun<'_>) -> Result<(), RepairError>;

/// Runs repairs.
#[derive(Clone, Debug)]
pub(super) struct Repairer {
    pub(super) options: Arc<ReplicationOptions>,
    pub(super) stop: CancellationToken,
}

impl Repairer {
    /// Repairs one replica after the other, until the broker stops.
    pub(super) async fn run(self) {
        let queue = self.options.partitions.repairs();
        while let Some(job) = self.stop.run_until_cancelled(queue.next()).await {
            let Ok(partition) = self.options.partitions.get(&job.name) else {
                queue.finish(job, &RepairOutcome::NothingFound);
                continue;
            };

            let was_outdated = partition.log().is_outdated();
            let outcome =
                self.attempt(&partition, &job).await.unwrap_or_else(RepairOutcome::Failed);
            let gives_up = queue.finish(job, &outcome);
            log_outcome(&partition, &outcome, was_outdated, gives_up);

            // If no replica is whole, this one is as good as the others, and the ISR needs it.
            partition.set_awaits_repair(match outcome {
                RepairOutcome::Repaired | RepairOutcome::NothingFound => false,
                RepairOutcome::Failed(RepairError::Storage(_) | RepairError::NoSpace(_)) => {
                    partition.log().is_damaged()
                }
                RepairOutcome::Failed(_) => !queue.has_given_up(partition.name()),
            });
            partition.wake_waiters();
        }
    }

    async fn attempt(
        &self,
        partition: &Arc<Partition>,
        job: &RepairJob,
    ) -> Result<RepairOutcome, RepairError> {
        for suspect in job.suspects.clone() {
            let log = partition.log().clone();
            let stop = self.stop.clone();
            blocking(move || log.verify(suspect, &|_| !stop.is_cancelled())).await?;
        }

        if !partition.log().is_damaged() && !partition.log().needs_rewrite() {
            return Ok(RepairOutcome::NothingFound);
        }

        let sources = Sources::new(self.options.clone(), partition.clone()).without_outdated();
        let copied = self.copy(partition, sources, LogDirs::repair).await;

        // The followers cannot pass an uncommitted record that is lost, so nothing more would be
        // committed. Another leader ends before that record.
        if let Err(RepairError::Unavailable { offset }) = copied
            && offset >= partition.high_watermark()
            && partition.is_replicated()
            && partition.is_established()
        {
            partition.hand_over();
        }
        copied.map(|()| RepairOutcome::Repaired)
    }

    /// Repairs what the other copies have, and gives up the other damaged records.
    pub(super) async fn accept_loss(&self, partition: &Arc<Partition>) -> Result<(), RepairError> {
        let Some(damage) = partition.damage() else { return Ok(()) };

        let sources = Sources::new(self.options.clone(), partition.clone());
        self.copy(partition, sources, LogDirs::accept_loss).await?;
        log::warn!(partition = %partition.name(), offsets = damage.describe_offsets(),
            "an operator has accepted the loss of records; consumers now skip their offsets");

        partition.set_awaits_repair(false);
        partition.wake_waiters();
        Ok(())
    }

    async fn copy(
        &self,
        partition: &Arc<Partition>,
        sources: Sources,
        operation: Operation,
    ) -> Result<(), RepairError> {
        let sources = Arc::new(sources);
        let mut copied =
            pin!(self.clone().copy_from(sources.clone(), partition.clone(), operation));

        loop {
            let result = tokio::time::timeout(HAND_OVER_AFTER, &mut copied).await;

            let is_delayed = matches!(
                result,
                Err(_) | Ok(Err(RepairError::Storage(_) | RepairError::NoSpace(_)))
            );
            if is_delayed && sources.has_in_sync_copy() {
                partition.set_awaits_repair(true);
                partition.hand_over();
            }
            if let Ok(result) = result {
                return result;
            }
        }
    }

    /// A truncation that waits for the repair delays its whole log directory.
    async fn unless_cancelled<T>(&self, log: &Log, fetch: impl Future<Output = T>) -> Option<T> {
        let mut fetch = pin!(fetch);
        while !self.stop.is_cancelled() && !log.is_maintenance_awaited() {
            if let Ok(fetched) = tokio::time::timeout(CANCEL_INTERVAL, &mut fetch).await {
                return Some(fetched);
            }
        }

        None
    }

    async fn copy_from(
        self,
        sources: Arc<Sources>,
        partition: Arc<Partition>,
        operation: Operation,
    ) -> Result<(), RepairError> {
        let runtime = Handle::current();
        blocking(move || {
            let run = RepairRun {
                source_count: sources.count(),
                fetch: &|source, from| {
                    runtime.block_on(
                        self.unless_cancelled(partition.log(), sources.fetch(source, from)),
                    )?
                },
                is_wanted: &|| !self.stop.is_cancelled(),
                high_watermark: &|| partition.high_watermark(),
                now: self.options.clock.now().wall,
            };
            let result = operation(self.options.partitions.dirs(), partition.log(), &run);

            // It may have risen while the producer state was replaced.
            partition.log().note_high_watermark(partition.high_watermark());
            result
        })
        .await
    }
}

fn log_outcome(partition: &Partition, outcome: &RepairOutcome, was_outdated: bool, gives_up: bool) {
    let partition = partition.name();
    match outcome {
        RepairOutcome::Repaired if was_outdated => {
            log::info!(%partition, "copied a compacted replica again, which had missed tombstones");
        }
        RepairOutcome::Repaired => {
            log::warn!(%partition, "repaired a replica; if files were damaged, check the disk");
        }
        RepairOutcome::Failed(error) if gives_up => log::error!(%partition, %error,
            "could not repair a damaged replica, so reads of its damaged offsets fail. The node \
             keeps trying; `gofka doctor` says what to do"),
        RepairOutcome::Failed(_) | RepairOutcome::NothingFound => {}
    }
}
