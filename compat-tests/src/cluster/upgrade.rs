//! An upgrade under load: nodes with an earlier release are filled, and restart with a later binary
//! one after the other, while clients of three kinds write and read. Driven by `cargo xtask
//! upgrade`, and by `tests/cluster/mixed_releases.rs`.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use super::admin_client::AdminClient;
use super::gap::gaps;
use super::run::{ENOUGH, OTHERS, compare};
use super::test_bed::{PARTITIONS, TOPIC, TestBed, WORKLOAD};
use super::watch::Watch;
use super::{Cluster, Environment, NODES};
use crate::broker::{Broker, Kind};
use crate::damage_report::false_alarms;
use crate::faults::checks::Guarantees;
use crate::faults::history::{Ack, History};
use crate::faults::load::{Load, Workload};
use crate::faults::report::Report;
use crate::faults::test_bed::traces;
use crate::process::eventually;
use crate::{fixture, time_limits};

/// How many nodes may be upgraded.
pub const SIZES: [usize; 2] = [1, NODES];
/// No client waits longer for a response. A single node is away for a moment, and clients other
/// than the first choose how soon they reconnect.
const GAP_MAX: Duration = Duration::from_secs(1);
const FIRST: &str = "franz-go";
/// Whose offsets are there before.
const GROUP: &str = "earlier";
/// The features of the types of groups, and their levels once all nodes are upgraded.
const OF_GROUPS: [&str; 3] = ["group.version", "share.version", "streams.version"];
const FINALIZED: [i16; 3] = [1, 2, 1];
const FEATURES_LIMIT: Duration = Duration::from_secs(60);

/// Two releases of Gofka.
#[derive(Clone, Copy, Debug)]
pub struct Programs<'a> {
    /// The commit of the earlier one. Upgrades from different releases can run side by side.
    pub release: &'a str,
    pub earlier: &'a Path,
    pub later: &'a Path,
}

/// Upgrades a cluster of `nodes` nodes, and checks the clients' histories.
pub fn run(programs: Programs, nodes: usize) -> Result<Report, String> {
    assert!(SIZES.contains(&nodes), "{nodes}");
    let title = format!("upgrade of {nodes} from {}", programs.release);
    let traces = traces(Kind::Gofka, &title).map_err(|error| error.to_string())?;
    let mut cluster = Cluster::prepare(Kind::Gofka, &fixture::MAKING, Environment::Loopback, &[]);
    for node in &mut cluster.nodes {
        node.run_program(programs.earlier);
    }
    cluster.nodes[0].resume();
    if nodes > 1 {
        cluster.grow();
    }
    let before = fill(&cluster.bootstrap());
    let mut test_bed = TestBed::new(cluster, traces, Workload { replicas: nodes, ..WORKLOAD });
    let outcome = roll(&mut test_bed, programs.later, nodes);
    let history = outcome.map_err(|error| format!("{title}: {error}"))?;
    let after = fixture::read_with(&test_bed.cluster.bootstrap(), GROUP);

    let guarantees = Guarantees { healed: test_bed.healed.clone(), ..Guarantees::default() };
    let mut report = Report::of(Kind::Gofka, &title, &history, &guarantees);
    let changed = before.lines().zip(after.lines()).filter(|(before, after)| before != after);
    report.complaints.extend(changed.map(|(was, is)| format!("it was {was}, and is {is}")));
    if before.is_empty() || before.lines().count() != after.lines().count() {
        report.complaints.push(format!("before the upgrade: {before}\nafter it: {after}"));
    }
    report.complaints.extend(test_bed.cluster.nodes[..nodes].iter().flat_map(false_alarms));
    if nodes > 1 {
        report.complaints.extend(compare(&mut test_bed.cluster, &history, NODES)?);
        report.complaints.extend(no_topic_was_made(&test_bed, &history));
    }
    let waits = waits(&test_bed, &history);
    let told = waits.iter().map(|(client, gap)| format!("{client} waited {gap:.0?}"));
    report.fault = told.collect::<Vec<_>>().join(", ");
    report.gaps = waits.into_iter().map(|(_, gap)| gap).collect();
    if time_limits::apply() && is_slow(&report, nodes) {
        report.complaints.push(format!("a client waited longer than {GAP_MAX:?}"));
    }
    Ok(report)
}

/// Whether a client waited for too long in an upgrade of `nodes` nodes.
fn is_slow(report: &Report, nodes: usize) -> bool {
    let counted = if nodes > 1 { report.gaps.len() } else { 1 };
    report.gaps.iter().take(counted).any(|gap| *gap > GAP_MAX)
}

/// The longest time in which each client had nothing acknowledged. For the first one, each
/// partition counts by itself; librdkafka sends to one after the other.
fn waits(test_bed: &TestBed, history: &History) -> Vec<(String, Duration)> {
    let longest = |producers: Range<i64>, is_one: bool| {
        let acks = history.acks.iter().filter(|ack| producers.contains(&ack.id.producer));
        let of = |ack: &Ack| Ack { partition: if is_one { 0 } else { ack.partition }, ..*ack };
        let acks: Vec<Ack> = acks.map(of).collect();
        gaps(acks.iter(), &test_bed.faults).into_iter().max().unwrap_or_default()
    };
    let first = (FIRST.to_owned(), longest(0..WORKLOAD.producers as i64, false));
    let others = OTHERS.into_iter().map(|(client, number)| {
        let number = number as i64;
        (format!("{client:?}"), longest(number..number + 1, true))
    });
    [first].into_iter().chain(others).collect()
}

/// Writes every kind of data that a directory can hold, and returns what a client must read later.
fn fill(bootstrap: &str) -> String {
    fixture::fill(bootstrap, GROUP);
    let read = || fixture::read_with(bootstrap, GROUP);
    let mut seen = read();
    loop {
        // Records may still be compacted.
        let again = read();
        if again == seen {
            return seen;
        }
        seen = again;
    }
}

/// Gives each node the later program, and waits until all is well before the next; what the
/// clients know.
fn roll(test_bed: &mut TestBed, later: &Path, nodes: usize) -> Result<History, String> {
    // It creates the topic that the others write to.
    let mut first = test_bed.load(0);
    if !first.goes_on_in_each(PARTITIONS, ENOUGH) {
        return Err("nothing is acknowledged".to_owned());
    }
    let mut others = OTHERS.map(|other| test_bed.other(other, false));
    let watch = Watch::start(&test_bed.cluster, TOPIC, &test_bed.trace("watch"));
    all_go_on(&mut first, &mut others)?;
    let earlier = levels(&test_bed.cluster.nodes[0]).ok_or("node 0 does not tell its features")?;
    for node in 0..nodes {
        test_bed.fault_begins();
        let broker = &mut test_bed.cluster.nodes[node];
        broker.stop();
        for (name, value) in fixture::NOTHING_EXPIRES {
            broker.set(name, value);
        }
        broker.run_program(later);
        broker.resume();
        test_bed.fault_ends();
        if nodes > 1 {
            test_bed.cluster.wait_until_whole();
            test_bed.in_sync()?;
        }
        all_go_on(&mut first, &mut others)?;
        let due = if node + 1 < nodes { earlier } else { FINALIZED };
        all_have_levels(&test_bed.cluster.nodes[..nodes], due)
            .map_err(|error| format!("after node {node}: {error}"))?;
    }
    for load in others.into_iter().chain([first]) {
        test_bed.add(load.finish()?);
    }
    test_bed.add(watch.finish());
    let mut history = test_bed.history();
    test_bed.read_into(&mut history)?;
    Ok(history)
}

/// The levels of [`OF_GROUPS`], if the node responds.
fn levels(node: &Broker) -> Option<[i16; 3]> {
    let all = AdminClient::connect(node.address()).and_then(|mut client| client.features()).ok()?;
    Some(OF_GROUPS.map(|name| all.get(name).copied().unwrap_or(0)))
}

/// Nothing lowers a level here: one that was raised too early stays wrong however long it waits.
fn all_have_levels(nodes: &[Broker], due: [i16; 3]) -> Result<(), String> {
    let mut found = Vec::new();
    let are_due = eventually(FEATURES_LIMIT, || {
        found = nodes.iter().map(levels).collect();
        found.iter().all(|levels| *levels == Some(due))
    });
    if are_due { Ok(()) } else { Err(format!("{OF_GROUPS:?} are at {found:?}, not at {due:?}")) }
}

fn all_go_on(first: &mut Load, others: &mut [Load]) -> Result<(), String> {
    if !first.goes_on_in_each(PARTITIONS, ENOUGH) {
        return Err("nothing is acknowledged to franz-go".to_owned());
    }
    for (load, (client, _)) in others.iter_mut().zip(OTHERS) {
        if !load.goes_on(ENOUGH) {
            return Err(format!("nothing is acknowledged to {client:?}"));
        }
    }
    Ok(())
}

/// The clients create topics all the time, and some must date from when two releases ran.
fn no_topic_was_made(test_bed: &TestBed, history: &History) -> Option<String> {
    let mixed = test_bed.healed[0]..test_bed.faults[test_bed.faults.len() - 1];
    let mut made = history.created.values().filter_map(|created| created.acknowledged);
    let none = !made.any(|at| mixed.contains(&at));
    none.then(|| "no topic was made while releases were mixed".to_owned())
}
