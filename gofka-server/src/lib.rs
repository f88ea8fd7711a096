//! The Gofka server: its command line, start and shutdown, HTTP and fault injection. The other
//! parts are in `crates/broker`.
//!
//! `gofka` is a thin caller of this library. The modules are layered: each imports only those that
//! follow it in `xtask/src/tidy/module_order.rs`.

mod allocator;
pub mod broker;
pub mod cli;
mod faults;
pub mod http;
#[cfg(feature = "commands")]
mod restore;

#[cfg(test)]
#[path = "../../fuzz/mutation.rs"]
mod mutation;
