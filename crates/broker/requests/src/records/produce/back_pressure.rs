//! Delays a batch while too many bytes wait for followers or for the disk (ADR 46).
//!
//! The wait is part of stage one, so the broker reads nothing more from that connection.

use std::time::Duration;

use gofka_node::clock::Stopwatch;
use gofka_node::metrics::NOTABLE_DELAY;
use gofka_node::transport::Turn;
use gofka_replicas::partition::Backlog;

use crate::RequestContext;

/// Some clients send a timeout of zero, and wait for longer all the same.
const TIME_LIMIT_MIN: Duration = Duration::from_secs(10);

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
    if backlog.lets_pass(&context.connection.backlog_allowance, bytes) {
        return Ok(None);
    }

    let waiting = backlog.wait(&context.connection.backlog_usage, bytes);
    let waiting = context.broker.stopping.run_until_cancelled(waiting);
    let deadline = began.on_timer() + time_limit.max(TIME_LIMIT_MIN);
    let turn = tokio::time::timeout_at(deadline, waiting).await;
    backlog.charge(&context.connection.backlog_allowance, bytes);

    if began.elapsed() >= NOTABLE_DELAY {
        context.note_shortage(backlog.bottleneck(), bytes);
    }
    turn.map_err(|_| TimedOut)
}
