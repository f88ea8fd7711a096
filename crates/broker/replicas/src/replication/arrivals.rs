//! Judges a transfer by its progress, so that a slow link is not taken for a dead one.

use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Counts the bytes of a response while they arrive.
#[derive(Debug, Default)]
pub struct Arrivals(AtomicU64);

impl Arrivals {
    pub fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub fn bytes(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Awaits `transfer`, in steps of `patience`. Returns `None` after a step without new bytes.
    pub async fn while_arriving<T>(
        &self,
        patience: Duration,
        transfer: impl Future<Output = T>,
    ) -> Option<T> {
        let mut transfer = pin!(transfer);
        loop {
            let before = self.bytes();
            match tokio::time::timeout(patience, &mut transfer).await {
                Ok(result) => return Some(result),
                Err(_) if self.bytes() == before => return None,
                Err(_) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a transfer with these pauses between its bytes completes, with 10 s of patience.
    async fn completes(pauses_s: &[u64]) -> bool {
        let arrivals = Arrivals::default();
        let transfer = async {
            for pause in pauses_s {
                tokio::time::sleep(Duration::from_secs(*pause)).await;
                arrivals.add(1);
            }
        };

        arrivals.while_arriving(Duration::from_secs(10), transfer).await.is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn a_transfer_may_take_any_time_while_bytes_arrive() {
        assert!(completes(&[9; 100]).await);
        assert!(!completes(&[11]).await);
        assert!(!completes(&[9, 9, 21]).await);
    }
}
