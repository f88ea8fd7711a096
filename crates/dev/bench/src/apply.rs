//! `cargo xtask apply`: how long `gofka apply` takes to plan a file with many topics.

use std::io::Write as _;
use std::process::Stdio;

use clap::Args;
use compat_tests::broker::{Broker, Kind, gofka_command};
use xtask::{builds, document};

use crate::process::{self, monotonic_seconds};

const ROUNDS: usize = 5;

#[derive(Args)]
pub(crate) struct Options {
    /// The topics in the file, each with one partition and two settings
    #[arg(long, default_value_t = 5_000)]
    topics: usize,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    builds::measured_binary(None)?;
    process::allow_many_files()?;
    let broker = Broker::start(Kind::Gofka, &[]);
    println!("{}\n", document::describe("cargo xtask apply"));
    println!("| {} topics | Median wall time |\n|---|---|", options.topics);
    for (name, retention, flag, status, rounds) in [
        ("Plan: all are new", "1d", "--dry-run", 3, ROUNDS),
        ("Create them, once", "1d", "--yes", 0, 1),
        ("Plan: none differs", "1d", "--dry-run", 0, ROUNDS),
        ("Plan: all differ", "2d", "--dry-run", 3, ROUNDS),
    ] {
        let file = write_file(options.topics, retention).map_err(|error| error.to_string())?;
        let mut command = gofka_command();
        command.args(["apply", flag, "-b", &broker.bootstrap()]).arg(file.path());
        let mut seconds = Vec::new();
        for _ in 0..rounds {
            let started = monotonic_seconds();
            let done = command.stdout(Stdio::null()).output().map_err(|error| error.to_string())?;
            seconds.push(monotonic_seconds() - started);
            if done.status.code() != Some(status) {
                return Err(format!("{name}: {done:?}"));
            }
        }
        seconds.sort_by(f64::total_cmp);
        println!("| {name} | {:.2} s |", seconds[rounds / 2]);
    }
    Ok(())
}

fn write_file(topics: usize, retention: &str) -> std::io::Result<tempfile::NamedTempFile> {
    let mut file = tempfile::NamedTempFile::new()?;
    writeln!(file, "topics:")?;
    for number in 0..topics {
        writeln!(file, "  - name: topic-{number}\n    partitions: 1")?;
        writeln!(file, "    config: {{retention.ms: {retention}, compression.type: zstd}}")?;
    }
    Ok(file)
}
