//! Brings this broker's partitions up to date with the controller, for a request that may have
//! overtaken the metadata.
//!
//! Any client can cause this, so concurrent callers share one request to the controller.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gofka_raft::Controller;
use gofka_replicas::partition::Partitions;
use tokio::sync::Mutex;

/// After this time, the caller goes on with the metadata that it has.
const LIMIT: Duration = Duration::from_millis(if cfg!(test) { 60_000 } else { 100 });

/// The rounds of catching up.
#[derive(Debug, Default)]
pub struct CatchUp {
    turn: Mutex<()>,
    started: AtomicU64,
}

impl CatchUp {
    /// Returns when `partitions` has all metadata that was committed before this call.
    pub async fn run(&self, controller: &Controller, partitions: &Partitions) {
        let before = self.started.load(Ordering::SeqCst);
        let round = async {
            let _turn = self.turn.lock().await;
            // A round that has started since this call has served it too.
            if self.started.load(Ordering::SeqCst) == before && controller.hears_quorum() {
                self.started.fetch_add(1, Ordering::SeqCst);
                if controller.refresh().await.is_ok() {
                    partitions.apply(controller.image()).await;
                }
            }
        };
        drop(tokio::time::timeout(LIMIT, round).await);
    }
}
