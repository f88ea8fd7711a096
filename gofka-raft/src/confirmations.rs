//! Lets concurrent requests share one confirmation that this member still leads.
//!
//! A confirmation is a message to each voter. One for each request would need a connection each, so
//! a controller with a backlog would spend its time on TLS handshakes.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Mutex;

/// One confirmation runs at a time, for all requests that arrived before it began.
#[derive(Debug, Default)]
pub(crate) struct Confirmations {
    begun: AtomicU64,
    last: Mutex<Finished>,
}

#[derive(Debug, Default)]
struct Finished {
    number: u64,
    /// The term that a majority has confirmed, if it has.
    term: Option<u64>,
}

impl Confirmations {
    /// The result of a confirmation that began after this call. Runs `confirm` if there is none.
    pub(crate) async fn next(&self, confirm: impl Future<Output = Option<u64>>) -> Option<u64> {
        let begun_before = self.begun.load(Ordering::SeqCst);

        let mut last = self.last.lock().await;
        if last.number <= begun_before {
            let number = self.begun.fetch_add(1, Ordering::SeqCst) + 1;
            *last = Finished { number, term: confirm.await };
        }
        last.term
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn requests_share_only_a_confirmation_that_began_after_they_arrived() {
        let confirmations = Confirmations::default();
        let request = |term| {
            confirmations.next(async move {
                tokio::task::yield_now().await;
                Some(term)
            })
        };

        assert_eq!(join_all((1..=4).map(request)).await, [1, 2, 2, 2].map(Some));
        assert_eq!(request(5).await, Some(5));
    }
}
