//! A running program with the serializers of one client library.
//!
//! The program reads one JSON request per line and prints one JSON response. It keeps no schema
//! from one request to the next. Schemas have the form of the registry's REST API, and
//! `descriptors` is a `FileDescriptorSet` in base64 that stands in for generated Protobuf code.
//!
//! | `action` | Request | Response |
//! |---|---|---|
//! | `register` | `subject`, `schema` | |
//! | `latest` | `subject` | `metadata`, `ruleSet`; in Go also `id`, `guid`, `version` |
//! | `write` | `topic`, `schema`, `descriptors`, `value`, `mode` | `value`, `header`, in hex |
//! | `read` | `group`, `topics` with `schemaType` and `descriptors` | a value for each topic |
//! | `compile` | `files`, by name; only in Go | the `descriptors` |
//!
//! The `mode` says how a serializer gets the schema id: `register`, `lookup`, `latest` or `derive`.
//! A `write` can also set `normalize`, `header`, and another topic as its `destination`. A failed
//! request returns `error`, and an HTTP status or a Kafka error as `code`.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use compat_tests::paths;
use compat_tests::process::{Process, log_file};
use compat_tests::setup;
use compat_tests::user::User;
use serde_json::Value;
use tempfile::NamedTempFile;

/// Catches a hang.
const LIMIT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Library {
    /// `confluent-kafka`
    Python,
    /// `@confluentinc/schemaregistry`
    ConfluentNode,
    /// `@kafkajs/confluent-schema-registry`
    Kafkajs,
    /// franz-go's `sr`
    FranzGo,
}

impl Library {
    pub(super) const ALL: [Self; 4] =
        [Self::Python, Self::ConfluentNode, Self::Kafkajs, Self::FranzGo];

    fn command(self) -> Command {
        let node = |adapter: &str| {
            let mut node = Command::new("node");
            node.env("NODE_PATH", setup::node_modules());
            node.arg(paths::clients().join("node/serializers.js")).arg(adapter);
            node
        };
        match self {
            Self::Python => {
                let mut python = Command::new(setup::python());
                python.arg("-B").arg(paths::clients().join("python/serializers.py"));
                python
            }
            Self::ConfluentNode => node("confluent"),
            Self::Kafkajs => node("kafkajs"),
            Self::FranzGo => Command::new(setup::go_serializers()),
        }
    }
}

/// Dropping it kills the program.
pub(super) struct Client {
    pub(super) library: Library,
    process: Process,
    responses: Receiver<String>,
    stderr: NamedTempFile,
}

impl Client {
    /// Starts a program that authenticates as `user`, with the broker and with the registry.
    pub(super) fn start(library: Library, user: &User, registry_url: &str) -> Self {
        let stderr = NamedTempFile::new().expect("a temporary file");
        let mut command = library.command();
        user.log_in(command.args([&user.bootstrap, registry_url]));
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        command.stderr(log_file(stderr.path()).expect("the file exists"));
        let mut process = Process::spawn(&mut command, None).expect("the program is installed");
        let stdout = BufReader::new(process.child().stdout.take().expect("a pipe"));
        let (sender, responses) = mpsc::sync_channel(1);
        thread::spawn(move || {
            stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Self { library, process, responses, stderr }
    }

    /// The response to a request that must succeed.
    pub(super) fn call(&mut self, request: &Value) -> Value {
        let response = self.send(request);
        assert!(response["error"].is_null(), "{response}\n{}", self.describe(request));
        response
    }

    /// The error message for a request that must fail with `code`.
    pub(super) fn refusal(&mut self, request: &Value, code: u16) -> String {
        let response = self.send(request);
        assert!(response["code"] == code, "not {code}: {response}\n{}", self.describe(request));
        response["error"].as_str().expect("an error has a message").to_owned()
    }

    fn send(&mut self, request: &Value) -> Value {
        let stdin = self.process.child().stdin.as_mut().expect("a pipe");
        let sent = stdin.write_all(format!("{request}\n").as_bytes());
        let Some(line) = sent.ok().and_then(|()| self.responses.recv_timeout(LIMIT).ok()) else {
            panic!("no response\n{}", self.describe(request));
        };
        serde_json::from_str(&line).expect(&line)
    }

    fn describe(&self, request: &Value) -> String {
        let stderr = fs::read_to_string(self.stderr.path()).expect("the file exists");
        format!("{:?} got the request {request}\nand has printed:\n{stderr}", self.library)
    }
}
