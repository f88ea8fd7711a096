//! Searches a topic and follows it, in steps of at most a second.
//!
//! Each response has a cursor, which the page sends back for the next step. The node keeps nothing
//! between steps, so a search ends when the page stops asking
//! (docs/design/adr/0024-the-console-changes-as-its-user.md).

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_admin::{OffsetSpec, Result};
use gofka_core::record::RecordView;
use gofka_core::text_search::TextSearch;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::decoding::{Decoding, Part, Schemas};
use super::messages::{RECORDS_MAX, RESPONSE_BYTES_MAX, by_time, limited, position};
use super::request::{ClientSettings, invalid};
use super::scan::{Flow, Ranges, Scan, Scanned, Sink};

/// How long one step scans.
const STEP_TIME: Duration = Duration::from_secs(1);
/// The maximum size of a search text.
const TEXT_BYTES_MAX: usize = 1_000;
/// Separates a header's name from its value in a search text.
const HEADER_SEPARATOR: char = '=';

/// The part of a record that is searched.
#[derive(Clone, Copy, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
enum Field {
    #[default]
    Any,
    Key,
    Value,
    /// Each header is searched as `NAME=VALUE`.
    Header,
}

impl Field {
    /// The parts that are searched both as bytes and as decoded JSON.
    const fn parts(self) -> &'static [Part] {
        match self {
            Self::Any => &Part::BOTH,
            Self::Key => &[Part::Key],
            Self::Value => &[Part::Value],
            Self::Header => &[],
        }
    }
}

/// The records that did not match as bytes, and whose JSON could not be searched.
#[derive(Default, Serialize)]
struct Undecoded {
    count: usize,
    /// Why the first of them could not be decoded.
    reason: Option<String>,
}

/// Selects the records that contain a text.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Filter {
    text: String,
    #[serde(default)]
    field: Field,
    #[serde(default)]
    match_case: bool,
}

/// A [`Filter`] that is ready for use.
struct Matcher {
    search: TextSearch,
    field: Field,
    /// The text may span a header's name and value, which are not adjacent in a batch.
    may_span_header: bool,
    /// The header that is being searched. The buffer is reused.
    header: Vec<u8>,
    undecoded: Undecoded,
}

impl Matcher {
    fn new(filter: &Filter) -> Result<Self> {
        let Filter { text, field, match_case } = filter;
        if text.is_empty() || text.len() > TEXT_BYTES_MAX {
            return Err(invalid(format!("the search text must have 1 to {TEXT_BYTES_MAX} bytes")));
        }
        let may_span_header =
            matches!(field, Field::Any | Field::Header) && text.contains(HEADER_SEPARATOR);
        let search = TextSearch::new(text, *match_case);
        let (header, undecoded) = Default::default();
        Ok(Self { search, field: *field, may_span_header, header, undecoded })
    }

    /// Whether any of a batch's `count` records can match. Most batches do not contain the text at
    /// all, which one pass over their bytes shows. That says nothing about decoded JSON.
    fn may_match_in(&mut self, records: &[u8], count: i32, decoding: &Decoding) -> bool {
        self.may_span_header
            || self.search.is_in(records)
            || (self.field != Field::Header && decoding.may_apply_to(records, count))
    }

    fn matches(&mut self, record: &RecordView<'_>, decoding: &mut Decoding) -> bool {
        self.matches_bytes(record) || (decoding.has_registry && self.matches_json(record, decoding))
    }

    fn matches_json(&mut self, record: &RecordView<'_>, decoding: &mut Decoding) -> bool {
        let mut failure = None;
        for part in self.field.parts() {
            match decoding.decode(*part, record) {
                Some(Ok((json, _))) if self.search.is_in(json.as_bytes()) => return true,
                Some(Err(why)) => failure = Some(why),
                Some(Ok(_)) | None => {}
            }
        }
        if let Some(why) = failure {
            self.undecoded.count += 1;
            self.undecoded.reason.get_or_insert(why);
        }
        false
    }

    fn matches_bytes(&mut self, record: &RecordView<'_>) -> bool {
        let Self { search, field, header, .. } = self;
        if field.parts().iter().filter_map(|part| part.of(record)).any(|data| search.is_in(data)) {
            return true;
        }
        matches!(field, Field::Any | Field::Header)
            && record.headers().any(|(name, value)| {
                header.clear();
                header.extend_from_slice(name);
                header.push(HEADER_SEPARATOR as u8);
                header.extend_from_slice(value.unwrap_or_default());
                search.is_in(header)
            })
    }
}

/// Collects matching records until the response is full.
struct Matches {
    /// `None` accepts every record.
    matcher: Option<Matcher>,
    count_max: usize,
    records: Vec<Value>,
    bytes: usize,
}

impl Matches {
    fn new(filter: Option<&Filter>, count_max: usize) -> Result<Self> {
        let matcher = filter.map(Matcher::new).transpose()?;
        Ok(Self { matcher, count_max, records: Vec::new(), bytes: 0 })
    }
}

impl Sink for Matches {
    fn wants_batch(&mut self, records: &[u8], count: i32, decoding: &Decoding) -> bool {
        self.matcher.as_mut().is_none_or(|matcher| matcher.may_match_in(records, count, decoding))
    }

    fn take(&mut self, scanned: &Scanned<'_>, decoding: &mut Decoding) -> Flow {
        if self.matcher.as_mut().is_some_and(|it| !it.matches(&scanned.record, decoding)) {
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
    filter: Filter,
    /// The step ends after this many matches.
    count: Option<usize>,
    /// The `cursor` of the previous step's response.
    cursor: Option<Ranges>,
}

/// Scans towards the end offsets that the topic had at the first step. The response's `cursor` is
/// `null` when the search is complete. `scanned` and `remaining` count offsets.
pub(crate) fn search(settings: &ClientSettings, schemas: Schemas, step: Search) -> Result<Value> {
    let from = step.from.as_deref().map_or(Ok(OffsetSpec::Beginning), position)?;
    let mut matches = Matches::new(Some(&step.filter), limited(step.count))?;
    let mut scan = Scan::new(settings, schemas, &step.topic, step.partition)?;
    match step.cursor {
        Some(ranges) => scan.ranges = ranges,
        None => scan.start_at(from)?,
    }
    // A partition that an earlier step has finished does not matter any more.
    let is_finished = |index: &i32| scan.ranges.get(index).is_some_and(std::ops::Range::is_empty);
    scan.unreadable.retain(|index, _| !is_finished(index));
    let before = scan.remaining();
    let is_complete = scan.run(&mut matches, STEP_TIME)?;
    Ok(json!({
        "records": by_time(matches.records),
        "cursor": (!is_complete).then_some(&scan.ranges),
        "scanned": before - scan.remaining(),
        "undecoded": matches.matcher.map(|it| it.undecoded).unwrap_or_default(),
        "scanned_bytes": scan.bytes,
        "remaining": scan.remaining(),
        "open": scan.open,
        "unreadable": scan.unreadable,
    }))
}

/// One step of following a topic.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Follow {
    topic: String,
    partition: Option<i32>,
    filter: Option<Filter>,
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
    let mut matches = Matches::new(step.filter.as_ref(), RECORDS_MAX)?;
    let mut scan = Scan::new(settings, schemas, &step.topic, step.partition)?;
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
    if step.filter.is_none() && before > RECORDS_MAX as i64 {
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
    Ok(json!({
        "records": by_time(matches.records),
        "cursor": cursor,
        "skipped": skipped,
        "undecoded": matches.matcher.map(|it| it.undecoded).unwrap_or_default(),
        "remaining": scan.remaining(),
        "open": scan.open,
        "unreadable": scan.unreadable,
    }))
}
