//! `cargo xtask overload`: what a cluster does when it gets more work than it can do.
//!
//! Each scenario runs in its own process and namespaces, once for each broker. `multiples` offers
//! multiples of the capacity, and `events` adds one event to a light load.

mod cgroup;
mod events;
mod load;
mod multiples;
mod nodes;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs};

use clap::{Args, ValueEnum, value_parser};
use compat_tests::broker::Kind;
use compat_tests::faults::namespace;
use compat_tests::setup::Tool;
use xtask::{builds, document};

use self::multiples::Resource;

/// Catches a scenario that hangs.
const SCENARIO_LIMIT: Duration = Duration::from_secs(1_800);
const HEADER: &str = "\
| Scenario | Broker | Load | Goodput | Elections | Leader changes | Lost | Quiet client | Then |
|---|---|---|---:|---:|---:|---:|---:|---|";

#[derive(Args)]
pub(crate) struct Options {
    /// The broker to measure [default: `GOFKA_BIN`, or else a new release build]
    #[arg(long)]
    binary: Option<PathBuf>,
    /// Measure Apache Kafka instead
    #[arg(long, conflicts_with = "binary")]
    kafka: bool,
    /// The scenarios [default: all; Kafka has no rack]
    #[arg(long, value_delimiter = ',')]
    only: Vec<Scenario>,
    /// The multiples of the capacity
    #[arg(long, value_delimiter = ',', default_value = "1,2,5")]
    #[arg(value_parser = value_parser!(u32).range(1..))]
    multiples: Vec<u32>,
    /// How long each multiple is offered
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u32).range(10..=40))]
    seconds: u32,
    /// The scenario that this child process measures
    #[arg(long, hide = true, requires = "result")]
    scenario: Option<Scenario>,
    /// The file for its rows
    #[arg(long, hide = true)]
    result: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Scenario {
    /// 300 gzip producers, and 0.1 cores for each of three nodes
    Cpu,
    /// 10 Mbit/s from the other nodes to each of three
    Link,
    /// The same with acks=1
    LinkAcks1,
    /// The same with acks=all, and a queue of 400 ms in place of 100 ms
    LinkQueue,
    /// The same with records of 900 kB
    LinkLarge,
    /// Synced writes to three disks with 10 MB/s and 300 IOPS
    Disk,
    /// TLS and SCRAM on one node with 0.1 cores
    Logins,
    /// A new replica of 400 MB, on a disk with 20 MB/s and 300 IOPS
    Copy,
    /// 30 nodes lose a rack of ten
    Rack,
}

impl Scenario {
    fn name(self) -> String {
        self.to_possible_value().expect("no value is hidden").get_name().to_owned()
    }
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    if let (Some(scenario), Some(result)) = (options.scenario, &options.result) {
        let kind = if options.kafka { Kind::Kafka } else { Kind::Gofka };
        let mut rows = Vec::new();
        for cells in measure(options, scenario, kind)? {
            rows.push(format!("\n| {} | {kind:?} | {cells} |", scenario.name()));
        }
        return fs::write(result, rows.concat())
            .map_err(|cause| format!("{}: {cause}", result.display()));
    }

    namespace::requirements().map_err(|cause| cause.to_string())?;
    for tool in [Tool::Network, Tool::Go, Tool::Java, Tool::Drive] {
        tool.install().map_err(|cause| format!("cannot install {tool:?}: {cause}"))?;
    }
    let binary =
        if options.kafka { None } else { Some(builds::measured_binary(options.binary.clone())?) };

    let arguments: Vec<String> = env::args().skip(1).collect();
    let mut text = format!("`cargo xtask {}`\n\n{HEADER}", arguments.join(" "));
    let mut failures = 0;
    for scenario in options.scenarios() {
        match run_child(scenario, binary.as_ref()) {
            Ok(rows) => text += &rows,
            Err(cause) => {
                eprintln!("{}: {cause}", scenario.name());
                failures += 1;
            }
        }
    }

    println!("{text}");
    document::keep(if options.kafka { "overload-kafka" } else { "overload" }, &text)?;
    if failures == 0 { Ok(()) } else { Err(format!("{failures} scenarios failed: see above")) }
}

impl Options {
    fn scenarios(&self) -> Vec<Scenario> {
        if !self.only.is_empty() {
            return self.only.clone();
        }

        let mut all = Scenario::value_variants().to_vec();
        all.retain(|scenario| !self.kafka || *scenario != Scenario::Rack);
        all
    }
}

/// Returns the rows of the scenario, each after a line break.
fn run_child(scenario: Scenario, binary: Option<&PathBuf>) -> Result<String, String> {
    let result = tempfile::NamedTempFile::new().map_err(|cause| cause.to_string())?;
    let mut arguments: Vec<OsString> = env::args_os().skip(1).collect();
    arguments.push(format!("--scenario={}", scenario.name()).into());
    arguments.extend(["--result".into(), result.path().into()]);

    let variables = binary.map(|binary| ("GOFKA_BIN", binary.as_path()));
    let status = namespace::rerun_with_variables(&arguments, variables.as_slice(), SCENARIO_LIMIT);
    let status = status.map_err(|cause| cause.to_string())?;
    if !status.success() {
        return Err(format!("its process has ended with {status}"));
    }

    fs::read_to_string(result.path()).map_err(|cause| cause.to_string())
}

/// The cells of each row, from "Load" on.
fn measure(options: &Options, scenario: Scenario, kind: Kind) -> Result<Vec<String>, String> {
    let resource = match scenario {
        Scenario::Cpu => Resource::Cpu,
        Scenario::Link => Resource::Link { waits_for_all: true },
        Scenario::LinkAcks1 => Resource::Link { waits_for_all: false },
        Scenario::LinkQueue => Resource::LinkWithLongQueue,
        Scenario::LinkLarge => Resource::LinkWithLargeRecords,
        Scenario::Disk => Resource::Disk,
        Scenario::Logins => Resource::Logins,
        Scenario::Copy => return Ok(vec![events::copy(kind)?]),
        Scenario::Rack if kind == Kind::Gofka => return Ok(vec![events::rack()?]),
        Scenario::Rack => return Err("30 nodes of Kafka need too much memory".to_owned()),
    };

    multiples::measure(resource, kind, &options.multiples, options.seconds)
}
