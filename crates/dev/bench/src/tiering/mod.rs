//! `cargo xtask tiering`: measures tiered storage and restores, beside a plain S3 client on the
//! same store.
//!
//! `store.rs` runs the store, `topic.rs` writes and reads topics, and `table.rs` reports. The other
//! files are the benchmarks. The method is described in `docs/design/performance/tiering.md`.

mod cost;
mod latency;
mod off;
mod requests;
mod store;
mod table;
mod topic;
mod transfer;
mod wide;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;

use clap::{Args, ValueEnum, value_parser};
use compat_tests::setup::Tool;
use xtask::builds;
use xtask::document::{self, Place};

use super::process;
use table::Row;

#[derive(Args)]
pub(crate) struct Options {
    /// The benchmarks to run, separated by commas. By default, all but `cost` run
    #[arg(long, value_enum, value_delimiter = ',', value_name = "NAMES")]
    only: Vec<Benchmark>,
    /// How often each value is measured. `off` takes twice as many rounds, and `requests` and
    /// `cost` one
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// The objects of 64 MiB that `transfer` uploads and reads. `requests` takes twice as many
    #[arg(long, default_value_t = 8, value_parser = value_parser!(u64).range(1..=15))]
    objects: u64,
    /// Seconds of each run of `latency`
    #[arg(long, default_value_t = 7, value_parser = value_parser!(u64).range(4..))]
    seconds: u64,
    /// The partitions of `cost`, `memory` and `restore`. `memory` has a consumer for every ten
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u16).range(10..))]
    partitions: u16,
    /// An earlier `gofka` binary: one without tiered storage for `off`, and release 0.3.0 for
    /// `cost`
    #[arg(long, value_name = "BINARY")]
    baseline: Option<PathBuf>,
    /// Replace the rows of these benchmarks in docs/design/performance/tiering.md
    #[arg(long, conflicts_with_all = ["objects", "seconds", "partitions"])]
    write: bool,
}

/// In the order of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Benchmark {
    /// The CPU time of uploads, and the rate of a cold read
    Transfer,
    /// A producer's p99 latency with and without uploads
    Latency,
    /// Requests to the store per GB, and those of an idle topic
    Requests,
    /// Requests for the backups of many nearly idle partitions, beside --baseline
    Cost,
    /// A node without an object store, beside --baseline
    Off,
    /// Peak memory with many partitions and cold readers
    Memory,
    /// The time until a restored node has served every partition
    Restore,
}

impl Benchmark {
    fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let benchmarks = selected(options)?;
    builds::measured_binary(None)?;
    Tool::Go.install().map_err(|error| error.to_string())?;
    process::allow_many_files()?;
    let heading = document::describe("cargo xtask tiering");
    let (mut table, mut failures, mut wide) = (String::new(), Vec::new(), None);
    for benchmark in benchmarks {
        let (name, started) = (benchmark.name(), process::monotonic_seconds());
        // The test harness panics if a process fails. The other benchmarks still run then.
        let measure = AssertUnwindSafe(|| measure(benchmark, options, &mut wide));
        match catch_unwind(measure).unwrap_or_else(|_| Err("it has panicked".to_owned())) {
            Ok(rows) => {
                let lines = table::lines(&name, &rows);
                eprintln!("{lines}{name} took {:.0} s", process::monotonic_seconds() - started);
                table = table::merged(&table, &lines);
                if options.write {
                    let merged = |old: &str| format!("{heading}\n\n{}", table::merged(old, &lines));
                    document::change(Place::Tiering, merged)?;
                }
            }
            Err(cause) => {
                eprintln!("{name}: {cause}");
                failures.push(name);
            }
        }
    }
    let text = format!("{heading}\n\n{table}");
    println!("{text}");
    document::keep("tiering", &text)?;
    if failures.is_empty() { Ok(()) } else { Err(format!("failed: {}", failures.join(", "))) }
}

fn selected(options: &Options) -> Result<Vec<Benchmark>, String> {
    let mut benchmarks = Benchmark::value_variants().to_vec();
    benchmarks.retain(|benchmark| options.only.is_empty() || options.only.contains(benchmark));
    if options.only.is_empty() {
        eprintln!("`cost` is left out, because it needs another --baseline than `off`");
        benchmarks.retain(|benchmark| *benchmark != Benchmark::Cost);
    }
    if options.baseline.is_none() && options.only.is_empty() {
        eprintln!("`off` is left out, because it needs --baseline");
        benchmarks.retain(|benchmark| *benchmark != Benchmark::Off);
    }
    if benchmarks.contains(&Benchmark::Off) || benchmarks.contains(&Benchmark::Cost) {
        off::baseline(options)?;
    }
    Ok(benchmarks)
}

/// `memory` and `restore` share the node in `wide`.
fn measure(
    benchmark: Benchmark,
    options: &Options,
    wide: &mut Option<wide::Node>,
) -> Result<Vec<Row>, String> {
    let mut shared_node = || wide.take().map_or_else(|| wide::Node::fill(options), Ok);
    match benchmark {
        Benchmark::Transfer => transfer::measure(options),
        Benchmark::Latency => latency::measure(options),
        Benchmark::Requests => requests::measure(options),
        Benchmark::Cost => cost::measure(options),
        Benchmark::Off => off::measure(options),
        Benchmark::Memory => {
            let mut node = shared_node()?;
            let rows = node.measure_memory(options)?;
            *wide = Some(node);
            Ok(rows)
        }
        Benchmark::Restore => shared_node()?.measure_restore(options),
    }
}

/// Calls `measure` for each of `sides`, which take turns to go first in successive rounds.
fn in_turns<T: Copy>(
    round: u16,
    sides: &[T],
    measure: impl FnMut(T) -> Result<(), String>,
) -> Result<(), String> {
    sides.iter().copied().cycle().skip(round.into()).take(sides.len()).try_for_each(measure)
}
