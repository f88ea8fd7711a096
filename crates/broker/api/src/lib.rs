//! The handlers of Kafka's APIs, one file each, in directories by area.
//!
//! To add an API, write a file with `API` and `handle`, and add one line to `table.rs`.
//! `net/reader.rs` calls the handlers on the connection's own task.
//!
//! A handler works in two stages. `handle` itself is stage one: it fixes the request's order, so
//! the connection does not start the next request before it returns, and it awaits bounded work
//! only. Long waits (an acknowledgement, a long poll, a rebalance) go into [`Outcome::Later`],
//! which is stage two. Stage two of several requests overlaps, unless a request must see what an
//! earlier one changes in that stage (`common/order.rs`). Responses are sent in request order.

// The table awaits every handler, including those that respond immediately.
#![allow(clippy::unused_async)]

pub mod cluster;
pub mod common;
pub mod configs;
pub mod groups;
pub mod records;
pub mod security;
pub mod shares;
#[cfg(test)]
mod support;
mod table;
pub mod topics;
pub mod transactions;

pub use common::allowed_topics::AllowedTopics;
pub use common::context::{ConnectionInfo, ListenerInfo, ListenerKind, RequestContext};
pub use common::order::{States, UnacknowledgedWrites};
pub use common::reply::{BoxFuture, Outcome, Reply, UndecodableBody};
pub use common::spec::Api;
pub use common::throttle::counted;
pub use common::throttle::{Cost, Mute, WorkTime};
pub use table::decode;
pub use table::{Entry, Handler, TABLE, find};
