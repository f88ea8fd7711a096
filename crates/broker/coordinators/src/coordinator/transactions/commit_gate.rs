//! Delays the commit markers of transactions while a backup is cut (ADR 30).
//!
//! Once the gate is closed and empty, each transaction of this broker has all its commit markers or
//! none. It opens by itself, so a keeper that fails delays commits only briefly.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

/// How long a cut waits for the commits that are under way.
const DRAIN_LIMIT: Duration = Duration::from_secs(1);
/// How long the gate stays closed at most.
const HOLD_LIMIT: Duration = Duration::from_secs(3);

/// One gate for all transactions of a broker.
#[derive(Debug, Default)]
pub(super) struct CommitGate(Arc<watch::Sender<State>>);

#[derive(Debug, Default)]
struct State {
    /// The cut that has closed the gate, and when the gate opens at the latest.
    hold: Option<(u64, Instant)>,
    /// The commits that are writing their markers.
    passing: usize,
    /// Those of them that have had to try a partition again.
    stuck: usize,
}

/// Lets one commit write its markers.
#[derive(Debug)]
pub(super) struct CommitPermit {
    state: Arc<watch::Sender<State>>,
    is_stuck: bool,
}

impl CommitGate {
    /// Waits until the gate is open.
    pub(super) async fn enter(&self) -> CommitPermit {
        loop {
            let mut closed_until = None;
            self.0.send_if_modified(|state| {
                closed_until = state.hold.map(|(_, until)| until);
                state.passing += usize::from(closed_until.is_none());
                false
            });
            let Some(until) = closed_until else { return self.pass() };
            let mut changes = self.0.subscribe();
            if timeout_at(until, changes.wait_for(|state| state.hold.is_none())).await.is_err() {
                self.0
                    .send_if_modified(|state| state.hold.take_if(|(_, it)| *it <= until).is_some());
            }
        }
    }

    /// For a commit that an earlier coordinator has begun, so that it may have some markers
    /// already. It cannot wait, and makes the current cut fail.
    pub(super) fn resume(&self) -> CommitPermit {
        self.0.send_modify(|state| (state.hold, state.passing) = (None, state.passing + 1));
        self.pass()
    }

    fn pass(&self) -> CommitPermit {
        CommitPermit { state: self.0.clone(), is_stuck: false }
    }

    /// Closes the gate for `cut`, and waits until it is empty. False if a commit takes too long.
    /// The gate stays closed then too, so that the cut splits no other transaction.
    pub(super) async fn close(&self, cut: u64, now: Instant) -> bool {
        self.0.send_modify(|state| state.hold = Some((cut, now + HOLD_LIMIT)));
        let mut changes = self.0.subscribe();
        let waited = timeout(DRAIN_LIMIT, changes.wait_for(|state| state.passing == state.stuck));
        waited.await.is_ok_and(|state| state.is_ok_and(|state| state.passing == 0))
    }

    /// Opens the gate. Returns whether it has been closed for `cut` until now.
    pub(super) fn open(&self, cut: u64) -> bool {
        self.0.send_if_modified(|state| state.hold.take_if(|(id, _)| *id == cut).is_some())
    }
}

impl CommitPermit {
    /// Notes that a partition has not taken its marker, so that no cut waits for this commit.
    pub(super) fn note_retry(&mut self) {
        if !std::mem::replace(&mut self.is_stuck, true) {
            self.state.send_modify(|state| state.stuck += 1);
        }
    }
}

impl Drop for CommitPermit {
    fn drop(&mut self) {
        self.state.send_if_modified(|state| {
            state.passing -= 1;
            state.stuck -= usize::from(self.is_stuck);
            state.hold.is_some()
        });
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use gofka_node::clock::timer_now;

    use super::*;

    /// A gate that is closed at this time does not open by itself during a test.
    fn later() -> Instant {
        timer_now() + 1_000 * HOLD_LIMIT
    }

    #[tokio::test]
    async fn a_cut_waits_for_running_commits_and_delays_new_ones() {
        let gate = CommitGate::default();
        let running = gate.enter().await;
        let mut closing = Box::pin(gate.close(1, later()));
        assert!((&mut closing).now_or_never().is_none());
        let mut next = Box::pin(gate.enter());
        drop(running);
        assert!(closing.await && (&mut next).now_or_never().is_none());
        assert!(!gate.open(2) && gate.open(1) && next.now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_cut_fails_if_any_commit_has_passed_or_is_stuck() {
        let gate = CommitGate::default();
        assert!(gate.close(1, timer_now() - HOLD_LIMIT).await);
        drop(gate.enter().await);
        assert!(!gate.open(1), "the gate has opened by itself");
        assert!(gate.close(2, later()).await);
        let mut resumed = gate.resume();
        assert!(!gate.open(2));
        resumed.note_retry();
        assert_eq!(gate.close(3, later()).now_or_never(), Some(false));
        assert!(gate.enter().now_or_never().is_none(), "other commits are still delayed");
        assert!(gate.open(3) && gate.enter().now_or_never().is_some());
    }
}
