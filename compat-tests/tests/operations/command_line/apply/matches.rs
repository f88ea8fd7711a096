//! When `gofka apply` may say that a cluster matches: order, drift, and what a file does not name.

use std::process::Command;

use compat_tests::damage_report::metric;
use compat_tests::paths;
use compat_tests::process::passes;

use super::*;

const V1: &str = r#"{subject: n, text: '"int"', compatibility: none}"#;
const V2: &str = r#"{subject: n, text: '"long"', compatibility: none}"#;

#[test]
fn an_old_schema_does_not_become_the_latest_version() {
    let broker = &Broker::start(Kind::Gofka, &[]);
    apply(broker, "--yes", &format!("schemas: [{V2}]"), 0);
    let before = export(broker);

    let done = apply(broker, "--yes", &format!("schemas: [{V1}, {V2}]"), DIFFERS);
    assert!(done.complaint.contains("would become the latest version"), "{done:?}");
    assert_eq!(export(broker), before);

    apply(broker, "--yes", &format!("schemas: [{V2}, {V1}]"), 0);
    let done = apply(broker, "--dry-run", &format!("schemas: [{V1}, {V2}]"), DIFFERS);
    assert!(done.complaint.contains("reorder the entries"), "{done:?}");
}

#[test]
fn a_retention_that_is_raised_during_the_question_is_not_cut() {
    let broker = &Broker::start(Kind::Gofka, &[]);
    output_at(broker, "topic create orders -c retention.ms=1d");
    let directory = tempfile::tempdir().expect("a directory");
    let file = "topics: [{name: orders, config: {retention.ms: 2d}}]";
    fs::write(directory.path().join("topics.yaml"), file).expect("a file");

    // The command asks only on a terminal.
    let script = "import os, pty, subprocess, sys
gofka, directory, server = sys.argv[1:]
own, other = pty.openpty()
words = [gofka, 'apply', directory, '-b', server]
run = subprocess.Popen(words, stdin=other, stdout=other, stderr=other)
seen = b''
while b'Make 1 change?' not in seen:
    seen += os.read(own, 4096)
words = [gofka, 'topic', 'alter', 'orders', '-c', 'retention.ms=-1', '-b', server]
subprocess.run(words, check=True)
os.write(own, b'y\\n')
print(run.wait())";
    let mut python = Command::new("timeout");
    python.args(["120", "python3", "-c", script]).arg(paths::gofka()).arg(directory.path());
    assert_eq!(passes(python.arg(broker.bootstrap())).lines().last(), Some("3"));
    assert_eq!(output_at(broker, "config list --topic orders"), "retention.ms\t-1\ttopic\n");
}

#[test]
fn what_the_file_does_not_name_is_listed_and_only_prune_removes_it() {
    let node = Node::start(&[]);
    let broker = &node.shell.broker;
    node.add("root", "--admin");
    node.add("ann", "--topics orders --groups g --read");
    node.add("bob", "--topics orders --groups g --read");
    node.shell.output("produce orders", "kept\n");
    node.shell.output("quota set --user bob producer_byte_rate=1MB/s", "");

    let file = "users: [{name: ann, topics: [orders], groups: [g], read: true}]";
    let listed = apply(broker, "--yes", file, 0).complaint;
    for part in ["user bob", "the ACLs of User:bob", "the quota of user bob", "--prune"] {
        assert!(listed.contains(part), "{listed}");
    }
    assert!(apply(broker, "--yes --prune", "", 1).complaint.contains("no entries"));
    apply(broker, "--dry-run --prune", file, DIFFERS);
    assert_eq!(node.as_user("bob", "consume orders --to end"), "");

    let done = apply_with(&as_user(&node, "root", "--yes --prune"), file, DIFFERS);
    assert!(done.complaint.contains("would be locked out"), "{done:?}");
    assert!(!export(broker).contains("bob") && export(broker).contains("name: root"));
    assert_eq!(node.as_user("root", "acl list"), "");
    assert_eq!(node.as_user("ann", "consume orders --to end"), "");
    assert_eq!(output_at(broker, "consume orders --to end"), "kept\n");
}

#[test]
fn neither_a_deny_acl_nor_prune_locks_the_caller_out() {
    let node = Node::start(&[]);
    node.add("root", "--admin");
    let flags = as_user(&node, "root", "--yes --prune");
    let file =
        "users: [{name: root, admin: true}]\nacls: [{principal: '*', deny: all, cluster: true}]";
    assert!(apply_with(&flags, file, DIFFERS).complaint.contains("stop being an administrator"));

    output_at(&node.shell.broker, "acl add * --allow all --cluster");
    output_at(&node.shell.broker, "acl remove --principal root --yes");
    apply_with(&flags, "users: [{name: root}]", DIFFERS);
    assert_eq!(node.as_user("root", "acl list"), "");
}

#[test]
fn a_deny_acl_for_a_client_without_acls_requires_the_flag() {
    let node = Node::start(&[]);
    node.add("root", "--admin");
    output_at(&node.shell.broker, "topic create orders");

    let file = "acls: [{principal: ANONYMOUS, deny: read, topic: orders}]";
    apply(&node.shell.broker, "--yes", file, DIFFERS);
    apply(&node.shell.broker, "--yes --remove-permissions", file, 0);
}

#[test]
fn a_dry_run_needs_only_permissions_to_read_and_says_what_it_has_not_checked() {
    let node = Node::start(&[]);
    let file = "topics: [{name: orders, config: {retention.ms: 1d}}]
users: [{name: ann, password: b}]
quotas: [{user: ann, producer_byte_rate: 1MB/s}]
schemas: [{subject: orders-value, text: '\"int\"'}]
acls:
  - {principal: audit, allow: [describe, describe-configs], cluster: true}
  - {principal: audit, allow: [read, describe-configs], topic: '*'}
";
    node.add("audit", "--metrics");
    apply(&node.shell.broker, "--yes", file, 0);

    let without_secret = file.replace("password: b", "password_file: missing");
    let done = apply_with(&as_user(&node, "audit", "--dry-run"), &without_secret, 0);
    assert!(done.complaint.contains("could not check the passwords"), "{done:?}");
    apply_with(&as_user(&node, "audit", "--dry-run"), &file.replace("1d", "2d"), DIFFERS);
}

#[test]
fn harmful_settings_of_existing_topics_get_a_warning() {
    let broker = &Broker::start(Kind::Gofka, &[]);
    output_at(broker, "topic create state dlq.a -c cleanup.policy=compact");
    let file = "topics:
  - {name: state, partitions: 2}
  - {name: dlq.b, config: {errors.deadletterqueue.group.enable: false}}
queues: [{group: a, topic: jobs}, {group: b, topic: jobs}, {group: c, topic: jobs}]";

    let said = apply(broker, "--dry-run", file, DIFFERS).complaint;
    for part in ["state is compacted", "dlq.a has cleanup.policy=compact", "gets no dead letters"] {
        assert!(said.contains(part), "{said}");
    }
    assert!(!said.contains("dlq.c"), "{said}");

    // The client repeats a request about a topic that does not exist for seconds.
    let name = r#"gofka_requests_received_total{api_key="DescribeConfigs",api_version="4"}"#;
    let requests = metric(broker, name).expect("a count");
    assert!(requests < 25, "{requests}");
}

#[test]
fn a_lower_retention_for_the_cluster_requires_the_flag_once_there_are_topics() {
    let broker = &Broker::start(Kind::Gofka, &[]);
    let file = |retention| format!("cluster: {{config: {{log.retention.ms: {retention}}}}}");
    output_at(broker, "topic create orders");

    assert!(apply(broker, "--yes", &file("6d"), DIFFERS).complaint.contains("--allow-data-loss"));
    apply(broker, "--yes", &file("8d"), 0);
    let with_topic = file("-1") + "\ntopics: [{name: orders, config: {retention.ms: 9d}}]";
    apply(broker, "--yes", &with_topic, 0);
    apply(broker, "--yes", &file("365d"), DIFFERS);
    apply(broker, "--yes --allow-data-loss", &file("365d"), 0);
}
