//! Runs test programs with cargo-nextest, and counts each result in the tally.
//!
//! `.config/nextest.toml` says which tests are in which tier, and which may run at the same time.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, fs, thread};

use compat_tests::setup::{self, Tool};
use serde_json::Value;

use super::tally::Tally;
use crate::builds::{self, Part, TEST_BUILD};
use crate::step;

/// nextest's exit code when it has run all tests, and some have failed.
const SOME_TESTS_FAILED: i32 = 100;

/// The test programs of a part that has been built. They run without cargo, so that another part
/// can be compiled meanwhile.
pub(super) struct Programs {
    list: PathBuf,
}

/// Which tests run, and how.
#[derive(Clone, Copy, Default)]
pub(super) struct Run<'a> {
    /// A profile of `.config/nextest.toml`.
    pub(super) profile: &'a str,
    /// More arguments of `cargo nextest run`, such as filters.
    pub(super) arguments: &'a [&'a str],
    pub(super) environment: &'a [(&'a str, &'a str)],
    pub(super) is_background: bool,
}

impl Programs {
    pub(super) fn of(part: Part) -> Result<Self, String> {
        Tool::Nextest.install().map_err(|error| error.to_string())?;
        let mut command = Command::new(setup::nextest());
        command.args(["nextest", "list", "--list-type=binaries-only", "--message-format=json"]);
        command.arg("--cargo-quiet").envs(TEST_BUILD).args(part.tests());
        let list = builds::target().join(format!("nextest-{part:?}.json").to_lowercase());
        let written = fs::write(&list, step::output(&mut command)?);
        written.map_err(|cause| format!("cannot write {}: {cause}", list.display()))?;
        Ok(Self { list })
    }

    /// Runs the tests and returns how many there were. A test that fails is no error here.
    pub(super) fn run(&self, run: Run<'_>, tally: &Tally) -> Result<usize, String> {
        let mut command = step::command(setup::nextest(), run.is_background);
        command.args(["nextest", "run", "--profile", run.profile, "--no-tests=pass"]);
        command.args(["--message-format=libtest-json-plus", "--binaries-metadata"]).arg(&self.list);
        command.args(run.arguments).env("NEXTEST_EXPERIMENTAL_LIBTEST_JSON", "1");
        // Every run tries the same cases. A plain `cargo test` looks for new ones.
        command.env("PROPTEST_RNG_SEED", env::var_os("PROPTEST_RNG_SEED").unwrap_or("1".into()));
        command.env("GOFKA_BIN", env::var_os("GOFKA_BIN").unwrap_or(builds::debug_binary().into()));
        command.envs(run.environment.iter().copied());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child =
            command.spawn().map_err(|cause| format!("cannot start nextest: {cause}"))?;
        let (events, mut errors) = (child.stdout.take(), child.stderr.take().expect("a pipe"));
        let errors = thread::spawn(move || {
            let mut text = String::new();
            errors.read_to_string(&mut text).map(|_| text)
        });
        let (mut count, mut has_failure) = (0, false);
        for line in BufReader::new(events.expect("a pipe")).lines().map_while(Result::ok) {
            if let Some(Ended { name, took, failure }) = Ended::parse(&line) {
                tally.add(&name, took, failure.as_deref());
                count += 1;
                has_failure |= failure.is_some();
            }
        }
        let status = child.wait().map_err(|cause| format!("cannot wait for nextest: {cause}"))?;
        if status.success() || (has_failure && status.code() == Some(SOME_TESTS_FAILED)) {
            return Ok(count);
        }
        let errors = errors.join().expect("no panic").unwrap_or_default();
        Err(format!("nextest failed ({status}):\n{errors}"))
    }
}

/// A test that has ended.
#[derive(Debug, PartialEq)]
struct Ended {
    name: String,
    took: Duration,
    /// The output of a test that did not pass.
    failure: Option<String>,
}

impl Ended {
    /// Reads one of nextest's events, which names a test `PACKAGE::PROGRAM$TEST`.
    fn parse(line: &str) -> Option<Self> {
        let event: Value = serde_json::from_str(line).ok()?;
        let failure = match (event["type"].as_str()?, event["event"].as_str()?) {
            ("test", "ok") => None,
            ("test", "failed") => Some(["stdout", "reason"].map(|key| event[key].as_str())),
            _ => return None,
        };
        let (_, name) = event["name"].as_str()?.split_once("::")?;
        Some(Self {
            name: name.replacen('$', " ", 1),
            took: Duration::from_secs_f64(event["exec_time"].as_f64().unwrap_or_default()),
            failure: failure.map(|texts| texts.into_iter().flatten().collect()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tests_that_have_ended_are_counted() {
        let test = r#""type":"test","name":"compat-tests::storage$files::a","exec_time":1.5"#;
        let ended = |failure: Option<&str>| {
            let (name, took) = ("storage files::a".to_owned(), Duration::from_millis(1500));
            Some(Ended { name, took, failure: failure.map(str::to_owned) })
        };
        let parse = |rest: &str| Ended::parse(&format!("{{{test},{rest}}}"));
        assert_eq!(parse(r#""event":"ok""#), ended(None));
        assert_eq!(parse(r#""event":"failed","stdout":"why""#), ended(Some("why")));
        assert_eq!(parse(r#""event":"failed","reason":"too long""#), ended(Some("too long")));
        assert_eq!(parse(r#""event":"started""#), None);
        assert_eq!(Ended::parse(r#"{"type":"suite","event":"ok"}"#), None);
    }
}
