//! Each kind of file with each harm, after a stop and after a kill, on one node and one of three.
//!
//! A cell has a name such as `plain/middle.log/flip` or `node/meta.properties/delete`.
//! `COMPAT_CELLS` selects those whose names contain one of its comma-separated words, and
//! `COMPAT_SEED` chooses the positions. One start damages the same kind of file in all topics.

use std::collections::BTreeMap;
use std::env;

use super::data::{Data, Ending, INTERNAL_TOPICS, JOBS, QUEUES, USER_TOPICS};
use super::files::{self, NODE, Role, Target};
use super::harm::Harm;
use super::round::{self, Cell};

const SAMPLE: &str = "/first.log/delete,/middle.log/flip,/last.log/truncate,/directory/delete,\
    /middle.txnindex/zero,/leader-epoch-checkpoint/older,/.gofka_manifest/flip,\
    /log-start-offset-checkpoint/delete";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Sample,
    PartitionFiles,
    NodeFiles,
}

fn run(node_count: usize, ending: Ending, scope: Scope) {
    let seed = env::var("COMPAT_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let mut data = Data::write(node_count, ending);
    let targets = files::targets(data.copies.last().expect("the files of node 0"));
    let rounds = plan(&data, &targets, scope, seed);
    assert!(!rounds.is_empty(), "COMPAT_CELLS selects no cell of this test");

    let control = round::control(&mut data);
    let mut failed = Vec::new();
    for cells in &rounds {
        failed.extend(round::run(&mut data, &control, cells));
    }
    // The reports have the log lines that matter, and a panic would print all others.
    drop(data);

    let count: usize = rounds.iter().map(Vec::len).sum();
    println!("{} of {count} cells failed, in {} starts", failed.len(), rounds.len());
    assert!(failed.is_empty(), "COMPAT_SEED={seed} COMPAT_CELLS={}", failed.join(","));
    assert_complete(&targets, ending);
}

/// The selected cells, grouped by the start that they share.
fn plan(data: &Data, targets: &[Target], scope: Scope, seed: u64) -> Vec<Vec<Cell>> {
    let default = if scope == Scope::Sample { SAMPLE } else { "" };
    let words = env::var("COMPAT_CELLS").unwrap_or_else(|_| default.to_owned());

    let mut rounds: BTreeMap<_, Vec<Cell>> = BTreeMap::new();
    for target in targets.iter().filter(|target| target.topic != JOBS) {
        let own_scope = if target.topic == NODE { Scope::NodeFiles } else { Scope::PartitionFiles };
        if scope != Scope::Sample && scope != own_scope {
            continue;
        }
        // A loss in `__consumer_offsets` would hide the state of the queues.
        let is_alone =
            data.nodes.is_single() && target.topic == QUEUES && target.role == Role::Records;

        // Each of those cells waits for a request's timeout.
        if is_alone && scope == Scope::Sample {
            continue;
        }

        for harm in Harm::ALL {
            let name = format!("{}/{}/{}", target.topic, target.kind, harm.name());
            if !words.split(',').any(|word| name.contains(word)) {
                continue;
            }

            // A cell has the same position whichever other cells are selected.
            let seed = seed.rotate_left(32) ^ u64::from(crc32c::crc32c(name.as_bytes()));
            if let Some(change) = harm.plan(target, &data.copies, seed) {
                let round = rounds.entry((&target.kind, harm.name(), is_alone)).or_default();
                round.push(Cell { name, target: target.clone(), change });
            }
        }
    }
    rounds.into_values().collect()
}

/// Fails if the data lacks a file that it is meant to have, because its cells have not run then.
fn assert_complete(targets: &[Target], ending: Ending) {
    let mut required = vec![
        ("transactional", "middle.txnindex"),
        ("plain", "last.snapshot"),
        (NODE, "metadata-last.checkpoint"),
        (NODE, "log-start-offset-checkpoint"),
    ];
    match ending {
        Ending::Stop => required.push((NODE, ".kafka_cleanshutdown")),
        Ending::Kill => {}
        Ending::BusyKill => required.push((NODE, ".gofka_journal_0")),
    }
    for topic in USER_TOPICS.into_iter().chain(INTERNAL_TOPICS).filter(|topic| *topic != "small") {
        let kinds = ["middle.log", "first.index", "leader-epoch-checkpoint", ".gofka_manifest"];
        required.extend(kinds.map(|kind| (topic, kind)));
    }

    required.retain(|(topic, kind)| {
        !targets.iter().any(|target| target.topic == *topic && target.kind == *kind)
    });
    assert!(required.is_empty(), "the data lacks these files: {required:?}");
}

#[test]
fn sample_on_a_single_node_after_a_kill() {
    run(1, Ending::Kill, Scope::Sample);
}

#[test]
fn sample_in_a_cluster_after_a_stop() {
    run(3, Ending::Stop, Scope::Sample);
}

#[test]
fn all_partition_files_on_a_single_node_after_a_stop() {
    run(1, Ending::Stop, Scope::PartitionFiles);
}

#[test]
fn all_partition_files_on_a_single_node_after_a_kill() {
    run(1, Ending::Kill, Scope::PartitionFiles);
}

#[test]
fn all_partition_files_in_a_cluster_after_a_stop() {
    run(3, Ending::Stop, Scope::PartitionFiles);
}

#[test]
fn all_partition_files_in_a_cluster_after_a_kill() {
    run(3, Ending::Kill, Scope::PartitionFiles);
}

#[test]
fn all_node_files_on_a_single_node_after_a_stop() {
    run(1, Ending::Stop, Scope::NodeFiles);
}

#[test]
fn all_node_files_on_a_single_node_after_a_kill() {
    run(1, Ending::BusyKill, Scope::NodeFiles);
}

#[test]
fn all_node_files_in_a_cluster_after_a_stop() {
    run(3, Ending::Stop, Scope::NodeFiles);
}

#[test]
fn all_node_files_in_a_cluster_after_a_kill() {
    run(3, Ending::BusyKill, Scope::NodeFiles);
}
