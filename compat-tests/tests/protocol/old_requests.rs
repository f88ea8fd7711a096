//! Raw requests in the versions that Kafka 4 has removed: the decoded responses must equal the
//! recorded ones of Apache Kafka 3.9, except for what `known_differences/old_requests.rs` names.
//!
//! `clients/go/requests/old.go` has the cases, and `answers.rs` says how to run some of them.

use compat_tests::answers::{self, ask, complaints};
use compat_tests::broker::{Broker, Kind};
use compat_tests::judge::live;
use compat_tests::kafka_baseline::OLD_REQUESTS;
use compat_tests::known_differences::KNOWN_IN_OLD_REQUESTS;
use compat_tests::secured::STANDARD_AUTHORIZER;
use compat_tests::setup::Tool;

const SETTINGS: [(&str, &str); 5] = [
    // The records have old timestamps.
    ("log.retention.ms", "-1"),
    ("offsets.topic.num.partitions", "4"),
    ("transaction.state.log.num.partitions", "4"),
    ("authorizer.class.name", STANDARD_AUTHORIZER),
    ("allow.everyone.if.no.acl.found", "true"),
];

#[test]
fn old_versions_get_the_responses_of_kafka_3() {
    Tool::Go.ensure();
    let gofka = Broker::start(Kind::Gofka, &SETTINGS);
    let table = gofka.bootstrap();
    let kafka_said = live().contains(&Kind::Kafka).then(|| {
        Tool::Kafka3.ensure();
        ask(&Broker::start_kafka_3(&SETTINGS), &table, &["--old"])
    });

    let kafka_lines = answers::of_kafka(OLD_REQUESTS, kafka_said.as_deref());
    let gofka_lines = answers::read(Kind::Gofka, &ask(&gofka, &table, &["--old"]));

    let found = complaints(&kafka_lines, &gofka_lines, KNOWN_IN_OLD_REQUESTS);
    let found: Vec<String> = found.iter().map(ToString::to_string).collect();
    assert!(found.is_empty(), "{} differences:\n{}", found.len(), found.join("\n"));
}
