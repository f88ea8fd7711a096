//! Times TCP handshakes with other members, to tell a slow network from a busy node.
//!
//! The other machine's kernel completes a handshake, so its process and its disk do not count. The
//! time for which this process waits for a CPU does not count either.

use std::pin::pin;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, future};
use gofka_core::ids::NodeId;
use gofka_core::time::MonotonicMs;

use crate::node::Node;

/// A handshake that takes longer was sent again, and may have waited for the end of an outage.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(950);
/// Between two checks of a pending handshake.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// The time until the first of these members has accepted a connection, if one does.
pub(crate) async fn first_handshake(
    node: &Node,
    members: impl Iterator<Item = NodeId>,
) -> Option<Duration> {
    let handshakes = members.filter_map(|id| node.member(id)).map(|member| async move {
        node.peers.peers.accepts(&node.peers.relocations.address_of(&member)).await
    });
    let any = handshakes.collect::<FuturesUnordered<_>>().any(future::ready);

    let (is_accepted, time) = time_pending(any, || node.now()).await?;
    is_accepted.then_some(time)
}

/// The result of `work`, and for how long it was seen to be pending. `None` after the timeout.
///
/// A stopwatch would also count the time in which this thread did not run. The runtime polls its
/// sockets before it fires a timer, so work that is pending then was pending at the timer's
/// deadline.
async fn time_pending<T>(
    work: impl Future<Output = T>,
    now: impl Fn() -> MonotonicMs,
) -> Option<(T, Duration)> {
    let mut work = pin!(work);
    if let Ok(result) = tokio::time::timeout(CHECK_INTERVAL, &mut work).await {
        return Some((result, Duration::ZERO));
    }

    // Only now is it certain that the work has begun.
    let begun = now();
    let mut pending = CHECK_INTERVAL;
    while pending < HANDSHAKE_TIMEOUT {
        let next_check = now().since(begun) + 2 * CHECK_INTERVAL;
        match tokio::time::timeout(CHECK_INTERVAL, &mut work).await {
            Ok(result) => return Some((result, pending)),
            Err(_) => pending = next_check,
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::time::{Instant, sleep};

    use super::*;

    /// Times work that takes `work_ms`. At its end, the thread does not run for `stall_ms`.
    #[expect(clippy::disallowed_methods, reason = "the clock is paused")]
    async fn measured_ms(work_ms: u64, stall_ms: u64) -> Option<u128> {
        let begun = Instant::now();
        let stalled = Cell::new(0);
        let work = async {
            sleep(Duration::from_millis(work_ms)).await;
            stalled.set(stall_ms);
        };

        let now = || MonotonicMs(begun.elapsed().as_millis() as u64 + stalled.get());
        time_pending(work, now).await.map(|((), time)| time.as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_time_of_the_network_counts() {
        assert_eq!(measured_ms(1, 0).await, Some(0));
        assert_eq!(measured_ms(1, 5_000).await, Some(0));
        assert_eq!(measured_ms(405, 0).await, Some(400));
        assert_eq!(measured_ms(405, 5_000).await, Some(400));
        assert_eq!(measured_ms(1_005, 0).await, None);
    }
}
