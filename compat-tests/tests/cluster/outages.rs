//! After an outage a node stays down, and the partitions wait for it only if they must.

use std::fs;

use compat_tests::broker::Broker;
use compat_tests::cluster::damage::Damage;
use compat_tests::cluster::logs;
use compat_tests::cluster::outage::{Nodes, PARTITIONS, RECORDS, TOPIC};
use compat_tests::damage_report::PHRASE;
use compat_tests::{batch, shell};

/// Longer than a test may take.
const LONG_WAIT: (&str, &str) = ("recovery.replica.wait.ms", "3600000");
const SHORT_WAIT: (&str, &str) = ("recovery.replica.wait.ms", "1000");

fn three(settings: &[(&str, &str)]) -> Nodes {
    Nodes::prepare(0, 3, settings).form()
}

/// Asserts that the running nodes have all records and take more, and that `absent` can rejoin.
fn assert_serves_without(nodes: &mut Nodes, absent: usize) {
    nodes.assert_records(TOPIC, nodes.written);
    nodes.write();
    nodes.start(&[absent]);
    nodes.assert_records(TOPIC, nodes.written);
    assert!(nodes.page(absent, "/metrics").contains("gofka_kept_truncations_total 0"));
}

/// Waits until the log and the health page of one of `running` name the node `absent`.
fn until_waiting_for(nodes: &Nodes, running: [usize; 2], absent: usize) {
    let logged = format!("are waiting for node {absent}, which");
    nodes.until("the wait is logged", || {
        running.iter().any(|id| nodes.all[*id].output().contains(&logged))
    });
    let health = nodes.page(running[0], "/health");
    assert!(health.contains(&format!("waiting for node {absent}")), "{health}");
    assert!(health.contains(r#""status":"degraded""#) && health.contains(" 200 "), "{health}");
}

#[test]
fn a_replica_that_has_written_alone_serves_after_a_crash() {
    let mut nodes = Nodes::prepare(0, 2, &[LONG_WAIT]).form();
    nodes.all[1].kill();
    nodes.write();
    // The leader confirms its ISR by itself. A later change of the metadata comes after that.
    nodes.create("later");
    nodes.all[0].kill();
    nodes.start(&[0]);
    assert_serves_without(&mut nodes, 1);
}

/// Stops the last node, writes to the others, ends those with `end`, and empties their logs.
/// Returns the number of records that the last node has.
fn lose_last_writes(nodes: &mut Nodes, end: fn(&mut Broker)) -> i64 {
    let last = nodes.all.len() - 1;
    nodes.all[last].stop();
    let shared = nodes.written;
    nodes.write();
    // The leader confirms its ISR by itself. A later change of the metadata comes after that.
    nodes.create("later");

    let is_stored = |node: &Broker| {
        let checkpoint = node.data_dir().join("recovery-point-offset-checkpoint");
        let text = fs::read_to_string(checkpoint).unwrap_or_default();
        (0..PARTITIONS).all(|index| text.contains(&format!("{TOPIC} {index} {}\n", nodes.written)))
    };
    nodes.until("the recovery points are stored", || nodes.all[..last].iter().all(is_stored));

    nodes.all[..last].iter_mut().for_each(end);
    for node in &nodes.all[..last] {
        for index in 0..PARTITIONS {
            let segment = node.data_dir().join(format!("{TOPIC}-{index}/{:020}.log", 0));
            fs::write(segment, "").expect("a writable file");
        }
    }
    shared
}

/// Node 0 has written alone, and has started without any record.
fn lose_what_was_written_alone(end: fn(&mut Broker)) -> (Nodes, i64) {
    let mut nodes = Nodes::prepare(0, 2, &[LONG_WAIT]).form();
    let shared = lose_last_writes(&mut nodes, end);

    nodes.start(&[0]);
    let logged = "are waiting for node 1, which";
    nodes.until("the wait is logged", || nodes.all[0].output().contains(logged));
    (nodes, shared)
}

/// Asserts that `leader` names the lost offsets from `first` on, and that no new record gets them.
fn assert_skips_offsets(nodes: &mut Nodes, leader: usize, first: i64) {
    let named = format!("{TOPIC}-0 {PHRASE}s {first} to {}", nodes.written - 1);
    nodes.until("the loss is named", || nodes.page(leader, "/health").contains(&named));
    assert!(shell::diagnosis(nodes.all[0].address()).contains(&named));

    for index in 0..PARTITIONS {
        let line = format!("partition accept-loss {TOPIC} -p {index} --ignore-offline --yes");
        nodes.until("the loss is accepted", || nodes.command(&line).status.success());
    }
    // This asserts the offsets of the new records.
    nodes.write();
}

#[test]
fn a_replica_that_was_alone_and_has_lost_its_end_waits_for_the_other() {
    // After the kill, no stored high watermark covers the lost records.
    let (mut nodes, shared) = lose_what_was_written_alone(Broker::kill);
    nodes.all[0].stop();
    nodes.start(&[0, 1]);

    assert_skips_offsets(&mut nodes, 1, shared);
    let first = nodes.leader(TOPIC, 0).fetch(TOPIC, 0, 0, 1 << 20);
    assert_eq!(batch::split(&first.records)[0].next_offset, shared);
    assert!(nodes.page(1, "/metrics").contains("gofka_kept_truncations_total 0"));
}

#[test]
fn a_replica_that_was_behind_skips_what_two_killed_ones_have_lost() {
    let mut nodes = three(&[LONG_WAIT]);
    let shared = lose_last_writes(&mut nodes, Broker::kill);

    // The election begins once nodes 0 and 1 are back, so node 2 has to be there before.
    nodes.start(&[0, 2]);
    nodes.until_brokers_are_known();
    nodes.start(&[1]);
    assert_skips_offsets(&mut nodes, 2, shared);
}

#[test]
fn a_replica_that_was_behind_and_returns_after_the_election_keeps_its_records() {
    let mut nodes = three(&[LONG_WAIT]);
    let shared = lose_last_writes(&mut nodes, Broker::kill);

    nodes.start(&[0, 1]);
    let failure = "no available replica has the records from offset 0 on";
    nodes.until("a repair has failed", || {
        nodes.all.iter().any(|node| node.output().contains(failure))
    });
    nodes.start(&[2]);
    nodes.until_brokers_are_known();

    // No replica has the later records, so only the operator ends the repair.
    for index in 0..PARTITIONS {
        let line = format!("partition accept-loss {TOPIC} -p {index} --yes");
        nodes.until("the loss is accepted", || nodes.command(&line).status.success());
    }
    nodes.write();

    for index in 0..PARTITIONS {
        let fetched = nodes.leader(TOPIC, index).fetch(TOPIC, index, 0, 1 << 20);
        assert_eq!(batch::split(&fetched.records)[0].next_offset, shared);
    }
}

#[test]
fn an_accepted_loss_keeps_the_records_of_a_replica_that_has_returned() {
    let mut nodes = Nodes::prepare(0, 2, &[LONG_WAIT]).form();
    let shared = lose_last_writes(&mut nodes, Broker::stop);
    let directory = nodes.all[0].data_dir().join(format!("{TOPIC}-0"));
    fs::remove_dir_all(&directory).expect("a directory");

    nodes.start(&[0]);
    nodes.until("node 0 leads", || {
        nodes.command("cluster recover --yes");
        nodes.page(0, "/health").contains(&format!("{TOPIC}-0 {PHRASE}"))
    });
    nodes.start(&[1]);
    nodes.until_brokers_are_known();

    assert_skips_offsets(&mut nodes, 0, 0);
    assert_eq!(logs::read(&directory).batches[0].next_offset, shared);
}

#[test]
fn a_forced_election_skips_the_offsets_that_are_known_to_be_lost() {
    let (mut nodes, _) = lose_what_was_written_alone(Broker::stop);

    let recovered = nodes.command("cluster recover --yes");
    assert!(recovered.status.success(), "{recovered:?}");
    assert_skips_offsets(&mut nodes, 0, 0);
}

#[test]
fn two_of_three_killed_replicas_serve_although_one_has_a_corrupt_tail() {
    let mut nodes = three(&[SHORT_WAIT]);
    nodes.kill_all();
    Damage::CorruptTail.apply(&mut nodes.all[1], TOPIC);
    nodes.start(&[1, 2]);
    assert_serves_without(&mut nodes, 0);
}

#[test]
fn a_setting_keeps_the_wait_for_the_third_replica_until_it_is_changed() {
    let mut nodes = three(&[("recovery.replica.wait.ms", "-1")]);
    nodes.kill_all();
    nodes.start(&[1, 2]);
    until_waiting_for(&nodes, [1, 2], 0);
    let changed = nodes.command("config set --brokers recovery.replica.wait.ms=0");
    assert!(changed.status.success(), "{changed:?}");
    assert_serves_without(&mut nodes, 0);
}

#[test]
fn any_two_nodes_serve_after_all_have_stopped_one_by_one() {
    for absent in 0..3 {
        let mut nodes = three(&[LONG_WAIT]);
        nodes.all[0].stop();
        nodes.write();
        nodes.all[1].stop();
        nodes.all[2].stop();
        nodes.start(&[(absent + 1) % 3, (absent + 2) % 3]);
        assert_serves_without(&mut nodes, absent);
    }
}

#[test]
fn two_nodes_serve_after_all_have_stopped_together() {
    let mut nodes = three(&[LONG_WAIT]);
    std::thread::scope(|scope| {
        for node in &mut nodes.all {
            scope.spawn(|| node.stop());
        }
    });
    nodes.start(&[1, 2]);
    assert_serves_without(&mut nodes, 0);
}

#[test]
fn one_crashed_replica_leads_only_after_the_limit_that_an_operator_sets() {
    let mut nodes = three(&[SHORT_WAIT]);
    nodes.create("unused");
    nodes.all[1].stop();
    nodes.write();
    nodes.kill_all();
    nodes.start(&[1, 2]);
    until_waiting_for(&nodes, [1, 2], 0);

    let listed = nodes.command("cluster recover");
    assert_eq!(listed.out.matches("records from offset 200 on").count(), 3, "{listed:?}");
    assert!(!listed.out.contains("unused"), "{listed:?}");
    assert!(listed.complaint.contains("not listed: 3 partitions"), "{listed:?}");

    let changed = nodes.command("config set --brokers recovery.max.wait.ms=1000");
    assert!(changed.status.success(), "{changed:?}");
    assert_serves_without(&mut nodes, 0);
}

/// The metadata does not change between the snapshot and the crash of node 1. Only the generations
/// of the voters show that node 2 has gone back in time, to when node 1 was still in sync.
#[test]
fn a_snapshot_of_an_idle_voter_cannot_hide_that_a_replica_has_left_the_isr() {
    let mut nodes = three(&[SHORT_WAIT]);
    nodes.copy(Damage::RunningSnapshot, 2);
    let evidence = nodes.all[1].data_dir().join("__cluster_metadata-0/rollback-evidence");
    nodes.until("node 1 stores its first evidence", || evidence.exists());
    let read = || std::fs::read(&evidence).expect("node 1 stores the progress of the voters");
    for _ in 0..4 {
        let before = read();
        nodes.until("node 1 stores newer evidence", || read() != before);
    }
    nodes.all[1].kill();
    nodes.write();
    nodes.kill_all();
    Damage::RunningSnapshot.apply(&mut nodes.all[2], TOPIC);
    nodes.start(&[1, 2]);
    nodes.until("node 2 waits", || nodes.all[2].output().contains("waits for node 0"));
    nodes.start(&[0]);
    nodes.assert_records(TOPIC, 2 * RECORDS);
}

/// The waits belong to the cluster, so a node that starts without them or with others changes
/// nothing.
#[test]
fn a_restart_with_other_flags_does_not_shorten_a_wait() {
    let mut nodes = Nodes::prepare(0, 3, &[]);
    nodes.all[0].set("recovery.replica.wait.ms", "-1");
    let mut nodes = nodes.form();
    nodes.kill_all();
    for id in [1, 2] {
        nodes.all[id].set("recovery.replica.wait.ms", "0");
    }
    nodes.start(&[1, 2]);
    until_waiting_for(&nodes, [1, 2], 0);
    let conflict = "started with recovery.replica.wait.ms=0, but the cluster-wide value -1 applies";
    nodes.until("the conflict is logged", || nodes.all[1].output().contains(conflict));
    nodes.start(&[0]);
    nodes.assert_records(TOPIC, RECORDS);
}
