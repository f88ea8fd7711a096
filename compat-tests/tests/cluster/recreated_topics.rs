//! A client keeps running while its topic is deleted and created again.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::process::{Process, eventually};
use compat_tests::setup::{self, Tool};
use compat_tests::time_limits::HANG;
use compat_tests::{paths, shell};

const TOPIC: &str = "orders";

fn move_to(cluster: &Cluster, node: i32) {
    shell::output_at(
        &cluster.nodes[0],
        &format!("partition move {TOPIC} --replicas {node} --wait"),
    );

    let knows = |broker: &Broker| {
        let view = AdminClient::connect(broker.address()).and_then(|mut one| one.view(&[TOPIC]));
        view.is_ok_and(|view| view.partitions.first().is_some_and(|one| one.leader == node))
    };
    assert!(eventually(HANG, || cluster.nodes.iter().all(knows)));
}

#[test]
fn a_librdkafka_producer_finds_the_leader_of_the_new_topic() {
    Tool::Python.ensure();
    let cluster = Cluster::start(Kind::Gofka, &[], Environment::Loopback);
    let create = format!("topic create {TOPIC} -p 1 -r 1");
    shell::output_at(&cluster.nodes[0], &create);
    for node in [0, 1, 0, 1] {
        move_to(&cluster, node);
    }

    let mut python = Command::new(setup::python());
    python.arg("-B").arg(paths::clients().join("python/write_lines.py"));
    python.args([&cluster.bootstrap(), TOPIC]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut producer = Process::spawn(&mut python, None).expect("python starts");
    let mut input = producer.child().stdin.take().unwrap();
    let mut results = BufReader::new(producer.child().stdout.take().unwrap()).lines();

    writeln!(input, "old").unwrap();
    assert_eq!(results.next().unwrap().unwrap(), "0");

    shell::output_at(&cluster.nodes[0], &format!("topic delete {TOPIC} --yes"));
    shell::output_at(&cluster.nodes[0], &create);
    move_to(&cluster, 2);

    writeln!(input, "new").unwrap();
    assert_eq!(results.next().unwrap().unwrap(), "0");
}
