//! What this broker reports about the mirrored partitions that it leads.

use gofka_core::ids::{Offset, ProducerId};
use gofka_mirror::State;
use gofka_mirror::api::PartitionReport;
use gofka_mirror::cut_over::end_before_seal;
use gofka_node::tasks::blocking;
use gofka_raft::image::PartitionId;
use gofka_replicas::partition::Partition;
use serde::{Deserialize, Serialize};

use super::copy::open_transactions;
use super::run::Run;

/// The partitions of `topics` that this broker leads.
pub(super) fn of_led(run: &Run, topics: &[String]) -> Vec<(PartitionId, PartitionReport)> {
    let (image, map) = (run.image(), run.options.partitions.snapshot());
    let mirrored = |name: &String| image.mirrors.get(&run.name)?.topics.get(name);
    let mut reports = Vec::new();
    for topic in topics.iter().filter_map(mirrored) {
        let here = map.topic_by_id(topic.id).into_iter().flat_map(|entry| entry.here());
        let led = here.filter(|partition| partition.leads());
        reports.extend(led.map(|partition| (partition.id(), report(run, partition, &topic.state))));
    }
    reports
}

/// What the readiness check needs to know of a leader's log beyond its [`PartitionReport`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LogReport {
    pub(super) partition: PartitionId,
    pub(super) start: Offset,
    pub(super) retention_ms: Option<u64>,
    /// Whether `retention.bytes` may have deleted records.
    pub(super) is_full: bool,
    /// The producer and the first offset of each transaction that the cut-over has aborted.
    pub(super) aborted: Vec<(ProducerId, Offset)>,
}

/// For the partitions of `topics` that this broker leads.
pub(super) async fn of_logs(run: &Run, topics: &[String]) -> Vec<LogReport> {
    let image = run.image();
    let map = run.options.partitions.snapshot();
    let mut led = Vec::new();
    for topic in topics.iter().filter_map(|name| image.mirrors.get(&run.name)?.topics.get(name)) {
        let here = map.topic_by_id(topic.id).into_iter().flat_map(|entry| entry.here());
        led.extend(
            here.filter(|partition| partition.leads())
                .map(|partition| (partition.clone(), topic.clone())),
        );
    }
    blocking(move || {
        led.iter().filter_map(|(partition, topic)| log_report(partition, &topic.state)).collect()
    })
    .await
}

/// Waits for the disk.
fn log_report(partition: &Partition, state: &State) -> Option<LogReport> {
    let log = partition.log();
    let config = partition.config();
    let mut aborted = Vec::new();
    if let State::Stopped(ends) = state {
        let end = *ends.get(partition.id().1.0 as usize)?;
        for transaction in log.aborted_transactions(end, end.plus(1)).ok()? {
            if transaction.first_offset < end {
                aborted.push((transaction.producer_id, transaction.first_offset));
            }
        }
    }
    let deletes = config.cleanup_policy.delete;
    let is_full = config
        .retention_bytes
        .is_some_and(|limit| config.tiering.is_some() || log.size_bytes() >= limit);
    Some(LogReport {
        partition: partition.id(),
        start: partition.log_start_offset(),
        retention_ms: config.retention_ms.filter(|_| deletes),
        is_full: is_full && deletes,
        aborted,
    })
}

fn report(run: &Run, partition: &Partition, state: &State) -> PartitionReport {
    let high_watermark = partition.high_watermark();
    let mut report = PartitionReport { high_watermark, ..PartitionReport::default() };
    let sealed = run.sealed.lock().get(&partition.id()).copied();
    report.is_sealed = sealed
        .is_some_and(|(epoch, end)| epoch == partition.leader_epoch() && end <= high_watermark);
    if let State::Sealing(epochs) = state
        && let Some(epoch) = epochs.get(partition.id().1.0 as usize)
    {
        let (_, epoch_end) = partition.log().end_offset_for_epoch(*epoch);
        report.high_watermark = end_before_seal(epoch_end, high_watermark);
    }
    if matches!(state, State::Draining(_)) {
        report.open_transactions = open_transactions(partition).iter().map(|it| it.id).collect();
    }
    let copy = run.copies.lock().get(&partition.id()).cloned();
    let Some(copy) = copy else { return report };
    let is_trimming = copy.start_to_reach().is_some();
    let progress = copy.progress.lock();
    let problem = progress.problem().map(str::to_owned);
    PartitionReport {
        source_end: progress.source.as_ref().map(|source| source.end),
        lag_ms: progress.lag_ms(partition.log().log_end_offset(), run.now()),
        missed: progress.missed,
        is_verified: !is_trimming && progress.source.is_some() && problem.is_none(),
        problem,
        ..report
    }
}
