//! Replication: this broker follows the partitions that others lead, and requests ISR changes for
//! the partitions that it leads.
//!
//! Owned by `Broker`. One task assigns partitions to fetchers (`assign`), and each fetcher has two
//! that receive records (`fetcher` and `stream`). Further tasks request ISR changes (`isr`), repair
//! damaged logs (`repair`, `unverified`), query the offsets of remote partitions (`peer_lag`), and
//! renew the leader lease (`leader_lease`). [`Replication::stop`] joins them before the logs close.
//! `gofka_core::replica` makes the decisions, through `partition/`.

mod apply;
mod arrivals;
mod assign;
mod assigned;
mod catch_up;
mod copy_steps;
mod fetcher;
mod isr;
mod leader_lease;
mod links;
mod options;
mod peer_lag;
mod repair;
mod repair_sources;
mod session;
mod stalls;
pub mod stream;
#[cfg(test)]
mod testing;
mod unverified;
mod wire;

use std::sync::Arc;

pub use arrivals::Arrivals;
use gofka_node::quorum_runtime::QuorumRuntime;
use gofka_node::tasks::Tasks;
use gofka_storage::RepairError;
pub use links::{Links, Reply, call_body};
pub use options::COMMIT_NEWS_WAIT;
pub use options::{ReplicationOptions, ReplicationSettings};
pub use peer_lag::{Oldest, PeerLag, Reader};
use repair::Repairer;
use tokio_util::sync::CancellationToken;

use crate::partition::Partition;

/// The running tasks.
#[derive(Debug)]
pub struct Replication {
    /// The lag of groups on partitions that only other brokers hold.
    pub peer_lag: Arc<PeerLag>,
    repairer: Repairer,
    stop: CancellationToken,
    tasks: Tasks,
}

impl Replication {
    /// Starts to follow. Needs a runtime.
    pub fn start(quorum: &QuorumRuntime, options: ReplicationOptions) -> Self {
        let (stop, tasks) = (CancellationToken::new(), Tasks::new());
        let options = Arc::new(options);
        let peer_lag: Arc<PeerLag> = Arc::default();
        let probe = || stalls::Probe::new(quorum.requests());
        let lease = leader_lease::run(options.clone(), probe());
        tasks.spawn_on(stop.clone().run_until_cancelled_owned(lease), quorum.handle());
        let watchdog =
            stalls::watch(probe(), options.partitions.clone(), options.handovers.clone());
        tasks.spawn_on(stop.clone().run_until_cancelled_owned(watchdog), quorum.handle());
        let repairer = Repairer { options: options.clone(), stop: stop.clone() };
        for _ in 0..repair::TASKS {
            tasks.spawn(repairer.clone().run());
        }
        for task in [
            Box::pin(isr::run(options.clone()))
                as std::pin::Pin<Box<dyn Future<Output = ()> + Send>>,
            Box::pin(peer_lag::run(options.clone(), peer_lag.clone())),
            Box::pin(unverified::run(options.clone())),
            Box::pin(assign::run(options, tasks.clone())),
        ] {
            let stop = stop.clone();
            tasks.spawn(async move {
                tokio::select! {
                    () = stop.cancelled() => {}
                    () = task => {}
                }
            });
        }
        Self { peer_lag, repairer, stop, tasks }
    }

    /// Gives up the damaged records of `partition` that no other copy has.
    pub async fn accept_loss(&self, partition: Arc<Partition>) -> Result<(), RepairError> {
        let (sender, result) = tokio::sync::oneshot::channel();
        let repairer = self.repairer.clone();

        // The work continues if the operator's connection closes.
        self.tasks.spawn(async move { drop(sender.send(repairer.accept_loss(&partition).await)) });
        result.await.unwrap_or(Err(RepairError::Interrupted))
    }

    /// Ends every task and waits for it.
    pub async fn stop(&self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}
