//! Runs one test in a process of its own, and measures it.

use std::io::{self, Read as _, Seek as _};
use std::process::Stdio;
use std::time::{Duration, Instant};
use std::{env, fs};

use compat_tests::process::Process;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use rustix::process::{Pid, PidfdFlags, pidfd_open};

use super::listing::Test;
use super::tally::Outcome;
use crate::{builds, step};

/// A test in the background may get no CPU time until the others end, so its limit is this many
/// times longer.
const BACKGROUND_PATIENCE: u32 = 4;

/// How the tests of one run are started.
#[derive(Clone, Copy)]
pub(super) struct Conditions<'a> {
    pub(super) environment: &'a [(&'a str, &'a str)],
    /// A test that takes longer hangs, and is killed.
    pub(super) limit: Duration,
}

/// Runs `test`, with the lowest priority if `is_background`.
pub(super) fn execute(test: &Test, conditions: Conditions<'_>, is_background: bool) -> Outcome {
    let begin = Instant::now();
    let ended = run(test, conditions, is_background);
    let (cpu, failure) =
        ended.unwrap_or_else(|cause| (None, Some(format!("cannot run the test: {cause}"))));
    Outcome { took: begin.elapsed(), cpu, failure }
}

/// Returns the CPU time of the test, and its output if it did not pass.
fn run(
    test: &Test,
    conditions: Conditions<'_>,
    is_background: bool,
) -> io::Result<(Option<Duration>, Option<String>)> {
    let mut command = step::command(&test.program.executable, is_background);
    command.args([test.name(), "--exact", "--nocapture"]).current_dir(&test.program.directory);
    // Every run tries the same cases. A plain `cargo test` looks for new ones.
    command.env("PROPTEST_RNG_SEED", env::var_os("PROPTEST_RNG_SEED").unwrap_or("1".into()));
    command.env("GOFKA_BIN", builds::given_binary().unwrap_or_else(builds::debug_binary));
    command.env("CARGO_MANIFEST_DIR", &test.program.directory);
    command.envs(conditions.environment.iter().copied());
    // A pipe would stay open for as long as any process that the test has left behind.
    let mut output = tempfile::tempfile()?;
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?);

    let mut process = Process::spawn(&mut command, None)?;
    // The kernel keeps the times of an ended process only until it is reaped.
    let ended = pidfd_open(Pid::from_child(process.child()), PidfdFlags::empty())?;
    let limit = conditions.limit * if is_background { BACKGROUND_PATIENCE } else { 1 };
    let timeout = Timespec::try_from(limit).map_err(io::Error::other)?;
    retry_on_intr(|| poll(&mut [PollFd::new(&ended, PollFlags::IN)], Some(&timeout)))?;
    let stat = fs::read_to_string(format!("/proc/{}/stat", process.id())).unwrap_or_default();
    let cpu = cpu_time(&stat, rustix::param::clock_ticks_per_second());
    let end = match process.wait(Duration::ZERO) {
        Some(status) if status.success() => return Ok((cpu, None)),
        Some(status) => format!("the test ended with {status}"),
        None => format!("the test hangs, and was killed after {} s", limit.as_secs()),
    };
    drop(process);
    let mut printed = Vec::new();
    output.rewind()?;
    output.read_to_end(&mut printed)?;
    Ok((cpu, Some(format!("{}\n{end}", String::from_utf8_lossy(&printed).trim()))))
}

/// The CPU time of a process and of the children that it has waited for, from `/proc/PID/stat`.
fn cpu_time(stat: &str, ticks_per_second: u64) -> Option<Duration> {
    // The name is in parentheses, and may contain some. Fields 14 to 17 are the times.
    let (_, fields) = stat.rsplit_once(") ")?;
    let times = fields.split(' ').skip(11).take(4).map(|ticks| ticks.parse::<u64>().ok());
    Some(Duration::from_millis(times.sum::<Option<u64>>()? * 1000 / ticks_per_second))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;
    use std::sync::Arc;

    use super::*;
    use crate::test::listing::Program;

    /// Runs a test program that is a shell script.
    fn outcome(script: &str, limit: Duration) -> Outcome {
        let dir = tempfile::tempdir().unwrap();
        let executable = dir.path().join("program");
        fs::write(&executable, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(&executable, fs::Permissions::from_mode(0o755)).unwrap();
        let program = Program { executable, directory: dir.path().into(), is_black_box: false };
        let test = Test { id: "program a::b".to_owned(), program: Arc::new(program) };
        execute(&test, Conditions { environment: &[("GIVEN", "yes")], limit }, false)
    }

    const HANG: Duration = Duration::from_secs(60);

    #[test]
    fn a_test_passes_only_with_exit_status_zero() {
        let passed = outcome("test -e program", HANG);
        assert_eq!((passed.failure, passed.cpu.is_some()), (None, true));
        let failed = outcome("echo $1 $2 $GIVEN; echo why >&2; exit 101", HANG).failure.unwrap();
        assert_eq!(failed, "a::b --exact yes\nwhy\nthe test ended with exit status: 101");
        assert!(outcome("kill -9 $$", HANG).failure.unwrap().contains("SIGKILL"));
    }

    #[test]
    fn a_test_that_hangs_fails() {
        assert!(outcome("exec sleep 1000", Duration::ZERO).failure.unwrap().contains("hangs"));
    }

    #[test]
    fn the_cpu_time_includes_that_of_the_children() {
        let stat = "7 (a) b) Z 1 7 7 0 -1 4 9 9 0 0 100 20 3 400 20 0 1 0";
        assert_eq!(cpu_time(stat, 100), Some(Duration::from_millis(5230)));
        assert_eq!(cpu_time("", 100), None);
    }
}
