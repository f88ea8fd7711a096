//! The cases that the black-box tests in `compat-tests/rest/` cannot set up cheaply.

use gofka_core::ids::{Offset, TopicId, Uuid};
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType, seal};

use crate::cursor::Cursor;
use crate::fetched::{Fetched, Item, Page};
use crate::query::Query;
use crate::routes::ROUTES;

const TOPIC: TopicId = TopicId(Uuid::from_bytes([0; 16]));

#[test]
fn a_cursor_of_1000_uneven_partitions_fits_the_header_limit_of_nginx() {
    let mut cursor = Cursor::new(TOPIC, None);
    for partition in 0..1_000 {
        let offset = i64::from(partition % 2) * 10_000_000_000;
        cursor.advance(partition, offset + 1, partition % 60);
        cursor.sample(&Item { partition, offset, timestamp: 60_000, ..Item::default() });
    }
    let text = cursor.encode();
    assert!(format!("Last-Event-ID: {text}\r\n").len() <= 8_192, "{}", text.len());
    assert_eq!(Cursor::parse(&text), Ok(cursor));
}

#[test]
fn a_stored_cursor_stays_readable_and_a_truncated_one_is_refused() {
    let text = "AQAAAAAAAAAAAAAAAAAAAAAAAgoDAQ4BAAIJBg";
    let cursor = Cursor::parse(text).unwrap();
    assert_eq!([0, 1, 2].map(|partition| cursor.offset(partition)), [5, 3, 0]);
    assert_eq!([0, 1].map(|partition| cursor.epoch(partition)), [7, -1]);
    let last = Item { offset: 4, timestamp: 9, ..Item::default() };
    assert_eq!((cursor.samples(), cursor.processes), (&[(&last).into()][..], 6));
    for length in 0..text.len() {
        assert!(Cursor::parse(&text[..length]).is_err());
    }
}

#[test]
fn a_batch_that_cannot_be_decompressed_is_reported_and_passed() {
    let batches = [0, 1].map(|offset| {
        let mut builder =
            BatchBuilder::new(Offset(offset), Compression::Gzip, TimestampType::CreateTime);
        builder.push(&NewRecord::default());
        builder.build_batch()
    });
    let batches =
        [seal(batches[0].header, b"not gzip").bytes, batches[1].bytes.clone()].concat().into();
    let wanted = std::iter::once(0..i64::MAX).collect();
    let mut page = Page::new(10, 1_000);
    assert_eq!(page.fill(&Fetched { partition: 0, batches, wanted, aborted: Vec::new() }), 2);
    let found: Vec<_> = page.items.iter().map(|item| (item.offset, item.error.is_some())).collect();
    assert_eq!(found, [(0, true), (1, false)]);
}

#[test]
fn each_route_and_parameter_is_parsed_and_documented() {
    let page = include_str!("../../../../docs/reference/rest-api.md");
    let document = crate::openapi::document();
    for route in ROUTES {
        assert!(page.contains(&format!("`{} {}`", route.method, route.path)), "{}", route.path);
        assert!(document["paths"][route.path].is_object());
        for name in route.action.parameters() {
            assert!(page.contains(&format!("`{name}`")), "{name}");
            let value = if *name == "format" { "text" } else { "1" };
            Query::parse(route.action, &format!("{name}={value}")).unwrap();
        }
    }
    for reference in document.to_string().split("\"#").skip(1) {
        let pointer = reference.split('"').next().unwrap();
        assert!(document.pointer(pointer).is_some(), "{pointer}");
    }
}
