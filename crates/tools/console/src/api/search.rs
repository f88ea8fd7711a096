//! Searches a topic and follows it, in steps of at most a second.
//!
//! Each response has a cursor, which the page sends back for the next step. The node keeps nothing
//! between steps, so a search ends when the page stops asking
//! (docs/design/adr/0024-the-console-changes-as-its-user.md).

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_admin::{OffsetSpec, Result};
use gofka_filter::Decoder;
use serde::Deserialize;
use serde_json::{Value, json};

use super::decoding::{Decoders, Decoding, Schemas};
use super::matcher::{Matcher, TextFilter};
use super::messages::{RECORDS_MAX, RESPONSE_BYTES_MAX, by_time, limited, position};
use super::request::{ClientSettings, invalid};
use super::scan::{Flow, Ranges, Scan, Scanned, Sink};

/// How long one step scans.
const STEP_TIME: Duration = Duration::from_secs(1);

/// Collects matching records until the response is full.
struct Matches {
    matcher: Matcher,
    count_max: usize,
    records: Vec<Value>,
    bytes: usize,
}

impl Matches {
    fn new(matcher: Matcher, count_max: usize) -> Self {
        Self { matcher, count_max, records: Vec::new(), bytes: 0 }
    }
}

impl Sink for Matches {
    fn wants_batch(&mut self, records: &[u8], count: i32, decoding: &Decoding) -> bool {
        self.matcher.may_match_in(records, count, decoding)
    }

    fn is_slow(&self) -> bool {
        self.matcher.has_expression()
    }

    fn take(&mut self, scanned: &Scanned<'_>, decoding: &mut Decoding) -> Flow {
        if !self.matcher.matches(scanned, decoding) {
            return Flow::Continue;
        }
        let (record, bytes) = scanned.to_json(decoding);
        self.records.push(record);
        self.bytes += bytes;
        let is_full = self.records.len() >= self.count_max || self.bytes >= RESPONSE_BYTES_MAX;
        if is_full { Flow::Stop } else { Flow::Continue }
    }
}

/// One step of a search.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Search {
    topic: String,
    partition: Option<i32>,
    /// Where the first step starts; by default at the beginning.
    from: Option<String>,
    filter: Option<TextFilter>,
    #[serde(rename = "where")]
    expression: Option<String>,
    key_as: Option<Decoder>,
    value_as: Option<Decoder>,
    /// The step ends after this many matches.
    count: Option<usize>,
    /// The `cursor` of the previous step's response.
    cursor: Option<Ranges>,
}

/// Scans towards the end offsets that the topic had at the first step. The response's `cursor` is
/// `null` when the search is complete. `scanned` and `remaining` count offsets.
pub(crate) fn search(settings: &ClientSettings, schemas: Schemas, step: Search) -> Result<Value> {
    let from = step.from.as_deref().map_or(Ok(OffsetSpec::Beginning), position)?;
    let matcher = Matcher::new(step.filter.as_ref(), step.expression.as_deref())?;
    if matcher.accepts_all() {
        return Err(invalid("a search needs a text in `filter`, or an expression in `where`"));
    }

    let mut matches = Matches::new(matcher, limited(step.count));
    let decoders = Decoders { key: step.key_as, value: step.value_as };
    let decoding = Decoding::new(schemas, &step.topic, decoders);
    let mut scan = Scan::new(settings, decoding, &step.topic, step.partition)?;
    match step.cursor {
        Some(ranges) => scan.ranges = ranges,
        None => scan.start_at(from)?,
    }
    // A partition that an earlier step has finished does not matter any more.
    let is_finished = |index: &i32| scan.ranges.get(index).is_some_and(std::ops::Range::is_empty);
    scan.unreadable.retain(|index, _| !is_finished(index));
    let before = scan.remaining();
    let is_complete = scan.run(&mut matches, STEP_TIME)?;
    Ok(matches.matcher.report(json!({
        "records": by_time(matches.records),
        "cursor": (!is_complete).then_some(&scan.ranges),
        "scanned": before - scan.remaining(),
        "scanned_bytes": scan.bytes,
        "remaining": scan.remaining(),
        "open": scan.open,
        "unreadable": scan.unreadable,
    })))
}

/// One step of following a topic.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Follow {
    topic: String,
    partition: Option<i32>,
    filter: Option<TextFilter>,
    #[serde(rename = "where")]
    expression: Option<String>,
    key_as: Option<Decoder>,
    value_as: Option<Decoder>,
    /// The `cursor` of the previous step's response: the next offset of each partition, or `null`
    /// for one that has never been readable. The first step only finds the end offsets.
    cursor: Option<BTreeMap<i32, Option<i64>>>,
    /// The number of earlier steps. Each step starts with another partition, so that a busy one
    /// does not starve the others.
    #[serde(default)]
    turn: usize,
}

/// The records that have been committed since the previous step. Without a filter, only the newest
/// are returned if there are too many, and `skipped` counts the offsets of the others.
pub(crate) fn follow(settings: &ClientSettings, schemas: Schemas, step: Follow) -> Result<Value> {
    let matcher = Matcher::new(step.filter.as_ref(), step.expression.as_deref())?;
    let mut matches = Matches::new(matcher, RECORDS_MAX);
    let decoders = Decoders { key: step.key_as, value: step.value_as };
    let decoding = Decoding::new(schemas, &step.topic, decoders);
    let mut scan = Scan::new(settings, decoding, &step.topic, step.partition)?;
    scan.turn = step.turn;
    scan.start_at(OffsetSpec::End)?;
    if let Some(cursor) = &step.cursor {
        for (index, range) in &mut scan.ranges {
            // A partition that the cursor does not know was added since the previous step.
            let next = cursor.get(index).map_or(0, |next| next.unwrap_or(range.end));
            // The cursor is past the end if the log was truncated or the topic was created again.
            range.start = next.clamp(0, range.end.max(0));
        }
    }
    let before = scan.remaining();
    if matches.matcher.accepts_all() && before > RECORDS_MAX as i64 {
        let busy = scan.ranges.values().filter(|range| !range.is_empty()).count();
        let share = (RECORDS_MAX / busy).max(1) as i64;
        for range in scan.ranges.values_mut() {
            range.start = range.start.max(range.end - share);
        }
    }
    let skipped = before - scan.remaining();
    scan.run(&mut matches, STEP_TIME)?;
    let mut cursor = step.cursor.unwrap_or_default();
    cursor.extend(scan.ranges.iter().map(|(index, range)| (*index, Some(range.start))));
    for index in scan.unreadable.keys() {
        cursor.entry(*index).or_default();
    }
    Ok(matches.matcher.report(json!({
        "records": by_time(matches.records),
        "cursor": cursor,
        "skipped": skipped,
        "remaining": scan.remaining(),
        "open": scan.open,
        "unreadable": scan.unreadable,
    })))
}
