//! The responses of brokers to raw requests: runs `clients/go/requests`, and compares its output.
//!
//! `REQUESTS=produce/` runs the cases with that in their names, and `REQUESTS_DUMP=FOLDER` leaves
//! both brokers' answers there. Kafka's are stored ones, unless `COMPAT_BROKERS=both`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;
use std::{env, fmt, fs};

use serde::Deserialize;
use serde_json::Value;

use crate::broker::{Broker, Kind};
use crate::compare::differences;
use crate::known_differences::{KnownDifference, is_wording};
use crate::{kafka_baseline, setup, wire};

/// With it, Kafka keeps the descriptions of topologies, as Gofka does by itself.
pub const KEEPS_DESCRIPTIONS: (&str, &str) = (
    "group.streams.topology.description.plugin.class",
    "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin",
);

/// The result of one case at one version.
#[derive(Debug, Deserialize)]
pub struct CaseResult {
    case: String,
    api: i16,
    version: i16,
    steps: Value,
    #[serde(default)]
    error: String,
}

/// All lines of one broker, by case and version.
pub type CaseResults = BTreeMap<(String, i16), CaseResult>;

/// A mismatch at one version.
#[derive(Debug)]
pub struct Complaint {
    /// The case, with its API.
    pub about: String,
    pub version: i16,
    /// A path and what both brokers say there, or a sentence.
    pub what: String,
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} v{}: {}", self.about, self.version, self.what)
    }
}

/// Part of the names of the cases that are to run; empty for all.
pub fn part() -> String {
    env::var("REQUESTS").unwrap_or_default()
}

/// Runs every case against `broker`, for the versions that the one at `table` announces.
pub fn ask(broker: &Broker, table: &str, more: &[&str]) -> String {
    let output = Command::new(setup::go_requests())
        .args(["--bootstrap", &broker.bootstrap(), "--table", table])
        .args(["--cases", &part()])
        .args(more)
        .output()
        .expect("the program is installed");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{:?}: {errors}", broker.kind());
    String::from_utf8(output.stdout).expect("JSON is UTF-8")
}

/// Parses the output of [`ask`].
pub fn read(kind: Kind, text: &str) -> CaseResults {
    assert!(!text.is_empty(), "{kind:?}: REQUESTS={} matches no case", part());
    if let Ok(folder) = env::var("REQUESTS_DUMP") {
        let path = Path::new(&folder).join(format!("{kind:?}.jsonl"));
        fs::write(path, text.as_bytes()).expect("the folder takes files");
    }
    let mut lines = CaseResults::new();
    for line in text.lines() {
        let line: CaseResult = serde_json::from_str(line).expect("a line of the program");
        lines.insert((line.case.clone(), line.version), line);
    }
    lines
}

/// Apache Kafka's lines: those of this run if it was asked, and the stored ones otherwise. Only a
/// run of all cases in which none has failed replaces these.
pub fn of_kafka(name: &str, said_now: Option<&str>) -> CaseResults {
    let Some(text) = said_now else {
        let mut lines = read(Kind::Kafka, &kafka_baseline::read_answers(name));
        lines.retain(|(case, _), _| case.contains(&part()));
        return lines;
    };
    let lines = read(Kind::Kafka, text);
    let is_whole = part().is_empty() && lines.values().all(|line| line.error.is_empty());
    if is_whole && kafka_baseline::is_updated() {
        kafka_baseline::write_answers(name, text);
    }
    lines
}

/// Every difference that is not known, and every known difference that no longer shows.
pub fn complaints(
    kafka: &CaseResults,
    gofka: &CaseResults,
    known: &[KnownDifference],
) -> Vec<Complaint> {
    let mut found = unpaired(kafka, gofka);
    let mut used = BTreeSet::new();
    for ((case, version), line) in kafka {
        let mut complain = |what| {
            let about = format!("{case} (API {})", line.api);
            found.push(Complaint { about, version: *version, what });
        };
        let Some(other) = gofka.get(&(case.clone(), *version)) else { continue };
        for (kind, line) in [("Kafka", line), ("Gofka", other)] {
            if !line.error.is_empty() {
                complain(format!("on {kind}: {}", line.error));
            }
        }
        for difference in differences(("Kafka", &line.steps), ("Gofka", &other.steps)) {
            let mut meant = is_wording(&difference);
            for (index, known) in known.iter().enumerate() {
                if known.covers(case, *version, &difference) {
                    meant = true;
                    used.insert((index, *version));
                }
            }
            if !meant {
                complain(difference);
            }
        }
    }
    for (index, known) in known.iter().enumerate() {
        for version in known.versions.clone() {
            let ran = kafka.contains_key(&(known.case.to_owned(), version));
            if !used.contains(&(index, version)) && (ran || part().is_empty()) {
                let what = format!("a known difference is gone: {}", known.path);
                found.push(Complaint { about: known.case.to_owned(), version, what });
            }
        }
    }
    found
}

/// The cases that only one of the brokers was asked.
fn unpaired(kafka: &CaseResults, gofka: &CaseResults) -> Vec<Complaint> {
    let mut found = Vec::new();
    for (kind, lines, others) in [("Kafka", kafka, gofka), ("Gofka", gofka, kafka)] {
        for (case, version) in lines.keys().filter(|key| !others.contains_key(key)) {
            let what = format!("only {kind} was asked: `cargo xtask kafka` renews the baseline");
            found.push(Complaint { about: case.clone(), version: *version, what });
        }
    }
    found
}

/// Announced APIs and versions that no case asks, of those that matter: `matters` is told an API's
/// key. The cases that are compared with Kafka 3.9 count too.
pub fn unasked(gofka: &Broker, lines: &CaseResults, matters: impl Fn(i16) -> bool) -> Vec<String> {
    let old = of_kafka(kafka_baseline::OLD_REQUESTS, None);
    let lines = lines.values().chain(old.values());
    let asked: BTreeSet<(i16, i16)> = lines.map(|line| (line.api, line.version)).collect();

    let mut found = Vec::new();
    for (key, lowest, highest) in wire::announced(gofka.address()).expect("it answers") {
        for version in lowest..=highest {
            if matters(key) && !asked.contains(&(key, version)) {
                found.push(format!("no case asks API {key} at version {version}"));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lines(version: i16, steps: Value) -> CaseResults {
        let line =
            CaseResult { case: "a".to_owned(), api: 0, version, steps, error: String::new() };
        CaseResults::from([(("a".to_owned(), version), line)])
    }

    #[test]
    fn a_baseline_of_other_versions_or_steps_does_not_pass() {
        let stored = lines(1, json!({"first": 0}));
        let found = |gofka| complaints(&stored, &gofka, &[]);
        assert!(found(lines(1, json!({"first": 0}))).is_empty());
        assert_eq!(found(lines(1, json!({"first": 0, "new": 0}))).len(), 1);
        assert_eq!(found(lines(1, json!({}))).len(), 1);
        let unpaired = found(lines(2, json!({"first": 0})));
        assert!(unpaired[0].to_string().starts_with("a v1: only Kafka was asked"));
        assert!(unpaired[1].to_string().starts_with("a v2: only Gofka was asked"));
    }
}
