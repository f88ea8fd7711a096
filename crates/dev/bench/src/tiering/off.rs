//! Compares a node without an object store with a binary that has no tiered storage.

use std::path::{Path, PathBuf};

use compat_tests::broker::{Broker, Kind};
use compat_tests::paths;
use compat_tests::setup::Tool;

use super::table::{Better, Row};
use super::{Options, in_turns};
use crate::run::pid;
use crate::{idle_node, pair, process};

const ROWS: [&str; 5] = [
    "Produce, CPU s per GB",
    "Consume, CPU s per GB",
    "Start until the first Kafka response, ms",
    "Resident memory of an idle node, MB",
    "Memory of an idle node without the pages of files, MB",
];

/// The binary of `--baseline`.
pub(super) fn baseline(options: &Options) -> Result<PathBuf, String> {
    let path = options
        .baseline
        .as_ref()
        .ok_or("the benchmarks `off` and `cost` need --baseline BINARY")?;
    path.canonicalize().map_err(|cause| format!("{}: {cause}", path.display()))
}

pub(super) fn measure(options: &Options) -> Result<Vec<Row>, String> {
    Tool::Python.install().map_err(|error| error.to_string())?;
    let binaries = [paths::gofka(), baseline(options)?];
    // The first start of a binary reads it from the disk, and is not counted.
    binaries.iter().try_for_each(|binary| idle_node::start(binary).map(drop))?;
    let mut rounds = [Vec::new(), Vec::new()];
    for round in 0..options.rounds.saturating_mul(2) {
        in_turns(round, &[0, 1], |index: usize| {
            rounds[index].push(measure_binary(&binaries[index])?);
            Ok(())
        })?;
    }
    let row = |(at, measurement)| {
        let column = |rounds: &Vec<Vec<f64>>| rounds.iter().map(|values| values[at]).collect();
        let [own, baseline]: [Vec<f64>; 2] = rounds.each_ref().map(column);
        Row::new(measurement, &own).beside("the baseline", &baseline, Better::Lower)
    };
    Ok(ROWS.into_iter().enumerate().map(row).collect())
}

/// A value for each of [`ROWS`].
fn measure_binary(binary: &Path) -> Result<Vec<f64>, String> {
    let idle = idle_node::start(binary)?;
    process::touch_memory_for(3e8)?;
    let mut broker = Broker::prepare(Kind::Gofka, &pair::SETTINGS);
    broker.run_program(binary);
    broker.resume();
    let mut values = pair::produce_and_consume(&broker.bootstrap(), pid(&broker)?)?;
    values.extend(idle);
    Ok(values)
}
