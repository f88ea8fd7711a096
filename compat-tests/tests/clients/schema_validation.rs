//! The topic setting `schema.validation`. `clients/python/schema_validation.py` has the cases, and
//! sends them with librdkafka.

use std::process::Command;

use compat_tests::broker::{Broker, Kind};
use compat_tests::paths;
use compat_tests::process::passes;
use compat_tests::raw::{self, INVALID_RECORD, NONE};
use compat_tests::registry::{Client, avro, framed};
use compat_tests::setup::{self, Tool};

#[test]
fn a_record_is_rejected_unless_its_schema_is_registered_for_its_topic() {
    Tool::Python.ensure();
    let broker = Broker::start(Kind::Gofka, &[]);
    let (mut kafka, mut registry) = (raw::Client::connect(broker.address()), Client::of(&broker));
    for (topic, parts) in [
        ("both", "both"),
        ("values", "value"),
        ("keys", "key"),
        ("transactions", "value"),
        ("unchecked", "none"),
    ] {
        assert_eq!(kafka.create(topic, 1, &[("schema.validation", parts)]), NONE);
    }
    assert_eq!(kafka.send("both", 0, &[&framed(2)]).0, INVALID_RECORD, "the registry is empty");
    for (subject, name, id) in [
        ("both-key", "key", 1),
        ("both-value", "value", 2),
        ("transactions-value", "value", 2),
        ("values-value", "other", 3),
        ("both-value", "deleted", 4),
    ] {
        assert_eq!(registry.register(subject, &avro(name)), id);
    }
    registry.send("DELETE", "/subjects/both-value/versions/2", "").ok();

    let [valid, invalid] = [2, 3].map(framed);
    assert_eq!(kafka.send("both", 0, &[&valid, &invalid, &valid]).0, INVALID_RECORD);
    assert_eq!(kafka.send("both", 0, &[&valid]), (NONE, 0), "no rejected record was stored");

    let version = registry.get("/subjects/both-value/versions/1").ok();
    let mut python = Command::new(setup::python());
    python.arg("-B").arg(paths::clients().join("python/schema_validation.py"));
    python.arg(broker.bootstrap()).arg(version["guid"].as_str().expect("a GUID"));
    assert_eq!(passes(&mut python), "checked\n");
}
