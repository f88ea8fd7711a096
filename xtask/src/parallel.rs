//! Runs commands in parallel, and keeps the output of each in one piece.
//!
//! Called by `unit.rs` and `compat.rs`.

use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use compat_tests::process::{Process, eventually};

/// Until one more of them ends.
const LIMIT: Duration = Duration::from_secs(20 * 60);

/// A command at work. Dropping it ends all that it has started; so does the end of this process.
struct Running {
    name: String,
    begin: Instant,
    process: Process,
    output: File,
}

impl Running {
    fn start(name: &str, mut command: Command) -> io::Result<Self> {
        let output = tempfile::tempfile()?;
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?);
        let process = Process::spawn(&mut command, None)?;
        Ok(Self { name: name.to_owned(), begin: Instant::now(), process, output })
    }

    /// Prints what it has printed, and says how it ended, if it has.
    fn finish(mut self) -> Result<(), String> {
        let status = self.process.wait(Duration::ZERO);
        let mut printed = Vec::new();
        let read = self.output.rewind().and_then(|()| self.output.read_to_end(&mut printed));
        let (name, seconds) = (&self.name, self.begin.elapsed().as_secs());
        println!("== {name}: {seconds} s\n{}", String::from_utf8_lossy(&printed).trim());
        read.map_err(|cause| format!("{name}: its output cannot be read: {cause}"))?;
        match status {
            Some(status) if status.success() => Ok(()),
            Some(status) => Err(format!("{name} failed ({status}): see `== {name}` above")),
            None => Err(format!("{name} does not end: see `== {name}` above")),
        }
    }
}

/// Runs named commands in their order, `at_once` of them at a time. The first that fails ends the
/// others, and its output is the last.
pub(crate) fn run(commands: Vec<(String, Command)>, at_once: usize) -> Result<(), String> {
    let mut waiting = commands.into_iter();
    let mut running: Vec<Running> = Vec::new();
    loop {
        for (name, command) in waiting.by_ref().take(at_once - running.len()) {
            let started = Running::start(&name, command);
            running.push(started.map_err(|cause| format!("{name}: cannot start: {cause}"))?);
        }
        if running.is_empty() {
            return Ok(());
        }
        let mut ended = None;
        eventually(LIMIT, || {
            ended = running.iter_mut().position(|it| !it.process.is_running());
            ended.is_some()
        });
        // Where none has ended, the first has taken too long.
        running.remove(ended.unwrap_or_default()).finish()?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(name: &str, script: &str) -> (String, Command) {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        (name.to_owned(), command)
    }

    #[test]
    fn two_commands_run_at_once() {
        let dir = tempfile::tempdir().unwrap();
        let meets = |own: &str, other: &str| {
            let (name, mut command) =
                shell(own, &format!("touch {own}; until [ -e {other} ]; do sleep 0.01; done"));
            command.current_dir(dir.path());
            (name, command)
        };
        assert_eq!(run(vec![meets("one", "other"), meets("other", "one")], 2), Ok(()));
    }

    #[test]
    fn the_first_failure_is_named_and_ends_the_others() {
        let begin = Instant::now();
        let long = "sleep 100";
        let commands = vec![shell("long", long), shell("wrong", "exit 3"), shell("next", long)];
        let why = run(commands, 2).unwrap_err();
        assert!(why.starts_with("wrong failed"), "{why}");
        assert!(begin.elapsed() < Duration::from_secs(50), "it waits for the others");
    }
}
