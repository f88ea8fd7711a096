//! The first node of a cluster starts with an empty directory, and must not serve a second cluster.

use std::fs;

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::outage::{Nodes, RECORDS, TOPIC};
use compat_tests::ports;
use compat_tests::user::User;

const EXPLANATION: &str = "expects a member of another cluster at this address";

/// All nodes were killed, and the first one has started alone with an empty directory.
fn with_second_cluster() -> Nodes {
    let mut nodes = Nodes::prepare(0, 3, &[]).form();
    nodes.kill_all();
    fs::remove_dir_all(nodes.all[0].data_dir()).expect("its own directory");
    nodes.all[0].resume();
    nodes
}

#[test]
fn a_founder_stops_when_the_old_cluster_calls_and_stays_stopped() {
    let mut nodes = with_second_cluster();
    nodes.start(&[1, 2]);
    let status = nodes.all[0].wait_for_exit();
    let output = nodes.all[0].output();
    assert!(!status.success() && output.contains(EXPLANATION), "{status}: {output}");

    nodes.kill_all();
    let refused = nodes.all[0].start_in_vain();
    assert!(refused.contains(EXPLANATION) && !refused.contains("is listening"), "{refused}");

    // As the message advises.
    nodes.all[0].wipe();
    nodes.start(&[0, 1, 2]);
    nodes.assert_records(TOPIC, RECORDS);
}

#[test]
fn a_founder_with_a_secret_stops_when_the_old_cluster_calls_with_tls() {
    let mut nodes = Nodes::prepare(0, 3, &[("cluster.secret", "heron")]);
    for node in &mut nodes.all {
        node.set("tls.addr", &format!("127.0.0.1:{}", ports::free()));
    }
    let mut nodes = nodes.form();
    User::add(&nodes.all[0], "ann", "--admin");
    nodes.kill_all();
    fs::remove_dir_all(nodes.all[0].data_dir()).expect("its own directory");
    nodes.all[0].resume();
    nodes.start(&[1, 2]);
    let status = nodes.all[0].wait_for_exit();
    let output = nodes.all[0].output();
    assert!(!status.success() && output.contains(EXPLANATION), "{status}: {output}");
}

#[test]
fn a_stopped_founder_keeps_its_cluster_if_the_operator_deletes_the_named_file() {
    let mut nodes = with_second_cluster();
    nodes.create("new");
    nodes.write_to("new", 0);
    nodes.start(&[1, 2]);
    nodes.all[0].wait_for_exit();

    nodes.kill_all();
    let refused = nodes.all[0].start_in_vain();
    let (_, file) = refused.rsplit_once("and delete ").expect("the advice");
    fs::remove_file(file.lines().next().expect("a path")).expect("the named file");
    nodes.all[0].resume();
    nodes.assert_records("new", RECORDS);
}

/// Three nodes that have all three as peers, beginning with the node that `first` chooses.
fn with_peers(first: impl Fn(usize) -> usize) -> Nodes {
    let mut all: Vec<Broker> = (0..3).map(|_| Broker::prepare(Kind::Gofka, &[])).collect();
    let address = |node: &Broker| format!("127.0.0.1:{}", node.node_address().raft_port);
    let addresses: Vec<String> = all.iter().map(address).collect();
    for (id, node) in all.iter_mut().enumerate() {
        let mut peers = addresses.clone();
        peers.rotate_left(first(id));
        node.set("node.id", &id.to_string());
        node.set("peers", &peers.join(","));
    }
    Nodes { all, controllers: 0, written: 0 }
}

/// Waits until the three nodes are one healthy cluster, and returns the line with its ID.
fn cluster_id(nodes: &Nodes) -> String {
    let waited = nodes.command("cluster wait --nodes 3");
    assert!(waited.status.success(), "{waited:?}");
    let status = nodes.command("cluster status --output table").out;
    status.lines().next().expect("the cluster's ID").to_owned()
}

#[test]
fn nodes_that_each_name_themselves_first_form_one_cluster() {
    let mut nodes = with_peers(|id| id);
    nodes.start(&[0, 1, 2]);
    cluster_id(&nodes);
}

#[test]
fn nodes_with_the_same_peers_form_one_cluster_and_the_first_founds_no_other() {
    let mut nodes = with_peers(|_| 0);
    nodes.start(&[2, 1, 0]);
    let cluster = cluster_id(&nodes);

    nodes.kill_all();
    fs::remove_dir_all(nodes.all[0].data_dir()).expect("its own directory");
    let before = nodes.all[0].output().len();
    nodes.start(&[0]);
    nodes.until("node 0 waits", || {
        nodes.all[0].output()[before..].contains("waiting for a majority of the peers")
    });
    nodes.start(&[1, 2]);
    assert_eq!(cluster_id(&nodes), cluster);
}
