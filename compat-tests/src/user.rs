//! A user of a broker that speaks TLS, and the directory with the settings of its programs:
//! `java.properties` and `librdkafka.conf`, as `gofka user add NAME --settings DIR` writes them.
//!
//! The programs of `clients/` authenticate with the directory that `COMPAT_SETTINGS` names, and so
//! do the processes that they start.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use crate::broker::{Broker, gofka_command, within};
use crate::process::passes;

/// A user's settings. Dropping it removes them.
#[derive(Debug)]
pub struct User {
    dir: TempDir,
    /// Where it authenticates.
    pub bootstrap: String,
    /// Where the same broker asks for nothing: some of Kafka's tools take no settings.
    plain: String,
}

impl User {
    /// Runs `gofka user add NAME RIGHTS` as the owner of `node`.
    pub fn add(node: &Broker, name: &str, rights: &str) -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder");
        as_owner(node, &format!("user add {name} {rights} --settings {}", dir.path().display()));
        let text = fs::read_to_string(dir.path().join("librdkafka.conf")).expect("its settings");
        let bootstrap = text.lines().find_map(|line| line.strip_prefix("bootstrap.servers="));
        Self { dir, bootstrap: bootstrap.expect("an address").to_owned(), plain: node.bootstrap() }
    }

    /// A user with these settings for Java and for librdkafka, which connects to `bootstrap`.
    pub fn with_settings(node: &Broker, bootstrap: &str, java: &str, librdkafka: &str) -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let user = Self { dir, bootstrap: bootstrap.to_owned(), plain: node.bootstrap() };
        for (name, text) in [("java.properties", java), ("librdkafka.conf", librdkafka)] {
            fs::write(user.file(name), text).expect("the folder takes files");
        }
        user
    }

    /// A file of its settings.
    pub fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Makes a program of `clients/` authenticate as this user.
    pub fn log_in(&self, program: &mut Command) {
        program.env("COMPAT_SETTINGS", self.dir.path()).env("COMPAT_PLAIN", &self.plain);
    }
}

/// What `gofka LINE` prints on the machine of `node`. It must succeed.
pub fn as_owner(node: &Broker, line: &str) -> String {
    passes(&mut owner_command(node, line))
}

/// `gofka LINE` on the machine of `node`.
pub(crate) fn owner_command(node: &Broker, line: &str) -> Command {
    let mut command = gofka_command();
    command.args(line.split_whitespace()).args(["-b", &node.bootstrap()]);
    if let Some(namespace) = &node.node_address().namespace {
        command = within(namespace, &command);
    }
    command
}
