//! Delays the refusals of a broker that is cut off until its successor leads (ADR 38).
//!
//! A refused client asks any broker for the new leader at once. If there is none yet, franz-go does
//! not ask again for 5 s.

use std::time::Duration;

use gofka_core::error::ErrorCode;

use crate::{BoxFuture, ListenerKind, Outcome, Reply, RequestContext};

/// This long after the end of the lease, the successor leads, even if a controller had to be
/// elected first.
pub const FAILOVER_TIME: Duration = Duration::from_millis(1_750);
/// How often a waiting request checks whether the lease is back.
pub const WAIT_STEP: Duration = Duration::from_millis(50);

/// The outcome of a response that is ready in stage one.
pub(crate) fn outcome(context: &RequestContext, reply: Reply) -> Outcome {
    if is_early(context, &reply) {
        Outcome::Later(delay(context.clone(), reply))
    } else {
        Outcome::Now(reply)
    }
}

/// The same in stage two.
pub(crate) async fn in_time(context: RequestContext, reply: Reply) -> Reply {
    if is_early(&context, &reply) { delay(context, reply).await } else { reply }
}

fn is_early(context: &RequestContext, reply: &Reply) -> bool {
    let partitions = &context.broker.partitions;
    reply.errors().contains(&ErrorCode::NotLeaderOrFollower)
        && context.listener().kind != ListenerKind::Internal
        && partitions.may_be_replaced()
        && partitions.lease_given_up_for() < FAILOVER_TIME
}

fn delay(context: RequestContext, reply: Reply) -> BoxFuture<'static, Reply> {
    Box::pin(async move {
        while is_early(&context, &reply) {
            tokio::time::sleep(WAIT_STEP).await;
        }
        reply
    })
}
