//! Waits until brokers in `page-cache` mode have synced, by themselves, what they acknowledged.
//!
//! A power loss after that may take only later records. This replaces the documented window of one
//! second in test runs, where a busy machine can delay a sync. The evidence is each log
//! directory's checkpoint of recovery points.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use super::history::{Nanos, now};
use crate::cluster::admin_client::AdminClient;
use crate::process::eventually;
use crate::time_limits::HANG;

/// One replica in a log directory.
#[derive(Debug)]
struct Log {
    path: PathBuf,
    topic: String,
    index: i32,
    /// Contains the topic's id, and so changes when the topic is deleted and created again.
    identity: String,
}

impl Log {
    fn at(path: PathBuf) -> Option<Self> {
        let (topic, index) = path.file_name()?.to_str()?.rsplit_once('-')?;
        let (topic, index, identity) = (topic.to_owned(), index.parse().ok()?, identity(&path)?);
        (topic != "__cluster_metadata").then_some(Self { path, topic, index, identity })
    }

    fn is_deleted(&self) -> bool {
        identity(&self.path).as_ref() != Some(&self.identity)
    }

    /// The latest offset, from the broker that leads the partition.
    fn end(&self, brokers: &[SocketAddr]) -> Option<i64> {
        brokers.iter().find_map(|broker| {
            let ends = AdminClient::connect(*broker).ok()?.ends(&self.topic, &[(self.index, -1)]);
            ends.ok()?.first().map(|(_, end)| *end)
        })
    }

    fn recovery_point(&self) -> i64 {
        let checkpoint = self.path.with_file_name("recovery-point-offset-checkpoint");
        let text = fs::read_to_string(checkpoint).unwrap_or_default();
        let name = format!("{} {} ", self.topic, self.index);
        text.lines().find_map(|line| line.strip_prefix(&name)?.parse().ok()).unwrap_or(0)
    }
}

fn identity(log: &Path) -> Option<String> {
    fs::read_to_string(log.join("partition.metadata")).ok()
}

/// Waits until the logs in `log_dirs` are synced up to where they end now, and returns that time.
/// `only` restricts the wait to one topic.
pub fn wait(
    brokers: &[SocketAddr],
    log_dirs: &[PathBuf],
    only: Option<&str>,
) -> Result<Nanos, String> {
    let begin = now();
    let mut logs = Vec::new();
    for dir in log_dirs {
        let entries = fs::read_dir(dir).map_err(|error| format!("{}: {error}", dir.display()))?;
        logs.extend(entries.flatten().filter_map(|entry| Log::at(entry.path())));
    }
    logs.retain(|log| only.is_none_or(|topic| topic == log.topic));
    if logs.is_empty() {
        return Err(format!("there are no logs to wait for in {log_dirs:?}"));
    }
    let mut ends = BTreeMap::new();
    let all_are_synced = eventually(HANG, || {
        logs.retain(|log| {
            if !ends.contains_key(&log.path) {
                ends.extend(log.end(brokers).map(|end| (log.path.clone(), end)));
            }
            let is_synced = ends.get(&log.path).is_some_and(|end| log.recovery_point() >= *end);
            !is_synced && !log.is_deleted()
        });
        logs.is_empty()
    });
    if all_are_synced { Ok(begin) } else { Err(format!("these logs are never synced: {logs:?}")) }
}
