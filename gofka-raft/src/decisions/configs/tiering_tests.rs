//! Which settings of tiered storage a topic may have, when it is created and later.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::topic_name::CONSUMER_OFFSETS;

use super::super::RECOVERY_FEATURE;
use super::super::testing::{Cluster, topic};
use crate::image::ConfigResource;
use crate::request_types::{AlterOp, ConfigAlteration, NewTopic};

const ENABLE: (&str, &str) = ("remote.storage.enable", "true");
const DISABLE: (&str, &str) = ("remote.storage.enable", "false");
const NO_COPY: (&str, &str) = ("remote.log.copy.disable", "true");

/// `expected` is a part of the error's message, or `None` for success.
#[track_caller]
fn assert_result(result: Result<(), ApiError>, expected: Option<&str>) {
    match (result, expected) {
        (Err(ApiError { code, message: Some(message) }), Some(part)) => {
            assert!(code == ErrorCode::InvalidConfig && message.contains(part), "{message}");
        }
        (result, expected) => assert_eq!((result, expected), (Ok(()), None)),
    }
}

/// A new topic and an existing one get the same result for `settings`.
#[track_caller]
fn check(cluster: &mut Cluster, settings: &[(&str, &str)], expected: Option<&str>) {
    let configs =
        settings.iter().map(|(name, value)| ((*name).to_owned(), Some((*value).to_owned())));
    let created = cluster.create(&[NewTopic { configs: configs.collect(), ..topic("new") }]);
    assert_result(created.into_iter().next().unwrap().map(drop), expected);
    cluster.place("old", &[0]);
    assert_result(cluster.configure("old", settings), expected);
}

#[test]
fn local_retention_and_copy_lag_must_fit_into_the_retention() {
    for unit in ["ms", "bytes"] {
        let [all, local, lag] =
            ["retention", "local.retention", "remote.copy.lag"].map(|it| format!("{it}.{unit}"));
        let (too_long, too_late) = (Some("must not exceed retention."), Some("exceed local."));
        let cases = [
            (["100", "100", "100"], None),
            (["100", "-2", "-1"], None),
            (["-1", "-1", "500"], None),
            (["-1", "100", "0"], None),
            (["100", "101", "0"], too_long),
            (["100", "-1", "0"], too_long),
            (["100", "50", "51"], too_late),
            (["100", "-2", "101"], too_late),
        ];
        for (values, expected) in cases {
            let settings = [ENABLE, (&*all, values[0]), (&*local, values[1]), (&*lag, values[2])];
            check(&mut Cluster::with_object_store(1), &settings, expected);
        }
    }
}

#[test]
fn compaction_and_stopped_uploads_restrict_the_other_settings() {
    let compacted = Some("a compacted topic cannot");
    let cases: [(&[(&str, &str)], _); 7] = [
        (&[ENABLE, ("cleanup.policy", "compact")], compacted),
        (&[("remote.storage.enable", "TRUE"), ("cleanup.policy", "delete,compact")], compacted),
        (&[ENABLE, NO_COPY], None),
        (&[ENABLE, NO_COPY, ("retention.ms", "5"), ("local.retention.ms", "5")], None),
        (&[ENABLE, NO_COPY, ("local.retention.ms", "5")], Some("must equal retention.ms")),
        (&[ENABLE, NO_COPY, ("local.retention.bytes", "5")], Some("must equal retention.bytes")),
        // The rules apply only to tiered topics.
        (&[DISABLE, ("retention.ms", "1"), ("local.retention.ms", "5")], None),
    ];
    for (settings, expected) in cases {
        check(&mut Cluster::with_object_store(1), settings, expected);
    }
}

#[test]
fn the_defaults_of_the_broker_count_too() {
    let cases = [
        ("log.cleanup.policy", "compact", "a compacted topic cannot"),
        ("log.retention.ms", "4", "local.retention.ms (5) must not exceed retention.ms (4)"),
    ];
    for (name, value, expected) in cases {
        let mut cluster = Cluster::with_object_store(1);
        cluster.fixed.0.insert(name.to_owned(), value.to_owned());
        check(&mut cluster, &[ENABLE, ("local.retention.ms", "5")], Some(expected));
    }
}

#[test]
fn every_broker_needs_an_object_store_to_turn_tiering_on() {
    let disabled = Some("Tiered Storage functionality is disabled in the broker");
    check(&mut Cluster::of_brokers(1), &[ENABLE], disabled);
    let mut cluster = Cluster::with_object_store(1);
    cluster.place("tiered", &[0]);
    cluster.configure("tiered", &[ENABLE]).unwrap();
    cluster.join_with_features(1, &[RECOVERY_FEATURE]);
    check(&mut cluster, &[ENABLE], Some("broker 1 has no object store"));
    assert_result(cluster.configure("tiered", &[("retention.ms", "5")]), None);
}

#[test]
fn an_internal_topic_cannot_be_tiered() {
    let mut cluster = Cluster::with_object_store(1);
    cluster.place(CONSUMER_OFFSETS, &[0]);
    let settings = [ENABLE, ("cleanup.policy", "delete")];
    assert_result(cluster.configure(CONSUMER_OFFSETS, &settings), Some("is an internal topic"));
}

#[test]
fn turning_tiering_off_in_any_way_needs_a_confirmation() {
    let mut cluster = Cluster::with_object_store(1);
    cluster.place("a", &[0]);
    cluster.configure("a", &[ENABLE]).unwrap();
    let unconfirmed = Some("also set remote.log.delete.on.disable=true");
    assert_result(cluster.configure("a", &[DISABLE]), unconfirmed);
    let resource = ConfigResource::topic("a");
    let changes = vec![(ENABLE.0.to_owned(), AlterOp::Delete, None)];
    let removal = ConfigAlteration::Incremental { resource: resource.clone(), changes };
    let replacement = ConfigAlteration::Replace { resource, configs: Vec::new() };
    for result in cluster.alter(&[removal, replacement]) {
        assert_result(result, unconfirmed);
    }
    let id = cluster.image.topic("a").unwrap().id;
    assert!(cluster.image.is_tiered(id));
    cluster.configure("a", &[DISABLE, ("remote.log.delete.on.disable", "true")]).unwrap();
    assert!(!cluster.image.is_tiered(id));
}
