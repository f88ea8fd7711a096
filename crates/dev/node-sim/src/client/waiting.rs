//! The client's pauses, timeouts and retries.

use std::time::Duration;

use anyhow::Result;
use tokio::time::{Instant, sleep, timeout};

/// The client gives an attempt up after this time. Its request may still take effect.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The time in which the workloads begin new work.
#[derive(Clone, Copy)]
pub(super) struct LoadTime {
    end: Instant,
}

impl LoadTime {
    pub(super) fn start(length: Duration) -> Self {
        Self { end: now() + length }
    }

    pub(super) fn is_over(self) -> bool {
        now() >= self.end
    }
}

#[expect(clippy::disallowed_methods, reason = "this clock is simulated")]
pub(super) fn now() -> Instant {
    Instant::now()
}

pub(super) async fn pause_up_to(ms: u64) {
    sleep(Duration::from_millis(fastrand::u64(..ms))).await;
}

/// A topic that is created earlier can change its leaders without a fault.
pub(super) async fn until_nodes_have_joined() {
    sleep(Duration::from_secs(3)).await;
}

pub(super) async fn attempt<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(ATTEMPT_TIMEOUT, work).await?
}

/// Prints the cause after a minute, in case the world ends the run.
pub(super) async fn retry<T>(goal: &str, mut work: impl AsyncFnMut() -> Result<T>) -> T {
    let mut report_at = Some(now() + Duration::from_secs(60));
    loop {
        match attempt(work()).await {
            Ok(value) => return value,
            Err(error) if report_at.is_some_and(|at| at <= now()) => {
                println!("cannot {goal}: {error:#}");
                report_at = None;
            }
            Err(_) => {}
        }
        sleep(RETRY_PAUSE).await;
    }
}
