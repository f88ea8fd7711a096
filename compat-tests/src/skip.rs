//! Ends a test that this machine cannot run.
//!
//! A skipped test panics, so no test runner reports it as passed. `cargo xtask test` recognizes the
//! message and reports the test as skipped, or as failed when `CI=true`.

use std::path::Path;

use rustix::fs::{FsWord, statfs};

/// The start of the panic message of a skipped test. Tests of other crates write it themselves.
pub const PREFIX: &str = "SKIPPED: ";

/// Ends the test. `reason` says what the machine lacks.
pub fn because(reason: &str) -> ! {
    panic!("{PREFIX}{reason}");
}

/// Skips the test where `path` is on a file system that keeps every page in memory.
pub fn unless_on_disk(path: &Path) {
    const TMPFS_MAGIC: FsWord = 0x0102_1994;
    if statfs(path).is_ok_and(|found| found.f_type == TMPFS_MAGIC) {
        because("this test needs a TMPDIR that is on a disk");
    }
}

/// Skips the test for every user but root.
pub fn unless_root() {
    if !rustix::process::geteuid().is_root() {
        because("this test needs root");
    }
}
