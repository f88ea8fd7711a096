//! Work that the watchdog starts on a runtime, because it could wait for a stalled disk.

use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// At most one task. Dropping the job aborts it.
pub(super) struct Job {
    runtime: Handle,
    /// The task, and a channel that closes when it ends.
    running: Option<(JoinHandle<()>, Receiver<()>)>,
}

impl Job {
    pub(super) fn new(runtime: &Handle) -> Self {
        Self { runtime: runtime.clone(), running: None }
    }

    /// Starts `work`, unless the previous task is still running.
    pub(super) fn start(&mut self, work: impl Future<Output = ()> + Send + 'static) {
        if self.ends_within(Duration::ZERO) {
            let (open, closed) = sync_channel(0);
            let task = self.runtime.spawn(work.map(move |()| drop(open)).boxed());
            self.running = Some((task, closed));
        }
    }

    /// Waits for the task, and returns whether none is running.
    pub(super) fn ends_within(&self, limit: Duration) -> bool {
        let Some((_, closed)) = &self.running else { return true };
        closed.recv_timeout(limit) != Err(RecvTimeoutError::Timeout)
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        if let Some((task, _)) = &self.running {
            task.abort();
        }
    }
}
