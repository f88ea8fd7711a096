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
use gofka_core::record::NewRecord;
use serde::Deserialize;
use serde_json::{Value, json};

use super::request::{Change, ClientSettings, invalid, one_topic};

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
}

impl Part {
    fn bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) => text.as_bytes(),
            Self::Bytes(data) => &data.0,
        }
    }
}

fn bytes<'a>(data: Option<&'a Data<'_>>) -> Option<&'a [u8]> {
    data.map(|data| data.0.as_ref())
}

impl Change for Produce {
    /// Enough for a record of the default maximum size, in hexadecimal.
    const BODY_BYTES_MAX: usize = 3 << 20;

    fn describe(&self) -> String {
        format!("produce a record to topic {}", self.topic)
    }

    fn apply_with(mut self, settings: &ClientSettings, registry: &Registry) -> Result<Value> {
        let mut schemas = Vec::new();
        for (name, part) in [("key", &mut self.key), ("value", &mut self.value)] {
            let (Some(Part::Text(json)), subject) = (&*part, format!("{}-{name}", self.topic))
            else {
                continue;
            };
            match registry.live_versions(&subject) {
                Ok(versions) if versions.is_empty() => continue,
                // The broker then refuses the record too, and names the permission.
                Err(error) if error.status() == Some(403) => continue,
                found => found.map_err(about(&subject))?,
            };
            let encoder = Encoder::load(registry, &subject, None, None)?;
            let data = encoder.encode(name, json.as_bytes()).map_err(|why| {
                invalid(format!(
                    "{why}; to write bytes without the schema, give them in hexadecimal"
                ))
            })?;
            *part = Some(Part::Bytes(data));
            schemas.push(encoder.name);
        }
        let mut written = self.apply(settings)?;
        written["schemas"] = schemas.into();
        Ok(written)
    }

    fn apply(self, settings: &ClientSettings) -> Result<Value> {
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
        let headers = self.headers.iter().map(|(name, it)| (name.as_bytes(), bytes(it.as_ref())));
        let record = NewRecord {
            timestamp: clock::now(),
            key: self.key.as_ref().map(Part::bytes),
            value: self.value.as_ref().map(Part::bytes),
            headers: &headers.collect::<Vec<_>>(),
        };
        let offset = wait(Producer::default().send(&mut client, (&topics[0], index), &[record]))?;
        Ok(json!({"partition": index, "offset": offset}))
    }
}
