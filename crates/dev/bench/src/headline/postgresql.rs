//! PostgreSQL with its default settings, as a peer that syncs each commit.

use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;
use std::{fs, io, thread};

use compat_tests::process::{Process, eventually, passes};
use compat_tests::{ports, setup};
use tempfile::TempDir;

use crate::process::{self, CpuTimer};

/// PostgreSQL refuses to run as root.
const NOBODY: u32 = 65_534;
const LIMIT: Duration = Duration::from_secs(60);
const TABLE: &str = "CREATE TABLE records (id bigserial PRIMARY KEY, value text)";

pub(super) struct Postgresql {
    server: Process,
    port: u16,
    home: TempDir,
}

fn program(name: &str, home: &TempDir, port: u16) -> Command {
    let mut command = Command::new(setup::postgresql().join(name));
    command.uid(NOBODY).gid(NOBODY).current_dir(home.path()).env_clear();
    command.env("PGHOST", "127.0.0.1").env("PGPORT", port.to_string()).env("PGUSER", "postgres");
    command
}

impl Postgresql {
    pub(super) fn start() -> io::Result<Self> {
        let home = TempDir::new()?;
        chown(home.path(), Some(NOBODY), None)?;
        let insert = format!("INSERT INTO records (value) VALUES ('{}');", "x".repeat(250));
        fs::write(home.path().join("insert.sql"), insert)?;
        let port = ports::free();
        passes(program("initdb", &home, port).args(["--auth=trust", "-Upostgres", "data"]));
        let mut command = program("postgres", &home, port);
        command.args(["-Ddata", "-h127.0.0.1", "-k", "", "--log_min_messages=panic"]);
        let server = Process::spawn(&mut command, Some(home.path()))?;
        let mut probe = program("pg_isready", &home, port);
        if !eventually(LIMIT, || probe.output().is_ok_and(|output| output.status.success())) {
            return Err(io::ErrorKind::TimedOut.into());
        }
        passes(program("psql", &home, port).args(["-Xc", TABLE]));
        Ok(Self { server, port, home })
    }

    /// The single-row commits a second, and the server's CPU time for each in microseconds.
    pub(super) fn insert(&self, clients: u32, seconds: u64) -> Result<(f64, f64), String> {
        let mut pgbench = program("pgbench", &self.home, self.port);
        pgbench.args(["-n", "-Mprepared", "-j2", "-finsert.sql"]);
        pgbench.args([format!("-c{clients}"), format!("-T{}", seconds + 1)]);
        let load = thread::spawn(move || passes(&mut pgbench));
        // Each client gets a process, whose start does not count.
        process::pause(Duration::from_millis(500));
        let children = passes(Command::new("pgrep").arg(format!("-P{}", self.server.id())));
        let timer = CpuTimer::start(&children.lines().flat_map(str::parse).collect::<Vec<_>>());
        process::pause(Duration::from_secs(seconds));
        let cores = timer.seconds() / seconds as f64;
        let report = load.join().map_err(|_| "pgbench has failed")?;
        let rate = report.lines().find_map(|line| line.strip_prefix("tps = ")?.split(' ').next());
        let rate: f64 = rate
            .and_then(|rate| rate.parse().ok())
            .ok_or_else(|| format!("pgbench has printed no rate: {report}"))?;
        Ok((rate, cores * 1e6 / rate))
    }
}

impl Drop for Postgresql {
    /// Its other processes have their own process groups, so only the server can end them.
    fn drop(&mut self) {
        self.server.terminate();
        self.server.wait(LIMIT);
    }
}
