//! Generates `docs/reference/protocol-support.md` from the table of APIs.

use std::cmp::Ordering;

use gofka_pages::{assert_current, page, table};

use crate::{TABLE, old_versions};

const INTRODUCTION: &str = "\
# Protocol support

This page lists the Kafka APIs and versions that Gofka supports. Gofka accepts a request only if it
is in this table, and advertises these versions in its ApiVersions response. \"Flexible from\" is
the first supported version that uses compact lengths and tagged fields (KIP-482).
Gofka also serves the [old versions](old-clients.md) that Kafka 4 has removed.
";

fn document() -> String {
    let rows = TABLE.iter().map(|entry| {
        let api = entry.api;
        let flexible = (api.lowest()..=api.highest())
            .find(|version| api.request_header_version(*version) >= 2)
            .map_or_else(|| "-".to_owned(), |version| version.to_string());
        let current = range(api.lowest(), api.highest());
        let old = range(old_versions::oldest(api), api.lowest() - 1);

        [api.key().to_string(), format!("{:?}", api.api_key()), current, old, flexible]
    });
    let header = ["Key", "API", "Versions", "Old versions", "Flexible from"];
    page(&[INTRODUCTION.to_owned(), table(header, rows)])
}

fn range(lowest: i16, highest: i16) -> String {
    match lowest.cmp(&highest) {
        Ordering::Less => format!("{lowest}-{highest}"),
        Ordering::Equal => lowest.to_string(),
        Ordering::Greater => "-".to_owned(),
    }
}

#[test]
fn generated_document_is_the_table() {
    assert_current("docs/reference/protocol-support.md", &document());
}
