//! `gofka kafka-tool` and Kafka's own tools both produce the transcripts in `kafka_tools/`.
//!
//! In a transcript, `$ ` starts a shell command. Its standard output follows, and then `[exit N]`
//! if it fails. `{*}` matches any text within a line, and `{}` ends a line with trailing space.

use std::fmt::Write as _;
use std::fs::{self, Permissions};
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use compat_tests::broker::{Broker, Kind, kafka_command};
use compat_tests::paths;
use compat_tests::process::{Process, eventually};
use compat_tests::secured::STANDARD_AUTHORIZER;
use compat_tests::setup::Tool;
use compat_tests::shell::{self, Shell};

use super::LIMIT;

const SHARED: [&str; 6] = ["topics", "records", "groups", "members", "configs", "acls"];
const CLASSES: [(&str, &str); 9] = [
    ("kafka-acls", "AclCommand"),
    ("kafka-broker-api-versions", "BrokerApiVersionsCommand"),
    ("kafka-configs", "ConfigCommand"),
    ("kafka-console-consumer", "consumer.ConsoleConsumer"),
    ("kafka-console-producer", "ConsoleProducer"),
    ("kafka-consumer-groups", "consumer.group.ConsumerGroupCommand"),
    ("kafka-get-offsets", "GetOffsetShell"),
    ("kafka-metadata-quorum", "MetadataQuorumCommand"),
    ("kafka-topics", "TopicCommand"),
];

#[test]
fn gofkas_tools_produce_the_transcripts() {
    let differences = SHARED.map(|name| differences(name, Kind::Gofka)).concat();
    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn kafkas_own_tools_produce_the_transcripts() {
    Tool::Kafka.ensure();
    let differences = SHARED.map(|name| differences(name, Kind::Kafka)).concat();
    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn old_flags_work_and_mistakes_are_named() {
    let differences = differences("gofka-only", Kind::Gofka);
    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn a_tool_waits_for_a_broker_that_has_not_started() {
    let mut shell = Shell { broker: Broker::prepare(Kind::Gofka, &[]) };
    let mut tool = shell.spawn("kafka-tool kafka-topics --create --topic early");
    let mut notice = String::new();
    let stderr = tool.child().stderr.as_mut().expect("a pipe");
    BufReader::new(stderr).read_line(&mut notice).expect("text");
    assert!(notice.contains("still trying"), "{notice}");
    shell.broker.resume();
    assert_eq!(shell::end(tool, "kafka-topics").out, "Created topic early.\n");
}

/// Runs a transcript with these `tools` against a new Gofka broker.
fn differences(name: &str, tools: Kind) -> String {
    let settings = [
        ("authorizer.class.name", STANDARD_AUTHORIZER),
        ("super.users", "User:ANONYMOUS"),
        ("group.initial.rebalance.delay.ms", "0"),
    ];
    let shell = Shell { broker: Broker::start(Kind::Gofka, &settings) };
    let _members = (name == "members").then(|| start_members(&shell));
    let dir = tempfile::tempdir().expect("a temporary directory");
    install(dir.path(), tools);
    let path = paths::root().join(format!("compat-tests/kafka_tools/{name}.txt"));
    let transcript = fs::read_to_string(path).expect("a transcript");
    let lines: Vec<&str> = transcript.lines().collect();
    assert!(!lines.is_empty(), "{name} is empty");
    let mut differences = String::new();
    for step in lines.chunk_by(|_, next| !next.starts_with("$ ")) {
        let command = step[0].strip_prefix("$ ").expect("a command");
        let done = run(command, dir.path(), &shell.broker.bootstrap());
        let mut output = done.out;
        if !done.status.success() {
            let _ = writeln!(output, "[exit {}]", done.status.code().unwrap_or(-1));
        }
        let mut found: Vec<&str> = output.split('\n').collect();
        found.retain(|line| tools == Kind::Gofka || !line.contains(" is deprecated and will be "));
        let expected = [&step[1..], &[""]].concat();
        let [found, expected] = [found, expected].map(|lines| comparable(command, &lines));
        let is_same = found.len() == expected.len()
            && expected.iter().zip(&found).all(|(pattern, line)| matches(pattern, line));
        if !is_same {
            let _ = writeln!(differences, "{name}: {command}\n{output}stderr: {}", done.complaint);
        }
    }
    differences
}

/// A group of each protocol, with one member that has its partitions.
fn start_members(shell: &Shell) -> [Process; 2] {
    shell.output("topic create orders -p 2", "");
    [("live", "classic"), ("newer", "consumer")].map(|(group, protocol)| {
        let member =
            shell.spawn(&format!("consume orders -g {group} -X group.protocol={protocol}"));
        assert!(eventually(LIMIT, || {
            let described = shell.run(&format!("group describe {group}"), "").out;
            described.contains("Stable") && described.contains("orders-1")
        }));
        member
    })
}

fn install(dir: &Path, tools: Kind) {
    std::os::unix::fs::symlink(paths::gofka(), dir.join("gofka")).expect("a link");
    for (name, class) in CLASSES {
        let command = if tools == Kind::Kafka {
            let java = kafka_command(&format!("org.apache.kafka.tools.{class}"));
            let words: Vec<_> = java.get_args().map(|word| word.to_string_lossy()).collect();
            format!("java '{}'", words.join("' '"))
        } else {
            format!("gofka kafka-tool {name}")
        };
        fs::write(dir.join(name), format!("#!/bin/sh\nexec {command} \"$@\"\n")).expect("a file");
        fs::set_permissions(dir.join(name), Permissions::from_mode(0o755)).expect("its own file");
    }
}

fn run(line: &str, dir: &Path, address: &str) -> shell::CommandOutput {
    let mut command = Command::new("bash");
    command.args(["-o", "pipefail", "-c", line]).current_dir(dir).env_clear();
    command.env("PATH", format!("{}:{}", dir.display(), std::env::var("PATH").expect("a path")));
    command.env("XDG_CONFIG_HOME", dir.join("config"));
    command.env("ADDRESS", address).env("B", format!("--bootstrap-server {address}"));
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    shell::end(Process::spawn(&mut command, None).expect("bash is installed"), line)
}

/// Kafka prints ACLs in another order on each run, so they are sorted, each with its resource.
fn comparable(command: &str, lines: &[&str]) -> Vec<String> {
    let mut lines: Vec<String> =
        lines.iter().map(|line| line.trim_end_matches("{}").to_owned()).collect();
    if command.starts_with("kafka-acls") {
        let mut heading = String::new();
        for line in &mut lines {
            if line.contains("\t(") {
                *line = heading.clone() + line.trim_start();
            } else {
                heading.clone_from(line);
            }
        }
        lines.sort();
    }
    lines
}

fn matches(pattern: &str, line: &str) -> bool {
    let Some((start, rest)) = pattern.split_once("{*}") else { return pattern == line };
    let Some(line) = line.strip_prefix(start) else { return false };
    (1..=line.len()).any(|at| line.get(at..).is_some_and(|tail| matches(rest, tail)))
}
