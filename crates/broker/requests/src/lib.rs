//! The context and the response of any request, and the handlers that write and read records.
//!
//! Every build optimizes this crate. The other handlers and the API table are in `gofka-api`.
//!
//! A handler works in two stages. `handle` itself is stage one: it fixes the request's order, so
//! the connection does not start the next request before it returns, and it awaits bounded work
//! only. Long waits (an acknowledgement, a long poll, a rebalance) go into [`Outcome::Later`],
//! which is stage two. Stage two of several requests overlaps, unless a request must see what an
//! earlier one changes in that stage (`order.rs`). Responses are sent in request order.

// The table awaits every handler, including those that respond immediately.
#![allow(clippy::unused_async)]

pub mod addresses;
pub mod allowed_topics;
pub mod authorization;
pub mod budget;
pub mod context;
pub mod failover;
pub mod leader_hint;
pub mod older_clients;
pub mod operations;
pub mod order;
pub mod permission;
pub mod records;
pub mod reply;
pub mod spec;
mod table_entry;
pub mod throttle;
pub mod txn_wire;

pub use allowed_topics::AllowedTopics;
pub use context::{ConnectionInfo, ListenerInfo, ListenerKind, RequestContext};
pub use order::{States, UnacknowledgedWrites};
pub use reply::{BoxFuture, Outcome, Reply, UndecodableBody};
pub use spec::Api;
pub use table_entry::{Entry, Handler, decode};
pub use throttle::{Cost, Mute, WorkTime, counted};
