//! A producer and a group consumer of each client library, with default settings.
//!
//! Each library runs as `PROBE NAME BOOTSTRAP TOPIC GROUP`. It writes the value `NAME@CREATED_MS`
//! every 50 ms, and prints `producer NOW_MS VALUE` for each acknowledgement and
//! `consumer NOW_MS VALUE` for each record that it receives.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::history::Success;
use super::test_bed::TestBed;
use crate::process::Process;
use crate::setup::{self, Release};
use crate::{jvm, paths};

/// The names of the libraries.
pub const LIBRARIES: [&str; 4] = ["librdkafka", "Java", "franz-go", "kafka-python"];

/// The running clients of one library.
#[derive(Debug)]
pub(super) struct Probe {
    pub(super) library: &'static str,
    pub(super) produced: Vec<Success>,
    pub(super) consumed: Vec<Success>,
    output: BufReader<File>,
    partial_line: String,
    _process: Process,
    dir: TempDir,
}

impl Probe {
    pub(super) fn start(
        bed: &TestBed,
        library: &'static str,
        bootstrap: &str,
        topic: &str,
    ) -> Self {
        let dir = bed.network().private_dir();
        let output = dir.path().join("output");
        let mut command = bed.client_command(&program(library));
        command.args([library, bootstrap, topic, &bed.group_on_victim(library)]);
        command.stdin(Stdio::null()).stdout(File::create(&output).expect("a new file"));
        command.stderr(File::create(dir.path().join("errors")).expect("a new file"));
        Self {
            library,
            produced: Vec::new(),
            consumed: Vec::new(),
            output: BufReader::new(File::open(output).expect("the output file")),
            partial_line: String::new(),
            _process: Process::spawn(&mut command, None).expect("the probe starts"),
            dir,
        }
    }

    /// Reads what the clients have printed since the last call.
    pub(super) fn update(&mut self) {
        loop {
            self.output.read_line(&mut self.partial_line).expect("text");
            let Some(line) = self.partial_line.strip_suffix('\n') else { return };
            match parse(line) {
                Some(("producer", success)) => self.produced.push(success),
                Some(("consumer", success)) => self.consumed.push(success),
                // A JVM prints its warnings to standard output.
                _ => eprintln!("{}: {line}", self.library),
            }
            self.partial_line.clear();
        }
    }

    /// The last errors that the clients have logged, with room for a whole Java stack trace.
    pub(super) fn errors(&self) -> String {
        let text = fs::read_to_string(self.dir.path().join("errors")).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        format!("{}:\n{}\n", self.library, lines[lines.len().saturating_sub(40)..].join("\n"))
    }
}

fn parse(line: &str) -> Option<(&str, Success)> {
    let mut words = line.split(' ');
    let role = words.next()?;
    let completed_ms = words.next()?.parse().ok()?;
    let value = words.next()?.to_owned();
    let created_ms = value.split_once('@')?.1.parse().ok()?;
    Some((role, Success { value, created_ms, completed_ms }))
}

fn program(library: &str) -> Command {
    match library {
        "franz-go" => Command::new(setup::probes().join(library)),
        "Java" => {
            let jars = Release::Newest.jars().join("*");
            let class_path = format!("{}:{}", jars.display(), setup::probes().display());
            let mut java = jvm::command(&jvm::quick("-Xmx128m"), Release::Newest);
            java.args(["-cp", &class_path, "Probe"]);
            java
        }
        _ => {
            let mut python = Command::new(setup::python());
            python.arg("-B").arg(paths::clients().join("recovery/probe.py"));
            python
        }
    }
}
