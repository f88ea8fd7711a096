//! Writes one record from the console.
//!
//! It sends a single Produce request and never repeats it, so the record cannot be duplicated.

use gofka_admin::record_json::Data;
use gofka_admin::registry::encoder::Encoder;
use gofka_admin::registry::{Registry, about};
use gofka_admin::{Result, clock, offsets};
use gofka_client::blocking::wait;
use gofka_client::produce::Producer;
use gofka_core::partitioner::partition_of_key;
use gofka_core::record::{HeaderRef, NewRecord};
use gofka_schema::framing;
use serde::Deserialize;
use serde_json::{Value, json};

use super::request::{Change, ClientSettings, invalid, one_topic};
use super::schemas::DISABLED;

/// One record for an existing topic. The response has its partition and offset, and the `schemas`
/// that it was encoded with.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Produce {
    topic: String,
    /// By default, the partition is chosen by key, like the Java client does.
    partition: Option<i32>,
    key: Option<Part>,
    value: Option<Part>,
    #[serde(default)]
    headers: Vec<(String, Option<Data<'static>>)>,
}

/// A key or a value. Only text is encoded with the topic's schema.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected text or {\"hex\": \"00ff\"}")]
enum Part {
    Text(String),
    Bytes(Data<'static>),
    Edited(Edited),
}

/// The new JSON of a key or value that had a schema. It is encoded with the same one.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Edited {
    json: String,
    subject: String,
    version: i32,
    /// The old key or value, which says which message of a Protobuf schema it is.
    original: Data<'static>,
}

impl Part {
    fn bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) | Self::Edited(Edited { json: text, .. }) => text.as_bytes(),
            Self::Bytes(data) => &data.0,
        }
    }
}

fn bytes<'a>(data: Option<&'a Data<'_>>) -> Option<&'a [u8]> {
    data.map(|data| data.0.as_ref())
}

/// `framed` without the schema id and the message indexes, for which `header` stands.
fn without_prefix<'a>(framed: &'a [u8], header: &[u8]) -> Option<&'a [u8]> {
    let (_, indexes) = framing::split(header)?;
    framing::split(framed)?.1.strip_prefix(indexes)
}

impl Produce {
    /// The encoder for the key or the value, unless that is written as it is.
    fn encoder(&self, registry: &Registry, is_key: bool) -> Result<Option<Encoder>> {
        let (name, part) = if is_key { ("key", &self.key) } else { ("value", &self.value) };

        match part {
            Some(Part::Text(_)) => {
                let subject = format!("{}-{name}", self.topic);
                match registry.live_versions(&subject) {
                    Ok(versions) if versions.is_empty() => return Ok(None),
                    // The broker then refuses the record too, and names the permission.
                    Err(error) if error.status() == Some(403) => return Ok(None),
                    found => found.map_err(about(&subject))?,
                };
                Encoder::load(registry, &subject, None, None).map(Some)
            }
            Some(Part::Edited(Edited { subject, version, original, .. })) => {
                let framed = framing::find_header(is_key, self.headers()).unwrap_or(&original.0);
                Encoder::load_like(registry, subject, *version, framed).map(Some)
            }
            Some(Part::Bytes(_)) | None => Ok(None),
        }
    }

    fn headers(&self) -> impl Iterator<Item = HeaderRef<'_>> {
        self.headers.iter().map(|(name, value)| (name.as_bytes(), bytes(value.as_ref())))
    }
}

impl Change for Produce {
    /// Enough for a record of the default maximum size, in hexadecimal.
    const BODY_BYTES_MAX: usize = 3 << 20;

    fn describe(&self) -> String {
        format!("produce a record to topic {}", self.topic)
    }

    fn apply_with(mut self, settings: &ClientSettings, registry: &Registry) -> Result<Value> {
        let mut schemas = Vec::new();
        for (name, is_key) in [("key", true), ("value", false)] {
            let Some(encoder) = self.encoder(registry, is_key)? else { continue };
            let part = if is_key { &self.key } else { &self.value };

            let json = part.as_ref().map(Part::bytes).unwrap_or_default();
            let mut data = encoder.encode(name, json).map_err(|why| {
                invalid(format!(
                    "{why}; to write bytes without the schema, give them in hexadecimal"
                ))
            })?;

            // An edited record keeps its schema id where it was. Consumers prefer that header, so
            // no other record may keep it.
            let header = framing::find_header(is_key, self.headers());
            match (part, header.and_then(|header| without_prefix(&data.0, header))) {
                (Some(Part::Edited(_)), Some(rest)) => data = Data(rest.to_vec().into()),
                _ => self.headers.retain(|(header, _)| header != framing::header_name(is_key)),
            }

            *(if is_key { &mut self.key } else { &mut self.value }) = Some(Part::Bytes(data));
            schemas.push(encoder.name);
        }

        let mut written = self.apply(settings)?;
        written["schemas"] = schemas.into();
        Ok(written)
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
        if [&self.key, &self.value].iter().any(|part| matches!(part, Some(Part::Edited(_)))) {
            return Err(invalid(DISABLED));
        }

        let mut client = settings.connect()?;
        let mut topics = [one_topic(&mut client, &self.topic)?];
        if topics[0].is_internal {
            return Err(invalid(format!(
                "only brokers write to the internal topic {}",
                self.topic
            )));
        }
        let count = topics[0].partitions.len().max(1) as u32;
        let by_key = self.key.as_ref().map(Part::bytes).map(|key| partition_of_key(key, count));
        let chosen = self.partition.or(by_key.map(u32::cast_signed));
        offsets::choose(&mut topics, chosen.as_slice()).map_err(invalid)?;
        let led: Vec<_> = topics[0].partitions.iter().filter(|it| it.leader_id.0 >= 0).collect();
        // Records without a key are spread over the partitions by the clock.
        let partition = led.get(clock::now().0 as usize % led.len().max(1)).ok_or(
            "the record was not written, because its partition has no leader; the Cluster page \
             shows which nodes are offline",
        )?;
        let index = partition.partition_index;
        let record = NewRecord {
            timestamp: clock::now(),
            key: self.key.as_ref().map(Part::bytes),
            value: self.value.as_ref().map(Part::bytes),
            headers: &self.headers().collect::<Vec<_>>(),
        };
        let offset = wait(Producer::default().send(&mut client, (&topics[0], index), &[record]))?;
        Ok(json!({"partition": index, "offset": offset}))
    }
}
