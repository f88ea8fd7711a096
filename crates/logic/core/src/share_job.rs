//! An unfinished record of a share group, as partition leaders report it to `gofka queue jobs`.

use serde::{Deserialize, Serialize};

/// The most jobs of each state that a client may ask for.
pub const JOBS_MAX: usize = 10_000;

/// Why a job is not finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JobState {
    /// The job keeps other jobs from being delivered, or its dead letter is not written yet.
    Stuck,
    /// A member has acquired the job.
    Locked,
    /// The job is not due yet.
    Waiting,
}

/// One job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareJob {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
    /// The state.
    pub state: JobState,
    /// How often the job was delivered.
    pub deliveries: i16,
    /// The member that holds the lock.
    pub member: Option<String>,
    /// When the lock expires or the job is due, in ms since 1970.
    pub until_ms: Option<i64>,
    /// Why the job is stuck.
    pub reason: Option<String>,
}

/// Sorts `jobs` by state, and keeps the first `limit` of each state. Waiting jobs are in the order
/// of their due times, and the others in the order of their offsets.
pub fn keep_first(jobs: &mut Vec<ShareJob>, limit: usize) {
    fn key(job: &ShareJob) -> (JobState, Option<i64>, &str, i32, i64) {
        let due = job.until_ms.filter(|_| job.state == JobState::Waiting);
        (job.state, due, job.topic.as_str(), job.partition, job.offset)
    }
    jobs.sort_by(|one, other| key(one).cmp(&key(other)));
    let mut kept = [0; 3];
    jobs.retain(|job| {
        kept[job.state as usize] += 1;
        kept[job.state as usize] <= limit
    });
}
