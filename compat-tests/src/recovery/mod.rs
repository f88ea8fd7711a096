//! Whether and when clients work again after a machine has failed, in whole or in part. Used by
//! `cargo xtask recovery` and by tests in `tests/cluster`, in private namespaces.
//!
//! A `test_bed` has three nodes, optionally with a `drive` that can hang or with host `names`. A
//! `case` injects one fault while `clients` and a `writer` run, and `history` evaluates their
//! results.

pub mod case;
pub mod clients;
pub mod drive;
pub mod history;
pub mod names;
pub mod test_bed;
pub mod writer;

use std::thread;
use std::time::{Duration, Instant};

/// Like `process::eventually`, but checks only ten times a second, because these conditions send
/// requests or start programs.
#[expect(clippy::disallowed_methods, reason = "the pause between two checks of a condition")]
pub fn poll(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let start = Instant::now();
    while !condition() {
        if start.elapsed() >= limit {
            return false;
        }
        thread::sleep(Duration::from_millis(100));
    }
    true
}
