//! Writes the records of `gofka consume` that match its filter, with decoded keys and values.
//!
//! Data that cannot be decoded is written as it is, and is reported.

use std::io::IsTerminal as _;

use gofka_admin::record_json::{Data, Record};
use gofka_admin::registry::guid_text;
use gofka_admin::{Result, fail};
use gofka_filter::{Decoded, Decoder};
use gofka_schema::framing::SchemaId;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value};

use super::parts::{Outcome, Part, Parts};
use super::selection::Selection;
use crate::consumed::Consumed;
use crate::record_format::{self, RecordFormat};
use crate::{Stop, say};

/// After this many records that cannot be decoded, the others are only counted.
const REPORTS_MAX: u64 = 10;

/// Selects, decodes and writes records.
pub(crate) struct Decoding {
    parts: Parts,
    /// Whether data with a schema id is written as JSON.
    shows_schemas: bool,
    pub(super) selection: Option<Selection>,
    /// What is written for a null key or value.
    pub(super) null: Vec<u8>,
    /// The number of keys and values that could not be decoded.
    failures: u64,
    has_reported_binary_key: bool,
    may_suggest_decode: bool,
}

/// A line of `--output json`: a [`Record`] whose key and value may be any JSON.
#[derive(Serialize)]
struct DecodedRecord<'a, H> {
    topic: &'a str,
    partition: Option<i32>,
    offset: Option<i64>,
    timestamp: Option<i64>,
    key: Box<RawValue>,
    value: Box<RawValue>,
    headers: H,
    /// `key_schema_id`, `key_decoded` or `key_error`, and the same for the value.
    #[serde(flatten)]
    outcomes: Map<String, Value>,
}

impl Decoding {
    pub(super) fn new(mut parts: Parts, shows_schemas: bool) -> Result<Self> {
        if shows_schemas {
            parts.schemas()?;
        }

        Ok(Self {
            parts,
            shows_schemas,
            selection: None,
            null: Vec::new(),
            failures: 0,
            has_reported_binary_key: false,
            may_suggest_decode: std::io::stdout().is_terminal(),
        })
    }

    pub(super) fn matches(&mut self, record: &Consumed<'_>) -> Result<bool> {
        match &mut self.selection {
            Some(selection) => selection.matches(&mut self.parts, record),
            None => Ok(true),
        }
    }

    /// Writes one record. Fails without writing it if the registry is unavailable.
    pub(crate) fn write(
        &mut self,
        shape: &RecordFormat,
        out: &mut Vec<u8>,
        record: &Consumed<'_>,
    ) -> Result<(), Stop> {
        let key = self.decode(shape, Part::Key, record)?;
        let value = self.decode(shape, Part::Value, record)?;
        if matches!((&key, &value), (Outcome::Plain, Outcome::Plain)) {
            return Ok(shape.write(out, record, &self.null)?);
        }
        if *shape == RecordFormat::Json {
            return write_json(out, record, [key, value], &self.parts)
                .map_err(|error| Stop::from(format!("cannot write a record as JSON: {error}")));
        }

        let text = |outcome: Outcome| match outcome {
            Outcome::Decoded(decoded, _) => Some(decoded.text().as_bytes().to_vec()),
            _ => None,
        };
        let (key, value) = (text(key), text(value));
        let mut shown = record.clone();
        shown.key = key.as_deref().or(shown.key);
        shown.value = value.as_deref().or(shown.value);
        Ok(shape.write(out, &shown, &self.null)?)
    }

    /// Fails if any key or value could not be decoded.
    pub(crate) fn finish(&self) -> Result<(), Stop> {
        match self.failures {
            0 => Ok(()),
            count => fail!(
                "{count} of the keys and values could not be decoded, and were printed unchanged"
            ),
        }
    }

    fn decode(
        &mut self,
        shape: &RecordFormat,
        part: Part,
        record: &Consumed<'_>,
    ) -> Result<Outcome> {
        if !is_shown(shape, part) {
            return Ok(Outcome::Plain);
        }
        if !self.shows_schemas && self.parts.decoder(part).is_none() {
            if self.parts.has_used_schemas() && std::mem::take(&mut self.may_suggest_decode) {
                say("gofka: records with a schema are printed as bytes; add --decode to read them");
            }
            return Ok(Outcome::Plain);
        }

        let outcome = self.parts.decode(part, record)?;
        match &outcome {
            Outcome::Decoded(..) | Outcome::Plain => {}
            // Binary keys are common, and some of them start like a schema id.
            Outcome::UnknownId(why) if part == Part::Key => {
                if !std::mem::replace(&mut self.has_reported_binary_key, true) {
                    let failure = part.failure(record, why);
                    say(&format!("gofka: {failure} (only the first such key is reported)"));
                }
            }
            Outcome::UnknownId(why) | Outcome::Failed(why) => {
                self.failures += 1;
                let last =
                    if self.failures == REPORTS_MAX { " (no more are reported)" } else { "" };
                if self.failures <= REPORTS_MAX {
                    say(&format!("gofka: {}{last}", part.failure(record, why)));
                }
            }
        }
        Ok(outcome)
    }
}

fn is_shown(shape: &RecordFormat, part: Part) -> bool {
    use record_format::Part::{Key, KeyLength, Value, ValueLength, ValueLengthBinary};

    match shape {
        RecordFormat::Json | RecordFormat::Console(_) => true,
        RecordFormat::Raw | RecordFormat::Hex => part == Part::Value,
        RecordFormat::Template(pieces) => pieces.iter().any(|piece| match part {
            Part::Key => matches!(piece, Key | KeyLength),
            Part::Value => matches!(piece, Value | ValueLength | ValueLengthBinary),
        }),
    }
}

fn write_json(
    out: &mut Vec<u8>,
    record: &Consumed<'_>,
    [decoded_key, decoded_value]: [Outcome; 2],
    parts: &Parts,
) -> serde_json::Result<()> {
    let Record { partition, offset, timestamp, key, value, headers, .. } =
        record_format::json(record);
    let mut outcomes = Map::new();
    let mut field = |part: Part, decoded: Outcome, data: Option<Data<'_>>| match decoded {
        Outcome::Decoded(decoded, id) => {
            if let Some(id) = id {
                let id = match id {
                    SchemaId::Id(id) => id.into(),
                    SchemaId::Guid(guid) => guid_text(guid).into(),
                };
                outcomes.insert(format!("{}_schema_id", part.name()), id);
            } else if parts.decoder(part) != Some(Decoder::Text) {
                // `gofka produce` refuses this field, because it would write other bytes.
                outcomes.insert(format!("{}_decoded", part.name()), true.into());
            }
            match decoded {
                Decoded::Json(json) => RawValue::from_string(json),
                Decoded::Text(text) => to_raw_value(&text),
            }
        }
        Outcome::UnknownId(why) | Outcome::Failed(why) => {
            outcomes.insert(format!("{}_error", part.name()), why.into());
            to_raw_value(&data)
        }
        Outcome::Plain => to_raw_value(&data),
    };
    let (key, value) =
        (field(Part::Key, decoded_key, key)?, field(Part::Value, decoded_value, value)?);
    let topic = record.topic;
    let line = DecodedRecord { topic, partition, offset, timestamp, key, value, headers, outcomes };
    serde_json::to_writer(&mut *out, &line)?;
    out.push(b'\n');
    Ok(())
}
