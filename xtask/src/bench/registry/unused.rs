//! Measures the start time and the idle memory of a node that never uses the registry.
//!
//! Two binaries take turns, and the result is the median of the ratios within each pair.

use std::path::Path;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::time_limits::HANG;
use compat_tests::{paths, wire};

use super::{Options, SETTINGS, Table};
use crate::bench::process;
use crate::bench::run::pid;

const ROWS: [&str; 3] = [
    "unused: start until the first Kafka response, ms",
    "unused: resident memory, MB",
    "unused: the same without the pages of files, MB",
];

pub(super) fn measure(options: &Options, table: &mut Table) -> Result<(), String> {
    let mut binaries = vec![paths::gofka()];
    if let Some(path) = &options.baseline {
        binaries.push(path.canonicalize().map_err(|cause| format!("{}: {cause}", path.display()))?);
    }
    // The first start of a binary reads it from the disk, and is not counted.
    binaries.iter().try_for_each(|binary| start(binary).map(drop))?;
    let mut starts = vec![Vec::new(); binaries.len()];
    for round in 0..options.starts as usize {
        for turn in 0..binaries.len() {
            let index = (round + turn) % binaries.len();
            starts[index].push(start(&binaries[index])?);
        }
    }
    for (at, row) in ROWS.into_iter().enumerate() {
        let column = |index: usize| starts[index].iter().map(move |values| values[at]);
        table.add(row, "Gofka", column(0).collect());
        if options.baseline.is_some() {
            table.add(row, "the baseline", column(1).collect());
            let ratios = column(0).zip(column(1)).map(|(own, baseline)| own / baseline);
            table.add(row, "Gofka : the baseline", ratios.collect());
        }
    }
    Ok(())
}

/// Starts a node with an empty directory, and returns a value for each of [`ROWS`].
fn start(binary: &Path) -> Result<[f64; 3], String> {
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
