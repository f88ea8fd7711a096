//! Samples the counters and the lag of groups every ten seconds, for the history in `trace/`.
//!
//! One task, started and joined by `start.rs`. It reads no log, and calls other nodes only while
//! the history is being viewed.

use std::sync::Arc;

use gofka_assembly::Broker;
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_node::trace::History;
use tokio::task::JoinHandle;

use super::state_metrics;

/// For every so many offsets that groups have here, their lag is found one sample less often.
const OFFSETS_PER_SAMPLE: usize = 1_000;
/// But every five minutes at least.
const SKIPPED_MAX: usize = 29;
/// And every minute while somebody looks: what other nodes have told does not hold much longer.
const WATCHED_SKIPPED_MAX: usize = 5;

/// The task that samples.
pub(super) struct Sampler(JoinHandle<()>);

impl Sampler {
    /// Samples until `broker` stops.
    pub(super) fn start(broker: Arc<Broker>) -> Self {
        Self(tokio::spawn(run(broker)))
    }

    /// Waits for its end, once the broker is stopping.
    pub(super) async fn join(self) {
        if self.0.await.is_err() {
            log::error!("the task that samples the metrics history panicked");
        }
    }
}

async fn run(broker: Arc<Broker>) {
    let mut to_skip = 0;
    loop {
        let now = broker.clock.now();
        broker.trace.history.sample(now, broker.metrics.totals());
        let due = tokio::time::sleep(History::until_due(now.wall));
        if broker.stopping.run_until_cancelled(due).await.is_none() {
            return;
        }
        if to_skip > 0 {
            to_skip -= 1;
            continue;
        }
        let (seen, is_watched) = (broker.clone(), broker.trace.history.was_watched());
        let find = move || state_metrics::lags_by_group(&seen, is_watched);
        let (lags, offsets) = blocking(find).await;
        broker.trace.history.set_lags(lags);
        let most = if is_watched { WATCHED_SKIPPED_MAX } else { SKIPPED_MAX };
        to_skip = (offsets / OFFSETS_PER_SAMPLE).min(most);
    }
}
