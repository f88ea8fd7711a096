//! The library that `gofka-node-sim` loads into each simulated process, with `LD_PRELOAD` (ADR 47).
//!
//! It replaces the C library's functions for time, randomness, waiting, syncs and TCP. Only one
//! thread of the process runs at a time, and only while the simulator waits for that process.
//!
//! No crate links this one. Its own code must not use a hash map, a clock or a contended lock of
//! the standard library, because those call the replaced functions.

#![cfg(all(target_os = "linux", target_env = "gnu", not(test)))]
#![expect(unsafe_code, reason = "it replaces functions of the C library")]

mod disk;
mod kernel;
mod scheduler;
mod settings;
mod sockets;
mod threads;
mod time;
mod waiting;
