//! Generates `docs/reference/protocol-support.md` from the table of APIs.

use gofka_pages::{assert_current, page, table};
use gofka_requests::Api;

use crate::TABLE;

const INTRODUCTION: &str = "\
# Protocol support

This page lists the Kafka APIs and versions that Gofka supports. Gofka accepts a request only if it
is in this table, and advertises these versions in its ApiVersions response. \"Flexible from\" is
the first supported version that uses compact lengths and tagged fields (KIP-482).
";

fn document() -> String {
    let rows = TABLE.iter().map(|entry| {
        let api = entry.api;
        let flexible = (api.lowest()..=api.highest())
            .find(|version| api.request_header_version(*version) >= 2)
            .map_or_else(|| "-".to_owned(), |version| version.to_string());
        [api.key().to_string(), format!("{:?}", api.api_key()), versions(api), flexible]
    });
    page(&[INTRODUCTION.to_owned(), table(["Key", "API", "Versions", "Flexible from"], rows)])
}

fn versions(api: &Api) -> String {
    let served = match (api.lowest(), api.highest()) {
        (only, highest) if only == highest => only.to_string(),
        (lowest, highest) => format!("{lowest}-{highest}"),
    };
    if api.lowest_advertised() < api.lowest() {
        return format!("{served}, advertised from {}", api.lowest_advertised());
    }
    served
}

#[test]
fn generated_document_is_the_table() {
    assert_current("docs/reference/protocol-support.md", &document());
}
