//! Decides whether a record matches the text and the expression of a search.

use gofka_admin::record_json::from_hex;
use gofka_admin::{Result, clock};
use gofka_core::record::RecordView;
use gofka_core::text_search::TextSearch;
use gofka_filter::{Data, Filter, HEADERS_MAX, Record};
use memchr::memmem::Finder;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::decoding::{Decoding, Outcome, Part};
use super::request::invalid;
use super::scan::Scanned;

/// The maximum size of a search text.
const TEXT_BYTES_MAX: usize = 1_000;
/// A single byte is in most binary data.
const HEX_BYTES_MIN: usize = 2;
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
pub(super) struct TextFilter {
    text: String,
    #[serde(default)]
    field: Field,
    #[serde(default)]
    match_case: bool,
}

/// A [`TextFilter`] that is ready for use.
struct TextMatcher {
    search: TextSearch,
    /// The bytes that the text shows in hexadecimal, if it does.
    binary: Option<Finder<'static>>,
    field: Field,
    /// The text may span a header's name and value, which are not adjacent in a batch.
    may_span_header: bool,
    /// The header that is being searched. The buffer is reused.
    header: Vec<u8>,
    undecoded: Undecoded,
}

impl TextMatcher {
    fn new(filter: &TextFilter) -> Result<Self> {
        let TextFilter { text, field, match_case } = filter;
        if text.is_empty() || text.len() > TEXT_BYTES_MAX {
            return Err(invalid(format!("the search text must have 1 to {TEXT_BYTES_MAX} bytes")));
        }
        let may_span_header =
            matches!(field, Field::Any | Field::Header) && text.contains(HEADER_SEPARATOR);
        let search = TextSearch::new(text, *match_case);
        let (header, undecoded) = Default::default();
        let digits: String = text.split_whitespace().collect();
        let binary = from_hex(&digits).filter(|bytes| bytes.len() >= HEX_BYTES_MIN);
        let binary = binary.map(|bytes| Finder::new(&bytes).into_owned());
        Ok(Self { search, binary, field: *field, may_span_header, header, undecoded })
    }

    /// Whether any of a batch's `count` records can match. Most batches do not contain the text at
    /// all, which one pass over their bytes shows. That says nothing about decoded JSON.
    fn may_match_in(&mut self, records: &[u8], count: i32, decoding: &Decoding) -> bool {
        self.may_span_header
            || self.search.is_in(records)
            || self.binary.as_ref().is_some_and(|binary| binary.find(records).is_some())
            || (self.field != Field::Header && decoding.may_apply_to(records, count))
    }

    fn matches(&mut self, record: &RecordView<'_>, decoding: &mut Decoding) -> bool {
        self.matches_bytes(record) || self.matches_decoded(record, decoding)
    }

    fn matches_decoded(&mut self, record: &RecordView<'_>, decoding: &mut Decoding) -> bool {
        let mut failure = None;
        for part in self.field.parts() {
            let outcome =
                if decoding.can_decode(*part) { decoding.decode(*part, record) } else { None };
            let is_match = match &outcome {
                Some(Ok((decoded, _))) => self.search.is_in(decoded.text().as_bytes()),
                _ => part.of(record).is_some_and(|data| self.matches_hex(data)),
            };
            if is_match {
                return true;
            }
            failure = outcome.and_then(Result::err).or(failure);
        }
        if let Some(why) = failure {
            self.undecoded.count += 1;
            self.undecoded.reason.get_or_insert(why);
        }
        false
    }

    /// The page shows data in hexadecimal if it is not decoded and is not text.
    fn matches_hex(&self, data: &[u8]) -> bool {
        self.binary.as_ref().is_some_and(|binary| binary.find(data).is_some())
            && str::from_utf8(data).is_err()
    }

    fn matches_bytes(&mut self, record: &RecordView<'_>) -> bool {
        let has_headers = matches!(self.field, Field::Any | Field::Header);
        if has_headers
            && record.headers().any(|(_, value)| self.matches_hex(value.unwrap_or_default()))
        {
            return true;
        }

        let Self { search, field, header, .. } = self;
        if field.parts().iter().filter_map(|part| part.of(record)).any(|data| search.is_in(data)) {
            return true;
        }
        has_headers
            && record.headers().any(|(name, value)| {
                header.clear();
                header.extend_from_slice(name);
                header.push(HEADER_SEPARATOR as u8);
                header.extend_from_slice(value.unwrap_or_default());
                search.is_in(header)
            })
    }
}

/// A record must contain the text, if there is one, and fulfil the expression, if there is one.
pub(super) struct Matcher {
    text: Option<TextMatcher>,
    expression: Option<Filter>,
}

impl Matcher {
    pub(super) fn new(text: Option<&TextFilter>, expression: Option<&str>) -> Result<Self> {
        let expression = expression.map(|text| Filter::new(text, clock::timer_now)).transpose();

        Ok(Self {
            text: text.map(TextMatcher::new).transpose()?,
            expression: expression.map_err(|mistake| invalid(mistake.to_string()))?,
        })
    }

    pub(super) fn accepts_all(&self) -> bool {
        self.text.is_none() && self.expression.is_none()
    }

    pub(super) fn has_expression(&self) -> bool {
        self.expression.is_some()
    }

    /// Whether any of a batch's `count` records can match.
    pub(super) fn may_match_in(&mut self, records: &[u8], count: i32, decoding: &Decoding) -> bool {
        self.text.as_mut().is_none_or(|text| text.may_match_in(records, count, decoding))
    }

    pub(super) fn matches(&mut self, scanned: &Scanned<'_>, decoding: &mut Decoding) -> bool {
        self.text.as_mut().is_none_or(|text| text.matches(&scanned.record, decoding))
            && self.expression.as_mut().is_none_or(|filter| fulfils(filter, scanned, decoding))
    }

    /// Adds the counts of the records that could not be examined fully to a response.
    pub(super) fn report(self, mut response: Value) -> Value {
        response["undecoded"] = json!(self.text.map(|text| text.undecoded).unwrap_or_default());
        response["unevaluated"] =
            json!(self.expression.map(|filter| filter.skipped().clone()).unwrap_or_default());
        response
    }
}

fn fulfils(filter: &mut Filter, scanned: &Scanned<'_>, decoding: &mut Decoding) -> bool {
    let Scanned { topic, partition, header, record } = scanned;
    let [key, value] = Part::BOTH
        .map(|part| if filter.reads(part.name()) { decoding.decode(part, record) } else { None });
    let headers = if filter.reads("headers") {
        record.headers().take(HEADERS_MAX + 1).collect()
    } else {
        Vec::new()
    };

    filter.matches(&Record {
        topic,
        partition: *partition,
        offset: header.offset_of(record).0,
        timestamp: header.timestamp_of(record).0,
        key: data(key.as_ref(), record.key),
        value: data(value.as_ref(), record.value),
        headers: &headers,
    })
}

fn data<'a>(outcome: Option<&'a Outcome>, bytes: Option<&'a [u8]>) -> Data<'a> {
    match outcome {
        Some(Ok((decoded, _))) => Data::Decoded(decoded),
        Some(Err(why)) => Data::Undecodable(why),
        None => bytes.map_or(Data::Null, Data::Bytes),
    }
}
