//! `gofka COMMAND` as a person or a script runs it, against a broker of its own.

use std::io::{self, Read, Write as _};
use std::net::SocketAddr;
use std::process::{ExitStatus, Stdio};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::batch::now_ms;
use crate::broker::{Broker, Kind, gofka_command};
use crate::process::Process;

const LIMIT: Duration = Duration::from_secs(60);

/// The status and output of a command.
#[derive(Debug)]
pub struct CommandOutput {
    pub status: ExitStatus,
    pub out: String,
    pub complaint: String,
}

/// Commands against one broker.
#[derive(Debug)]
pub struct Shell {
    pub broker: Broker,
}

impl Shell {
    /// A new broker of this kind.
    pub fn start(kind: Kind) -> Self {
        Self { broker: Broker::start(kind, &[]) }
    }

    /// Starts `gofka LINE` with pipes.
    pub fn spawn(&self, line: &str) -> Process {
        spawn(&format!("{line} -b {}", self.broker.bootstrap()))
    }

    /// Runs `gofka LINE` with `input`.
    pub fn run(&self, line: &str, input: &str) -> CommandOutput {
        run(&format!("{line} -b {}", self.broker.bootstrap()), input)
    }

    /// Its output, where it has nothing to complain about.
    pub fn output(&self, line: &str, input: &str) -> String {
        let done = self.run(line, input);
        assert!(done.status.success() && done.complaint.is_empty(), "{line}: {done:?}");
        done.out
    }

    /// The one warning of a command that succeeds.
    pub fn warning(&self, line: &str) -> String {
        let done = self.run(line, "");
        assert!(done.status.success() && done.complaint.lines().count() == 1, "{line}: {done:?}");
        done.complaint
    }

    /// Writes "old", which is of two hours ago, and "new".
    pub fn write_old_and_new(&self, topic: &str) {
        let old = now_ms() - 2 * 3_600_000;
        let lines = format!("{{\"value\":\"old\",\"timestamp\":{old}}}\n{{\"value\":\"new\"}}\n");
        self.output(&format!("produce {topic} --input json"), &lines);
    }

    /// The one line of its complaint.
    pub fn complaint(&self, line: &str) -> String {
        let done = self.run(line, "");
        assert_eq!(done.status.code(), Some(1), "{line}: {done:?}");
        assert_eq!(
            (done.complaint.lines().count(), done.out.as_str()),
            (1, ""),
            "{line}: {done:?}"
        );
        done.complaint
    }
}

/// Starts `gofka LINE` with pipes.
fn spawn(line: &str) -> Process {
    let mut command = gofka_command();
    command.args(line.split(' '));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Process::spawn(&mut command, None).expect("the binary starts")
}

/// Runs `gofka LINE` with `input`.
pub fn run(line: &str, input: &str) -> CommandOutput {
    let mut process = spawn(line);
    let mut stdin = process.child().stdin.take().expect("a pipe");
    // A command that refuses its flags reads nothing.
    let _ = stdin.write_all(input.as_bytes());
    drop(stdin);
    end(process, line)
}

/// The standard output of `gofka LINE` against `broker`. It must succeed, and may print notes.
pub fn output_at(broker: &Broker, line: &str) -> String {
    let done = run(&format!("{line} -b {}", broker.bootstrap()), "");
    assert!(done.status.success(), "{line}: {done:?}\n{}", broker.output());
    done.out
}

/// What `gofka doctor` finds wrong when it begins at this broker, a line each. The free space
/// of a disk is left out, because it depends on the machine that runs the test.
pub fn diagnosis(broker: SocketAddr) -> String {
    let mut doctor = gofka_command();
    doctor.args(["doctor", "-b", &broker.to_string()]).stdin(Stdio::null());
    let output = doctor.output().expect("the binary starts");
    let text = String::from_utf8(output.stdout).expect("text");
    let mut wrong: Vec<&str> = text.lines().filter(|line| line.contains("\twrong\t")).collect();
    assert_eq!(output.status.success(), wrong.is_empty(), "{text}");

    wrong.retain(|line| !line.contains("% free space"));
    wrong.join("\n")
}

/// Reads the output of a command until the command has ended.
pub fn end(mut process: Process, line: &str) -> CommandOutput {
    let child = process.child();
    let readers = [read_all(child.stdout.take()), read_all(child.stderr.take())];
    let status = process.wait(LIMIT).unwrap_or_else(|| panic!("{line}: still running"));
    let [out, complaint] = readers.map(|reader| reader.join().expect("the output is text"));
    CommandOutput { status, out, complaint }
}

/// Reads on another thread, because a command blocks when one of its pipes is full.
fn read_all(pipe: Option<impl Read + Send + 'static>) -> JoinHandle<String> {
    let pipe = pipe.expect("a pipe");
    thread::spawn(move || io::read_to_string(pipe).expect("text"))
}
