//! Random requests, reloads and compactions. A reloaded registry gives the same responses, and no
//! id is assigned twice.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use serde_json::{Value, json};

use crate::harness::{NONE, Registry, importing, named, with};
use crate::log::Log;
use crate::other_registries::other;

const SUBJECTS: [&str; 4] = ["a", "b", "c", ":.eu:a"];

/// What to do, the index of a subject, and two numbers.
type Step = (usize, usize, usize, usize);

/// The GUID of each id that was ever returned, in the default context and in the other one.
type Assigned = [BTreeMap<i64, Value>; 2];

#[test]
fn compaction_changes_no_response_and_frees_no_id() {
    let config = Config { cases: 150, failure_persistence: None, ..Config::default() };
    let random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let steps = vec((0..20_usize, 0..SUBJECTS.len(), 0..12_usize, 1..4_usize), 60);
    let result = TestRunner::new_with_rng(config, random).run(&steps, |steps| {
        let (mut registry, mut assigned) = (Registry::unchecked(), Assigned::default());
        for step in steps.into_iter().chain([(17, 0, 11, 1)]) {
            take(&mut registry, &mut assigned, step);
        }
        Ok(())
    });
    result.unwrap();
}

fn take(registry: &mut Registry, assigned: &mut Assigned, (action, index, any, small): Step) {
    let (subject, schema) = (SUBJECTS[index], named(&format!("T{}", any % 4)));
    let assigned = &mut assigned[usize::from(subject.starts_with(':'))];
    let register = format!("POST /subjects/{subject}/versions");
    let (request, body) = match action {
        0..=4 => (register, schema),
        5 => (register, importing("O", &format!("T{}", any % 4), SUBJECTS[small - 1])),
        6 => (register, json!({"metadata": {"properties": {"n": small.to_string()}}})),
        7 => {
            registry.ok(&format!("PUT /mode/{subject}?force=true"), &json!({"mode": "IMPORT"}));
            let body = with(schema, &json!({"id": any + 1, "version": small}));
            if let (200, version) = registry.send(&register, &body) {
                assigned.insert(version["id"].as_i64().unwrap(), version["guid"].clone());
            }
            (format!("DELETE /mode/{subject}"), Value::Null)
        }
        8..=15 => {
            let version = if action < 12 { String::new() } else { format!("/versions/{small}") };
            let is_permanent = action % 2 == 1;
            (format!("DELETE /subjects/{subject}{version}?permanent={is_permanent}"), Value::Null)
        }
        16 => (format!("PUT /config/{subject}"), json!({"normalize": small == 1})),
        17 | 18 => {
            let (mut log, before) = (registry.log.clone(), responses(registry));
            log.compact(log.end * (any as i64 + 1) / 12, action == 17);
            *registry = Registry::load(log);
            assert_eq!(responses(registry), before);
            return;
        }
        _ => return hand_over(registry, subject, small),
    };
    if let (200, version) = registry.send(&request, &body)
        && request.starts_with("POST")
    {
        let id = version["id"].as_i64().unwrap();
        let is_highest = assigned.range(id..).next().is_none();
        assert!(is_highest || assigned.get(&id) == Some(&version["guid"]), "{id} was used");
        assigned.insert(id, version["guid"].clone());
    }
}

/// Loads the log as if another registry had written it: its keys start with spaces, and it has
/// cleared a subject.
fn hand_over(registry: &mut Registry, cleared: &str, spaces: usize) {
    let mut entries: Vec<_> = registry.log.entries.values().cloned().collect();
    for entry in entries.iter_mut().filter(|entry| entry.key.starts_with(b"{")) {
        entry.key = [" ".repeat(spaces).as_bytes(), &entry.key].concat().into();
    }
    entries.push(other("CLEAR_SUBJECT", cleared, "{}"));
    *registry = Registry::load(Log::of(entries));
}

/// The responses to all reading requests.
fn responses(registry: &mut Registry) -> Vec<(String, (u16, Value))> {
    let mut targets = vec!["/schemas?deleted=true".to_owned(), "/contexts".to_owned()];
    for (number, subject) in (1..).zip(SUBJECTS) {
        targets.extend([format!("/config/{subject}"), format!("/mode/{subject}")]);
        targets.push(format!("/subjects/{subject}/versions/1/referencedby"));
        targets.push(format!("/schemas/ids/{number}?subject={subject}&fetchMaxId=true"));
    }
    for version in registry.get("/schemas?deleted=true").as_array().unwrap() {
        targets.push(format!("/schemas/guids/{}/ids", version["guid"].as_str().unwrap()));
    }
    let respond = |target| {
        let response = registry.send(&format!("GET {target}"), NONE);
        (target, response)
    };
    targets.into_iter().map(respond).collect()
}
