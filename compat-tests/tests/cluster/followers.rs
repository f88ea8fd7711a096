//! What Kafka's tools and clients expect of the nodes that do not lead a partition: followers,
//! dedicated controllers, and stopped brokers.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use compat_tests::broker::{Broker, kafka_command, kafka_tool};
use compat_tests::cluster::admin_client::{AdminClient, Partition};
use compat_tests::cluster::outage::{Nodes, TOPIC};
use compat_tests::logins::fails;
use compat_tests::paths;
use compat_tests::process::{Process, passes};
use compat_tests::setup::{self, Tool};
use compat_tests::shell;

fn partitions(node: &Broker, topic: &str) -> Vec<Partition> {
    let view = AdminClient::connect(node.address()).and_then(|mut it| it.view(&[topic]));
    view.expect("the node responds").partitions
}

/// Moves partition 0 of `topic` to these brokers.
fn reassign(nodes: &Nodes, topic: &str, brokers: &[i32]) {
    let plan = tempfile::NamedTempFile::new().expect("a file");
    let partition = format!(r#"{{"topic":"{topic}","partition":0,"replicas":{brokers:?}}}"#);
    fs::write(&plan, format!(r#"{{"version":1,"partitions":[{partition}]}}"#)).expect("a file");
    let line = format!("--reassignment-json-file {} --execute", plan.path().display());
    kafka_tool("reassign.ReassignPartitionsCommand", &nodes.all[0].bootstrap(), &line);
    let has_moved = |node: &Broker| {
        let in_sync = partitions(node, topic).remove(0).in_sync;
        in_sync.len() == brokers.len() && brokers.iter().all(|id| in_sync.contains(id))
    };
    nodes.until("the partition has moved", || nodes.all.iter().all(has_moved));
}

#[test]
fn a_follower_is_searched_for_hanging_transactions() {
    Tool::Kafka.ensure();
    let nodes = Nodes::prepare(0, 2, &[]).form();
    let bootstrap = nodes.all[0].bootstrap();
    let found = kafka_tool("TransactionsCommand", &bootstrap, "find-hanging --broker-id 1");
    assert!(found.starts_with("Topic") && !found.contains(TOPIC), "{found}");
}

#[test]
fn the_broker_decides_the_defaults_of_a_topic_that_is_created_on_demand() {
    Tool::Kafka.ensure();
    let mut nodes = Nodes::prepare(1, 2, &[]);
    for broker in &mut nodes.all[1..] {
        broker.set("num.partitions", "4");
        broker.set("default.replication.factor", "2");
    }
    nodes.start(&[0, 1, 2]);
    nodes.until_brokers_are_known();
    let written = shell::run(&format!("produce new -b {}", nodes.all[1].bootstrap()), "tea\n");
    assert!(written.status.success(), "{written:?}");
    let listed = nodes.command("topic list").out;
    assert!(listed.starts_with("new\t4\t2\t0\t") && listed.lines().count() == 1, "{listed}");

    let controller = format!("127.0.0.1:{}", nodes.all[0].node_address().raft_port);
    let mut tool = kafka_command("org.apache.kafka.tools.MetadataQuorumCommand");
    let refused = fails(tool.args(["--bootstrap-controller", &controller, "describe", "--status"]));
    assert!(refused.contains("Use --bootstrap-server"), "{refused}");
}

#[test]
fn a_broker_with_the_only_replica_is_not_unregistered() {
    Tool::Kafka.ensure();
    let mut nodes = Nodes::prepare(0, 2, &[]).form();
    let bootstrap = nodes.all[0].bootstrap();
    let mut unregister = kafka_command("org.apache.kafka.tools.ClusterTool");
    unregister.args(["unregister", "--id", "1", "--bootstrap-server", &bootstrap]);
    reassign(&nodes, TOPIC, &[1]);
    nodes.all[1].stop();
    nodes.until_brokers_are_known();
    let refused = fails(&mut unregister);
    assert!(refused.contains("only in-sync replica of orders-0."), "{refused}");

    let status = nodes.command("cluster status");
    assert_eq!(status.out.lines().count(), 2, "{status:?}");
    assert!(status.complaint.contains("orders-0"), "a pipe hides no problem: {status:?}");
    assert!(nodes.command("topic delete orders --yes").status.success());
    passes(&mut unregister);
}

#[test]
fn a_worker_keeps_its_lock_when_a_follower_is_removed() {
    Tool::Kafka.ensure();
    Tool::Python.ensure();
    let settings = [
        ("default.replication.factor", "3"),
        ("durability", "auto"),
        ("offsets.topic.num.partitions", "1"),
        ("share.coordinator.state.topic.num.partitions", "1"),
        ("group.share.record.lock.duration.ms", "60000"),
    ];
    let nodes = Nodes::prepare(0, 3, &settings).form();
    let mut worker = Command::new(setup::python());
    worker.arg("-B").arg(paths::clients().join("python/queues.py"));
    worker.args(["hold", &nodes.all[0].bootstrap()]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut worker = Process::spawn(&mut worker, None).expect("Python runs");
    let mut lines = BufReader::new(worker.child().stdout.take().expect("a pipe")).lines();
    let mut next_line = || lines.next().expect("a line").expect("text");
    assert_eq!(next_line(), "holding");
    nodes.until_in_sync("jobs");
    let leader = partitions(&nodes.all[0], "jobs")[0].leader;
    // With two replicas, the topic switches to `fsync`, so this raises the leader epoch twice.
    reassign(&nodes, "jobs", &[leader, (leader + 1) % 3]);
    reassign(&nodes, "jobs", &[leader]);
    drop(worker.child().stdin.take());
    assert_eq!(next_line(), "[]", "the errors of its acknowledgement");
}
