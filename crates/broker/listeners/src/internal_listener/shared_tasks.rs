//! Runs several replication streams on one task.
//!
//! An append wakes the streams of all its followers. The runtime runs the first task that is woken
//! on the same thread, but wakes another thread for the second one, which costs more than sending a
//! record. No stream blocks, so they do not hold each other up. There is one task for every two
//! cores, and none before the first stream.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::task::AtomicWaker;
use futures_util::{FutureExt, StreamExt};
use gofka_node::tasks::Tasks;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

/// How often a task polls its futures before it lets other tasks run.
const ROUNDS_MAX: usize = 8;

type Job = BoxFuture<'static, ()>;

/// The tasks. They end when `stop` is cancelled.
pub(super) struct SharedTasks {
    tracker: Tasks,
    stop: CancellationToken,
    /// The way to each task. Each of its futures holds a clone, so the clones count them.
    tasks: Mutex<Vec<mpsc::Sender<Job>>>,
}

impl SharedTasks {
    pub(super) fn new(tracker: Tasks, stop: CancellationToken) -> Self {
        Self { tracker, stop, tasks: Mutex::default() }
    }

    /// Runs `future` on the task that has the fewest, until it ends or the caller stops waiting.
    /// `None` if it has panicked, or the tasks were stopped.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let (mut sender, result) = oneshot::channel();
        let job = async move {
            tokio::select! {
                biased;
                output = future => drop(sender.send(output)),
                () = sender.closed() => {}
            }
        };
        let task = self.least_busy();
        task.send(AssertUnwindSafe(job).catch_unwind().map(drop).boxed()).await.ok()?;
        result.await.ok()
    }

    fn least_busy(&self) -> mpsc::Sender<Job> {
        let mut tasks = self.tasks.lock();
        let count_max = tokio::runtime::Handle::current().metrics().num_workers().div_ceil(2);
        if tasks.len() < count_max {
            let (sender, jobs) = mpsc::channel(1);
            self.tracker.spawn(self.stop.clone().run_until_cancelled_owned(drive(jobs)));
            tasks.push(sender);
        }
        tasks.iter().min_by_key(|task| task.strong_count()).expect("there is a task").clone()
    }
}

/// Wakes a task only while it is not running. A task that wakes itself is queued behind others, for
/// which the runtime wakes another thread.
#[derive(Default)]
struct IdleWaker {
    is_running: AtomicBool,
    is_woken: AtomicBool,
    task: AtomicWaker,
}

impl Wake for IdleWaker {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, SeqCst);
        if !self.is_running.load(SeqCst) {
            self.task.wake();
        }
    }
}

async fn drive(mut new: mpsc::Receiver<Job>) {
    let (mut jobs, idle) = (FuturesUnordered::new(), Arc::new(IdleWaker::default()));
    let waker = Waker::from(idle.clone());
    poll_fn(|task| {
        idle.task.register(task.waker());
        let cx = &mut Context::from_waker(&waker);
        for _ in 0..ROUNDS_MAX {
            idle.is_running.store(true, SeqCst);
            idle.is_woken.store(false, SeqCst);
            while let Poll::Ready(Some(job)) = new.poll_recv(cx) {
                jobs.push(job);
            }
            while jobs.poll_next_unpin(cx) == Poll::Ready(Some(())) {}
            idle.is_running.store(false, SeqCst);
            if !idle.is_woken.load(SeqCst) {
                return Poll::Pending;
            }
        }
        task.waker().wake_by_ref();
        Poll::<()>::Pending
    })
    .await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn futures_on_one_task_wait_for_each_other_and_end_separately() {
        let (tracker, stop) = (Tasks::new(), CancellationToken::new());
        let tasks = SharedTasks::new(tracker.clone(), stop.clone());
        let (sender, receiver) = oneshot::channel();
        let panics = tasks.run(async { std::panic::resume_unwind(Box::new(())) });
        let results: (_, Option<()>, _) =
            tokio::join!(tasks.run(receiver), panics, tasks.run(async { sender.send(7) }));
        assert_eq!(results, (Some(Ok(7)), None, Some(Ok(()))));
        assert_eq!(tracker.count(), 1);

        let (sender, receiver) = oneshot::channel::<()>();
        let abandoned = tasks.run(async move {
            std::future::pending::<()>().await;
            drop(sender);
        });
        assert_eq!(abandoned.now_or_never(), None);
        assert!(receiver.await.is_err(), "the future is dropped with its caller");

        stop.cancel();
        tracker.close();
        tracker.wait().await;
    }
}
