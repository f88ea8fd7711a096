//! `gofka consume --decode`: writes records whose keys and values are decoded to JSON.
//!
//! Data that cannot be decoded is written as it is without `--decode`, and is reported.

use gofka_admin::fail;
use gofka_admin::record_json::{Data, Record};
use gofka_admin::registry::{Decoded, Decoder, Registry, guid_text};
use gofka_schema::framing::SchemaId;
use rdkafka::message::{BorrowedHeaders, BorrowedMessage, Headers as _, Message, OwnedMessage};
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value};

use crate::record_format::{self, Part, RecordFormat};
use crate::{Stop, say};

/// After this many records that cannot be decoded, the others are only counted.
const REPORTS_MAX: u64 = 10;

/// Decodes and writes records.
pub(crate) struct Decoding {
    decoder: Decoder,
    /// The number of keys and values that could not be decoded.
    failures: u64,
    has_reported_binary_key: bool,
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
    /// `key_schema_id` or `key_error`, and the same for the value.
    #[serde(flatten)]
    outcomes: Map<String, Value>,
}

impl Decoding {
    pub(crate) fn new(registry: Registry) -> Self {
        Self { decoder: Decoder::new(registry), failures: 0, has_reported_binary_key: false }
    }

    /// Writes one record. Fails without writing it if the registry is unavailable.
    pub(crate) fn write(
        &mut self,
        shape: &RecordFormat,
        out: &mut Vec<u8>,
        record: &BorrowedMessage<'_>,
    ) -> Result<(), Stop> {
        let has = |wanted: &[Part]| match shape {
            RecordFormat::Json | RecordFormat::Console(_) => true,
            RecordFormat::Raw | RecordFormat::Hex => wanted.contains(&Part::Value),
            RecordFormat::Template(parts) => parts.iter().any(|part| wanted.contains(part)),
        };
        let shows_key = has(&[Part::Key, Part::KeyLength]);
        let shows_value = has(&[Part::Value, Part::ValueLength, Part::ValueLengthBinary]);
        let key = self.decode(record, true, record.key().filter(|_| shows_key))?;
        let value = self.decode(record, false, record.payload().filter(|_| shows_value))?;
        if *shape == RecordFormat::Json {
            return write_json(out, record, key, value)
                .map_err(|error| Stop::from(format!("cannot write a record as JSON: {error}")));
        }
        let bytes = |decoded: Decoded, data: Option<&[u8]>| match decoded {
            Decoded::Json { text, .. } => Some(text.into_bytes()),
            _ => data.map(<[u8]>::to_vec),
        };
        let shown = OwnedMessage::new(
            bytes(value, record.payload()),
            bytes(key, record.key()),
            record.topic().to_owned(),
            record.timestamp(),
            record.partition(),
            record.offset(),
            record.headers().map(BorrowedHeaders::detach),
        );
        Ok(shape.write(out, &shown)?)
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
        record: &BorrowedMessage<'_>,
        is_key: bool,
        data: Option<&[u8]>,
    ) -> Result<Decoded, String> {
        let Some(data) = data else { return Ok(Decoded::NoSchema) };
        let (topic, part) = (record.topic(), if is_key { "key" } else { "value" });
        let headers = record.headers().into_iter().flat_map(|headers| headers.iter());
        let headers = headers.map(|header| (header.key.as_bytes(), header.value));
        let failed = |why: &dyn std::fmt::Display| {
            let (partition, offset) = (record.partition(), record.offset());
            format!("cannot decode the {part} at offset {offset} of {topic}-{partition}: {why}")
        };
        let decoded = self.decoder.decode(topic, is_key, data, headers);
        let decoded = decoded.map_err(|why| failed(&why))?;
        match &decoded {
            Decoded::Json { .. } | Decoded::NoSchema => {}
            // Binary keys are common, and some of them start like a schema id.
            Decoded::UnknownId(why) if is_key => {
                if !std::mem::replace(&mut self.has_reported_binary_key, true) {
                    say(&format!("gofka: {} (only the first such key is reported)", failed(why)));
                }
            }
            Decoded::UnknownId(why) | Decoded::Failed(why) => {
                self.failures += 1;
                let last =
                    if self.failures == REPORTS_MAX { " (no more are reported)" } else { "" };
                if self.failures <= REPORTS_MAX {
                    say(&format!("gofka: {}{last}", failed(why)));
                }
            }
        }
        Ok(decoded)
    }
}

fn write_json(
    out: &mut Vec<u8>,
    record: &impl Message,
    decoded_key: Decoded,
    decoded_value: Decoded,
) -> serde_json::Result<()> {
    let Record { partition, offset, timestamp, key, value, headers, .. } =
        record_format::json(record);
    let mut outcomes = Map::new();
    let mut field = |name: &str, decoded: Decoded, data: Option<Data<'_>>| match decoded {
        Decoded::Json { id, text } => {
            let id = match id {
                SchemaId::Id(id) => id.into(),
                SchemaId::Guid(guid) => guid_text(guid).into(),
            };
            outcomes.insert(format!("{name}_schema_id"), id);
            RawValue::from_string(text)
        }
        Decoded::UnknownId(why) | Decoded::Failed(why) => {
            outcomes.insert(format!("{name}_error"), why.into());
            to_raw_value(&data)
        }
        Decoded::NoSchema => to_raw_value(&data),
    };
    let (key, value) = (field("key", decoded_key, key)?, field("value", decoded_value, value)?);
    let topic = record.topic();
    let line = DecodedRecord { topic, partition, offset, timestamp, key, value, headers, outcomes };
    serde_json::to_writer(&mut *out, &line)?;
    out.push(b'\n');
    Ok(())
}
