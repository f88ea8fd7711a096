//! A fault run with tiered storage: three nodes, and MinIO behind a proxy that disturbs requests
//! all the time. Idempotent producers write one topic and transactional producers another, while
//! consumers read from the end and from random offsets.
//!
//! Afterwards all nodes are restarted without local records, so everything is read from the store.
//! `faults::checks` judges the records and `faults::bucket` the objects.

mod fault;
mod test_bed;

pub use fault::Fault;

use super::metadata_log;
use super::run::ENOUGH;
use crate::broker::Kind;
use crate::faults::bucket::Expected;
use crate::faults::checks::{self, Guarantees};
use crate::faults::history::History;
use crate::faults::load::Load;
use crate::faults::report::Report;
use crate::faults::seed::Seed;
use crate::shell;
use test_bed::{TOPICS, TieredCluster};

/// One run.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    /// Each of them is injected `times` times, in an order that follows from the seed.
    pub faults: &'static [Fault],
    pub times: usize,
    pub has_backups: bool,
    pub seed: u64,
}

impl Run {
    /// Its name.
    pub fn title(&self) -> String {
        let elections = if self.is_unclean() { "unclean" } else { "clean" };
        let backups = if self.has_backups { "with" } else { "without" };
        format!("tiering {elections} {backups} backups {}", self.seed)
    }

    fn is_unclean(&self) -> bool {
        self.faults.contains(&Fault::UncleanElection)
    }
}

/// Does the run and judges it.
pub fn run(run: &Run) -> Result<Report, String> {
    let title = run.title();
    let mut tiered = TieredCluster::start(&title, run.is_unclean(), run.has_backups, run.seed)?;
    let report = inject_faults(&mut tiered, run).and_then(|it| judge(&mut tiered, run, it));
    report.map_err(|error| format!("{title}: {error}"))
}

/// Returns what the clients of each of [`TOPICS`] know.
fn inject_faults(tiered: &mut TieredCluster, run: &Run) -> Result<[History; 2], String> {
    let (mut seed, mut waiting) = (Seed::new(run.seed), run.faults.repeat(run.times));
    let mut loads = tiered.start_loads();
    tiered.disturb_store(None);
    wait_for_progress(tiered, &mut loads)?;
    while !waiting.is_empty() {
        let fault = waiting.remove(seed.below(waiting.len() as u64) as usize);
        tiered.test_bed.injected.push(fault.name());
        let over = fault.inject(tiered, &mut loads, &mut seed);
        let over = over.and_then(|()| wait_for_progress(tiered, &mut loads));
        over.map_err(|error| format!("{}: {error}", fault.name()))?;
    }
    let mut histories = [History::default(), History::default()];
    for (history, load) in histories.iter_mut().zip(loads) {
        history.add_load(&load.finish()?);
    }
    tiered.proxy.heal();
    Ok(histories)
}

/// Waits until all replicas are in sync, and each partition has taken and uploaded new records.
fn wait_for_progress(tiered: &TieredCluster, loads: &mut [Load; 2]) -> Result<(), String> {
    for (topic, load) in TOPICS.into_iter().zip(loads) {
        if !load.goes_on_in_each(topic.partitions, ENOUGH) {
            return Err(format!("nothing is acknowledged in {}", topic.name));
        }
    }
    tiered.wait_until_in_sync()?;
    tiered.wait_for_uploads()
}

fn judge(
    tiered: &mut TieredCluster,
    run: &Run,
    mut histories: [History; 2],
) -> Result<Report, String> {
    tiered.wait_until_disks_are_empty()?;
    // The restart also empties the caches.
    let cluster = &mut tiered.test_bed.cluster;
    let metadata_end = cluster.metadata_end().ok_or("the nodes do not get the metadata")?;
    cluster.stop();
    let mut complaints = metadata_log::compare(cluster, metadata_end);
    cluster.start_again();
    tiered.wait_until_in_sync()?;
    tiered.wait_until_disks_are_empty()?;
    for (topic, history) in TOPICS.into_iter().zip(&mut histories) {
        tiered.read_into(topic, history)?;
    }
    let [plain, transactional] = &histories;
    let mut report = Report::of(Kind::Gofka, &run.title(), plain, &Guarantees::default());
    let guarantees = Guarantees { transactions: true, ..Guarantees::default() };
    complaints.extend(checks::complaints(transactional, &guarantees));
    report.acknowledged += transactional.acks.len();
    report.lost += checks::lost(transactional, &guarantees).0;
    report.fault = format!(
        "{}; {} of {} requests to the store disturbed, {} transactions not committed",
        tiered.test_bed.injected.join(", "),
        tiered.disturbed_requests(),
        tiered.proxy.requests().len(),
        transactional.uncommitted.len(),
    );
    report.gaps = super::gap::gaps(plain.acks.iter(), &tiered.test_bed.faults);
    report.complaints.extend(complaints);
    report.complaints.extend(check_bucket(tiered, &histories, run.has_backups)?);
    Ok(report)
}

/// Checks the objects, deletes all topics, and checks that they leave nothing behind.
fn check_bucket(
    tiered: &TieredCluster,
    histories: &[History; 2],
    has_backups: bool,
) -> Result<Vec<String>, String> {
    let readings = histories.each_ref().map(History::last);
    let empty = Expected::internal_topics(readings[0], has_backups);
    let full = empty.clone().with(TOPICS[0].name, readings[0]).with(TOPICS[1].name, readings[1]);
    let complaints = full.wait_for(&tiered.store);
    if !complaints.is_empty() {
        return Ok(complaints);
    }
    for topic in readings[0].topics.keys() {
        let line = format!("topic delete {topic} --yes -b {}", tiered.test_bed.cluster.bootstrap());
        let done = shell::run(&line, "");
        if !done.status.success() {
            return Err(format!("{line}: {}", done.complaint));
        }
    }
    Ok(empty.wait_for(&tiered.store))
}
