//! Runs a part in a process of its own, with its output in a log file.

use std::env;
use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, UNIX_EPOCH};

use compat_tests::process::Process;
use compat_tests::setup::Packages;

use super::history::{History, Run};
use super::inputs::{Binary, Sources};
use super::{Part, Subject};
use crate::test::tally::Tally;
use crate::test::{listing, tiers};
use crate::{builds, fuzz, root, step};

/// Catches a part that hangs outside of its tests, which have shorter limits.
const LIMIT: Duration = Duration::from_secs(4 * 60 * 60);
/// How much of the log of a failed part is printed.
const LINES_SHOWN: usize = 30;
/// The beginnings of the variables that change what tests check.
const TEST_VARIABLES: [&str; 4] = ["COMPAT_", "PROPTEST_", "PYTEST_ADDOPTS", "SOAK_"];
/// The same for whole names.
const TEST_SWITCHES: [&str; 2] = ["REQUESTS", "UPDATE"];

pub(super) struct Runner {
    pub(super) progress: Tally,
    _lock: File,
}

fn directory() -> PathBuf {
    builds::target().join("results/parts")
}

pub(super) fn history() -> Result<History, String> {
    History::read(directory().join("history.jsonl"))
}

/// A new seed, unless the last one has failed: another seed would hide that failure.
pub(super) fn seed_for(part: &Part, key: &str, history: &History) -> Option<u64> {
    if !part.is_seeded {
        return None;
    }

    let failed = history.open_failure(&part.name, key).and_then(|run| run.seed);
    Some(failed.unwrap_or_else(fuzz::new_seed))
}

impl Runner {
    pub(super) fn new() -> Result<Self, String> {
        for (name, _) in env::vars_os() {
            let name = name.to_string_lossy();
            if TEST_VARIABLES.iter().any(|prefix| name.starts_with(prefix))
                || TEST_SWITCHES.contains(&name.as_ref())
            {
                return Err(format!(
                    "{name} changes the tests, so their result would not count. Unset it, or run \
                     one part with --part NAME"
                ));
            }
        }

        let path = directory().join("lock");
        let lock = fs::create_dir_all(directory())
            .and_then(|()| File::create(&path))
            .map_err(|cause| format!("cannot create {}: {cause}", path.display()))?;
        match lock.try_lock() {
            Ok(()) => Ok(Self { progress: Tally::new(true), _lock: lock }),
            Err(TryLockError::WouldBlock) => {
                Err("a gate or a search is already running here: wait for its end".to_owned())
            }
            Err(cause) => Err(format!("cannot lock {}: {cause}", path.display())),
        }
    }

    /// Does once what most parts need, so that it counts for the time of none.
    pub(super) fn prepare(&self) -> Result<(), String> {
        self.progress.say("checking the system packages, and installing those that are missing");
        crate::test::system_packages(Packages::CiTier)?;

        self.progress.say("building the tests");
        tiers::check(&listing::list(&builds::tests()?)?)?;
        self.progress.say("after an interruption, the same command continues with the other parts");
        Ok(())
    }

    /// A part that fails is no error here.
    pub(super) fn run(
        &self,
        part: &Part,
        binary: Option<&Binary>,
        seed: Option<u64>,
    ) -> Result<Run, String> {
        let name = &part.name;
        let binary = if part.subject == Subject::Binary { binary } else { None };
        let key = Sources::read()?.key(part.subject, binary);
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        let log = directory().join(format!("{name}-{now}.log"));

        self.progress.say(&format!("started {name}, with its output in {}", log.display()));
        let begin = Instant::now();
        let mut command = command(name, binary.map(|binary| binary.path.as_path()), seed);
        let has_passed = execute(&mut command, &log, LIMIT)
            .map_err(|cause| format!("cannot run the part {name}: {cause}"))?;
        let seconds = begin.elapsed().as_secs();

        let is_same_binary = binary.map_or(Ok(true), Binary::is_unchanged)?;
        if !is_same_binary || Sources::read()?.key(part.subject, binary) != key {
            return Err(format!(
                "the binary or the sources changed while {name} ran, so its result does not \
                 count. Run the command again"
            ));
        }

        let command = shell_line(&command);
        if has_passed {
            self.progress.say(&format!("passed  {name}"));
        } else {
            self.progress.say(&format!("FAILED  {name}\n{}To repeat it: {command}", end_of(&log)));
        }
        Ok(Run { part: name.clone(), key, seed, seconds, has_passed, command, log })
    }
}

fn command(name: &str, binary: Option<&Path>, seed: Option<u64>) -> Command {
    let mut command = Command::new(step::cargo_program());
    command.args(["xtask", "test", "--part", name]).current_dir(root());
    if let Some(seed) = seed {
        command.arg("--seed").arg(seed.to_string());
    }

    match binary {
        Some(binary) => command.env("GOFKA_BIN", binary),
        None => command.env_remove("GOFKA_BIN"),
    };
    command
}

/// What to type for a command of cargo's.
fn shell_line(command: &Command) -> String {
    let mut words = Vec::new();
    for (name, value) in command.get_envs() {
        if let Some(value) = value {
            words.push(format!("{}={}", name.display(), step::quote(&value.to_string_lossy())));
        }
    }

    words.push("cargo".to_owned());
    words.extend(command.get_args().map(|word| step::quote(&word.to_string_lossy())));
    words.join(" ")
}

/// Whether the command succeeds. Its processes end with this one.
fn execute(command: &mut Command, log: &Path, limit: Duration) -> io::Result<bool> {
    let mut output = File::create(log)?;
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?);

    let Some(status) = Process::spawn(command, None)?.wait(limit) else {
        writeln!(output, "the part hangs, and was killed after {} s", limit.as_secs())?;
        return Ok(false);
    };
    Ok(status.success())
}

fn end_of(log: &Path) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let skipped = text.lines().count().saturating_sub(LINES_SHOWN);
    text.lines().skip(skipped).flat_map(|line| ["  | ", line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_that_repeats_a_part_has_its_binary_and_its_seed() {
        let line = shell_line(&command("chaos", Some(Path::new("/a b/gofka")), Some(7)));
        assert_eq!(line, "GOFKA_BIN='/a b/gofka' cargo xtask test --part chaos --seed 7");
        assert_eq!(
            shell_line(&command("features", None, None)),
            "cargo xtask test --part features"
        );
    }

    #[test]
    fn a_part_that_fails_is_killed_or_hangs_has_not_passed() {
        let log = tempfile::NamedTempFile::new().unwrap();
        for (script, limit, has_passed, printed) in [
            ("echo a; echo b >&2", LIMIT, true, "  | a\n  | b\n"),
            ("exit 1", LIMIT, false, ""),
            ("kill -9 $$", LIMIT, false, ""),
            ("sleep 1000", Duration::ZERO, false, "  | the part hangs, and was killed after 0 s\n"),
        ] {
            let ended = execute(Command::new("sh").args(["-c", script]), log.path(), limit);
            assert_eq!(ended.unwrap(), has_passed, "{script}");
            assert_eq!(end_of(log.path()), printed);
        }
    }
}
