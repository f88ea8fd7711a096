//! Passes the controller's requests for a drain to this node's broker (see `drains.rs`).

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use crate::image::PartitionId;

const QUEUED_MAX: usize = 64;

/// The partitions that this broker should drain.
#[derive(Debug)]
pub struct DrainRequest {
    pub partitions: Vec<PartitionId>,
    /// The controller proceeds when this is dropped.
    pub done: oneshot::Sender<()>,
}

/// Has no receiver until the broker runs.
#[derive(Debug, Default)]
pub(crate) struct DrainRequests {
    broker: Mutex<Option<mpsc::Sender<DrainRequest>>>,
}

impl DrainRequests {
    pub(crate) fn subscribe(&self) -> mpsc::Receiver<DrainRequest> {
        let (sender, receiver) = mpsc::channel(QUEUED_MAX);
        *self.broker.lock() = Some(sender);
        receiver
    }

    /// Returns when the broker has drained `partitions`, or has given up.
    pub(crate) async fn drain(&self, partitions: Vec<PartitionId>) {
        let Some(broker) = self.broker.lock().clone() else { return };
        let (done, is_done) = oneshot::channel();

        if broker.send(DrainRequest { partitions, done }).await.is_ok() {
            let _ = is_done.await;
        }
    }
}
