//! Records and queues over HTTP, below `/rest` (ADR 41).
//!
//! [`RestApi`] is a Kafka client inside the broker. It passes Produce, Fetch and share requests
//! to the API table of each leader, in the name of the HTTP client: directly on this broker, and
//! through a tunnel to others. `gofka-server` admits clients, and `gofka-rest-format` has all
//! parsers. No task, thread or connection exists before a request needs it.

mod backoff;
mod caller;
mod client;
mod codec;
mod describe;
mod dispatch;
mod gateway;
mod leader;
mod limits;
mod queue;
mod read;
mod request_body;
mod responses;
mod schemas;
mod topics;
mod tunnel;
mod unsent;
mod write;

pub use caller::{Admitted, Caller};
pub use dispatch::RestApi;
pub use responses::{error_response, wants_stream};

#[cfg(test)]
#[path = "../../../../fuzz/mutation.rs"]
mod mutation;
