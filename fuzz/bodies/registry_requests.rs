//! Any bytes as requests of the registry's REST API. Errors are JSON, and every record that a
//! request writes can be read again.
//!
//! Each line is one request: the method, the target and the body, separated by spaces.

use std::sync::Arc;

use bytes::Bytes;
use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::coordinator::{Decoded, LogRecord, StateMachine};
use gofka_core::ids::Offset;
use gofka_registry::{Call, Permissions, Record, Request, Response, SchemaShard};
use serde_json::Value;

const RECORD_BYTES_MAX: usize = 1 << 20;

const SEEDS: [&str; 4] = [
    r#"POST /subjects/a-value/versions?normalize=True {"schema":"[\"null\",\"int\"]","id":-1}
POST /subjects/a-value/versions {"metadata":{"properties":{"k":"v"},"tags":{"f":["PII"]}}}
POST /compatibility/subjects/a-value/versions/latest?verbose=true {"schema":"\"long\""}
GET /subjects/a-value/metadata?key=k&value=v
DELETE /subjects/a-value/versions/1
DELETE /subjects/a-value/versions/1?permanent=true
GET /schemas?deleted=true&offset=0&limit=5&subjectPrefix=:*:a"#,
    r#"PUT /mode/:.c:?force=true {"mode":"IMPORT"}
POST /contexts/.c/subjects/m/versions {"schema":"\"int\"","id":2147483646,"version":7}
POST /subjects/:.c:n/versions {"schema":"\"int\"","id":3,"guid":"00000000000000000000000000000001"}
DELETE /mode/:.c:
POST /subjects/:.c:n/versions {"schema":"\"long\"","ruleSet":{"domainRules":[{"name":"r"}]}}
GET /schemas/guids/00000000-0000-0000-0000-000000000001/ids
GET /schemas/ids/3/versions?subject=n"#,
    concat!(
        r#"POST /subjects/s%2Fm/versions {"schemaType":"PROTOBUF","schema":"message M {}"}"#,
        "\n",
        r#"POST /subjects/o/versions {"schemaType":"PROTOBUF","schema":"import 'm'; "#,
        r#"message O { optional M m = 1; }","#,
        r#""references":[{"name":"m","subject":"s/m","version":-1}]}"#,
        "\nGET /schemas/ids/2?format=serialized\nDELETE /subjects/s%2Fm\nDELETE /subjects/o",
    ),
    r#"PUT /config {"compatibility":"full_transitive","defaultMetadata":{"sensitive":["a"]}}
PUT /config/b {"alias":":.c:a","normalize":true,"compatibilityGroup":"g"}
POST /subjects/b/versions {"schemaType":"JSON","schema":"{\"type\":\"object\"}"}
POST /subjects/b?deleted=False {"schemaType":"JSON","schema":"{ \"type\":\"object\"}"}
GET /config/b?defaultToGlobal=true
DELETE /subjects/b
GET /contexts"#,
];

struct Administrator;

impl Permissions for Administrator {
    fn may(&self, _: Operation, _: ResourceType, _: &str) -> bool {
        true
    }

    fn may_on_any_topic(&self, _: Operation) -> bool {
        true
    }
}

pub(crate) fn seeds() -> impl Iterator<Item = Vec<u8>> {
    SEEDS.into_iter().map(|text| text.as_bytes().to_vec())
}

/// One input.
pub(crate) fn run(data: &[u8]) {
    gofka_schema::on_large_stack(|| serve(data)).expect("no request panics");
}

fn serve(data: &[u8]) {
    let mut shard = SchemaShard::new(Arc::new(RECORD_BYTES_MAX));
    let mut end = Offset::ZERO;
    for line in data.split(|byte| *byte == b'\n') {
        let mut parts = line.splitn(3, |byte| *byte == b' ');
        let [method, target, body] = [(); 3].map(|()| parts.next().unwrap_or_default());
        let [method, target] = [method, target].map(|it| String::from_utf8_lossy(it).into_owned());
        let (body, omits_guid) = (Bytes::copy_from_slice(body), line.len() % 2 == 0);
        let decision = match Call::parse(Request { method, target, body, omits_guid }) {
            Ok(call) => call.decide(&shard.snapshot(), &Administrator, RECORD_BYTES_MAX),
            Err(response) => {
                check_error(&response);
                continue;
            }
        };
        if decision.response.status != 200 {
            check_error(&decision.response);
            assert!(decision.commit.records.is_empty(), "a refused request writes nothing");
        }
        for record in decision.commit.records {
            let (key, value) = record.encode();
            let Ok(Decoded::Known(read)) = Record::decode(Some(&key), value.as_deref()) else {
                panic!("{record:?} cannot be read");
            };
            assert_eq!(read.encode(), (key, value));
            shard.replay(end, None, read);
            end = end.plus(1);
        }
    }
}

fn check_error(response: &Response) {
    let error: Value = serde_json::from_slice(&response.body).expect("an error is JSON");
    assert!(error["error_code"].to_string().starts_with(&response.status.to_string()), "{error}");
    assert!(error["message"].is_string(), "{error}");
}
