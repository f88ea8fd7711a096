//! Sends the commits of many partitions to the controller in one request, so that a thousand
//! uploads do not take a thousand syncs of the metadata log.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_raft::TieringChange;
use tokio::sync::{mpsc, oneshot};

use super::shared::{COMMITS_MAX, Commit, Shared};

/// The pause after a request, in which further commits gather.
const PAUSE: Duration = Duration::from_millis(10);

/// Commits `change`. On return, the partitions of this broker have applied the result.
pub(super) async fn commit(shared: &Shared, change: TieringChange) -> Result<(), ApiError> {
    let (sender, result) = oneshot::channel();
    // If the broker is stopping, the sender is dropped with the message.
    let _ = shared.commits.send((change, sender)).await;
    result.await.unwrap_or_else(|_| Err(ErrorCode::NotLeaderOrFollower.into()))
}

pub(super) async fn run(shared: Arc<Shared>, mut waiting: mpsc::Receiver<Commit>) {
    let (controller, mut commits) = (&shared.options.controller, Vec::new());
    while waiting.recv_many(&mut commits, COMMITS_MAX).await > 0 {
        let (changes, senders): (Vec<_>, Vec<_>) = commits.drain(..).unzip();
        let results = controller.change_tiering(changes).await;
        shared.options.partitions.apply(controller.image()).await;
        for (sender, result) in senders.into_iter().zip(results) {
            let _ = sender.send(result);
        }
        tokio::time::sleep(PAUSE).await;
    }
}
