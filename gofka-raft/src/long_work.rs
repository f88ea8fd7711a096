//! Keeps syncs, and work that grows with the number of partitions, from delaying heartbeats.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Work on fewer partitions or records takes a few milliseconds at most.
const ITEMS_MIN: usize = 2_000;

/// Runs `work` on this thread, while another thread runs the other tasks of the runtime.
pub fn blocking<T>(work: impl FnOnce() -> T) -> T {
    let has_workers = |runtime: Handle| runtime.runtime_flavor() == RuntimeFlavor::MultiThread;
    if Handle::try_current().is_ok_and(has_workers) {
        // With a box, tokio's code for this is compiled once, and not for each caller.
        let mut result = None;
        let boxed: Box<dyn FnOnce() + '_> = Box::new(|| result = Some(work()));
        tokio::task::block_in_place(boxed);
        result.expect("the work has run")
    } else {
        work()
    }
}

/// The same for work that is only long with many `items`.
pub(crate) fn run<T>(items: usize, work: impl FnOnce() -> T) -> T {
    if items >= ITEMS_MIN { blocking(work) } else { work() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_during_long_work() {
        let long = tokio::spawn(async {
            let (sender, receiver) = std::sync::mpsc::sync_channel(1);
            tokio::spawn(async move { sender.send(7) });
            run(ITEMS_MIN, || receiver.recv_timeout(std::time::Duration::from_secs(60)))
        });
        assert_eq!(long.await.unwrap(), Ok(7));
    }
}
