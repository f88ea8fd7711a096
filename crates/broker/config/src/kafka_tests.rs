//! Every setting beside Apache Kafka's: type, default, how it changes, other names, and which
//! values at its borders are taken where nothing else is set.
//!
//! `compat-tests/kafka_baseline/settings.jsonl` has Kafka's side, and
//! `compat-tests/tests/protocol/settings.rs` keeps that true.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::config::{
    CLIENT_METRICS_CONFIGS, ConfigKey, Dynamic, GROUP_CONFIGS, Kind, StaticConfig, TOPIC_CONFIGS,
    all_broker_keys, any_broker_key, run_time_keys,
};
use gofka_core::error::ErrorCode;
use gofka_core::ids::NodeId;
use gofka_raft::decisions::{Environment, alter_configs};
use gofka_raft::{AlterOp, ConfigAlteration, ConfigResource, MetadataImage, ResourceKind};
use serde::Deserialize;
use uuid::Uuid;

use super::kafka_differences::DIFFERENCES;
use super::*;

/// A line of the file.
#[derive(Debug, Deserialize)]
struct Defined {
    of: String,
    name: String,
    r#type: String,
    default: Option<String>,
    internal: bool,
    dynamic: Option<String>,
    synonyms: Vec<String>,
    taken: Vec<String>,
    refused: Vec<String>,
}

fn defined() -> Vec<Defined> {
    let path =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../../../compat-tests/kafka_baseline/settings.jsonl");
    let text = std::fs::read_to_string(path).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// All settings here, by what they are of and their name.
fn ours() -> BTreeMap<(&'static str, &'static str), &'static ConfigKey> {
    let brokers = all_broker_keys().iter().copied().chain(run_time_keys());
    let mut all: BTreeMap<_, _> = brokers.map(|key| (("broker", key.name), key)).collect();
    for (of, keys) in [
        ("topic", TOPIC_CONFIGS),
        ("group", GROUP_CONFIGS),
        ("client-metrics", CLIENT_METRICS_CONFIGS),
    ] {
        all.extend(keys.iter().map(|key| ((of, key.name), key)));
    }
    all
}

const fn type_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Bool => "BOOLEAN",
        Kind::Short(..) => "SHORT",
        Kind::Int(..) | Kind::IntOrAuto | Kind::LevelOrDefault(..) => "INT",
        Kind::Long(..) => "LONG",
        Kind::Double(..) => "DOUBLE",
        Kind::List | Kind::ListOf(_) | Kind::ThrottledReplicas => "LIST",
        Kind::Password => "PASSWORD",
        Kind::Class => "CLASS",
        _ => "STRING",
    }
}

/// Where `key` is defined otherwise than Kafka does it.
fn differences(kafka: &Defined, key: &ConfigKey) -> Vec<String> {
    let mut found = Vec::new();
    let mut compare = |what: &str, here: &str, there: &str| {
        if here != there {
            found.push(format!("{what} {here}, not {there}"));
        }
    };
    compare("type", type_name(key.kind), &kafka.r#type);
    let default = |text: Option<&str>| text.map_or("null".to_owned(), |text| format!("{text:?}"));
    compare("default", &default(key.default), &default(kafka.default.as_deref()));
    compare("hidden", &key.hidden.to_string(), &kafka.internal.to_string());
    let dynamic = match key.dynamic {
        Dynamic::ReadOnly => "read-only",
        Dynamic::PerBroker => "per-broker",
        Dynamic::ClusterWide => "cluster-wide",
    };
    compare("dynamic", dynamic, kafka.dynamic.as_deref().unwrap_or(dynamic));
    // Of those that mean the same, the strongest names all.
    let is_weaker = kafka.synonyms.first().is_some_and(|first| *first != kafka.name);
    let synonyms: Vec<&str> = key.synonyms.iter().map(|(name, _)| *name).collect();
    if !(kafka.of == "broker" && is_weaker && synonyms.is_empty()) {
        compare("synonyms", &synonyms.join(" "), &kafka.synonyms.join(" "));
    }
    found
}

/// Whether a broker starts, or the controller takes a change.
fn is_taken(of: &str, name: &str, value: &str) -> bool {
    let kind = match of {
        "topic" => ResourceKind::Topic,
        "group" => ResourceKind::Group,
        "client-metrics" => ResourceKind::ClientMetrics,
        _ => {
            let key = any_broker_key(name).expect("it is listed");
            if key.parse(value).is_err() {
                return false;
            }
            let flags = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            let role = Role::Combined;
            let inputs = Inputs { role, file: None, environment: Vec::new(), flags };
            // Of what Kafka refuses as it does not fit the rest, a start warns.
            return ServerConfig::load(&inputs)
                .is_ok_and(|config| config.layers(&BTreeMap::new()).misfits().is_empty());
        }
    };
    let changes = vec![(name.to_owned(), AlterOp::Set, Some(value.to_owned()))];
    let resource = ConfigResource { kind, name: "a".to_owned() };
    let fixed = StaticConfig::default();
    let environment = Environment::new(NodeId(0), &fixed, &Uuid::nil);
    let change = [ConfigAlteration::Incremental { resource, changes }];
    let decision = alter_configs(&MetadataImage::default(), environment, &change, true);
    let answer = decision.answer[0].as_ref();
    // Values are looked at before the topic is.
    answer.err().is_none_or(|error| error.code == ErrorCode::UnknownTopicOrPartition)
}

#[test]
fn settings_match_kafkas_except_for_the_listed_differences() {
    let defined = defined();
    let mut ours = ours();
    let mut found = BTreeSet::new();
    for kafka in &defined {
        let (of, name) = (kafka.of.as_str(), kafka.name.as_str());
        let Some(key) = ours.remove(&(of, name)) else {
            found.insert(format!("{of} {name}: missing"));
            continue;
        };
        let at_run_time = run_time_keys().any(|quota| quota.name == name);
        let mut differences = differences(kafka, key);
        for (values, taken) in [(&kafka.taken, true), (&kafka.refused, false)] {
            let other = |value: &&String| is_taken(of, name, value) != taken;
            for value in values.iter().filter(|_| !at_run_time).filter(other) {
                let verdict = if taken { "refuses" } else { "takes" };
                differences.push(format!("{verdict} {value:?}"));
            }
        }
        found.extend(differences.into_iter().map(|what| format!("{of} {name}: {what}")));
    }
    found.extend(ours.into_keys().map(|(of, name)| format!("{of} {name}: ours")));
    let reasons = || DIFFERENCES.iter().flat_map(|(_, begins)| begins.iter());
    let unmeant: Vec<&String> =
        found.iter().filter(|it| !reasons().any(|begin| it.starts_with(begin))).collect();
    let gone: Vec<&&str> =
        reasons().filter(|begin| !found.iter().any(|it| it.starts_with(**begin))).collect();
    assert!(unmeant.is_empty(), "differs, and has no reason: {unmeant:#?}");
    assert!(gone.is_empty(), "has a reason, and does not differ: {gone:#?}");
}
