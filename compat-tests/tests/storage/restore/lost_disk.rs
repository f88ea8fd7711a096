//! A sole replica that loses its disk continues after the records of the latest backup.

use compat_tests::cluster::{Cluster, Environment};
use compat_tests::object_store::{Action, Operation, TestStore};
use compat_tests::raw::{Client, NONE};

use super::*;

const NOT_LEADER_OR_FOLLOWER: i16 = 6;

#[test]
fn a_wiped_node_serves_the_backed_up_records_and_the_next_backup_keeps_them() {
    let store = TestStore::directory();
    let settings = store.settings();
    let mut cluster = Cluster::start(Kind::Gofka, &with_backups(&settings), Environment::Loopback);
    let node = &cluster.nodes[2];
    run(node, &format!("topic create tail trimmed empty {TIERED}"), "");
    run(node, &format!("topic create objects {TIERED} {SMALL_SEGMENTS}"), "");
    for topic in ["tail", "trimmed", "empty", "objects"] {
        run(node, &format!("partition move {topic} --replicas 2 --wait --yes"), "");
    }
    run(node, "produce trimmed", &lines(0..100));
    assert_eq!(Client::connect(node.address()).delete_records("trimmed", 0, 30), NONE);
    run(node, "produce tail", &lines(0..100));
    produce_each(node, "objects", 0..5);
    wait_until_uploaded(node, "objects tail trimmed", &["5", "100", "100"]);
    cluster.nodes[2].stop();
    cluster.nodes[2].wipe();
    cluster.start_again();

    let node = &cluster.nodes[2];
    run(node, "produce tail", "100\n");
    run(node, "produce trimmed", "100\n");
    run(node, "produce empty", "0\n");
    produce_each(node, "objects", 5..6);
    wait_until_uploaded(node, "empty objects tail trimmed", &["1", "6", "101", "101"]);
    for node in [node, &restored(&settings, "")] {
        assert_eq!(run(node, "consume tail --to end", ""), lines(0..101));
        assert_eq!(run(node, "consume trimmed --to end", ""), lines(30..101));
        assert_eq!(run(node, "consume objects --to end", ""), long_lines(0..6));
        assert_eq!(run(node, "consume empty --to end", ""), "0\n");
    }
}

#[test]
fn a_lost_log_serves_no_client_until_its_tail_can_be_read() {
    let store = TestStore::minio();
    let proxy = store.proxy();
    let mut node = Broker::start(Kind::Gofka, &with_backups(&store.settings_through(&proxy)));
    run(&node, &format!("topic create orders {TIERED}"), "");
    run(&node, "produce orders", &lines(0..100));
    wait_until_uploaded(&node, "orders", &["100"]);
    node.stop();
    fs::remove_dir_all(node.data_dir().join("orders-0")).expect("the log's directory");
    proxy.apply(Action::Status(400), Operation::Get, ".tails");
    node.resume();
    doctor_says(&node, "until it has the records of the latest backup");
    let mut client = Client::connect(node.address());
    assert_eq!(client.send("orders", 0, &[b"early"]).0, NOT_LEADER_OR_FOLLOWER);

    // The log is still empty, like that of a partition that has never had a record.
    node.kill();
    node.resume();
    doctor_says(&node, "until it has the records of the latest backup");
    wait_until(&node, || node.output().matches("its log was lost, so it serves no").count() > 1);

    proxy.heal();
    run(&node, "produce orders", "100\n");
    assert_eq!(run(&node, "consume orders --to end", ""), lines(0..101));
}

#[test]
fn a_restart_in_the_middle_of_the_tail_continues_its_download() {
    let store = TestStore::minio();
    let proxy = store.proxy();
    let mut node = Broker::start(Kind::Gofka, &with_backups(&store.settings_through(&proxy)));
    run(&node, &format!("topic create orders {TIERED}"), "");
    run(&node, "produce orders", &lines(0..5_000));
    wait_until_uploaded(&node, "orders", &["5000"]);
    let earlier = store.keys(".tails");
    run(&node, "produce orders", "5000\n");
    wait_until_uploaded(&node, "orders", &["5001"]);
    node.stop();
    let log = node.data_dir().join("orders-0");
    fs::remove_dir_all(&log).expect("the log's directory");
    let later = store.keys(".tails").into_iter().find(|key| !earlier.contains(key));
    proxy.apply(Action::Status(400), Operation::Get, &later.expect("a second object"));
    node.resume();
    let segment = log.join("00000000000000000000.log");
    wait_until(&node, || segment.metadata().is_ok_and(|file| file.len() > 0));
    doctor_says(&node, "until it has the records of the latest backup");
    node.kill();

    proxy.heal();
    node.resume();
    run(&node, "produce orders", "5001\n");
    assert_eq!(run(&node, "consume orders --to end", ""), lines(0..5_002));
    assert!(!log.join(".gofka_incomplete").exists());
}

fn wait_until_uploaded(node: &Broker, topics: &str, ends: &[&str]) {
    let line = format!("storage status {topics}");
    wait_until(node, || columns(node, &line, &["next_upload_offset"]) == ends);
}
