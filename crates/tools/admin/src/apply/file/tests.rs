//! Tests of the three syntaxes, of error messages, and of damaged files.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::*;

const SECRET: &str = "918273";
const YAML: &str = "x-base: &base {retention.ms: 1d, cleanup.policy: delete}
topics:
  - name: t
    config:
      <<: *base
      cleanup.policy: [compact, delete]
    records:
      - value: {b: 123456789012345678901234567890, a: 0.12345678901234567890123, c: 1.50}
        timestamp: 2026-01-31T12:00:00Z
  - 007
users:
  - {name: ann, password: 'x918273', topics: [t], read: true}
";
const TOML: &str = "topics = [{ name = 't', \
config = { cleanup.policy = ['compact', 'delete'], 'retention.ms' = 86_400_000 }, records = [
{ value = { b = 123456789012345678901234567890, a = +0.123_45678901234567890123, c = 1.50 }, \
timestamp = 2026-01-31T12:00:00Z }] }, '007']
[[users]]
name = 'ann'
password = 'x918273'
";
const JSON: &str = r#"{"topics": [{"name": "t", "partitions": null,
"config": {"cleanup.policy": "compact,delete", "retention.ms": "1d"},
"records": [{"value": {"b": 123456789012345678901234567890, "a": 0.12345678901234567890123,
"c": 1.50}, "timestamp": "2026-01-31T12:00:00Z"}]}, "007"],
"users": [{"name": "ann", "password": "x918273"}]}"#;

fn parse(text: &str) -> Result<ClusterFile> {
    ClusterFile::parse(text, Path::new("file"))
}

fn refusal(text: &str) -> String {
    parse(text).err().unwrap_or_else(|| panic!("accepted: {text}")).message
}

#[test]
fn all_syntaxes_give_the_same_settings_and_exact_numbers() {
    let record = concat!(
        r#"{"timestamp":"2026-01-31T12:00:00Z","value":{"a":0.12345678901234567890123,"#,
        r#""b":123456789012345678901234567890,"c":1.5}}"#
    );
    for text in [YAML, TOML, JSON] {
        let file = parse(&format!("\n{text}").replace('\n', "\r\n")).unwrap();
        let values = file.topics[0].settings.values.values().map(|setting| &setting.value);
        assert_eq!(values.collect::<Vec<_>>(), ["compact,delete", "86400000"]);
        assert_eq!(file.topics[0].records.inline, [record]);
        assert_eq!(file.topics[1].name, "007");
        assert_eq!(file.users[0].read_password(&file).unwrap().unwrap(), "x918273");
    }
    for empty in ["", "# nothing\n", "---\n", "{}", "topics:\n"] {
        assert!(parse(empty).unwrap().topics.is_empty());
    }
}

#[test]
fn an_error_names_its_line_and_shows_no_password() {
    for (text, line, expected) in [
        ("[[users]]\nname = 'ann'\npasword = '918273'", 3, "did you mean password?"),
        ("[[users]]\nname = 'ann'\npassword = 918273", 3, "must be in quotes"),
        ("[[users]]\npassword = x918273", 2, "not valid TOML"),
        ("[[topics]]\nname = 'a'\n[[topics]]\npartitions = 1", 3, "name is missing"),
        ("{\"users\": [{\"name\": \"a\",\n\"password\": 918273}]}", 2, "must be in quotes"),
        ("{\"users\": [],\n\"users\": []}", 2, "given twice"),
        ("{\"users\":\nx918273}", 2, "not valid JSON"),
        ("users:\n- {name: a, password:918273}", 2, "unknown field"),
        ("users:\n- password: *918273", 2, "not valid YAML"),
        ("users:\n- password: !918273", 2, "tags"),
        ("users:\n- ann:918273", 2, "must be a table"),
        ("users:\n- {name: a, topics: [t]}", 2, "read, write or both"),
        ("topics:\n- name: a\n  name: b", 3, "given twice"),
        ("topics:\n- a.b\n- a_b", 3, "is in line 2"),
        ("topics:\n- name: a\n  partitions: 0", 3, "above 0"),
        ("topics:\n- name: a\n  config:\n    retention.ms: soon", 4, "retention.ms"),
        ("topics: [a]\n---\ntopics: [b]", 2, "second YAML document"),
        ("topics: [a]\n\0users: []", 2, "zero byte"),
        ("topics: &a [*a]", 1, "its own anchor"),
        ("acls:\n- principal: a\n  group: g\n  allow: [write]", 4, "not a valid operation"),
        ("acls:\n- {principal: a, group: g, topic: t, allow: read}", 2, "exactly one"),
        ("quotas:\n- user: a\n  producer_byte_rate: 0", 3, "above 0"),
    ] {
        let error = refusal(text);
        assert!(error.starts_with(&format!("line {line}: ")), "{text}: {error}");
        assert!(error.contains(expected) && !error.contains(SECRET), "{text}: {error}");
    }
}

#[test]
fn numbers_of_helm_and_a_bracket_at_the_start_of_a_line_are_read() {
    let config = "{retention.ms: 6.048e+08, retention.bytes: '9.223372036854776e+18'}";
    let file = parse(&format!("topics: [{{name: 1e3, config: {config}}}]")).unwrap();
    let values = file.topics[0].settings.values.values().map(|setting| &setting.value);
    assert_eq!(values.collect::<Vec<_>>(), ["9223372036854775807", "604800000"]);
    assert_eq!(file.topics[0].name, "1e3");

    let text = "topics: [\n  \"a\",\n  'b'\n]\nusers:\n  - name: ann\n    read: true\n    \
                topics: [\n      \"a\"\n]\n";
    let file = parse(text).unwrap();
    assert_eq!(file.topics[1].name, "b");
    assert_eq!(file.users[0].permissions.topics, ["a"]);
}

#[test]
fn entries_that_mean_something_else_get_a_warning() {
    for (text, expected) in [
        ("acls: [{principal: a, allow: read, topic: t, host: }]", "every host"),
        ("acls: [{principal: a, deny: read, topic: '*.pii'}]", "only at the end"),
        ("acls: [{principal: a, deny: read, topic: 'a,b'}]", "one ACL for each"),
        ("quotas: [{user: a, client_id: , producer_byte_rate: 1}]", "whatever the client_id"),
        ("queues: [{group: g, topic: t, backoff: 30}]", "30 milliseconds"),
    ] {
        let warnings = parse(text).unwrap().warnings;
        assert!(matches!(&warnings[..], [only] if only.contains(expected)), "{warnings:?}");
    }

    let text = "acls: [{principal: a, deny: read, topic: 'pii.*'}, {principal: a, deny: read, \
                topic: '*'}]\nqueues: [{group: g, topic: t, backoff: 30ms}]";
    assert!(parse(text).unwrap().warnings.is_empty());
}

#[test]
fn the_files_of_a_directory_are_read_as_one() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name, text| fs::write(directory.path().join(name), text).unwrap();
    assert!(ClusterFile::read(directory.path()).is_err());

    write("b.toml", "topics = ['jobs']");
    write("a.YAML", "queues: [{group: g, topic: jobs}]");
    write(".c.yaml", "invalid");
    write("order.avsc", "invalid");
    let file = ClusterFile::read(directory.path()).unwrap();
    assert_eq!(file.topics.iter().map(|topic| &topic.name).collect::<Vec<_>>(), ["jobs", "dlq.g"]);
    assert_eq!(file.resolve("order.avsc".as_ref()), directory.path().join("order.avsc"));

    write("c.json", "{\"topics\":\n[\"jobs\"]}");
    let error = ClusterFile::read(directory.path()).err().unwrap().message;
    assert!(error.contains("line 2 of c.json: ") && error.contains("line 1 of b.toml"), "{error}");
}

#[test]
fn nesting_and_aliases_are_limited() {
    let chain = |copies: usize| {
        let mut lines = vec![format!("x-0: &a0 {}", "a".repeat(1_000))];
        for level in 1..100 {
            let items = format!("*a{}, ", level - 1).repeat(copies);
            lines.push(format!("x-{level}: &a{level} [{items}]"));
        }
        lines.join("\n")
    };
    assert!(refusal(&chain(9)).contains("at most 64 MiB"));
    assert!(refusal(&chain(1)).contains("levels deep"));
    for start in ["topics: ", "topics = ", "{\"topics\": "] {
        assert!(refusal(&format!("{start}{}", "[".repeat(10_000))).starts_with("line 1: "));
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn a_damaged_file_is_read_or_refused_with_a_line_and_without_its_password(
        text in select(&[YAML, TOML, JSON][..]),
        edits in prop::collection::vec((any::<Index>(), 0..4_usize, any::<Index>()), 1..4),
    ) {
        let symbols: Vec<char> = "\n\r\t \"'#&*!|>%@`-:,=.?[]{}\\0é\u{feff}".chars().collect();
        let mut characters: Vec<char> = text.chars().collect();
        for (place, removed, symbol) in edits {
            let start = place.index(characters.len() - removed);
            characters.splice(start..start + removed, [*symbol.get(&symbols)]);
        }
        if let Err(error) = parse(&characters.into_iter().collect::<String>()) {
            prop_assert!(error.message.starts_with("line "), "{error}");
            prop_assert!(!error.message.contains(SECRET), "{error}");
        }
    }
}
