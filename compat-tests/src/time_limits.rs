//! Limits on how long the broker may take, which only a benchmark judges.
//!
//! In a test run, a deadline only catches a hang, and verdicts depend on order and counts.
//! `cargo xtask time-limits` runs some of the same tests with the release build, one at a time, and
//! sets the variable that turns these limits on.

use std::env;
use std::time::Duration;

/// The environment variable that turns the limits on.
pub const VARIABLE: &str = "COMPAT_TIME_LIMITS";

/// The deadline of a wait that only has to catch a hang.
pub const HANG: Duration = Duration::from_secs(60);

/// Whether this run is a benchmark that judges time.
pub fn apply() -> bool {
    env::var_os(VARIABLE).is_some()
}

/// In a benchmark, prints how long `what` took and fails if that is over `limit`.
pub fn judge(what: &str, took: Duration, limit: Duration) {
    if apply() {
        println!("{what}: {took:?} (limit: {limit:?})");
        assert!(took <= limit, "{what} took {took:?}, and the limit is {limit:?}");
    }
}
