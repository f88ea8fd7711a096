//! The settings of tiered storage have Kafka's effects and Kafka's rules.

use compat_tests::broker::{Broker, Kind};
use compat_tests::ports;
use compat_tests::raw::{Client, INVALID_CONFIG, NONE, OFFSET_OUT_OF_RANGE};

use super::test_bed::{TestBed, wait_for, wait_until};
use super::topic::{
    BATCH_BYTES, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD, LATEST_TIERED, Topic, objects,
    offsets_in, one_each,
};

const ENABLE: (&str, &str) = ("remote.storage.enable", "true");
const DISABLE: (&str, &str) = ("remote.storage.enable", "false");

#[test]
fn topic_settings_delay_stop_and_end_uploads() {
    let bed = TestBed::start(&[]);
    uploads_wait_for_the_copy_lag(&bed);
    local_retention_by_size_keeps_the_tail(&bed);
    disabled_copying_keeps_the_objects_readable(&bed);
    disabling_deletes_the_objects_only_if_confirmed(&bed);
    contradicting_settings_are_refused(&bed);
}

fn uploads_wait_for_the_copy_lag(bed: &TestBed) {
    let mut by_time = bed.topic("by-time", &[("remote.copy.lag.ms", "1800000")]);
    by_time.write_old(2);
    by_time.write_new(3);
    let bytes = (3 * BATCH_BYTES).to_string();
    let lag = [("remote.copy.lag.ms", "-1"), ("remote.copy.lag.bytes", &bytes)];
    let mut by_size = bed.topic("by-size", &lag);
    by_size.write_new(5);
    for topic in [&mut by_time, &mut by_size] {
        topic.wait_for_uploads(2);
        bed.wait_for_rounds(2);
        assert_eq!(topic.offset(EARLIEST_PENDING_UPLOAD), 2, "{}", topic.name);
        topic.alter(&[("remote.copy.lag.ms", "0")]);
        topic.wait_for_uploads(4);
    }
}

fn local_retention_by_size_keeps_the_tail(bed: &TestBed) {
    let mut topic = bed.topic("tail", &[("local.retention.bytes", &(3 * BATCH_BYTES).to_string())]);
    topic.write_new(7);
    topic.wait_for_uploads(6);
    topic.wait_for_local_start(4);
    topic.assert_records(0..7);
}

fn disabled_copying_keeps_the_objects_readable(bed: &TestBed) {
    let (mut topic, stop) = (bed.tiered_topic("stopped", 2), ("remote.log.copy.disable", "true"));
    assert_eq!(topic.client.alter("stopped", &[stop]), INVALID_CONFIG);
    topic.alter(&[stop, ("local.retention.ms", "-2")]);
    topic.write_old(3);
    bed.wait_for_rounds(3);
    assert_eq!([topic.offset(LATEST_TIERED), topic.offset(EARLIEST_LOCAL)], [1, 2]);
    topic.assert_records(0..5);

    // Retention still applies, also to records that were never uploaded.
    topic.alter(&[("retention.bytes", &(2 * BATCH_BYTES).to_string())]);
    wait_for(&3, || topic.start());
    topic.alter(&[("remote.log.copy.disable", "false")]);
    topic.wait_for_uploads(4);
    let directory = topic.directory(&bed.node);
    wait_for(&one_each(3..4), || objects(&bed.store, &directory));
}

fn disabling_deletes_the_objects_only_if_confirmed(bed: &TestBed) {
    let mut topic = bed.tiered_topic("disabled", 3);
    let directory = topic.directory(&bed.node);
    topic.write_new(2);
    assert_eq!(topic.client.alter("disabled", &[DISABLE]), INVALID_CONFIG);
    assert_eq!(topic.client.replace_configs("disabled", &[]), INVALID_CONFIG);
    topic.assert_records(0..5);

    topic.alter(&[DISABLE, ("remote.log.delete.on.disable", "true")]);
    wait_for(&0, || bed.store.keys(&directory).len());
    assert_eq!([topic.start(), topic.offset(LATEST_TIERED)], [3, -1]);
    assert_eq!(topic.fetch(2).error, OFFSET_OUT_OF_RANGE);

    topic.alter(&[ENABLE, ("local.retention.ms", "1")]);
    topic.wait_for_local_start(5);
    assert_eq!(topic.start(), 3);
    topic.assert_records(3..5);
}

fn contradicting_settings_are_refused(bed: &TestBed) {
    let mut client = Topic::create(&bed.node, "valid", 1, &[ENABLE]).client;
    let refused: [&[(&str, &str)]; 8] = [
        &[("cleanup.policy", "compact")],
        &[("cleanup.policy", "compact,delete")],
        &[("retention.ms", "5"), ("local.retention.ms", "6")],
        &[("retention.ms", "5"), ("local.retention.ms", "-1")],
        &[("retention.bytes", "5"), ("local.retention.bytes", "6")],
        &[("local.retention.ms", "5"), ("remote.copy.lag.ms", "6")],
        &[("local.retention.bytes", "5"), ("remote.copy.lag.bytes", "6")],
        &[("local.retention.bytes", "5"), ("remote.log.copy.disable", "true")],
    ];
    for settings in refused {
        let created = client.create("refused", 1, &[settings, &[ENABLE]].concat());
        assert_eq!([created, client.alter("valid", settings)], [INVALID_CONFIG; 2], "{settings:?}");
    }
}

#[test]
fn quotas_hold_back_uploads_and_downloads_until_they_are_raised() {
    let [copy, fetch] =
        ["copy", "fetch"].map(|it| format!("remote.log.manager.{it}.max.bytes.per.second"));
    let bed = TestBed::start(&[(&copy, "1"), (&fetch, "1")]);
    let mut topic = bed.topic("orders", &[]);
    topic.write_old(4);
    // The first transfer uses up the quota of many minutes.
    topic.wait_for_uploads(1);
    bed.wait_for_rounds(3);
    assert_eq!(objects(&bed.store, ""), one_each(0..1));
    bed.run(&format!("config set --brokers {copy}=1000000"));
    topic.wait_for_local_start(4);

    topic.write_new(1);
    topic.assert_records(0..1);
    for _ in 0..3 {
        assert_eq!(offsets_in(&topic.poll(1)), [0; 0]);
    }
    topic.assert_records(4..5);
    bed.run(&format!("config set --brokers {fetch}=1000000"));
    topic.assert_records(0..5);
}

#[test]
fn the_broker_default_tiers_all_topics_that_allow_it() {
    let bed = TestBed::start(&[("log.local.retention.ms", "1")]);
    let mut existing = Topic::create(&bed.node, "existing", 1, &[]);
    let mut excluded = [
        Topic::create(&bed.node, "opted-out", 1, &[DISABLE]),
        Topic::create(&bed.node, "compacted", 1, &[("cleanup.policy", "compact")]),
    ];
    bed.run("config set --brokers log.remote.storage.enable=true");
    let mut new = Topic::create(&bed.node, "new", 1, &[]);
    for topic in [&mut existing, &mut new] {
        topic.write_old(1);
        topic.wait_for_local_start(1);
    }
    for topic in &mut excluded {
        assert_eq!(topic.offset(EARLIEST_PENDING_UPLOAD), -1, "{}", topic.name);
    }

    bed.run("config set --brokers log.remote.storage.enable=false");
    existing.write_old(1);
    existing.wait_for_local_start(2);
    existing.assert_records(0..2);
}

#[test]
fn a_node_without_a_usable_store_says_so() {
    let endpoint = format!("http://127.0.0.1:{}", ports::free());
    let (id, secret) = (("access.key", "id"), ("secret.key", "hush"));
    let cases: [(&[(&str, &str)], &str); 8] = [
        (&[("url", "/tmp/store")], "must have the form"),
        (&[("url", "file://relative/path")], "must have the form"),
        (&[("url", "ftp://bucket")], "must have the form"),
        (&[("url", "s3://id:hush@bucket"), id, secret], "may contain only"),
        (&[("url", "s3://bucket")], "credentials"),
        (&[("url", "az://container"), secret], "credentials"),
        (&[("url", "gs://bucket")], "credentials"),
        (&[("url", "s3://bucket"), id, secret, ("ca.file", "/dev/null")], "no certificate"),
    ];
    for (settings, expected) in cases {
        let mut node = Broker::prepare(Kind::Gofka, &[("remote.storage.endpoint", &endpoint)]);
        for (name, value) in settings {
            node.set(&format!("remote.storage.{name}"), value);
        }
        let said = node.start_in_vain();
        assert!(said.contains(expected) && !said.contains("hush"), "{settings:?}: {said}");
    }
    let enable = [("remote.log.storage.system.enable", "true")];
    let said = Broker::prepare(Kind::Gofka, &enable).start_in_vain();
    assert!(said.contains("Set remote.storage.url"), "{said}");

    let mut node = Broker::start(Kind::Gofka, &[]);
    assert_eq!(Client::connect(node.address()).create("orders", 1, &[ENABLE]), INVALID_CONFIG);

    // A store that cannot be reached does not keep the node from serving.
    node.stop();
    for (name, value) in [("url", "s3://bucket"), ("endpoint", &endpoint), id, secret] {
        node.set(&format!("remote.storage.{name}"), value);
    }
    node.resume();
    wait_for(&NONE, || Client::connect(node.address()).create("orders", 1, &[ENABLE]));
    let mut topic = Topic::open(&node, "orders", 0);
    topic.write_old(2);
    topic.assert_records(0..2);
    wait_until(|| node.output().contains("Connection refused"));
    assert!(!node.output().contains("hush"), "{}", node.output());
}
