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

pub(super) const RATIO_ROWS: &[Row] = &[
    row("transactions", "transactions per second"),
    row("ratio", "time of a transaction : time of a single write"),
];

pub(super) const SETTINGS: [(&str, &str); 1] = [("num.partitions", "6")];
/// Replaces the C library's functions of these names.
const SLOW_SYNCS: &str = r"
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int file) { usleep(2000); return syscall(SYS_fsync, file); }
int fdatasync(int file) { usleep(2000); return syscall(SYS_fdatasync, file); }
";

pub(super) type Spawn = fn(&str, &str, &[&str]) -> Result<Load, String>;

pub(super) struct Loads {
    pub(super) bootstrap: String,
    pub(super) pids: Vec<u32>,
    seconds: u64,
}

pub(super) struct Measured {
    pub(super) per_second: f64,
    pub(super) cpu_micros: f64,
    pub(super) seen: Seen,
}

impl Loads {
    pub(super) fn start(broker: &mut Broker, seconds: u64) -> Result<Self, String> {
        broker.resume();
        let pids = vec![pid(broker)?];
        Ok(Self { bootstrap: broker.bootstrap(), pids, seconds })
    }

    /// Repeats a load until `runs` have found the broker warm.
    pub(super) fn measure(
        &self,
        spawn: Spawn,
        name: &str,
        clients: u32,
        runs: usize,
    ) -> Result<Vec<Measured>, String> {
        warm::settled(&self.pids, runs, || {
            let mut load = self.spawn(spawn, name, clients)?;
            self.next_result(&mut load).map(Some)
        })
    }

    /// Returns when the load is ready.
    pub(super) fn spawn(&self, spawn: Spawn, name: &str, clients: u32) -> Result<Load, String> {
        let flags =
            format!("--topic bench --size 250 --producers {clients} --seconds {}", self.seconds);
        let mut load = spawn(name, &self.bootstrap, &flags.split(' ').collect::<Vec<_>>())?;
        load.line()?;
        Ok(load)
    }

    pub(super) fn next_result(&self, load: &mut Load) -> Result<Measured, String> {
        let timer = CpuTimer::start(&self.pids);
        let seen = load.seen()?;
        let count = seen.number("count")?;
        let cpu_micros = timer.seconds() * 1e6 / count;
        Ok(Measured { per_second: count / self.seconds as f64, cpu_micros, seen })
    }

    fn add_ratio(&self, run: &mut Run<'_>) -> Result<(), String> {
        let transactions = self.measure(Load::spawn_go, "transactions", 1, 1)?[0].per_second;
        let writes = self.measure(Load::spawn_go, "single-writes", 1, 1)?[0].per_second;
        run.add("transactions", transactions);
        run.add("ratio", writes / transactions);
        Ok(())
    }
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
    Loads::start(&mut broker, run.options.seconds)?.add_ratio(run)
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
