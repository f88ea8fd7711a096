//! A disk goes back in time, or a firewall refuses connections, and no acknowledged record is lost.
//!
//! `rollback_matrix.rs` in the search has the outage for every node, mode and start order.

use std::time::Duration;

use compat_tests::batch;
use compat_tests::broker::Kind;
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::damage::Damage;
use compat_tests::cluster::outage::{Nodes, RECORDS, TOPIC};
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::faults::namespace;
use compat_tests::process::eventually;
use compat_tests::raw::{self, Client, Producer};
use compat_tests::shell::{self, diagnosis};
use compat_tests::time_limits::HANG;

fn three(settings: &[(&str, &str)]) -> Nodes {
    Nodes::prepare(0, 3, settings).form()
}

/// The names of the topics that one node knows.
fn topics(nodes: &Nodes, node: usize) -> Vec<String> {
    let listed = shell::run(&format!("topic list -b {}", nodes.all[node].bootstrap()), "").out;
    listed.lines().filter_map(|line| line.split('\t').next()).map(str::to_owned).collect()
}

fn assert_all_know(nodes: &Nodes, names: &[String]) {
    let all_know = || (0..nodes.all.len()).all(|node| topics(nodes, node) == names);
    nodes.until(&format!("all nodes know {names:?}"), all_know);
}

#[test]
fn a_snapshot_of_a_running_node_is_put_back() {
    let mut nodes = three(&[]);
    nodes.strike(Damage::RunningSnapshot, 2, 1);
    nodes.start_and_settle(&[1, 2]);
    nodes.start(&[0]);
    nodes.assert_records(TOPIC, 2 * RECORDS);
}

#[test]
fn an_emptied_node_starts_while_its_earlier_process_is_still_registered() {
    let mut nodes = three(&[]);
    nodes.strike(Damage::Emptied, 2, 1);
    nodes.start_and_settle(&[1, 2]);
    nodes.start(&[0]);
    nodes.assert_records(TOPIC, 2 * RECORDS);
}

#[test]
fn a_copy_of_a_stopped_voter_waits_for_the_voter_that_has_more() {
    let mut nodes = three(&[("durability", "fsync")]);
    nodes.copy(Damage::StoppedCopy, 2);
    nodes.all[1].stop();
    nodes.write();
    let mut names: Vec<String> = (0..10).map(|number| format!("new-{number}")).collect();
    for name in &names {
        nodes.create(name);
    }
    nodes.kill_all();
    Damage::StoppedCopy.apply(&mut nodes.all[2], TOPIC);
    nodes.start(&[1, 2]);
    nodes.until("the log says so", || nodes.all[2].output().contains("waits for node 0"));
    assert!(nodes.page(2, "/health").contains("is waiting for node 0"));
    assert!(nodes.page(2, "/metrics").contains("gofka_raft_waiting_for_voter{replica=\"0\"} 1"));
    nodes.start(&[0]);
    nodes.assert_records(TOPIC, 2 * RECORDS);
    names.push(TOPIC.to_owned());
    assert_all_know(&nodes, &names);
    assert!(!nodes.all[0].output().contains("ERROR"), "{}", nodes.all[0].output());
}

#[test]
fn after_a_corrupt_tail_the_wait_for_the_other_replica_is_visible() {
    let mut nodes = three(&[]);
    nodes.strike(Damage::CorruptTail, 2, 1);
    nodes.start(&[1, 2]);
    nodes.until_brokers_are_known();
    let wait = "waiting for node 0, which may have records of 3 partitions";
    let status = nodes.command("cluster status --output table").out;
    assert!(status.contains(wait), "{status}");
    let json = nodes.command("cluster status --output json").out;
    assert!(json.contains(r#""waiting_for":[0]"#), "{json}");
    let found = diagnosis(nodes.all[1].address());
    assert!(found.contains(&format!("recovery\twrong\t{wait}")), "{found}");
    assert!(nodes.page(2, "/metrics").contains("gofka_waiting_partitions{replica=\"0\"} 3"));
    nodes.start(&[0]);
    nodes.assert_records(TOPIC, 2 * RECORDS);
    assert!(nodes.page(2, "/metrics").contains("gofka_waiting_partitions{replica=\"0\"} 0"));
}

#[test]
fn an_operator_ends_both_waits_and_the_truncated_records_are_kept() {
    let mut nodes = three(&[]);
    nodes.strike(Damage::StoppedCopy, 2, 1);
    nodes.start(&[1, 2]);
    let recover = format!("cluster recover --raft-dir {}", nodes.all[2].data_dir().display());
    nodes.until("the command finds the wait", || {
        let refused = shell::run(&recover, "");
        !refused.status.success() && refused.out.contains("waits for node 0")
    });
    assert!(nodes.all[2].output().contains(&recover), "the log names the command");
    assert!(shell::run(&format!("{recover} --yes"), "").status.success());
    nodes.until_brokers_are_known();

    let refused = nodes.command("cluster recover");
    assert_eq!(refused.out.matches("records from offset 100 on").count(), 3, "{refused:?}");
    assert!(refused.complaint.contains("nothing was changed") && !refused.status.success());
    let done = nodes.command("cluster recover --topic orders --yes");
    assert!(done.status.success(), "{done:?}");
    nodes.assert_records(TOPIC, RECORDS);
    let again = nodes.command("cluster recover");
    assert!(again.status.success() && again.out.is_empty(), "{again:?}");
    nodes.write_to(TOPIC, RECORDS);
    nodes.write_to(TOPIC, 2 * RECORDS);

    nodes.start(&[0]);
    nodes.assert_records(TOPIC, 3 * RECORDS);
    let [file] = &nodes.truncated_files(0, "orders-0")[..] else { panic!("one file is kept") };
    let kept = shell::run(&format!("log dump {} --records", file.display()), "").out;
    assert_eq!(kept.lines().count(), 100);
    assert!(kept.contains("record 100") && kept.contains("record 199"), "{kept}");
    let produce = format!("produce kept --input json -b {}", nodes.all[0].bootstrap());
    nodes.create("kept");
    let produced = shell::run(&produce, &kept);
    assert!(produced.status.success(), "{produced:?}");
    assert!(nodes.command("consume kept --to end").out.contains("record 199\n"));
    assert!(nodes.page(0, "/metrics").contains("gofka_kept_truncations_total 3"));
    let output = nodes.all[0].output();
    let is_told = |line: &str| line.contains("ERROR") && line.contains("1.truncated");
    assert!(output.lines().any(is_told), "{output}");
}

/// No node has evidence of the rollback, because the bystander ends before the copy is taken.
#[test]
fn a_node_whose_committed_metadata_was_lost_rebuilds_it_and_restores_its_topics() {
    let mut nodes = three(&[]);
    nodes.all[1].kill();
    nodes.copy(Damage::RunningSnapshot, 2);
    nodes.write();
    nodes.create("new");
    nodes.write_to("new", 0);
    nodes.kill_all();
    Damage::RunningSnapshot.apply(&mut nodes.all[2], TOPIC);
    nodes.start(&[1, 2]);
    nodes.until_brokers_are_known();
    assert_eq!(topics(&nodes, 1), [TOPIC]);
    nodes.start(&[0]);
    nodes.assert_records(TOPIC, 2 * RECORDS);
    assert_all_know(&nodes, &["new".to_owned(), TOPIC.to_owned()]);
    let read = nodes.command("consume new --to end");
    assert_eq!(read.out.lines().count(), 300, "{read:?}");
    let output = nodes.all[0].output();
    assert!(
        output.contains("rebuilds its metadata from the leader") && !output.contains("panic"),
        "{output}"
    );
}

/// Nodes 1 and 2 continue from a snapshot of node 2, without evidence of the rollback. `meanwhile`
/// runs after the snapshot, and `before_return` before node 0 comes back with the newer metadata.
fn roll_back(nodes: &mut Nodes, meanwhile: impl Fn(&Nodes), before_return: impl Fn(&Nodes)) {
    nodes.all[1].kill();
    nodes.copy(Damage::RunningSnapshot, 2);
    meanwhile(nodes);
    nodes.kill_all();
    Damage::RunningSnapshot.apply(&mut nodes.all[2], TOPIC);
    nodes.start(&[1, 2]);
    nodes.until_brokers_are_known();
    before_return(nodes);
    nodes.start(&[0]);
    nodes.until_brokers_are_known();
}

#[test]
fn new_producers_do_not_get_the_ids_of_producers_from_before_a_rollback() {
    let mut nodes = three(&[]);
    let producer = |nodes: &Nodes, node: usize| {
        Producer::new(&mut Client::connect(nodes.all[node].address()), None)
    };
    let write = |nodes: &Nodes, offsets: std::ops::Range<i64>| {
        nodes.until_in_sync(TOPIC);
        let mut leader = nodes.leader(TOPIC, 0);
        for offset in offsets {
            let record = batch::of(&[(None, Some(b"new"))], batch::now_ms());
            let sent = leader.produce(TOPIC, &[(0, producer(nodes, 2).sign(record))]);
            assert_eq!(sent, [(0, raw::NONE, offset)], "it was taken for a retry");
        }
    };
    let take_block = |nodes: &Nodes| {
        producer(nodes, 2);
    };
    roll_back(&mut nodes, |nodes| write(nodes, RECORDS..RECORDS + 30), take_block);
    write(&nodes, RECORDS + 30..RECORDS + 50);
}

#[test]
fn the_log_of_a_replica_that_the_older_metadata_lacks_is_reported_and_can_be_read() {
    let mut nodes = three(&[]);
    assert!(nodes.command("topic create single --replication-factor 1").status.success());
    let move_to = |nodes: &Nodes, node: usize| {
        let mut client = Client::connect(nodes.all[node].address());
        nodes
            .until("the move starts", || client.reassign("single", 0, &[node as i32]) == raw::NONE);
        nodes.until("the replica has moved", || {
            let view = AdminClient::connect(nodes.all[node].address())
                .and_then(|mut it| it.view(&["single"]));
            view.is_ok_and(|view| view.partitions[0].in_sync == [node as i32])
        });
    };
    let produce = |nodes: &Nodes, flags: &str, input: &str| {
        let done =
            shell::run(&format!("produce single{flags} -b {}", nodes.all[0].bootstrap()), input);
        assert!(done.status.success(), "{done:?}");
    };
    move_to(&nodes, 2);
    produce(&nodes, "", "before\n");
    let move_and_write = |nodes: &Nodes| {
        move_to(nodes, 0);
        produce(nodes, "", "after\n");
    };
    roll_back(&mut nodes, move_and_write, |_| {});
    assert_eq!(nodes.command("consume single --to end").out, "before\n");

    assert!(nodes.page(0, "/metrics").contains("gofka_kept_truncations_total 1"));
    let output = nodes.all[0].output();
    let error = output.lines().find(|line| line.contains("ERROR") && line.contains("-stray"));
    let (_, dir) = error.and_then(|line| line.split_once(" dir=")).expect("an error with the path");
    let kept = shell::run(&format!("log dump {dir} --records"), "").out;
    let missing = kept.lines().nth(1).expect("two records");
    produce(&nodes, " --input json --partition 0", missing);
    assert_eq!(nodes.command("consume single --to end").out, "before\nafter\n");
}

fn restore_the_only_voter() -> Nodes {
    let mut nodes = Nodes::prepare(0, 2, &[]).form();
    nodes.copy(Damage::StoppedCopy, 0);
    nodes.write();
    nodes.create("new");
    nodes.write_to("new", 0);
    nodes.all[0].kill();
    Damage::StoppedCopy.apply(&mut nodes.all[0], TOPIC);
    nodes
}

fn assert_nothing_is_lost(nodes: &Nodes) {
    nodes.assert_records(TOPIC, 2 * RECORDS);
    nodes.assert_records("new", RECORDS);
    nodes.create("later");
    assert_all_know(nodes, &["later", "new", TOPIC].map(str::to_owned));
}

#[test]
fn the_only_voter_copies_the_metadata_of_a_learner_that_is_ahead() {
    let mut nodes = restore_the_only_voter();
    nodes.start(&[0]);
    assert_nothing_is_lost(&nodes);
    assert!(nodes.all[0].output().contains("replaces its metadata with that of node 1"));
}

#[test]
fn a_learner_notices_that_the_only_voter_has_used_its_term_again() {
    let mut nodes = restore_the_only_voter();
    nodes.all[1].kill();
    nodes.start(&[0]);
    nodes.until_brokers_are_known();
    nodes.start(&[1]);
    assert_nothing_is_lost(&nodes);
    assert!(nodes.all[1].output().contains("rebuilds its metadata from the leader"));
}

#[test]
fn the_only_voter_keeps_what_it_has_committed_since_the_restore() {
    let mut nodes = Nodes::prepare(0, 2, &[]).form();
    nodes.copy(Damage::StoppedCopy, 0);
    let mut names: Vec<String> = (0..20).map(|number| format!("new-{number:02}")).collect();
    for name in &names {
        nodes.create(name);
    }
    nodes.kill_all();
    Damage::StoppedCopy.apply(&mut nodes.all[0], TOPIC);
    nodes.start(&[0]);
    nodes.until_brokers_are_known();
    nodes.create("other");
    nodes.write_to("other", 0);
    nodes.all[0].kill();
    nodes.start_and_settle(&[1]);
    nodes.start(&[0]);
    names.extend([TOPIC, "other"].map(str::to_owned));
    assert_all_know(&nodes, &names);
    assert_eq!(nodes.command("consume other --to end").out.lines().count(), 300);
}

#[test]
fn a_node_that_has_joined_after_the_copy_joins_again() {
    let mut nodes = Nodes::prepare(0, 2, &[]);
    let later = nodes.all.pop().expect("two nodes");
    let mut nodes = nodes.form();
    nodes.copy(Damage::StoppedCopy, 0);
    nodes.all.push(later);
    nodes.start(&[1]);
    nodes.until_brokers_are_known();
    nodes.create("new");
    nodes.write_to("new", 0);
    nodes.kill_all();
    Damage::StoppedCopy.apply(&mut nodes.all[0], TOPIC);
    nodes.start(&[0]);
    nodes.until_brokers_are_known();
    nodes.start(&[1]);
    assert_all_know(&nodes, &["new", TOPIC].map(str::to_owned));
    nodes.until_brokers_are_known();
}

#[test]
fn a_running_node_exits_when_its_metadata_has_diverged() {
    let mut nodes = restore_the_only_voter();
    nodes.all[1].pause();
    nodes.all[0].resume();
    nodes.all[1].wake();
    let status = nodes.all[1].wait_for_exit();
    let output = nodes.all[1].output();
    assert!(
        !status.success() && output.contains("Restart this node to rebuild"),
        "{status}: {output}"
    );
    nodes.start(&[1]);
    assert_nothing_is_lost(&nodes);
}

#[test]
fn a_leader_behind_a_rejecting_firewall_stops_acknowledging() {
    if !namespace::is_private() {
        return namespace::test_again(&[], 3 * HANG);
    }
    let cluster = Cluster::start(Kind::Gofka, &[], Environment::Hosts);
    assert_eq!(Client::connect(cluster.nodes[0].address()).create(TOPIC, 1, &[]), raw::NONE);
    assert!(cluster.is_in_sync(TOPIC));
    let leader = cluster.leader(TOPIC).expect("a leader");
    let mut client = Client::connect(cluster.nodes[leader].address());
    assert!(eventually(HANG, || client.leads(TOPIC, 0)), "{}", cluster.output());
    client.acks = 1;
    assert_eq!(client.send(TOPIC, 0, &[b"before"]).0, raw::NONE);
    cluster.network.as_ref().expect("hosts").reject(leader);
    cluster.wait_until_missed(leader);
    let mut refuses = || client.send(TOPIC, 0, &[b"behind"]).0 == raw::NOT_LEADER_OR_FOLLOWER;
    assert!(eventually(HANG, &mut refuses), "{}", cluster.output());
    // The node goes on trying to reach the voters, which must not renew its lease.
    let acknowledges_again = eventually(Duration::from_secs(2), || !refuses());
    assert!(!acknowledges_again, "{}", cluster.output());
}
