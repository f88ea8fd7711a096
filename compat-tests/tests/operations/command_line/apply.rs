//! `gofka apply`: plans, exit statuses, guarded changes, passwords, exports and concurrent runs.

mod exports;
mod matches;

use std::{fs, thread};

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::first_user::Node;
use compat_tests::judge::brokers;
use compat_tests::secured::STANDARD_AUTHORIZER;
use compat_tests::setup::Tool;
use compat_tests::shell::{self, CommandOutput, output_at};

const DIFFERS: i32 = 3;
const PASSWORD: &str = "green tea";
const AUTHORIZER: [(&str, &str); 2] =
    [("authorizer.class.name", STANDARD_AUTHORIZER), ("super.users", "User:ANONYMOUS")];
const FOR_ANY_BROKER: &str = "topics:
  - name: orders
    partitions: 2
    config: {retention.ms: 2d, min.cleanable.dirty.ratio: 0.0001}
    records: [{value: 1}]
  - plain
acls:
  - {principal: bob, allow: [read, write], topic: orders*}
  - {principal: bob, deny: [read], topic: orders.secret, host: '::1'}
quotas:
  - {user: bob, client_id: <default>, producer_byte_rate: 1MiB/s, request_percentage: 12.5}
";
const FOR_GOFKA: &str = r#"queues:
  - {group: mailers, topic: mails, backoff: 1m, deliveries: 3}
users:
  - {name: ann, password: green tea, topics: [orders], read: true}
schemas:
  - {subject: money, format: protobuf, text: 'syntax = "proto3"; message Money {}'}
  - subject: a-value
    format: protobuf
    references: {money.proto: money}
    text: 'syntax = "proto3"; import "money.proto"; message A { Money m = 1; }'
  - {subject: money, format: protobuf, text: 'syntax = "proto3"; message Money { int32 c = 1; }'}
  - {subject: n, text: '"long"', compatibility: forward}
  - {subject: n, text: '"int"'}
"#;

/// Applies `text`, and checks the exit status.
#[track_caller]
fn apply_with(flags: &str, text: &str, status: i32) -> CommandOutput {
    let done = shell::run(&format!("apply - {flags}"), text);
    assert_eq!(done.status.code(), Some(status), "{flags}: {text}: {done:?}");
    assert!(!format!("{done:?}").contains(PASSWORD), "{done:?}");
    done
}

#[track_caller]
fn apply(broker: &Broker, flags: &str, text: &str, status: i32) -> CommandOutput {
    apply_with(&format!("{flags} -b {}", broker.bootstrap()), text, status)
}

fn export(broker: &Broker) -> String {
    output_at(broker, "apply --export")
}

fn as_user(node: &Node, user: &str, flag: &str) -> String {
    format!("{flag} --command-config {}", node.file(user, "librdkafka.conf").display())
}

#[test]
fn topics_acls_and_quotas_follow_the_file_on_both_brokers() {
    Tool::Kafka.ensure();
    for kind in brokers() {
        let broker = &Broker::start(kind, &AUTHORIZER);
        assert_eq!(apply(broker, "--dry-run", FOR_ANY_BROKER, DIFFERS).out.lines().count(), 7);
        assert!(apply(broker, "--output tsv", FOR_ANY_BROKER, 1).complaint.contains("--yes"));
        for (right, wrong, line) in [
            ("- plain", "- {name: plain, replication_factor: 2}", "line 6: "),
            ("- plain", "- {name: plain, config: {retention: 1}}", "line 6: "),
            ("request_percentage", "connection_creation_rate", "line 11: "),
        ] {
            let done = apply(broker, "--yes", &FOR_ANY_BROKER.replace(right, wrong), 1);
            assert!(done.complaint.contains(line), "{done:?}");
        }
        assert_eq!(export(broker), "");

        apply(broker, "--yes", FOR_ANY_BROKER, 0);
        assert_eq!(apply(broker, "--yes", FOR_ANY_BROKER, 0).out, "");
        assert_eq!(output_at(broker, "consume orders --to end"), "");
        apply(broker, "--dry-run", &export(broker), 0);
        losses_require_their_flag(broker);
    }
}

fn losses_require_their_flag(broker: &Broker) {
    let before = export(broker);
    for (old, new, advice) in [
        ("2d", "1d", "--allow-data-loss"),
        ("retention.ms: 2d,", "", "--allow-data-loss"),
        ("2d", "2d, retention.bytes: 1GiB", "--allow-data-loss"),
        ("2d", "2d, cleanup.policy: compact", "--allow-data-loss"),
        ("- plain", "- {name: plain, config: {retention.ms: 6d}}", "--allow-data-loss"),
        ("read, write", "read", "--remove-permissions"),
        ("deny: [read]", "deny: [read, write]", "--remove-permissions"),
        ("partitions: 2", "partitions: 1", "cannot be removed"),
        ("partitions: 2", "replication_factor: 2", "gofka topic alter orders"),
    ] {
        let done = apply(broker, "--yes", &FOR_ANY_BROKER.replace(old, new), DIFFERS);
        assert!(done.complaint.contains(advice), "{new}: {done:?}");
    }
    apply(broker, "--yes --allow-data-loss --remove-permissions", "topics: [orders]", 0);
    assert_eq!(export(broker), before);

    let less = "topics: [{name: orders, partitions: 3, config: {retention.ms: 1d}}]\n\
                acls: [{principal: bob}]\nquotas: [{user: bob, client_id: <default>}]";
    apply(broker, "--yes --allow-data-loss", less, DIFFERS);
    assert_eq!(output_at(broker, "config list --topic orders"), "retention.ms\t86400000\ttopic\n");
    assert_eq!(output_at(broker, "acl list").lines().count(), 3);
    apply(broker, "--yes --remove-permissions", less, 0);
    assert_eq!(output_at(broker, "acl list") + &output_at(broker, "quota list"), "");
    assert!(output_at(broker, "topic list").starts_with("orders\t3\t"));
}

#[test]
fn an_export_recreates_the_cluster_elsewhere() {
    let [first, second] = [(); 2].map(|()| Node::start(&[]).shell.broker);
    let file = format!("{FOR_ANY_BROKER}{FOR_GOFKA}");
    let incompatible = format!("{file}  - {{subject: n, text: '\"string\"'}}");
    assert!(apply(&first, "--yes", &incompatible, 1).complaint.contains("line 25: schema n"));
    let unusable = file.replace("backoff: 1m", "dead_letter_topic: failed");
    assert!(apply(&first, "--yes", &unusable, 1).complaint.contains("must begin with"));
    apply(&first, "--yes", "topics: [__consumer_offsets]", DIFFERS);
    assert_eq!(export(&first), "");
    apply(&first, "--yes", &file, 0);
    apply(&first, "--dry-run", &file, 0);
    assert!(apply(&first, "--dry-run", &incompatible, 1).complaint.contains("not compatible"));

    let exported = export(&first);
    for part in ["dlq.mailers", "share.retry.backoff.ms: 60000", "money.proto: money", "FORWARD"] {
        assert!(exported.contains(part), "{part}: {exported}");
    }
    apply(&first, "--dry-run", &exported, 0);
    assert!(apply(&second, "--yes", &exported, DIFFERS).complaint.contains("password_file"));
    apply(&second, "--yes", &exported.replace("name: ann", "{name: ann, password: b}"), 0);
    assert_eq!(export(&second), exported);
}

#[test]
fn a_password_is_set_only_when_it_differs() {
    let node = Node::start(&[]);
    let broker = &node.shell.broker;
    node.add("root", "--admin");
    let secret = node.dir.path().join("secret");
    let file = format!("users: [{{name: root, admin: true, password_file: {}}}]", secret.display());
    assert!(apply(broker, "--yes", &file, 1).complaint.contains("line 1: user root"));

    fs::write(&secret, format!("{}\r\n", compat_tests::first_user::PASSWORD)).expect("a file");
    let token = output_at(broker, "user token root");
    assert_eq!(apply(broker, "--yes", &file, 0).out, "");
    assert_eq!(output_at(broker, "user token root"), token);

    fs::write(&secret, PASSWORD).expect("a file");
    let changed = apply_with(&as_user(&node, "root", "--yes"), &file, 0);
    assert!(changed.out.starts_with("change\tuser\troot\tpassword\t"), "{changed:?}");
    assert!(node.as_user("root", "topic list").contains("authentication"));
    apply(broker, "--dry-run", &file, 0);
}

#[test]
fn a_missing_permission_is_an_error_and_changes_nothing() {
    let node = Node::start(&[]);
    node.add("app", "--topics app.* --write --metrics");
    node.shell.output("topic create hidden app.old", "");
    let before = export(&node.shell.broker);
    for (flag, text) in [
        ("--dry-run", "topics: [hidden]"),
        ("--dry-run", "topics: [{name: app.old, config: {}}]"),
        ("--dry-run", "quotas: [{user: app}]"),
        ("--yes", "users: [{name: app, password: a guess}]"),
        ("--yes", "topics: [app.new]\nacls: [{principal: b, allow: all, topic: app.new}]"),
    ] {
        let done = apply_with(&as_user(&node, "app", flag), text, 1);
        assert!(done.complaint.contains("AUTHORIZATION_FAILED"), "{done:?}");
    }
    let schema = "schemas: [{subject: hidden-value, text: '\"int\"'}]";
    apply_with(&as_user(&node, "app", "--yes"), schema, 1);
    assert_eq!(export(&node.shell.broker), before);
}

#[test]
fn three_nodes_apply_the_same_file_at_once_through_their_sockets() {
    let settings =
        [AUTHORIZER[0], ("allow.everyone.if.no.acl.found", "true"), ("tls.addr", "127.0.0.1:0")];
    let cluster = Cluster::start(Kind::Gofka, &settings, Environment::Loopback);
    // From here on, only the owner may use any topic or subject.
    output_at(&cluster.nodes[0], "acl add ANONYMOUS --deny all --topic *");
    let first = format!("{FOR_ANY_BROKER}{FOR_GOFKA}");
    let second = first.replace("partitions: 2", "partitions: 4").replace(PASSWORD, "coffee");
    for (flag, file) in [("--yes", &first), ("--yes", &second), ("--dry-run", &second)] {
        thread::scope(|scope| {
            for node in &cluster.nodes {
                scope.spawn(move || apply(node, flag, file, 0));
            }
        });
    }
    assert_eq!(export(&cluster.nodes[0]).matches("- subject:").count(), 5);
}

#[test]
fn a_removal_neither_opens_a_topic_nor_locks_the_caller_out() {
    let open = [AUTHORIZER[0], ("allow.everyone.if.no.acl.found", "true")];
    let broker = &Broker::start(Kind::Gofka, &open);
    let flags = "--yes --remove-permissions";
    apply(broker, flags, "acls: [{principal: bob, allow: [read], topic: orders}]", 0);
    let done = apply(broker, flags, "acls: [{principal: bob}]", DIFFERS);
    assert!(done.complaint.contains("would open the resource"), "{done:?}");
    apply(broker, flags, "acls: [{principal: bob, deny: [all], topic: orders}]", 0);

    let node = Node::start(&[]);
    node.add("root", "--admin");
    node.add("ann", "--topics orders --groups billing --read");
    let file = "users: [{name: root}, {name: ann}]";
    let done = apply_with(&as_user(&node, "root", flags), file, DIFFERS);
    assert!(done.complaint.contains("stop being an administrator"), "{done:?}");
    assert!(!node.as_user("root", "acl list").contains("User:ann"));
}

#[test]
fn a_queue_keeps_the_settings_that_the_file_does_not_name() {
    let broker = &Broker::start(Kind::Gofka, &[]);
    apply(broker, "--yes", "queues: [{group: q, topic: j, dead_letter_topic: dlq.mine}]", 0);
    apply(broker, "--yes", "queues: [{group: q, topic: j}]", 0);
    assert!(export(broker).contains("topic.name: dlq.mine"));
}

#[test]
fn an_export_copes_with_a_stricter_level_and_with_another_registry() {
    let [first, second, third] = &[(); 3].map(|()| Broker::start(Kind::Gofka, &[]));
    let history = r#"schemas: [{subject: n, text: '"int"'}, {subject: n, text: '"long"'}]"#;
    apply(first, "--yes", history, 0);
    apply(first, "--yes", &history.replace("}]", ", compatibility: full}]"), 0);
    apply(second, "--yes", &export(first), 0);
    assert_eq!(export(second), export(first));

    output_at(third, "topic create orders _schemas");
    assert!(export(third).contains("orders"));
}

#[test]
fn what_the_cluster_would_refuse_is_found_before_the_first_change() {
    let broker = &Broker::start(Kind::Gofka, &[]);
    output_at(broker, "schema mode --set readonly");
    let done = apply(broker, "--yes", FOR_GOFKA, 1);
    assert!(done.complaint.contains("mode is READONLY"), "{done:?}");
    assert_eq!(export(broker), "");
}

#[test]
fn a_file_with_tiering_and_acls_for_certificates_is_a_seed() {
    let file = "topics: [{name: orders, config: {remote.storage.enable: true}}]\n\
                acls: [{principal: CN=reports, allow: [read], topic: orders}]";
    let done = shell::run("dev --seed - -- true", file);
    assert!(done.status.success() && done.complaint.contains("not tiered"), "{done:?}");
}
