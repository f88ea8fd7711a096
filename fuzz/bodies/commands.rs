//! Any text as what people give to commands: a cluster file, the flags of Kafka's tools, a time or
//! a size, and properties that refer to config providers.
//!
//! The first byte chooses the parser. No file that an input names is opened.

// These two are private, and their crate would need librdkafka. The root of the including crate
// must import `Stop` and `say` for them.
#[expect(dead_code, reason = "only the parsers run")]
#[path = "../../crates/tools/cli/src/commands/kafka_tool/flags.rs"]
mod flags;
#[expect(dead_code, reason = "only the parsers run")]
#[path = "../../crates/tools/cli/src/commands/kafka_tool/java.rs"]
mod java;

use std::collections::{BTreeMap, HashSet};
use std::path::Path;

use flags::{Flags, Tool};
pub(crate) use gofka_admin::Error as Stop;
use gofka_admin::OffsetSpec;
use gofka_admin::apply::file::ClusterFile;
use gofka_admin::written_time::WrittenTime;
use gofka_core::config::providers::{Providers, Sources};
use gofka_core::config::{encoding, properties, units};
use gofka_core::time::parse_duration;
use gofka_core::topic_name;
pub(crate) use gofka_core::user_messages::say;
use serde_json::value::RawValue;

const CLUSTER_FILE: u8 = 0;
const FLAGS: u8 = 1;
const VALUE: u8 = 2;
const PROVIDERS: u8 = 3;

const CLUSTER_FILES: [&str; 4] = [
    "x-base: &base {partitions: 3, config: {retention.ms: 7d, cleanup.policy: [compact, delete]}}
topics:
  - plain
  - <<: *base
    name: orders
    records:
      - {key: 007, value: {total: 1.50, tags: [a, ~, true, -1e3]}}
queues:
  - {group: mail, topic: jobs, backoff: 5s, deliveries: 3}
",
    "users:
  - {name: ann, password_env: PASSWORD, topics: 'a*,b', read: true}
acls:
  - {principal: ann, allow: [read], deny: write, topic: 'a*', host: 10.0.0.0/8}
quotas:
  - {user: '<default>', producer_byte_rate: 1MB}
schemas:
  - subject: a-value
    compatibility: full_transitive
    references: {b: b@1}
    text: |
      {}
",
    "[[topics]]\nname = 'a'\nconfig.segment.bytes = '1GiB'\n\
     records = [{value = [0x1f, +1_0.5, inf, 2026-01-31T12:00:00Z]}]\n",
    r#"{"topics": [{"name": "a", "records": [{"key": "\u00e9\n", "value": [1e2, null, {}]}]}]}"#,
];
const VALUES: [&str; 8] = [
    "2026-01-31 13:00 +0100",
    "2026-01-31T12:00:00.5-03:30",
    "@1769860800",
    "-5",
    "1h 30.5m",
    "18446744073709551615s 1000ms",
    "P1DT2H3M4S",
    "1.5GiB",
];
const PROPERTIES: &str = "config.providers=f,d,e
config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.d.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.d.param.allowed.paths=/run,/b
config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.e.param.allowlist.pattern=MY_.*
a=${f:/a:b} ${d:/run/../b:c}
b : ${e:MY_KEY}${HOME}
";

static TOOL: Tool =
    Tool { name: "tool", instead: "gofka", flags: "topic|t= config= state? list", run: |_| Ok(()) };

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let directory = tempfile::tempdir().expect("a directory");
    for text in CLUSTER_FILES {
        assert_eq!(cluster_file(directory.path(), text.as_bytes()), Ok(()), "{text}");
    }
    let mut seeds =
        vec![(FLAGS, "-t a --config=b=c --state --list=true word"), (PROVIDERS, PROPERTIES)];
    seeds.extend(CLUSTER_FILES.map(|text| (CLUSTER_FILE, text)));
    seeds.extend(VALUES.map(|text| (VALUE, text)));
    seeds.into_iter().map(|(kind, text)| [&[kind], text.as_bytes()].concat()).collect()
}

/// One input.
pub(crate) fn run(dir: &Path, data: &[u8]) {
    let [kind, input @ ..] = data else { return };
    match kind % (PROVIDERS + 1) {
        CLUSTER_FILE => drop(cluster_file(dir, input)),
        FLAGS => tool_flags(&encoding::text(input)),
        VALUE => time_or_size(&encoding::text(input)),
        _ => providers(input),
    }
}

fn cluster_file(dir: &Path, input: &[u8]) -> gofka_admin::Result<()> {
    let path = dir.join("cluster");
    std::fs::write(&path, input).expect("the directory takes files");
    let file = ClusterFile::read(&path)?;
    let mut names = HashSet::new();
    for topic in &file.topics {
        assert!(topic_name::is_valid(&topic.name) && names.insert(&topic.name));
        assert!(topic.partitions.is_none_or(|count| count > 0));
        for record in &topic.records.inline {
            assert!(serde_json::from_str::<&RawValue>(record).is_ok(), "{record}");
            assert!(!record.contains(['\r', '\n']), "{record}");
        }
    }
    Ok(())
}

/// Flags mean the same in their usual spelling.
fn tool_flags(text: &str) {
    const WITH_VALUES: [&str; 3] = ["topic", "config", "state"];
    let words: Vec<String> = text.split(' ').map(str::to_owned).collect();
    let Ok(mut flags) = Flags::parse(&TOOL, &words) else { return };
    let given = flags.take(&WITH_VALUES);
    let usual: Vec<String> =
        given.iter().map(|(name, value)| format!("--{name}={value}")).collect();
    let mut again = Flags::parse(&TOOL, &usual).expect("they were accepted");
    assert_eq!(again.take(&WITH_VALUES), given);
}

fn time_or_size(text: &str) {
    if let Some(written) = WrittenTime::parse(text) {
        assert!(written.time.0 >= 0);
        assert_eq!(
            WrittenTime::parse(&format!(" {}\r\n", text.to_ascii_lowercase())),
            Some(written)
        );
    }
    if let Ok(
        OffsetSpec::At(number)
        | OffsetSpec::Last(number)
        | OffsetSpec::Since(number)
        | OffsetSpec::Ago(number),
    ) = text.parse::<OffsetSpec>()
    {
        assert!(number >= 0);
    }
    if let Ok(duration) = units::duration(text) {
        let exact = format!("{}s {}ns", duration.as_secs(), duration.subsec_nanos());
        assert_eq!(parse_duration(&exact), Ok(duration));
    }
    if let Ok(size) = units::size(text) {
        assert!(i64::try_from(size).is_ok());
    }
    assert!(java::duration_ms(text).is_none_or(|millis| millis >= 0));
}

/// Every file that a provider asks for has the input as its content.
fn providers(input: &[u8]) {
    let Ok(pairs) = properties::parse(&encoding::text(input)) else { return };
    let settings: BTreeMap<String, String> = pairs.into_iter().collect();
    let sources = Sources {
        file: &|_| Ok(input.to_vec()),
        real_path: &|path| Ok(path.into()),
        variable: &|name| Some(name.to_owned()),
    };
    let providers = Providers::new(&settings, sources);
    let no_settings = BTreeMap::new();
    let no_providers = Providers::new(&no_settings, sources);
    for value in settings.values() {
        let resolved = providers.resolve(value).ok();
        assert!(value.contains("${") || resolved.as_ref() == Some(value));
        assert_eq!(no_providers.resolve(value).ok().as_ref(), Some(value));
    }
}
