//! Applications that wait for each write or transaction: 250-byte records with random keys, six
//! partitions, and no linger.

use std::path::{Path, PathBuf};
use std::process::Command;

use compat_tests::broker::Broker;
use compat_tests::cluster::Environment;
use compat_tests::process::passes;

use super::benchmark::{Row, row};
use super::load::{Load, Seen};
use super::process::CpuTimer;
use super::run::{Run, pid};
use super::{cluster, warm};

pub(super) const ROWS: &[Row] = &[
    row("go-1", "1 franz-go client: transactions per second"),
    row("go-1-cpu", "1 franz-go client: broker CPU per transaction, µs"),
    row("go-16", "16 franz-go clients: transactions per second"),
    row("go-16-cpu", "16 franz-go clients: broker CPU per transaction, µs"),
    row("java-1", "1 Java client: transactions per second"),
    row("java-16", "16 Java clients: transactions per second"),
    row("single-1", "1 franz-go client: single writes per second"),
    row("single-1-cpu", "1 franz-go client: broker CPU per single write, µs"),
    row("relay", "p50 from a write to the committed output of a transactional loop, ms"),
];
pub(super) const RATIO_ROWS: &[Row] = &[
    row("transactions", "transactions per second"),
    row("ratio", "time of a transaction : time of a single write"),
];

const SETTINGS: [(&str, &str); 1] = [("num.partitions", "6")];
/// Replaces the C library's functions of these names.
const SLOW_SYNCS: &str = r"
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int file) { usleep(2000); return syscall(SYS_fsync, file); }
int fdatasync(int file) { usleep(2000); return syscall(SYS_fdatasync, file); }
";

type Spawn = fn(&str, &str, &[&str]) -> Result<Load, String>;

struct Loads {
    bootstrap: String,
    pids: Vec<u32>,
    seconds: u64,
}

struct Measured {
    per_second: f64,
    cpu_micros: f64,
    seen: Seen,
}

impl Loads {
    fn start(run: &Run<'_>, broker: &mut Broker) -> Result<Self, String> {
        broker.resume();
        let pids = vec![pid(broker)?];
        Ok(Self { bootstrap: broker.bootstrap(), pids, seconds: run.options.seconds })
    }

    /// Repeats a load until the broker is warm.
    fn measure(&self, spawn: Spawn, name: &str, clients: u32) -> Result<Measured, String> {
        let flags =
            format!("--topic bench --size 250 --producers {clients} --seconds {}", self.seconds);
        let flags: Vec<&str> = flags.split(' ').collect();
        let mut runs = warm::settled(&self.pids, 1, || {
            let mut load = spawn(name, &self.bootstrap, &flags)?;
            load.line()?;
            let timer = CpuTimer::start(&self.pids);
            let seen = load.seen()?;
            let count = seen.number("count")?;
            let cpu_micros = timer.seconds() * 1e6 / count;
            Ok(Some(Measured { per_second: count / self.seconds as f64, cpu_micros, seen }))
        })?;
        Ok(runs.remove(0))
    }

    fn add_ratio(&self, run: &mut Run<'_>) -> Result<(), String> {
        let transactions = self.measure(Load::spawn_go, "transactions", 1)?.per_second;
        let writes = self.measure(Load::spawn_go, "single-writes", 1)?.per_second;
        run.add("transactions", transactions);
        run.add("ratio", writes / transactions);
        Ok(())
    }
}

pub(super) fn one_node(run: &mut Run<'_>) -> Result<(), String> {
    let mut broker = run.prepare(&SETTINGS);
    let loads = Loads::start(run, &mut broker)?;
    // The busiest load comes first, because it warms a JVM fastest.
    for (name, clients, rate, cpu) in [
        ("transactions", 16, "go-16", "go-16-cpu"),
        ("transactions", 1, "go-1", "go-1-cpu"),
        ("single-writes", 1, "single-1", "single-1-cpu"),
    ] {
        let measured = loads.measure(Load::spawn_go, name, clients)?;
        run.add(rate, measured.per_second);
        run.add(cpu, measured.cpu_micros);
    }
    for (clients, rate) in [(16, "java-16"), (1, "java-1")] {
        run.add(rate, loads.measure(Load::spawn_java, "transactions", clients)?.per_second);
    }
    run.add("relay", loads.measure(Load::spawn_go, "relay", 1)?.seen.number("p50_ms")?);
    Ok(())
}

/// If syncs take most of the time, the ratio counts those that a transaction waits for in series.
pub(super) fn slow_disk(run: &mut Run<'_>) -> Result<(), String> {
    if run.leaves_kafka_out() {
        return Ok(());
    }
    let failed = |cause: std::io::Error| format!("cannot write a temporary file: {cause}");
    let directory = tempfile::tempdir().map_err(failed)?;
    let mut broker = run.prepare(&SETTINGS);
    broker.set_variable("LD_PRELOAD", &slow_syncs(directory.path()).map_err(failed)?);
    Loads::start(run, &mut broker)?.add_ratio(run)
}

pub(super) fn three_nodes(run: &mut Run<'_>) -> Result<(), String> {
    if run.leaves_kafka_out() {
        return Ok(());
    }
    let mut cluster = cluster::prepare(run.kind, Environment::Loopback);
    cluster.form();
    let pids = cluster.nodes.iter().filter_map(Broker::pid).collect();
    Loads { bootstrap: cluster.bootstrap(), pids, seconds: run.options.seconds }.add_ratio(run)
}

/// Compiles a library for `LD_PRELOAD` that adds 2 ms to each sync.
fn slow_syncs(directory: &Path) -> std::io::Result<PathBuf> {
    let source = directory.join("slow.c");
    let library = directory.join("slow.so");
    std::fs::write(&source, SLOW_SYNCS)?;
    passes(Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(&library).arg(&source));
    Ok(library)
}
