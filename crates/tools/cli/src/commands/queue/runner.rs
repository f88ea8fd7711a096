//! What the worker hands its jobs to: a command or an HTTP service.

use super::delivery::{Job, Outcome, StartError};
use super::job_process::JobCommand;
use super::push::Push;

pub(super) enum Runner {
    Command(JobCommand),
    Push(Push),
}

impl Runner {
    /// Starts `job`, and calls `ended` from another thread.
    pub(super) fn start(
        &self,
        job: &Job<'_>,
        ended: impl FnOnce(Outcome) + Send + 'static,
    ) -> Result<(), StartError> {
        match self {
            Self::Command(command) => command.start(job, ended),
            Self::Push(push) => push.start(job, ended).map_err(StartError::ThisJob),
        }
    }

    /// What messages call a running job.
    pub(super) fn noun(&self) -> &'static str {
        match self {
            Self::Command(_) => "command",
            Self::Push(_) => "request",
        }
    }

    /// The name of [`Outcome::status`] in `--output json`.
    pub(super) fn status_field(&self) -> &'static str {
        match self {
            Self::Command(_) => "exit_status",
            Self::Push(_) => "http_status",
        }
    }
}
