//! What this broker reports about the mirrored partitions that it leads.

use gofka_mirror::State;
use gofka_mirror::api::PartitionReport;
use gofka_mirror::cut_over::end_before_seal;
use gofka_raft::image::PartitionId;
use gofka_replicas::partition::Partition;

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
