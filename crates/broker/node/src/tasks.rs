//! Starts background tasks and blocking work.
//!
//! tokio's task code is generic, and is compiled again for each type of future or closure. These
//! functions put the work into a box first, so that it is compiled once.

use std::any::Any;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use gofka_core::containment;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;

/// The tasks of one owner, which waits for them when it stops. Clones share the tasks.
#[derive(Clone, Debug, Default)]
pub struct Tasks(TaskTracker);

impl Tasks {
    pub fn new() -> Self {
        Self::default()
    }

    /// Runs `task` on the caller's runtime, and drops its result.
    pub fn spawn(&self, task: impl Future + Send + 'static) {
        self.spawn_on(task, &Handle::current());
    }

    /// Runs `task` on `runtime`, and drops its result.
    pub fn spawn_on(&self, task: impl Future + Send + 'static, runtime: &Handle) {
        self.spawn_boxed(Box::pin(task.map(drop)), runtime);
    }

    /// The same for a task that has a box already.
    pub fn spawn_boxed(&self, task: BoxFuture<'static, ()>, runtime: &Handle) {
        self.0.spawn_on(task, runtime);
    }

    /// Lets [`Tasks::wait`] return. Tasks can still be added.
    pub fn close(&self) {
        self.0.close();
    }

    /// Returns when [`Tasks::close`] has been called and no task is left.
    pub async fn wait(&self) {
        self.0.wait().await;
    }

    /// The number of tasks that have not ended.
    pub fn count(&self) -> usize {
        self.0.len()
    }
}

type AnyResult = Box<dyn Any + Send>;

/// Runs `work` on a thread that may block. A panic in it continues in the caller.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(Box::new(|| Box::new(work()))).await {
        Ok(result) => *result.downcast().expect("the result has the type that the work returns"),
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}

fn spawn_blocking(work: Box<dyn FnOnce() -> AnyResult + Send>) -> JoinHandle<AnyResult> {
    let is_contained = containment::is_contained();
    tokio::task::spawn_blocking(
        move || if is_contained { containment::contain(work) } else { work() },
    )
}
