//! A reusable timer for consecutive short waits that mostly end early.
//!
//! Each fetch session and stream of a follower has one. Creating the runtime's earliest timer wakes
//! its sleeping thread, whereas postponing an existing timer does not.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};

use parking_lot::Mutex;
use tokio::time::{Instant, Sleep, sleep_until};

/// It stays set when its wait is given up.
#[derive(Debug, Default)]
pub struct KeptTimer(Mutex<Option<Pin<Box<Sleep>>>>);

impl KeptTimer {
    /// Waits until `at`. For one task at a time.
    pub async fn until(&self, at: Instant) {
        poll_fn(|cx| self.poll_until(cx, at)).await;
    }

    /// One poll of [`KeptTimer::until`].
    pub fn poll_until(&self, cx: &mut Context<'_>, at: Instant) -> Poll<()> {
        let mut kept = self.0.lock();
        let sleep = kept.get_or_insert_with(|| Box::pin(sleep_until(at)));
        if sleep.deadline() != at {
            sleep.as_mut().reset(at);
        }
        sleep.as_mut().poll(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use gofka_node::clock::timer_now;

    use super::*;

    #[tokio::test]
    async fn each_wait_ends_at_its_own_time() {
        let (timer, begin) = (KeptTimer::default(), timer_now());
        let at = |millis| begin + Duration::from_millis(millis);
        for (given_up, wanted) in [(5, 20), (3_600_000, 30), (35, 50)] {
            let _ = futures_util::poll!(Box::pin(timer.until(at(given_up))));
            let waited = tokio::time::timeout(Duration::from_secs(60), timer.until(at(wanted)));
            assert!(waited.await.is_ok() && timer_now() >= at(wanted), "{wanted}");
        }
    }
}
