//! The pauses between attempts while a leader changes.

use std::time::Duration;

use gofka_node::clock::timer_now;
use gofka_rest_format::{Error, Result};
use tokio::time::{Instant, sleep};

/// Longer than a failover, and shorter than the 10 seconds that many webhook senders wait.
const RETRY_TIME: Duration = Duration::from_secs(8);
const PAUSE_MAX: Duration = Duration::from_millis(250);

#[derive(Default)]
pub(crate) struct Backoff {
    next_pause: Duration,
    first_failure: Option<Instant>,
}

impl Backoff {
    /// Does not wait at the first call, and longer at each further one.
    pub(crate) async fn pause(&mut self) {
        if !self.next_pause.is_zero() {
            Box::pin(sleep(self.next_pause)).await;
        }
        self.next_pause = (self.next_pause * 2 + Duration::from_millis(1)).min(PAUSE_MAX);
    }

    /// The next failure gets the whole time again.
    pub(crate) fn succeeded(&mut self) {
        self.first_failure = None;
    }

    /// Pauses before the next attempt, or returns `error` if there is none.
    pub(crate) async fn retry(&mut self, error: Error) -> Result<()> {
        let since = *self.first_failure.get_or_insert_with(timer_now);
        if error.status() != 503 || timer_now() - since > RETRY_TIME {
            return Err(error);
        }
        self.pause().await;
        Ok(())
    }
}
