//! `cargo xtask compare`: the benchmarks that add to the headline tables.
//!
//! What is compared is the broker's own CPU time and memory, from `/proc`; wall-clock rates on a
//! small machine are the client's. One broker is alive at a time, in rounds of A B and B A; between
//! two, its directory is gone and all dirty pages are written. Kafka runs as it is shipped, in a
//! JVM with the flags of its start script. `docs/design/performance.md` says how to read the
//! result. `benchmarks.rs` is the list of what is measured, `benchmark.rs` says what an entry has,
//! and the other files do it. With `--cluster` there are three nodes of each kind, and other
//! benchmarks: `cluster/`. Those of `--security` are in `security/`, and those of `--groups` in
//! `groups.rs`.

use std::ffi::OsString;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use compat_tests::broker::Kind;
use compat_tests::faults::namespace;
use compat_tests::setup::Tool;
use tempfile::TempDir;
use xtask::builds;
use xtask::document::{self, Place};

use crate::benchmark::{Benchmark, Repeat};
use crate::benchmarks::BENCHMARKS;
use crate::report::Report;
use crate::run::{Outcome, Run};
use crate::{Options, cluster, groups, merge, process, security};

/// For one round of all that is measured of a cluster.
const CLUSTER_LIMIT: Duration = Duration::from_secs(4 * 3600);

/// What is measured unless benchmarks are named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selection {
    Whole,
    /// Other benchmarks, with three nodes.
    Cluster,
    /// Other benchmarks, of TLS and authentication.
    Security,
    /// Other benchmarks, of consumer groups.
    Groups,
}

pub(crate) fn run(options: &Options, selection: Selection) -> Result<(), String> {
    if options.only.iter().any(|name| name == "list") {
        for benchmark in selection.benchmarks() {
            println!("{}", benchmark.name);
        }
        return Ok(());
    }
    let place = selection.place();
    let benchmarks = selected(options, selection)?;
    let rounds = options.rounds.unwrap_or(if options.quick { 1 } else { selection.rounds() });
    if !namespace::is_private() {
        prepare()?;
        if selection == Selection::Cluster {
            return in_a_network(CLUSTER_LIMIT * rounds.max(1));
        }
    }
    process::allow_many_files()?;
    // These touch what they need right before they write, or write little.
    if !options.quick && !matches!(selection, Selection::Security | Selection::Groups) {
        process::touch_free_memory()?;
    }
    let mut report = Report::new(selection.flag(), options.changed());
    let heading = document::describe(&format!("cargo xtask {}", selection.command()));
    // Removed at the end.
    let mut kept = Vec::new();
    // Not counted: who runs first would still find pages that nobody has touched.
    let first = benchmarks.iter().find(|benchmark| benchmark.repeat != Repeat::Twice);
    if let Some(first) = first.filter(|_| !options.quick) {
        measure(first, Kind::Gofka, options, &mut kept)?;
    }
    let mut failed = Vec::new();
    for benchmark in &benchmarks {
        // What others have shown in an hour is not lost to one that fails.
        match every_round(benchmark, rounds, options, &mut report, &mut kept) {
            Err(cause) => {
                eprintln!("{cause}");
                failed.push(cause);
            }
            Ok(()) if options.write => {
                let new = format!("{heading}\n\n{}", report.table_of(&[benchmark]));
                document::change(place, |old| merge::merged(old, &new, &selection.order()))?;
            }
            Ok(()) => {}
        }
    }
    let text = format!("{heading}\n\n{}", report.table_of(&benchmarks));
    println!("{text}");
    document::keep(selection.name(), &text)?;
    if failed.is_empty() { Ok(()) } else { Err(failed.join("; ")) }
}

pub(crate) fn prepare() -> Result<(), String> {
    builds::measured_binary(None)?;
    for tool in [Tool::Kafka, Tool::Python, Tool::Go, Tool::Java] {
        tool.ensure();
    }
    Ok(())
}

/// Runs this command again where it has a network of its own, in which nodes can be cut off.
pub(crate) fn in_a_network(limit: Duration) -> Result<(), String> {
    Tool::Network.ensure();
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    let status = namespace::rerun_with_network(&arguments, limit);
    let status = status.map_err(|error| error.to_string())?;
    if status.success() { Ok(()) } else { Err("the cluster: see above".to_owned()) }
}

impl Selection {
    fn benchmarks(self) -> &'static [Benchmark] {
        match self {
            Self::Whole => BENCHMARKS,
            Self::Cluster => cluster::BENCHMARKS,
            Self::Security => security::BENCHMARKS,
            Self::Groups => groups::BENCHMARKS,
        }
    }

    fn rounds(self) -> u32 {
        match self {
            Self::Security | Self::Groups => 6,
            Self::Whole | Self::Cluster => 5,
        }
    }

    /// The command above the table.
    fn command(self) -> &'static str {
        if self == Self::Cluster { Self::Whole.name() } else { self.name() }
    }

    /// What each benchmark in that table needs beside it.
    fn flag(self) -> &'static str {
        if self == Self::Cluster { "--cluster " } else { "" }
    }

    /// All benchmarks of that table.
    fn order(self) -> Vec<merge::Key<'static>> {
        let parts: &[Self] = match self {
            Self::Whole | Self::Cluster => &[Self::Whole, Self::Cluster],
            _ => &[self],
        };
        let keys = |part: &Self| {
            let is_cluster = *part == Self::Cluster;
            part.benchmarks().iter().map(move |benchmark| (is_cluster, benchmark.name))
        };
        parts.iter().flat_map(keys).collect()
    }

    fn name(self) -> &'static str {
        match self {
            Self::Whole => "compare",
            Self::Cluster => "compare --cluster",
            Self::Security => "compare --security",
            Self::Groups => "compare --groups",
        }
    }

    /// Where the documents have the result.
    fn place(self) -> Place {
        match self {
            Self::Whole | Self::Cluster => Place::Compare,
            Self::Security => Place::Security,
            Self::Groups => Place::Groups,
        }
    }
}

fn selected(options: &Options, selection: Selection) -> Result<Vec<&'static Benchmark>, String> {
    let benchmarks = selection.benchmarks();
    let known = |name: &String| benchmarks.iter().any(|benchmark| benchmark.name == name);
    if let Some(name) = options.only.iter().find(|name| !known(name)) {
        return Err(format!("there is no benchmark {name}; `--only list` prints the names"));
    }
    let wanted = |benchmark: &&Benchmark| match options.only.as_slice() {
        [] => true,
        only => only.iter().any(|name| benchmark.name == name),
    };
    Ok(benchmarks.iter().filter(wanted).collect())
}

/// A benchmark, as many times as it is repeated. The brokers take turns to be first.
fn every_round(
    benchmark: &'static Benchmark,
    rounds: u32,
    options: &Options,
    report: &mut Report,
    kept: &mut Vec<TempDir>,
) -> Result<(), String> {
    let mut order = if options.alone { vec![Kind::Gofka] } else { vec![Kind::Gofka, Kind::Kafka] };
    let times = if benchmark.repeat == Repeat::Twice { rounds.min(2) } else { rounds };
    for _ in 0..times {
        for kind in &order {
            report.add(*kind, benchmark, measure(benchmark, *kind, options, kept)?);
        }
        order.reverse();
    }
    Ok(())
}

/// A run on one broker. Nothing of it is alive afterwards, nor on disk but what is kept.
fn measure(
    benchmark: &Benchmark,
    kind: Kind,
    options: &Options,
    kept: &mut Vec<TempDir>,
) -> Result<Outcome, String> {
    process::write_dirty_pages();
    let mut run = Run::new(kind, benchmark, options);
    let before = process::Times::now()?;
    // A broker that does not start panics, and has said why.
    let done = catch_unwind(AssertUnwindSafe(|| (benchmark.measure)(&mut run)));
    let done = done.unwrap_or_else(|_| Err("it was given up".to_owned()));
    done.map_err(|cause| format!("{kind:?} {}: {cause}", benchmark.name))?;
    let (mut outcome, mut left) = run.end();
    let stolen = process::Times::now()?.stolen_since(&before);
    outcome.stolen = outcome.left_out.is_none().then_some(stolen);
    kept.append(&mut left);
    Ok(outcome)
}
