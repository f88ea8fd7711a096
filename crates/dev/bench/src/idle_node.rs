//! Measures the start time and the idle memory of a new node, for the benchmarks that compare what
//! an unused feature costs.

use std::path::Path;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::time_limits::HANG;
use compat_tests::wire;

use super::pair::SETTINGS;
use super::process;
use super::run::pid;

/// Starts a node with an empty directory. Returns the milliseconds until its first Kafka response,
/// and its resident memory in MB, with and without the pages of files.
pub(super) fn start(binary: &Path) -> Result<[f64; 3], String> {
    let mut broker = Broker::prepare(Kind::Gofka, &SETTINGS);
    broker.run_program(binary);
    process::write_dirty_pages();
    let start = process::monotonic_seconds();
    let elapsed = || process::monotonic_seconds() - start;
    broker.launch();
    while !wire::answers(broker.address()) {
        if elapsed() > HANG.as_secs_f64() {
            return Err(format!("{} does not respond:\n{}", binary.display(), broker.output()));
        }
        process::pause(Duration::from_micros(250));
    }
    let (seconds, pid) = (elapsed(), pid(&broker)?);
    process::pause(Duration::from_secs(1));
    Ok([seconds * 1e3, process::resident_bytes(pid)? / 1e6, process::anonymous_bytes(pid)? / 1e6])
}
