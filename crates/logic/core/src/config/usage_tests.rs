//! Checks the constants against the tables, and that every setting is read or marked as ignored.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::{ConfigKey, GROUP_CONFIGS, Kind, TOPIC_CONFIGS, broker_keys, group_key, run_time_keys};
use super::{broker_setting, group_setting, topic_setting};

/// Broker settings that are read by a name that is composed at run time.
const COMPOSED: &[&str] = &[
    "group.streams.num.standby.replicas",
    "group.streams.num.warmup.replicas",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

fn brokers() -> Vec<&'static ConfigKey> {
    broker_keys().chain(run_time_keys()).collect()
}

fn type_of(kind: Kind) -> &'static str {
    match kind {
        Kind::Bool => "bool",
        Kind::Short(..)
        | Kind::Int(..)
        | Kind::Long(..)
        | Kind::IntOrAuto
        | Kind::LevelOrDefault(..) => "i64",
        Kind::Double(..) => "f64",
        Kind::List | Kind::ListOf(_) | Kind::ThrottledReplicas => "Vec<String>",
        _ => "String",
    }
}

/// Appends the code below `dir` to `code`, without tests and comment lines.
fn read_code(dir: &Path, code: &mut Vec<String>) {
    for entry in fs::read_dir(dir).expect("a source directory") {
        let path = entry.expect("a directory entry").path();
        let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
        if stem.ends_with("tests") || stem == "testing" {
            continue;
        }
        if path.is_dir() {
            read_code(&path, code);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).expect("a source file");
            let lines = text.lines().take_while(|line| *line != "mod tests {");
            code.extend(lines.filter(|it| !it.trim_start().starts_with("//")).map(str::to_owned));
        }
    }
}

/// The names of the settings whose constants production code uses, for each of the modules.
fn used(modules: [&str; 3]) -> [BTreeSet<String>; 3] {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let mut code = Vec::new();
    for directory in [
        "crates/logic/core/src",
        "crates/logic/groups/src",
        "gofka-raft/src",
        "gofka-server/src",
        "crates/broker",
    ] {
        read_code(&root.join(directory), &mut code);
    }
    let name = |rest: &str| {
        let constant = rest.chars().take_while(|c| c.is_ascii_alphanumeric() || *c == '_');
        constant.collect::<String>().to_ascii_lowercase().replace('_', ".")
    };
    modules.map(|module| {
        let paths = code.iter().flat_map(|line| line.split(module).skip(1));
        paths.map(name).collect()
    })
}

/// Whether `name` is a limit such as `group.share.min.session.timeout.ms`. The controller reads
/// these by composed name when a group changes the setting that they limit.
fn limits_a_group_setting(name: &str) -> bool {
    let parts: Vec<&str> = name.splitn(4, '.').collect();
    let ["group", kind, "min" | "max", rest] = parts[..] else { return false };
    group_key(&format!("{kind}.{rest}")).is_some()
        || group_key(&format!("{kind}.num.{rest}")).is_some()
}

#[test]
fn every_constant_names_a_setting_of_its_type() {
    for (constants, keys) in [
        (broker_setting::ALL, brokers()),
        (topic_setting::ALL, TOPIC_CONFIGS.iter().collect()),
        (group_setting::ALL, GROUP_CONFIGS.iter().collect()),
    ] {
        for &(name, declared) in constants {
            let key = keys.iter().find(|key| key.name == name);
            let declared = declared.replace(' ', "");
            assert_eq!(key.map(|key| type_of(key.kind)), Some(declared.as_str()), "{name}");
        }
    }
}

#[test]
fn every_setting_is_read_or_marked_as_ignored() {
    let [mut broker, topic, mut group] =
        used(["broker_setting::", "topic_setting::", "group_setting::"]);
    broker.extend(COMPOSED.iter().map(|name| (*name).to_owned()));
    // The coordinator reads a group's own value together with the broker's `group.NAME`.
    group.extend(broker.iter().filter_map(|name| name.strip_prefix("group.")).map(str::to_owned));
    let mut unread = Vec::new();
    for (keys, read) in [(TOPIC_CONFIGS, &topic), (GROUP_CONFIGS, &group)] {
        for key in keys {
            if read.contains(key.name) {
                broker.extend(key.synonyms.iter().map(|(name, _)| (*name).to_owned()));
            } else {
                unread.push(key);
            }
        }
    }
    let is_read = |name: &str| broker.contains(name) || limits_a_group_setting(name);
    unread.extend(brokers().into_iter().filter(|key| !is_read(key.name)));
    unread.retain(|key| !key.doc.starts_with("Ignored."));
    let names: Vec<&str> = unread.iter().map(|key| key.name).collect();
    assert!(
        names.is_empty(),
        "nothing reads {names:?}: use their constants, or begin their descriptions with `Ignored.`"
    );
}
