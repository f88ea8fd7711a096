//! Delays a batch while too many bytes wait for followers or for the disk (ADR 46).
//!
//! The wait is part of stage one, so the broker reads nothing more from that connection.

use std::sync::atomic::Ordering;
use std::time::Duration;

use gofka_node::clock::Stopwatch;
use gofka_node::metrics::NOTABLE_DELAY;
use gofka_node::transport::Turn;
use gofka_replicas::partition::Backlog;

use crate::RequestContext;

/// Some clients send a timeout of zero, and wait for longer all the same.
const TIME_LIMIT_MIN: Duration = Duration::from_secs(10);
/// A connection can send a batch of this size without waiting, once in [`FREE_BATCH_INTERVAL`].
const FREE_BATCH_BYTES_MAX: usize = 1 << 10;
const FREE_BATCH_INTERVAL: Duration = Duration::from_millis(250);

/// The request's timeout has passed. The caller closes the connection, as the client would,
/// because an error would let the requests behind this one overtake it.
pub(super) struct TimedOut;

/// Waits until a batch of `bytes` may be appended, or the broker stops. The caller keeps the turn
/// until it has appended. The request's `time_limit` counts from `began`.
pub(super) async fn wait<'a>(
    context: &RequestContext,
    backlog: &'a Backlog,
    bytes: usize,
    (began, time_limit): (Stopwatch, Duration),
) -> Result<Option<Turn<'a>>, TimedOut> {
    let now = context.broker.clock.monotonic();
    let next_free_batch_ms = &context.connection.next_free_batch_ms;
    if bytes <= FREE_BATCH_BYTES_MAX && now.0 >= next_free_batch_ms.load(Ordering::Relaxed) {
        next_free_batch_ms.store(now.after(FREE_BATCH_INTERVAL).0, Ordering::Relaxed);
        // Otherwise the backlog would stay full for as long as all batches are free.
        backlog.measure();
        return Ok(None);
    }

    let waiting = backlog.wait(&context.connection.backlog_usage, bytes);
    let waiting = context.broker.stopping.run_until_cancelled(waiting);
    let deadline = began.on_timer() + time_limit.max(TIME_LIMIT_MIN);
    let turn = tokio::time::timeout_at(deadline, waiting).await;

    if began.elapsed() >= NOTABLE_DELAY {
        context.note_shortage(backlog.bottleneck(), bytes);
    }
    turn.map_err(|_| TimedOut)
}
