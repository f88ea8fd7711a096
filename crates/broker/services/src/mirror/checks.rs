//! Hands the keeper's readiness checks to those who ask for them. Requests that arrive together
//! share one round, so they add little load on the source.

use std::sync::Arc;

use gofka_mirror::keeper::Keeper;
use gofka_mirror::readiness::Readiness;
use tokio::sync::watch;

pub(super) struct Checks {
    /// The number of requests so far.
    requests: watch::Sender<u64>,
    /// The latest result, and the number of requests when its round began.
    results: watch::Sender<(Arc<Readiness>, u64)>,
}

impl Default for Checks {
    fn default() -> Self {
        let first = Arc::new(Keeper::default().readiness());
        Self { requests: watch::Sender::new(0), results: watch::Sender::new((first, 0)) }
    }
}

impl Checks {
    pub(super) fn latest(&self) -> Arc<Readiness> {
        self.results.borrow().0.clone()
    }

    /// The result of a round that begins after this call. `None` if no keeper task runs.
    pub(super) async fn fresh(&self) -> Option<Arc<Readiness>> {
        self.requests.send_modify(|count| *count += 1);
        let count = *self.requests.borrow();
        let mut results = self.results.subscribe();
        tokio::select! {
            () = self.requests.closed() => None,
            result = results.wait_for(|(_, served)| *served >= count) => {
                Some(result.ok()?.0.clone())
            }
        }
    }

    pub(super) fn requests(&self) -> watch::Receiver<u64> {
        self.requests.subscribe()
    }

    /// Notes that a round is taking long, so that nobody relies on the result before it.
    pub(super) fn outdate(&self, why: &str) {
        self.results.send_modify(|(readiness, _)| *readiness = Arc::new(readiness.outdated(why)));
    }

    pub(super) fn publish(&self, readiness: Readiness, requests: u64) {
        self.results.send_replace((Arc::new(readiness), requests));
    }
}
