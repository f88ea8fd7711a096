//! One start of the matrix: puts the data back, damages some files, and checks each topic.

use std::collections::BTreeMap;
use std::fs;
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;

use compat_tests::broker::Broker;
use compat_tests::damage_report::{PHRASE, damaged_offsets, health};
use compat_tests::fixture::journal::MARKER;
use compat_tests::wire;

use super::data::{Data, INTERNAL_TOPICS, OFFSETS, QUEUES, USER_TOPICS};
use super::files::{METADATA, NODE, Role, Target};
use super::harm::{Change, put_back, remove};
use super::nodes::{Nodes, deadline, retry, warnings};
use super::view::{self, View};

/// How many differences, and how many log lines of each node, the report of a cell shows.
const SHOWN: usize = 8;

/// One damaged file.
pub(super) struct Cell {
    pub(super) name: String,
    pub(super) target: Target,
    pub(super) change: Change,
}

/// The view of each topic after an undamaged start.
pub(super) type Control = BTreeMap<&'static str, View>;
/// What is wrong, each with its topic or `NODE`.
type Problems = Vec<(&'static str, String)>;

/// Observes an undamaged start, and checks that a second one passes.
pub(super) fn control(data: &mut Data) -> Control {
    data.reset();
    data.nodes.resume();

    let mut control = Control::new();
    for topic in USER_TOPICS.into_iter().chain(INTERNAL_TOPICS) {
        let view = view::observe(data, topic);
        for (query, result) in &view {
            let is_missing = matches!(result.as_deref(), Err(_) | Ok("-1" | "None"));
            let may_be_missing = matches!(query, view::Query::TimestampOfStep(_)) && result.is_ok();
            assert!(!is_missing || may_be_missing, "{topic}, undamaged: {query:?} is {result:?}");
        }
        control.insert(topic, view);
    }

    data.reset();
    let problems = check(data, &control, &[]);
    assert!(problems.is_empty(), "an undamaged start fails: {problems:#?}");
    control
}

/// Damages the files of `cells`, which are of different topics. Prints a report for each cell that
/// fails, and returns their names.
pub(super) fn run(data: &mut Data, control: &Control, cells: &[Cell]) -> Vec<String> {
    data.reset();
    let printed: Vec<usize> = data.nodes.all.iter().map(|node| node.output().len()).collect();
    for cell in cells {
        cell.change.apply(&data.nodes.all[0].data_dir(), &cell.target.path, &data.copies);
    }

    // The raw client panics if a node exits or serves a corrupt batch.
    let problems = panic::catch_unwind(AssertUnwindSafe(|| check(data, control, cells)));
    let problems = problems.unwrap_or_else(|_| vec![(NODE, "see the panic above".to_owned())]);

    let mut failed = Vec::new();
    for cell in cells {
        // A problem that belongs to no cell counts for all of them.
        let topics = cells.iter().map(|other| other.target.topic.as_str());
        let others: Vec<&str> = topics.filter(|topic| *topic != cell.target.topic).collect();
        let own: Vec<_> = problems.iter().filter(|(topic, _)| !others.contains(topic)).collect();
        if own.is_empty() {
            continue;
        }

        let Cell { name, target, change } = cell;
        println!("FAILED {name}: {change:?} of {}; problems: {}", target.path.display(), own.len());
        for (topic, problem) in own.iter().take(SHOWN) {
            println!("  {topic}: {problem}");
        }
        for (node, from) in data.nodes.all.iter().zip(&printed) {
            let output = node.output();
            let mut lines = warnings(&output[*from..]);
            lines.retain(|line| !others.iter().any(|topic| line.contains(&format!("{topic}-0"))));
            for line in lines.iter().take(SHOWN) {
                println!("    node {}: {line}", node.id());
            }
        }
        failed.push(name.clone());
    }
    failed
}

fn check(data: &mut Data, control: &Control, cells: &[Cell]) -> Problems {
    if let Err(problem) = start(data, cells) {
        return vec![problem];
    }

    let nodes = &data.nodes;
    let mut problems = Problems::new();
    let mut with_loss = Vec::new();
    for (&topic, expected) in control {
        // Clients reach the state of a queue through the group coordinator.
        if topic == QUEUES && with_loss.contains(&OFFSETS) {
            continue;
        }
        let view = view::observe(data, topic);

        let mut lost = Vec::new();
        let cell = cells.iter().find(|cell| cell.target.topic == topic);
        if nodes.is_single() && cell.is_some_and(|cell| cell.target.role == Role::Records) {
            lost = damaged_offsets(&nodes.all[0], topic);
        }
        let mut found = view::differences(expected, &view, &lost);

        if !lost.is_empty() {
            with_loss.push(topic);
            let health = health(&nodes.all[0]);
            let detail = health["components"]["storage"]["detail"].to_string();
            if health["status"] != "degraded" || !detail.contains(&format!("{topic}-0 {PHRASE}")) {
                found.push(format!("/health does not name the offsets {lost:?}: {health}"));
            }
        }
        if found.is_empty() && !nodes.is_single() {
            found = retry(deadline(), || compare_replicas(nodes, topic)).err().unwrap_or_default();
        }
        problems.extend(found.into_iter().map(|problem| (topic, problem)));
    }

    if problems.is_empty()
        && with_loss.is_empty()
        && let Err((node, health)) = retry(deadline(), || nodes.check_health())
    {
        let named = control.keys().find(|topic| health.contains(&format!("{topic}-0")));
        problems.push((named.unwrap_or(&NODE), format!("node {node} is not healthy: {health}")));
    }
    problems
}

/// Starts all nodes, and waits until node 0 leads. If it may refuse to start, follows its advice.
fn start(data: &mut Data, cells: &[Cell]) -> Result<(), (&'static str, String)> {
    let printed = data.nodes.all[0].output().len();
    data.nodes.all.iter_mut().for_each(Broker::launch);
    if leads_or_exits(&mut data.nodes)? {
        return Ok(());
    }

    let message = data.nodes.all[0].output().split_off(printed);
    let Some(cell) = cells.iter().find(|cell| cell.target.role == Role::Essential) else {
        return Err((NODE, "it refuses to start".to_owned()));
    };
    if !follow_advice(data, &cell.target.path, &message) {
        return Err((NODE, "it refuses to start, without advice that the test knows".to_owned()));
    }

    data.nodes.all[0].launch();
    if leads_or_exits(&mut data.nodes)? {
        return Ok(());
    }
    Err((NODE, "it refuses to start after its advice was followed".to_owned()))
}

/// Returns true when node 0 leads all topics, and false if it exits.
fn leads_or_exits(nodes: &mut Nodes) -> Result<bool, (&'static str, String)> {
    retry(deadline(), || {
        if !nodes.all[0].is_running() {
            nodes.all[0].wait_for_exit();
            return Ok(false);
        }
        if !wire::answers(nodes.all[0].address()) {
            return Err((NODE, "it does not respond".to_owned()));
        }

        match nodes.try_to_lead() {
            Ok(()) => Ok(true),
            Err((topic, state)) => {
                Err((topic, format!("node 0 leads no full ISR, so no topic was read: {state:?}")))
            }
        }
    })
}

/// Returns false if `message` has no known advice. The backup is the undamaged directory.
fn follow_advice(data: &mut Data, damaged: &Path, message: &str) -> bool {
    let data_dir = data.nodes.all[0].data_dir();
    let backup = data.copies.last().expect("the undamaged files");
    let message = message.to_lowercase();

    if message.contains("--join=") && !data.nodes.is_single() {
        remove(&data_dir.join(METADATA));
        let peer = data.nodes.all[1].node_address().clone();
        data.nodes.all[0].set("peers", &format!("{}:{}", peer.host, peer.raft_port));
    } else if message.contains("restore that directory") {
        put_back(&data_dir, Path::new(METADATA), backup);
    } else if message.contains("restore that file") {
        put_back(&data_dir, damaged, backup);
    } else if message.contains(MARKER) {
        let path = data_dir.join("meta.properties");
        let text = fs::read_to_string(&path).expect("a node's file");
        let lines = text.split_inclusive('\n').filter(|line| !line.starts_with(MARKER));
        fs::write(path, lines.collect::<String>()).expect("a writable file");
    } else {
        return false;
    }
    true
}

/// Fails with the differences between the batches of node 0 and those of another node.
fn compare_replicas(nodes: &Nodes, topic: &str) -> Result<(), Vec<String>> {
    let start = nodes.client().list_offset(topic, 0, -2).offset;
    let own = view::replica(&nodes.all[0], topic, start);
    if own.is_empty() || own.values().any(Result::is_err) {
        nodes.try_to_lead().ok();
        return Err(vec![format!("the replica of node 0 ends with {:?}", own.last_key_value())]);
    }

    for node in &nodes.all[1..] {
        let found = view::differences(&view::replica(node, topic, start), &own, &[]);
        if !found.is_empty() {
            return Err(found
                .iter()
                .map(|text| format!("{text} as on node {}", node.id()))
                .collect());
        }
    }
    Ok(())
}
