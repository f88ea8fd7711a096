//! A queue with more waiting jobs than one record of the share coordinator can hold, while each
//! node fails in turn.

use std::fmt::Write as _;

use compat_tests::broker::Kind;
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::process::eventually;
use compat_tests::queue_worker::{HOLDING, QueueWorker, fields};
use compat_tests::shell;
use compat_tests::time_limits::HANG;

/// Snapshots are written and the log is pruned all the time.
pub(super) const SETTINGS: [(&str, &str); 4] = [
    ("offsets.topic.num.partitions", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("share.coordinator.state.topic.prune.interval.ms", "300"),
    ("share.coordinator.cold.partition.snapshot.interval.ms", "500"),
];
pub(super) const WAITING: usize = 45_000;

pub(super) fn output(cluster: &Cluster, line: &str, input: &str) -> String {
    let done = shell::run(&format!("{line} -b {}", cluster.bootstrap()), input);
    assert!(done.status.success(), "{line}: {done:?}");
    done.out
}

/// Creates the topic and the group `jobs`, with [`WAITING`] jobs of different due times.
pub(super) fn fill(cluster: &Cluster) {
    output(cluster, "topic create jobs --replication-factor 3", "");
    assert!(cluster.is_in_sync("jobs"));
    output(cluster, "config set --group jobs share.delivery.time.header=due", "");
    output(cluster, "group reset jobs --share --topic jobs --to beginning", "");
    let mut input = String::new();
    for job in 0..WAITING {
        let due = 9_000_000_000 - job;
        writeln!(input, r#"{{"value":"early","headers":[["due","{due}"]]}}"#).expect("a string");
    }
    output(cluster, "produce jobs --input json", &input);
}

/// Waits until the group has these values in the columns `lag` and `waiting`.
pub(super) fn wait_for_counts(cluster: &Cluster, lag: usize, waiting: usize) {
    let expected = format!("{lag} {waiting}");
    assert!(eventually(HANG, || counts(cluster) == expected), "{}", counts(cluster));
}

/// The columns `lag` and `waiting` of the group.
pub(super) fn counts(cluster: &Cluster) -> String {
    let line = format!("group lag jobs --output json -b {}", cluster.bootstrap());
    fields(&shell::run(&line, "").out, &["lag", "waiting"]).join(", ")
}

#[test]
fn a_worker_and_many_waiting_jobs_survive_the_failure_of_each_node() {
    let mut cluster = Cluster::start(Kind::Gofka, &SETTINGS, Environment::Loopback);
    fill(&cluster);
    output(&cluster, "produce jobs", "hold\n");
    let worker = QueueWorker::start(&cluster.nodes[0].bootstrap(), "jobs jobs -j 2", HOLDING);
    let mut started = vec!["hold"];
    worker.files.wait_for("started", &started);
    for (node, job) in (0..NODES).zip(["job0", "job1", "job2"]) {
        assert!(cluster.is_in_sync("jobs") && cluster.is_in_sync("__share_group_state"));
        cluster.nodes[node].kill();
        cluster.wait_until_missed(node);
        output(&cluster, "produce jobs", job);
        started.push(job);
        // The running job is delivered again by each new leader, but is not started again.
        worker.files.wait_for("started", &started);
        wait_for_counts(&cluster, WAITING + 1, WAITING);
        cluster.start_again();
    }
    worker.files.release();
    wait_for_counts(&cluster, WAITING, WAITING);
    let first = output(&cluster, "queue jobs jobs --limit 1 --output json", "");
    assert_eq!(fields(&first, &["offset", "state"]), [format!("{} waiting", WAITING - 1)]);
    worker.process.terminate();
    assert_eq!(worker.end().1.lines("started"), started);
}
