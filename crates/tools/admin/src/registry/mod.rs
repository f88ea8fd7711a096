//! A client for Confluent's schema registry API, shared by the commands and the console.
//!
//! Calls block, so the console makes them on a blocking thread. Whatever parses a schema or decodes
//! a record must run inside [`with_stack`].

mod client;
mod decoder;
pub mod encoder;
mod line_diff;
pub mod owner;
mod references;
pub mod sample;
pub mod schema_file;
mod types;

use gofka_core::containment::{contain, is_contained};
use gofka_schema::limits::STACK_BYTES;

pub use client::Transport;
pub use client::{Registry, check_target, escape};
pub use decoder::{Decoded, Decoder, schema_id};
pub use line_diff::{LineKind, diff};
pub use references::{context_of, guid_text};
pub use types::{Definition, Reference, RegistryError, Version, about, one_line};

/// The compatibility levels of a subject.
pub const LEVELS: [&str; 7] = [
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
    "NONE",
];

/// Runs `work` on a thread whose stack is large enough for every schema and record.
pub fn with_stack<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let is_contained = is_contained();
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
        let run = move || if is_contained { contain(work) } else { work() };
        let thread = thread.spawn_scoped(scope, run).expect("the system can start a thread");
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
