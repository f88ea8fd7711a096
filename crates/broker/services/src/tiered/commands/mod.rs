//! What operators ask a broker to do with the object store, one file for each command.
//!
//! Work that may take longer than a request runs as a job. The command repeats its request, with
//! the same random number, until the job has a result.

mod move_store;
mod probe;
mod take_over;
mod verify;

use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_tiered::history::{self, Entry};
use gofka_wire::storage::{BackupTime, Job, JobState};
use gofka_wire::topic_restore::TopicRestore;
use serde::Serialize;
use serde_json::Value;
use tokio::sync::watch;

pub(super) use self::probe::probe;
pub(super) use self::take_over::take_over;
use super::ownership::Found;
use super::restore;
use super::shared::Shared;
use super::state::Outcome;

/// The jobs that may run on one broker at the same time.
const JOBS_MAX: usize = 8;

pub(super) async fn run_job(
    shared: &Arc<Shared>,
    key: (u64, Job),
    limit: Duration,
) -> Result<JobState<Value>, ApiError> {
    let mut outcome = start(shared, &key)?;
    let Ok(outcome) = tokio::time::timeout(limit, outcome.wait_for(Option::is_some)).await else {
        return Ok(JobState::Running);
    };
    let outcome = outcome.ok().and_then(|outcome| outcome.clone());
    shared.jobs.lock().remove(&key);
    let outcome = outcome.unwrap_or_else(|| Err("the node is stopping".to_owned()));
    outcome.map(JobState::Done).map_err(|why| ApiError::new(ErrorCode::UnknownServerError, why))
}

fn start(
    shared: &Arc<Shared>,
    key: &(u64, Job),
) -> Result<watch::Receiver<Option<Outcome>>, ApiError> {
    let mut jobs = shared.jobs.lock();
    if let Some(running) = jobs.get(key) {
        return Ok(running.clone());
    }
    if jobs.len() >= JOBS_MAX {
        jobs.retain(|_, outcome| outcome.borrow().is_none());
    }
    if jobs.len() >= JOBS_MAX {
        let why = format!("the node is running {JOBS_MAX} such commands already. Try again later");
        return Err(ApiError::new(ErrorCode::PolicyViolation, why));
    }
    let ((sender, receiver), running, job) = (watch::channel(None), shared.clone(), key.1.clone());
    shared.spawn(async move { drop(sender.send_replace(Some(run(&running, job).await))) });
    jobs.insert(key.clone(), receiver.clone());
    Ok(receiver)
}

async fn run(shared: &Arc<Shared>, job: Job) -> Outcome {
    fn json(result: impl Serialize) -> Value {
        serde_json::to_value(result).expect("plain texts and numbers")
    }
    match job {
        Job::Verify { reads_content, all_backups } => {
            Ok(json(verify::verify(shared, reads_content, all_backups).await))
        }
        Job::TakeOver { dry_run, force } => take_over(shared, dry_run, force).await.map(json),
        Job::Move { location, force } => {
            move_store::move_to(shared, location, force).await.map(json)
        }
        Job::RestoreTopic { topic, at_ms, name } => {
            let request = TopicRestore { topic, at_ms, name, ..TopicRestore::default() };
            restore::restore(shared, &request).await.map(json).map_err(|why| why.to_string())
        }
        Job::Restore(request) => {
            restore::restore(shared, &request).await.map(json).map_err(|why| why.to_string())
        }
        Job::TopicHistory(name) => {
            restore::list(shared, &name).await.map(json).map_err(|why| why.to_string())
        }
    }
}

/// The backups of `cluster`, the newest first.
async fn history_of(shared: &Shared, cluster: &str) -> Result<Vec<Entry>, String> {
    let found = Found::read_to_replace(shared.bucket(), cluster).await?;
    history::list(shared.bucket(), cluster, found.backup()).await.map_err(|error| error.to_string())
}

pub(super) async fn backups(shared: &Shared) -> Result<Vec<BackupTime>, String> {
    let lineage = shared.options.controller.image().lineage();
    let mut entries = Vec::new();
    for cluster in lineage.iter().rev() {
        entries.extend(history_of(shared, cluster).await?);
    }
    let backups = entries.into_iter().map(|entry| BackupTime {
        time_ms: entry.taken_at.0,
        is_inconsistent: gofka_tiered::layout::is_inconsistent_backup(&entry.key),
        key: entry.key,
    });
    Ok(backups.collect())
}
