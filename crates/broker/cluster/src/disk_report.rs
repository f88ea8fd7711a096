//! Reports the sizes of this broker's replicas and its disk space to the balancer.

use gofka_balance::DiskSpace;
use gofka_node::tasks::blocking;
use gofka_raft::balancer::DiskReport;
use gofka_replicas::partition::Partitions;
use gofka_storage::DirDescription;

/// The report of this broker. The sizes come from the file system, on a blocking thread.
pub(super) async fn of(partitions: &Partitions) -> DiskReport {
    let dirs = partitions.dirs().clone();
    blocking(move || describe(&dirs.describe())).await
}

/// Responds to another broker. During the start, `partitions` is `None` and the response is empty.
pub async fn respond(partitions: Option<&Partitions>) -> Vec<u8> {
    let Some(partitions) = partitions else { return Vec::new() };
    serde_json::to_vec(&of(partitions).await).expect("names and numbers")
}

fn describe(dirs: &[DirDescription]) -> DiskReport {
    let (mut report, mut spaces) = (DiskReport::default(), Vec::new());
    for dir in dirs.iter().filter(|dir| dir.offline.is_none()) {
        let mut stored = 0;
        for log in &dir.logs {
            let (name, bytes) = (log.partition(), log.size_bytes());
            report.sizes.entry(name.topic.to_string()).or_default().push((name.partition.0, bytes));
            if dir.low_on_space {
                let full = report.without_space.entry(name.topic.to_string()).or_default();
                full.insert(name.partition.0);
            }
            stored += bytes;
        }
        let space = DiskSpace::of_directory(stored, dir.usable_bytes);
        let free_bytes = if dir.low_on_space { 0 } else { space.free_bytes };
        spaces.extend((!dir.is_cordoned).then_some(DiskSpace { free_bytes, ..space }));
    }
    report.space = DiskSpace::of_node(&spaces).unwrap_or_default();
    report
}
