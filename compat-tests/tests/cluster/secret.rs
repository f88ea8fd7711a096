//! Nodes that know each other by `cluster.secret`: it changes under load, and nodes of the last
//! release are among those that have the old one.

use std::time::Duration;

use compat_tests::broker::{Broker, Kind, NodeAddress, gofka_command};
use compat_tests::cluster::{Cluster, Environment, NODES, run};
use compat_tests::faults::load::{Load, Workload};
use compat_tests::faults::verdict;
use compat_tests::process::{eventually, passes};
use compat_tests::setup::{LAST_RELEASE, Tool, last_release};

const WORKLOAD: Workload = Workload { admin: false, ..run::WORKLOAD };
/// Records in each partition between two changes.
const ENOUGH: usize = 30;
const LIMIT: Duration = Duration::from_secs(60);

const OLD: (&str, &str) = ("cluster.secret", "heron");
const NEW: (&str, &str) = ("cluster.secret", "egret");
const PREVIOUS: (&str, &str) = ("cluster.secret.previous", "heron");
const NO_PREVIOUS: (&str, &str) = ("cluster.secret.previous", "");

/// One more node, which tries to join.
fn guest(cluster: &Cluster, settings: &[(&str, &str)]) -> Broker {
    let mut members: Vec<NodeAddress> =
        cluster.nodes.iter().map(|node| node.node_address().clone()).collect();
    members.push(NodeAddress::on_loopback(NODES));
    Broker::in_cluster(Kind::Gofka, settings, &members, NODES)
}

#[test]
fn the_secret_changes_under_load() {
    Tool::Go.ensure();
    let settings = [("offsets.topic.num.partitions", "5"), OLD];
    let mut cluster = Cluster::start(Kind::Gofka, &settings, Environment::Loopback);
    let dir = tempfile::tempdir().expect("a folder");
    let mut command = WORKLOAD.command(&cluster.bootstrap());
    let mut load = Load::start(&mut command, &dir.path().join("load"));
    for changes in [&[NEW, PREVIOUS][..], &[NO_PREVIOUS]] {
        for node in 0..NODES {
            assert!(load.goes_on_in_each(WORKLOAD.partitions, ENOUGH), "{}", cluster.output());
            cluster.nodes[node].stop();
            for (name, value) in changes {
                cluster.nodes[node].set(name, value);
            }
            cluster.start_again();
            assert!(cluster.is_in_sync("load"), "{}", cluster.output());
        }
    }
    assert!(load.goes_on_in_each(WORKLOAD.partitions, ENOUGH), "{}", cluster.output());
    let complaints = verdict::complaints([load], &cluster.bootstrap(), dir.path());
    assert_eq!(complaints, Ok(Vec::new()), "{}", cluster.output());
    let refused = guest(&cluster, &[OLD]).start_in_vain();
    assert!(refused.contains("another cluster.secret"), "{refused}");
    guest(&cluster, &[NEW]).resume();
}

#[test]
fn a_node_that_was_given_the_next_secret_works_with_the_last_release() {
    let earlier = last_release().unwrap_or_else(|error| panic!("{error}"));
    let Some(earlier) = earlier else {
        println!("no releases are mixed: the program of {LAST_RELEASE} is not there");
        return;
    };
    let mut cluster = Cluster::prepare(Kind::Gofka, &[OLD], Environment::Loopback, &[]);
    cluster.nodes[0].run_program(&earlier);
    for node in &mut cluster.nodes[1..] {
        node.set(NEW.0, NEW.1);
        node.set(PREVIOUS.0, PREVIOUS.1);
    }
    cluster.form();
    let status = |node: usize| {
        let mut gofka = gofka_command();
        let node = cluster.nodes[node].bootstrap();
        let told = passes(gofka.args(["cluster", "status", "--output", "tsv", "-b", &node]));
        let version = |line: &str| line.rsplit('\t').next().map(str::to_owned);
        told.lines().filter_map(version).collect::<Vec<_>>()
    };
    let own = passes(gofka_command().arg("--version"));
    let own = own.trim().trim_start_matches("gofka ");
    let is_told = || status(1) == ["older", own, own];
    assert!(eventually(LIMIT, is_told), "{:?}\n{}", status(1), cluster.output());
    assert_eq!(status(0), ["-"; NODES], "an older node does not tell");
}
