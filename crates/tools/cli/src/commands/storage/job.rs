//! Has a broker run a job in the object store, and shows that it is waiting.

use gofka_admin::Result;
use gofka_admin::storage::{NO_STORE, job_request, try_request};
use gofka_client::Connection;
use gofka_wire::storage::{Job, JobState};
use serde::de::DeserializeOwned;

use crate::progress;

/// Has the broker run `job`, and waits for its result. `doing` is shown meanwhile.
pub(crate) fn run_job<T: DeserializeOwned>(
    connection: &mut Connection,
    job: Job,
    doing: &str,
) -> Result<T> {
    let request = job_request(job);
    progress::start_status();
    progress::set_status(doing.to_owned());
    loop {
        if let JobState::Done(result) = try_request(connection, &request)?.ok_or(NO_STORE)? {
            progress::end();
            return Ok(result);
        }
    }
}
