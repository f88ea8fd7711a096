//! `cargo xtask recovery`: the time until default clients work again after each fault of a node.
//!
//! `compat_tests::recovery` has the faults and the clients. Each row runs in its own process and
//! namespaces. Rows mostly wait, so several run at once, but only one at a time starts its nodes.

use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use std::{env, io, thread};

use clap::{Args, value_parser};
use compat_tests::broker::Kind;
use compat_tests::faults::namespace;
use compat_tests::paths;
use compat_tests::recovery::case::{Case, Fault};
use compat_tests::recovery::clients::LIBRARIES;
use compat_tests::recovery::drive::FileSystem;
use compat_tests::recovery::test_bed::Layout;
use compat_tests::setup::Tool;
use xtask::{builds, document};

/// Catches a row that hangs outside its measurement.
const SETUP_LIMIT: Duration = Duration::from_secs(900);
/// For reading the topic after the fault has ended.
const READ_LIMIT: Duration = Duration::from_secs(30);
const LEGEND: &str = "\
Seconds from the fault until the producer / the consumer works again. \"Cluster\" is the time until
some node accepts writes, and after a hung metadata disk also CreateTopics. After a changed address,
times count from when the names are correct. \"Lost\" counts acknowledged records.";

#[derive(Args)]
pub(crate) struct Options {
    /// The broker to measure [default: `GOFKA_BIN`, or else a new release build]
    #[arg(long)]
    binary: Option<PathBuf>,
    /// Measure Apache Kafka instead
    #[arg(long, conflicts_with_all = ["binary", "threads"])]
    kafka: bool,
    /// The faults [default: all]
    #[arg(long, value_delimiter = ',', value_parser = Fault::ALL.map(Fault::name))]
    faults: Vec<String>,
    /// The numbers of worker threads of each node
    #[arg(long, value_delimiter = ',', default_value = "2,16")]
    #[arg(value_parser = value_parser!(u16).range(1..))]
    threads: Vec<u16>,
    /// The file systems of a hung disk
    #[arg(long, value_delimiter = ',', default_value = "ext4,xfs")]
    #[arg(value_parser = FileSystem::ALL.map(FileSystem::name))]
    file_systems: Vec<String>,
    /// Fail the active controller in every row, and not only for a hung metadata disk
    #[arg(long)]
    controller: bool,
    /// Seconds to wait for the clients after each fault
    #[arg(long, default_value_t = 75, value_parser = value_parser!(u32).range(1..))]
    limit: u32,
    /// How many rows run at a time
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u8).range(1..))]
    jobs: u8,
    /// The row that this child process measures
    #[arg(long, hide = true, requires = "results")]
    row: Option<usize>,
    /// The directory for that row's result
    #[arg(long, hide = true)]
    results: Option<PathBuf>,
}

struct Row {
    fault: Fault,
    layout: Layout,
}

impl Row {
    /// The cells "Fault" and "Threads".
    fn labels(&self) -> [String; 2] {
        let name = self.fault.name();
        let fault = match self.layout.drive {
            Some((_, file_system)) => format!("{name}, {}", file_system.name()),
            None => name.to_owned(),
        };
        match self.layout.kind {
            Kind::Gofka => [fault, self.layout.threads.to_string()],
            Kind::Kafka => [fault, "default".to_owned()],
        }
    }
}

impl Options {
    fn rows(&self) -> Vec<Row> {
        let kind = if self.kafka { Kind::Kafka } else { Kind::Gofka };
        let thread_counts = if self.kafka { &self.threads[..1] } else { &self.threads };
        let mut file_systems = FileSystem::ALL.to_vec();
        file_systems.retain(|file_system| is_selected(&self.file_systems, file_system.name()));
        let mut rows = Vec::new();
        for fault in Fault::ALL.into_iter().filter(|fault| is_selected(&self.faults, fault.name()))
        {
            for &file_system in &file_systems {
                let mut layout = Layout { kind, ..fault.layout(file_system) };
                layout.controller_fails |= self.controller;
                for &threads in thread_counts {
                    rows.push(Row { fault, layout: Layout { threads: threads.into(), ..layout } });
                }
                if layout.drive.is_none() {
                    break;
                }
            }
        }
        rows
    }

    fn limit(&self) -> Duration {
        Duration::from_secs(self.limit.into())
    }

    fn seconds(&self, time: Option<Duration>) -> String {
        time.map_or_else(|| format!(">{}", self.limit), |time| format!("{:.1}", time.as_secs_f64()))
    }
}

fn is_selected(selection: &[String], name: &str) -> bool {
    selection.is_empty() || selection.iter().any(|selected| selected == name)
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let rows = options.rows();
    if let (Some(index), Some(results)) = (options.row, &options.results) {
        let row = &rows[index];
        return measure(options, row, &results.join(index.to_string()))
            .map_err(|cause| format!("{}: {cause}", row.fault.name()));
    }
    namespace::requirements().map_err(|cause| cause.to_string())?;
    for tool in [Tool::Network, Tool::Kcat, Tool::Probes, Tool::Drive] {
        tool.install().map_err(|cause| format!("cannot install {tool:?}: {cause}"))?;
    }
    let binary =
        if options.kafka { None } else { Some(builds::measured_binary(options.binary.clone())?) };
    let results =
        tempfile::tempdir().map_err(|cause| format!("no temporary directory: {cause}"))?;
    let failures = run_rows(options, binary.as_deref(), results.path());

    let mut lines = vec![
        format!("| Fault | Threads | Cluster | {} | Lost |", LIBRARIES.join(" | ")),
        format!("|---|{}", "---:|".repeat(LIBRARIES.len() + 3)),
    ];
    for (index, row) in rows.iter().enumerate() {
        let line = fs::read_to_string(results.path().join(index.to_string()));
        lines.push(line.unwrap_or_else(|_| format!("| {} | failed |", row.labels().join(" | "))));
    }
    let arguments: Vec<String> = env::args().skip(1).collect();
    // The binary may be any build, so the heading names no profile.
    let heading = format!("`cargo xtask {}`", arguments.join(" "));
    let text = format!("{heading}\n\n{LEGEND}\n\n{}", lines.join("\n"));
    println!("{text}");
    document::keep(if options.kafka { "recovery-kafka" } else { "recovery" }, &text)?;
    if failures == 0 { Ok(()) } else { Err(format!("{failures} rows failed: see above")) }
}

/// Runs a child process for each row, and returns how many have failed.
fn run_rows(options: &Options, binary: Option<&Path>, results: &Path) -> usize {
    let count = options.rows().len();
    let variables = binary.map(|binary| ("GOFKA_BIN", binary));
    let limit = SETUP_LIMIT + options.limit();
    let next = AtomicUsize::new(0);
    let failures = AtomicUsize::new(0);
    thread::scope(|scope| {
        for _ in 0..options.jobs {
            scope.spawn(|| {
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    if index >= count {
                        return;
                    }
                    let mut arguments: Vec<OsString> = env::args_os().skip(1).collect();
                    arguments.push(format!("--row={index}").into());
                    arguments.extend(["--results".into(), results.into()]);
                    let status =
                        namespace::rerun_with_variables(&arguments, variables.as_slice(), limit);
                    let status = status.inspect_err(|cause| eprintln!("row {index}: {cause}"));
                    if !status.is_ok_and(|status| status.success()) {
                        failures.fetch_add(1, Ordering::Relaxed);
                    }
                }
            });
        }
    });
    failures.into_inner()
}

/// Writes the row's line to `result`, and the last lines of the logs to `target/results/recovery`.
fn measure(options: &Options, row: &Row, result: &Path) -> io::Result<()> {
    let starting = File::create(result.with_file_name("starting"))?;
    starting.lock()?;
    let mut case = Case::start(row.fault, row.layout);
    starting.unlock()?;
    let recovery = case.run(options.limit());
    let logs = paths::target().join("results/recovery");
    fs::create_dir_all(&logs)?;
    fs::write(logs.join(row.labels().join("-").replace(", ", "-") + ".log"), case.logs())?;
    case.heal();
    let lost = case.count_lost(READ_LIMIT);

    let mut cells = row.labels().to_vec();
    cells.push(options.seconds(recovery.cluster));
    for client in recovery.clients {
        cells
            .push([client.producer, client.consumer].map(|time| options.seconds(time)).join(" / "));
    }
    cells.push(lost.map_or_else(|| "unknown".to_owned(), |count| count.to_string()));
    let line = format!("| {} |", cells.join(" | "));
    eprintln!("{line}");
    fs::write(result, line)?;
    match lost {
        Some(0) => Ok(()),
        Some(count) => Err(io::Error::other(format!("{count} acknowledged records are lost"))),
        None => Err(io::Error::other("the topic is unavailable, so losses cannot be counted")),
    }
}
