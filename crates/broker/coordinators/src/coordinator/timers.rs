//! The task that runs the timers of shards, and periodically expires their state.

use std::sync::Arc;
use std::time::Duration;

use super::{CoordinatorType, Inner};

/// A task that wakes up so much too late has stood still, with all of the process.
const STANDSTILL: Duration = Duration::from_secs(2);

/// Calls the shards until the coordinator stops.
pub(super) async fn run<C: CoordinatorType>(inner: Arc<Inner<C>>) {
    let clock = inner.options.clock;
    let mut next_expiry = clock.now().monotonic.after(inner.shared.settings.expiry_interval);
    loop {
        let now = clock.now();
        for index in inner.shared.timers.take_due(now.monotonic) {
            if let Some(shard) = inner.shard(index) {
                shard.on_timer(now);
            }
        }
        if next_expiry <= now.monotonic {
            next_expiry = now.monotonic.after(inner.shared.settings.expiry_interval);
            for shard in inner.all_shards() {
                // What matters are the records of the command. Nobody waits for its reply.
                drop(shard.submit(now, C::expire_command()));
            }
        }
        let next = inner.shared.timers.next().map_or(next_expiry, |at| at.min(next_expiry));
        // The clock counts whole milliseconds: one more, not to wake up just before the deadline.
        let asleep = clock.now().monotonic;
        let pause = next.since(asleep) + Duration::from_millis(1);
        tokio::select! {
            () = inner.shared.stop.cancelled() => return,
            () = inner.shared.timers.earlier() => {}
            () = tokio::time::sleep(pause) => {}
        }
        let awake = clock.now();
        if awake.monotonic.since(asleep) > pause + STANDSTILL {
            // Members may have sent heartbeats that were not read.
            for shard in inner.all_shards() {
                shard.stood_still(awake);
            }
        }
    }
}
