//! The routes of queues. Each lease is a member ID of its own at a partition's leader, so its locks
//! depend neither on a connection nor on the broker that has served it.

mod acknowledge;
mod lease;
mod membership;

pub(crate) use acknowledge::acknowledge;
pub(crate) use lease::lease;
pub(crate) use membership::Queues;

/// Of ShareFetch and ShareAcknowledge: the first with a strict limit, and with renewals.
const VERSION: i16 = 2;
