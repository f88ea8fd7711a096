//! A cluster that is built from an export behaves like the original, or the export says why not.

use compat_tests::faults::seed::Seed;
use compat_tests::registry::Client;
use serde_json::{Value, json};

use super::*;

/// Commands that may fail, for example because the topic does not exist yet.
const STEPS: &[&str] = &[
    "topic create {topic} --partitions 2",
    "topic create {topic} -c cleanup.policy=compact",
    "topic delete {topic} --yes",
    "config set --topic {topic} retention.ms={number}",
    "config delete --topic {topic} retention.ms",
    "config set --brokers log.retention.ms=-1",
    "config set --brokers message.max.bytes={number}",
    "config delete --brokers message.max.bytes",
    "config set --group {group} consumer.session.timeout.ms=50000",
    "config set --group {group} share.auto.offset.reset=earliest",
    "acl add {principal} --allow read --topic {topic}",
    "acl add {principal} --deny read --topic {topic}*",
    "acl remove --principal {principal} --yes",
    "acl enforce --yes",
    "quota set --user {principal} producer_byte_rate={number}",
    "listener close",
];
const TOPICS: [&str; 2] = ["a", "ab"];
const GROUPS: [&str; 2] = ["g", "h"];
const PRINCIPALS: [&str; 2] = ["ann", "ANONYMOUS"];

fn change_at_random(node: &Node, random: &mut Seed) {
    for _ in 0..30 {
        let mut step = random.choose(STEPS).to_owned();
        for (name, values) in [
            ("{topic}", TOPICS),
            ("{group}", GROUPS),
            ("{principal}", PRINCIPALS),
            ("{number}", ["2000000", "3000000"]),
        ] {
            step = step.replace(name, random.choose(&values));
        }

        let done = node.shell.run(&step, "");
        assert_ne!(done.status.code(), Some(2), "{step}: {done:?}");
    }
}

/// Registers four versions of `money`, deletes one, and lets `price` import another.
fn register_with_deletions(broker: &Broker, random: &mut Seed) {
    let mut registry = Client::of(broker);
    registry.send("PUT", "/config/money", r#"{"compatibility": "NONE"}"#).ok();
    for number in 1..=4 {
        let fields = json!([{"name": format!("field{number}"), "type": "int"}]);
        let schema = json!({"type": "record", "name": "Money", "fields": fields});
        registry.register("money", &schema.to_string());
    }

    let deleted = 1 + random.below(2);
    registry.send("DELETE", &format!("/subjects/money/versions/{deleted}"), "").ok();
    let schema = json!({"type": "array", "items": "Money"}).to_string();
    let imports = json!([{"name": "Money", "subject": "money", "version": 3}]);
    let body = json!({"schema": schema, "references": imports}).to_string();
    registry.send("POST", "/subjects/price/versions", &body).ok();
}

/// The schema with which the records of `price` are decoded.
fn imported_schema(broker: &Broker) -> Value {
    let mut registry = Client::of(broker);
    let price = registry.get("/subjects/price/versions/latest").ok();
    let version = &price["references"][0]["version"];
    registry.get(&format!("/subjects/money/versions/{version}")).ok()["schema"].clone()
}

/// The effective settings and decisions.
fn behaviour(node: &Node) -> Vec<String> {
    let mut queries = vec!["quota list".to_owned(), "topic list".to_owned()];
    queries.extend(GROUPS.map(|group| format!("config list --group {group} --all")));
    for topic in TOPICS {
        queries.push(format!("config list --topic {topic} --all"));
        for host in ["127.0.0.1", "192.0.2.1"] {
            queries.extend(
                PRINCIPALS.map(|it| format!("acl explain {it} read {topic} --host {host}")),
            );
        }
    }

    let results = queries.iter().map(|query| (query, node.shell.run(query, "").out));
    let lines = results.map(|(query, out)| {
        let own = out.lines().filter(|line| !line.starts_with('_'));
        format!("{query}: {}", own.collect::<Vec<_>>().join("\n"))
    });
    lines.collect()
}

#[test]
fn the_copy_of_a_random_cluster_has_the_same_settings_decisions_and_schemas() {
    for seed in 0..3 {
        let mut random = Seed::new(seed);
        let [original, copy] = [(); 2].map(|()| Node::start(&[]));
        register_with_deletions(&original.shell.broker, &mut random);
        let imported = imported_schema(&original.shell.broker);
        original.add("ann", "--topics other --write");
        change_at_random(&original, &mut random);

        let file = export(&original.shell.broker);
        apply(&original.shell.broker, "--dry-run", &file, 0);
        let file = file.replace("name: ann", "{name: ann, password: b}");
        apply(&copy.shell.broker, "--yes", &file, 0);

        for (found, expected) in behaviour(&copy).iter().zip(behaviour(&original)) {
            assert_eq!(*found, expected, "seed {seed}: {file}");
        }
        copy.shell.run("acl enforce --off --yes", "");
        assert_eq!(imported_schema(&copy.shell.broker), imported, "seed {seed}: {file}");
    }
}

#[test]
fn an_export_names_what_it_leaves_out_and_pins_no_single_replica() {
    let node = Node::start(&[("log.retention.ms", "-1")]);
    node.shell.output("topic create orders", "");
    Client::of(&node.shell.broker).send("PUT", "/config", r#"{"compatibility": "FULL"}"#).ok();
    node.add("audit", "--metrics");

    let done = node.shell.run("apply --export", "");
    assert!(done.out.contains("orders") && !done.out.contains("replication_factor"), "{done:?}");
    assert!(
        done.complaint.contains("log.retention.ms") && done.complaint.contains("FULL"),
        "{done:?}"
    );
    assert!(!done.complaint.contains("may lack"), "{done:?}");

    node.shell.output("acl add audit --allow describe-configs --cluster", "");
    node.shell.output("acl add audit --allow describe,describe-configs --topic *", "");
    let done = shell::run(&format!("apply {}", as_user(&node, "audit", "--export")), "");
    assert!(done.complaint.contains("may lack topics and schemas"), "{done:?}");
}
