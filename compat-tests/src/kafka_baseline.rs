//! What each client observed on Apache Kafka, stored in `kafka_baseline/`. The tests compare Gofka
//! with these files, so that not every run has to start Apache Kafka as well.
//!
//! `cargo xtask kafka` runs the scenarios on Apache Kafka again and rewrites the files.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use serde_json::Value;

use crate::broker::Kind;
use crate::compare::checksum;
use crate::driver::Outcome;
use crate::judge::{Outcomes, live};
use crate::paths;
use crate::process::passes;
use crate::setup::Release;

/// The name of Kafka 3.9's responses to the request versions that Kafka 4 has removed.
pub const OLD_REQUESTS: &str = "old_requests";

fn path(name: &str, extension: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("kafka_baseline");
    folder.join(format!("{name}.{extension}"))
}

/// Whether this run stores what it sees on Apache Kafka.
pub(crate) fn is_updated() -> bool {
    env::var_os("UPDATE").is_some()
}

/// The outcomes of `client` on Apache Kafka: those of this run if the client was run there, and
/// the stored ones otherwise.
pub fn or_baseline(client: &str, seen_now: Option<Outcomes>) -> Outcomes {
    let Some(seen) = seen_now else { return read(client) };
    if is_updated() {
        write(client, &seen);
    }
    seen
}

/// The same for a test that has one outcome, which `observe` gives.
pub fn observed(name: &str, observe: impl FnOnce(Kind) -> Value) -> Value {
    let run = || Outcomes::from([(name.to_owned(), Outcome::Observed(observe(Kind::Kafka)))]);
    match or_baseline(name, live().contains(&Kind::Kafka).then(run)).remove(name) {
        Some(Outcome::Observed(seen)) => seen,
        _ => panic!("{name} has no baseline: `cargo xtask kafka` writes it"),
    }
}

fn read(client: &str) -> Outcomes {
    let text = fs::read_to_string(path(client, "json")).unwrap_or_else(|_| "{}".to_owned());
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{client}: {error}"))
}

/// Replaces the stored outcomes of the scenarios that were run. Scenarios that were not run, and
/// scenarios that failed, keep their stored outcomes.
fn write(client: &str, seen: &Outcomes) {
    let mut all = read(client);
    let good = seen.clone().into_iter().filter(|(_, seen)| !matches!(seen, Outcome::Error(_)));
    all.extend(good);
    let text = serde_json::to_string_pretty(&all).expect("outcomes are JSON");
    fs::write(path(client, "json"), text + "\n").expect("the source tree can be written");
}

/// The responses to raw requests, a line for each case. They are megabytes, and stored compressed.
pub(crate) fn read_answers(name: &str) -> String {
    let stored = fs::read_to_string(path(name, "made-from")).unwrap_or_default();
    let renew = format!("COMPAT_BROKERS=both UPDATE=1 cargo xtask test {name}::");
    assert_eq!(stored, made_from(name), "Kafka's answers are stale: {renew}");
    passes(Command::new("gzip").arg("-dc").arg(path(name, "jsonl.gz")))
}

/// Replaces what [`read_answers`] gives.
pub(crate) fn write_answers(name: &str, text: &str) {
    let stable = |line| {
        let mut line = serde_json::from_str(line).expect("it is JSON");
        mask_messages(&mut line);
        line.to_string()
    };
    let mut lines: Vec<String> = text.lines().map(stable).collect();
    lines.sort_unstable();
    let plain = path(name, "jsonl");
    fs::write(&plain, lines.join("\n") + "\n").expect("the source tree can be written");
    passes(Command::new("gzip").args(["--best", "--force", "--no-name"]).arg(plain));
    fs::write(path(name, "made-from"), made_from(name)).expect("the source tree can be written");
}

/// A checksum of what the responses depend on: requests, the test's settings and Kafka's version.
fn made_from(name: &str) -> String {
    let clients = paths::clients();
    let mut files = paths::files(&clients.join("go/requests"), "go").expect("a folder");
    files.push(clients.join(format!("../tests/protocol/{name}.rs")));
    let release = if name == OLD_REQUESTS { Release::V3_9Broker } else { Release::Newest };
    files.push(release.manifest());
    checksum(&files)
}

/// Takes the ports and times out of error messages, whose wording is not compared.
fn mask_messages(value: &mut Value) {
    if let Some(Value::String(message)) = value.get_mut("ErrorMessage") {
        let varies = |c: char| c.is_ascii_digit() || c == '@';
        let words = message.split(' ').map(|word| if word.contains(varies) { "#" } else { word });
        *message = words.collect::<Vec<_>>().join(" ");
    }
    match value {
        Value::Object(fields) => fields.values_mut().for_each(mask_messages),
        Value::Array(items) => items.iter_mut().for_each(mask_messages),
        _ => {}
    }
}
