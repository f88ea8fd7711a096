//! Decodes the keys and values of one request's records, with the schemas that they name or with
//! the decoders that the user has chosen.
//!
//! Nothing is kept between requests, so a user sees only what its current permissions allow. The
//! registry is not called until a record has a schema id.

use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};

use gofka_admin::clock;
use gofka_admin::registry::{
    Decoded, Decoder, Registry, RegistryError, escape, guid_text, schema_id,
};
use gofka_core::record::{HeaderRef, RecordView};
use gofka_core::schema_id_search::may_have_schema_ids;
use gofka_schema::framing::{self, SchemaId};
use serde::Deserialize;
use serde_json::{Value, json};

use super::schemas::is_of_topic;

/// After this many unknown ids in keys, or in values, the data is probably binary data of another
/// kind. From then on, only the ids of the topic's own subjects are looked up.
const UNKNOWN_IDS_MAX: usize = 16;
const NOT_LOOKED_UP: &str = "the data starts like a schema ID, but no subject of this topic has \
    that ID. Many other IDs here are unknown, too, so the data is probably not encoded with a \
    schema";
/// The number of a topic's versions whose ids are requested for that.
const TOPIC_VERSIONS_MAX: usize = 1_000;
/// Up to this much time for fetching schemas does not count towards the deadline of a scan.
/// Otherwise, each step of a search could end after its first record.
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(10);
/// The maximum size of the JSON of one key or value.
const JSON_BYTES_MAX: usize = 8 << 20;

/// A part of a record that can have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Key,
    Value,
}

impl Part {
    pub(super) const BOTH: [Self; 2] = [Self::Key, Self::Value];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    pub(super) const fn of<'a>(self, record: &RecordView<'a>) -> Option<&'a [u8]> {
        match self {
            Self::Key => record.key,
            Self::Value => record.value,
        }
    }
}

/// The decoders that the user has chosen. A part without one is decoded if it has a schema id.
#[derive(Clone, Copy, Default)]
pub(super) struct Decoders {
    pub(super) key: Option<gofka_filter::Decoder>,
    pub(super) value: Option<gofka_filter::Decoder>,
}

/// The registry to decode records with, or the reason why no record can be decoded.
pub(crate) type Schemas = Result<Registry, &'static str>;

/// A decoded key or value and its schema, if any, or the reason why it cannot be decoded.
pub(super) type Outcome = Result<(gofka_filter::Decoded, Option<SchemaId>), String>;

/// The decoding of one topic's records.
pub(super) struct Decoding {
    /// The error is why the registry cannot be used. It is not called again after a failure.
    source: Result<Source, String>,
    decoders: Decoders,
    /// Whether any record had a schema id.
    pub(super) is_in_use: bool,
    /// Whether the registry was usable when the request began.
    has_registry: bool,
    lookup_time: Duration,
}

impl Decoding {
    pub(super) fn new(schemas: Schemas, topic: &str, decoders: Decoders) -> Self {
        let has_registry = schemas.is_ok();
        let source = schemas.map_err(str::to_owned).map(|registry| Source {
            decoder: Decoder::new(registry.clone()),
            registry,
            topic: topic.to_owned(),
            looked_up: HashSet::new(),
            unknown_counts: [0; 2],
            ids_of_topic: None,
            descriptions: HashMap::new(),
        });
        Self { source, decoders, is_in_use: false, has_registry, lookup_time: Duration::ZERO }
    }

    /// Whether decoding may add something to any of a batch's `count` records.
    pub(super) fn may_apply_to(&self, records: &[u8], count: i32) -> bool {
        let has_decoder = self.decoders.key.is_some() || self.decoders.value.is_some();
        has_decoder || (self.has_registry && may_have_schema_ids(records, count))
    }

    /// Whether any record's `part` can be decoded.
    pub(super) fn can_decode(&self, part: Part) -> bool {
        self.has_registry || self.decoder(part).is_some()
    }

    fn decoder(&self, part: Part) -> Option<gofka_filter::Decoder> {
        if part == Part::Key { self.decoders.key } else { self.decoders.value }
    }

    /// Whether the deadline of a scan has passed, apart from the time for fetching schemas.
    pub(super) fn is_past(&self, deadline: Instant) -> bool {
        clock::timer_now() >= deadline + self.lookup_time.min(LOOKUP_TIME_MAX)
    }

    /// Returns `None` if the part is null, or has no decoder and no schema id.
    pub(super) fn decode(&mut self, part: Part, record: &RecordView<'_>) -> Option<Outcome> {
        self.decode_data(part, part.of(record)?, record.headers())
    }

    /// The same for the `data` of a record with these headers.
    pub(super) fn decode_data<'a>(
        &mut self,
        part: Part,
        data: &[u8],
        headers: impl Iterator<Item = HeaderRef<'a>>,
    ) -> Option<Outcome> {
        if let Some(decoder) = self.decoder(part) {
            return Some(
                decoder.decode(data).map(|text| (text, None)).map_err(|why| why.to_string()),
            );
        }

        let is_key = part == Part::Key;
        let header = framing::find_header(is_key, headers)
            .map(|value| (framing::header_name(is_key).as_bytes(), Some(value)));
        let id = schema_id(is_key, data, header.into_iter())?;
        self.is_in_use = true;
        let source = match &mut self.source {
            Ok(source) => source,
            Err(why) => return Some(Err(why.clone())),
        };
        let (start, lookups) = (clock::timer_now(), source.looked_up.len());
        let outcome = source.decode(id, part, data, header);
        if source.looked_up.len() > lookups || outcome.is_err() {
            self.lookup_time += clock::timer_now() - start;
        }
        outcome.unwrap_or_else(|error| {
            self.source = Err(error.to_string());
            Some(Err(error.to_string()))
        })
    }

    /// Adds `decoded` to the JSON of a record that can be decoded, and returns the added size.
    pub(super) fn add_to(&mut self, shown: &mut Value, record: &RecordView<'_>) -> usize {
        let mut bytes = 0;
        for part in Part::BOTH {
            let Some(outcome) = self.decode(part, record) else { continue };
            shown["decoded"][part.name()] = match outcome {
                Ok((decoded, Some(id))) => {
                    bytes += decoded.text().len();
                    let schema = self.source.as_mut().ok().map(|it| it.describe(id, part));
                    json!({"json": decoded.text(), "schema": schema})
                }
                Ok((decoded, None)) => {
                    bytes += decoded.text().len();
                    json!({ "text": decoded.text() })
                }
                Err(why) => {
                    bytes += why.len();
                    json!({ "error": why })
                }
            };
        }
        bytes
    }
}

/// The registry, and what one request has learned from it.
struct Source {
    registry: Registry,
    decoder: Decoder,
    topic: String,
    /// The ids that were given to the decoder, each with whether it was in a key.
    looked_up: HashSet<(SchemaId, bool)>,
    /// How many of those were unknown, by [`Part`].
    unknown_counts: [usize; 2],
    ids_of_topic: Option<IdsOfTopic>,
    descriptions: HashMap<(SchemaId, bool), Value>,
}

/// The ids and GUIDs of all versions of a topic's subjects.
struct IdsOfTopic {
    ids: HashSet<i32>,
    guids: HashSet<String>,
}

/// A version that has a given schema.
#[derive(Deserialize)]
struct SubjectVersion {
    subject: String,
    version: i32,
}

impl Source {
    fn decode(
        &mut self,
        id: SchemaId,
        part: Part,
        data: &[u8],
        header: Option<HeaderRef<'_>>,
    ) -> Result<Option<Outcome>, RegistryError> {
        let is_key = part == Part::Key;
        let is_new = !self.looked_up.contains(&(id, is_key));
        if is_new {
            if self.unknown_counts[part as usize] >= UNKNOWN_IDS_MAX && !self.topic_has(id)? {
                return Ok(Some(Err(NOT_LOOKED_UP.to_owned())));
            }
            self.looked_up.insert((id, is_key));
        }
        Ok(Some(match self.decoder.decode(&self.topic, is_key, data, header.into_iter())? {
            Decoded::NoSchema => return Ok(None),
            Decoded::Json { text, .. } if text.len() > JSON_BYTES_MAX => Err(format!(
                "its JSON has {} bytes, and the console shows at most {JSON_BYTES_MAX}. Use gofka \
                 consume --decode",
                text.len()
            )),
            Decoded::Json { id, text } => Ok((gofka_filter::Decoded::Json(text), Some(id))),
            Decoded::Failed(why) => Err(why),
            Decoded::UnknownId(why) => {
                self.unknown_counts[part as usize] += usize::from(is_new);
                Err(why)
            }
        }))
    }

    /// Whether a subject of the topic has this schema. Only the first call asks the registry.
    fn topic_has(&mut self, id: SchemaId) -> Result<bool, RegistryError> {
        #[derive(Deserialize)]
        struct Listed {
            id: i32,
            guid: Option<String>,
        }
        if self.ids_of_topic.is_none() {
            let prefix = escape(&format!(":*:{}-", self.topic));
            let listed: Vec<Listed> = self.registry.get(&format!(
                "/schemas?deleted=true&limit={TOPIC_VERSIONS_MAX}&subjectPrefix={prefix}"
            ))?;
            let ids = listed.iter().map(|it| it.id).collect();
            let guids = listed.into_iter().filter_map(|it| it.guid).collect();
            self.ids_of_topic = Some(IdsOfTopic { ids, guids });
        }
        Ok(self.ids_of_topic.as_ref().is_some_and(|known| match id {
            SchemaId::Id(id) => known.ids.contains(&id),
            SchemaId::Guid(guid) => known.guids.contains(&guid_text(guid)),
        }))
    }

    /// The `id` or `guid` of a schema, and a `subject` and `version` that have it, or nulls.
    fn describe(&mut self, id: SchemaId, part: Part) -> Value {
        let Self { registry, topic, descriptions, .. } = self;
        let describe = || {
            let own = format!("{topic}-{}", part.name());
            // The record is worth showing without a link, too.
            let versions = versions_with(registry, id, &own).unwrap_or_default();
            let best = versions
                .into_iter()
                .min_by_key(|it| (it.subject != own, !is_of_topic(&it.subject, topic)));
            let (subject, version) = best.map(|it| (it.subject, it.version)).unzip();
            match id {
                SchemaId::Id(id) => json!({"id": id, "subject": subject, "version": version}),
                SchemaId::Guid(guid) => {
                    json!({"guid": guid_text(guid), "subject": subject, "version": version})
                }
            }
        };
        descriptions.entry((id, part == Part::Key)).or_insert_with(describe).clone()
    }
}

/// The versions that have a schema. `subject` selects the context of an id.
fn versions_with(
    registry: &Registry,
    id: SchemaId,
    subject: &str,
) -> Result<Vec<SubjectVersion>, RegistryError> {
    #[derive(Deserialize)]
    struct InContext {
        context: String,
        id: i32,
    }
    let of_id = |id: i32, subject: &str| {
        let target = format!("/schemas/ids/{id}/versions?deleted=true&subject={}", escape(subject));
        registry.get::<Vec<SubjectVersion>>(&target)
    };
    match id {
        SchemaId::Id(id) => of_id(id, subject),
        SchemaId::Guid(guid) => {
            let target = format!("/schemas/guids/{}/ids", guid_text(guid));
            match registry.get::<Vec<InContext>>(&target)?.first() {
                Some(InContext { context, id }) => of_id(*id, &format!(":{context}:")),
                None => Ok(Vec::new()),
            }
        }
    }
}
