//! Any bytes as records of `_schemas`: decoded, encoded again, and loaded. The records that the
//! shard writes after loading leave nothing more to write.
//!
//! Each line is one record: the key, a tab and the value. A line without a tab is a tombstone.

use std::sync::Arc;

use gofka_core::coordinator::{Decoded, LogRecord, StateMachine};
use gofka_core::ids::Offset;
use gofka_core::time::Now;
use gofka_registry::{Record, SchemaShard};
use serde_json::{Value, json};

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let version = |subject| json!({"keytype": "SCHEMA", "subject": subject, "version": 1});
    let key = |keytype, subject: Value| json!({"keytype": keytype, "subject": subject, "magic": 0});
    let importing = json!({
        "id": 2, "schemaType": "JSON", "schema": "{}", "deleted": false,
        "guid": "00000000-0000-0000-0000-000000000001",
        "references": [{"name": "a", "subject": ":.:a", "version": 1}],
        "metadata": {"properties": {"k": "v"}}, "ruleSet": null,
    });
    let logs = [
        [
            (version("a"), json!({"id": 1, "schema": "\"int\""})),
            (version(":.c:b"), importing),
            (key("DELETE_SUBJECT", "a".into()), json!({"version": 1})),
            (key("CLEAR_SUBJECT", Value::Null), json!({})),
            (version(":.c:b"), Value::Null),
        ],
        [
            (key("CONFIG", Value::Null), json!({"compatibilityLevel": "FULL", "ts": 1})),
            (key("MODE", "a".into()), json!({"mode": "IMPORT"})),
            (key("NOOP", ":.c:__highest_id".into()), json!({"highestId": 9})),
            (version("a"), json!({"id": 4, "schemaType": "XML", "schema": "<a/>"})),
            (key("MODE", "a".into()), Value::Null),
        ],
        // Redpanda's keys have the offset that their writer expected.
        [("a", 0), ("b", 0), ("c", 1), ("d", 3), ("e", 9)].map(|(subject, seq)| {
            let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1, "seq": seq});
            (key, json!({"id": 1, "schema": "\"int\""}))
        }),
    ];
    let line = |(key, value): (Value, Value)| match value {
        Value::Null => key.to_string(),
        value => format!("{key}\t{value}"),
    };
    logs.map(|log| log.map(line).join("\n").into_bytes()).into()
}

/// One input.
pub(crate) fn run(data: &[u8]) {
    let mut shard = SchemaShard::new(Arc::new(usize::MAX));
    let mut offsets = (0..).map(Offset);
    for (line, at) in data.split(|byte| *byte == b'\n').zip(&mut offsets) {
        let mut parts = line.splitn(2, |byte| *byte == b'\t');
        let (key, value) = (parts.next(), parts.next());
        let Ok(Decoded::Known(record)) = Record::decode(key, value) else { continue };
        assert_eq!(Some(&*record.encode().0), key, "a key keeps its bytes");
        shard.replay(at, None, record);
    }
    let size = shard.snapshot().size();
    for (record, at) in shard.loaded(Now::default()).records.into_iter().zip(offsets) {
        let (key, value) = record.encode();
        let Ok(Decoded::Known(read)) = Record::decode(Some(&key), value.as_deref()) else {
            panic!("{record:?} cannot be read");
        };
        shard.replay(at, None, read);
    }
    assert_eq!(shard.snapshot().size(), size);
    assert!(shard.loaded(Now::default()).records.is_empty());
}
