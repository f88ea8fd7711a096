//! The clients that have the newer protocol of groups (KIP-848) run the scenarios with groups in
//! it, and must see what they saw on Apache Kafka.

use std::sync::OnceLock;

use compat_tests::broker::{Broker, Kind, with_broker};
use compat_tests::driver::driver;
use compat_tests::judge::{chosen, complaints, live};
use compat_tests::kafka_baseline::or_baseline;
use compat_tests::setup::Tool;

const SCENARIOS: [&str; 7] = [
    "group-three",
    "static-members",
    "cooperative",
    "commit",
    "pattern",
    "cluster",
    "transactions",
];

/// What classic members choose for themselves.
const SETTINGS: [(&str, &str); 4] = [
    ("group.consumer.min.session.timeout.ms", "10000"),
    ("group.consumer.session.timeout.ms", "10000"),
    ("group.consumer.min.heartbeat.interval.ms", "500"),
    ("group.consumer.heartbeat.interval.ms", "500"),
];

static KAFKA: OnceLock<Broker> = OnceLock::new();

fn check(client: &str) {
    Tool::Kafka.ensure();
    driver(client).tool.ensure();
    let mut scenarios = chosen(&SCENARIOS);
    // Its static member leaves without naming its instance, which Apache Kafka refuses, too.
    scenarios.retain(|scenario| (client, *scenario) != ("franz-go", "static-members"));
    let on = |kind: Kind| {
        live().contains(&kind).then(|| {
            with_broker(kind, &SETTINGS, &KAFKA, |bootstrap| {
                driver(client).run_in_consumer_groups(bootstrap, client, &scenarios)
            })
        })
    };
    let kafka = or_baseline(&format!("{client}.consumer-groups"), on(Kind::Kafka));
    let found = complaints(client, Some(&kafka), on(Kind::Gofka).as_ref());
    assert!(found.is_empty(), "\n{}\n", found.join("\n"));
}

#[test]
fn confluent_kafka_sees_what_it_sees_on_kafka() {
    check("confluent-kafka");
}

#[test]
fn kafka_clients_sees_what_it_sees_on_kafka() {
    check("kafka-clients");
}

#[test]
fn franz_go_sees_what_it_sees_on_kafka() {
    check("franz-go");
}

#[test]
fn krafka_sees_what_it_sees_on_kafka() {
    check("krafka");
}
