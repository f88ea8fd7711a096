//! Everything that a client of the REST API sends, and any stored value on its way back as JSON.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use gofka_core::ids::TopicId;
use gofka_core::time::TimestampMs;
use gofka_rest_format::batches::Packing;
use gofka_rest_format::body::{self, Draft, Layout};
use gofka_rest_format::cursor::Cursor;
use gofka_rest_format::fetched::{Fetched, Page};
use gofka_rest_format::query::Query;
use gofka_rest_format::receipt::{self, Receipt};
use gofka_rest_format::render::{Format, Renderer};
use gofka_rest_format::{routes, v3};
use serde_json::value::RawValue;

/// Each is a line with a path, a query, a cursor or a content type, and then a body.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let receipt = Receipt { lease: TopicId::NONE.0, topic: TopicId::NONE, partition: 1, offset: 2 };
    let receipts = format!(r#"{{"receipts":["{}"]}}"#, receipt.encode());
    let cursor = Cursor::new(TopicId::NONE, Some(3)).encode();
    // A cursor without its base64: two offsets, their epochs, one sample and the processes.
    let sampled = format!("\x01{}\x02\x08\x02\x02\x02\x02\x01\x02\x02\x05\x07", "\0".repeat(17));
    let parsed = Cursor::parse(&BASE64_URL_SAFE_NO_PAD.encode(&sampled));
    assert!(parsed.is_ok_and(|cursor| cursor.samples().len() == 1));
    let seeds = [
        ("/topics/a%2Db/partitions/1", "{\"a\\\"\":\r\n[1e9,{}]}"),
        ("from=2026-01-31T12:00:00%2B02:00&limit=5&wait=10ms&format=text", ""),
        (
            "key=a&header=b&value_schema=7",
            r#"{"key":{"type":"JSON","data":[1, 2]},"timestamp":"2026-01-31"}"#,
        ),
        ("from=10m", r#"{"value":{"schema_id":1,"data":{}},"headers":[{"name":"a"}]}"#),
        ("application/x-ndjson", "1\r\n\n{}"),
        (
            "application/vnd.kafka.json.v2+json",
            r#"{"records":[{"key":"a","value":1,"timestamp":5}]}"#,
        ),
        (
            "application/vnd.kafka.v1+json",
            r#"{"records":[{"headers":[{"key":"a","value":"YQ=="}]}]}"#,
        ),
        (&cursor, &receipts),
        ("from=18446744073709551615s1000ms", sampled.as_str()),
    ];
    seeds.map(|(line, body)| format!("{line}\n{body}").into_bytes()).into()
}

pub(crate) fn run(data: &[u8]) {
    let mut parts = data.splitn(2, |byte| *byte == b'\n');
    let line = String::from_utf8_lossy(parts.next().unwrap_or_default());
    let body = Bytes::copy_from_slice(parts.next().unwrap_or_default());
    for route in routes::ROUTES {
        let _ = Query::parse(route.action, &line);
        let _ = route.matches(&line).then(|| route.target(&line));
    }
    // The fuzzer changes the fields of a cursor more easily without base64.
    let cursors = [Cursor::parse(&line), Cursor::parse(&BASE64_URL_SAFE_NO_PAD.encode(&body))];
    for cursor in cursors.into_iter().flatten() {
        for sample in cursor.samples() {
            assert!((0..cursor.offset(sample.partition)).contains(&sample.offset));
        }
        assert_eq!(Cursor::parse(&cursor.encode()), Ok(cursor));
    }
    for receipt in receipt::parse_all(Vec::new(), &body).unwrap_or_default() {
        assert_eq!(Receipt::decode(&receipt.encode()), Some(receipt));
    }
    store_and_read(&v3::parse(&body).map(|(drafts, _)| drafts.records).unwrap_or_default());
    store_and_read(&match Layout::from_content_type(&line) {
        Ok(Layout::Lines) => body::parse_lines(&body, &Draft::default(), 0).unwrap_or_default(),
        Ok(Layout::Envelope(embedding)) => {
            body::parse_envelope(&body, embedding).unwrap_or_default().records
        }
        _ => vec![Draft { value: Some(body), ..Draft::default() }],
    });
}

fn store_and_read(records: &[Draft]) {
    let packing = Packing {
        partition_count: 3,
        keyless_partition: 0,
        batch_bytes_max: 200,
        now: TimestampMs(1),
    };
    for batch in packing.pack(records).unwrap_or_default() {
        assert!(batch.indexes.len() == 1 || batch.bytes.len() <= packing.batch_bytes_max);
        let wanted = std::iter::once(0..i64::MAX).collect();
        let mut page = Page::new(usize::MAX, usize::MAX);
        page.fill(&Fetched { partition: 0, batches: batch.bytes, wanted, aborted: Vec::new() });
        let written = batch.indexes.iter().map(|index| records[*index].value.as_deref());
        assert!(page.items.iter().map(|item| item.value.bytes()).eq(written));
        for format in Format::ALL {
            let json = Renderer { topic: "t", format }
                .page(&page.items, &Cursor::new(TopicId::NONE, None));
            assert!(
                serde_json::from_str::<&RawValue>(&json).is_ok() && !json.contains(['\r', '\n'])
            );
        }
    }
}
