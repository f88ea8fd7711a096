//! `gofka produce --schema`: encodes JSON keys and values with registered schemas.

use clap::Args;
use gofka_admin::record_json::Record;
use gofka_admin::registry::encoder::Encoder;
use gofka_admin::{ConnectionSettings, Result};
use gofka_schema::framing::{KEY_HEADER, VALUE_HEADER};

use super::json::Encoded;
use crate::registry_connection::RegistryFlag;

/// The schemas to encode with.
#[derive(Args, Debug)]
pub(crate) struct SchemaFlags {
    /// Encode each value from JSON with the latest schema of this subject. Blank lines are skipped
    #[arg(long, value_name = "SUBJECT")]
    schema: Option<String>,
    /// Use this version of --schema
    #[arg(long, value_name = "N", requires = "schema")]
    schema_version: Option<i32>,
    /// The Protobuf message of the values [default: the first one in the schema]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    /// Encode each key from JSON with the latest schema of this subject
    #[arg(long, value_name = "SUBJECT")]
    key_schema: Option<String>,
    /// Use this version of --key-schema
    #[arg(long, value_name = "N", requires = "key_schema")]
    key_schema_version: Option<i32>,
    /// The Protobuf message of the keys [default: the first one in the schema]
    #[arg(long, value_name = "NAME", requires = "key_schema")]
    key_message: Option<String>,
    #[command(flatten)]
    pub(super) registry: RegistryFlag,
}

/// Encodes keys, values, or both.
pub(crate) struct Encoding {
    pub(crate) key: Option<Encoder>,
    pub(crate) value: Option<Encoder>,
}

impl SchemaFlags {
    pub(crate) const fn encodes_values(&self) -> bool {
        self.schema.is_some()
    }

    /// Fetches the schemas. Returns `None` if the flags name none.
    pub(crate) fn load(&self, access: &ConnectionSettings) -> Result<Option<Encoding>> {
        if self.schema.is_none() && self.key_schema.is_none() {
            return Ok(None);
        }
        let registry = self.registry.connect(access)?;
        let load = |subject: &Option<String>, version, message: &Option<String>| {
            let load = |subject| Encoder::load(&registry, subject, version, message.clone());
            subject.as_deref().map(load).transpose()
        };
        let key = load(&self.key_schema, self.key_schema_version, &self.key_message)?;
        let value = load(&self.schema, self.schema_version, &self.message)?;
        Ok(Some(Encoding { key, value }))
    }
}

impl Encoding {
    pub(crate) const fn parts(&self) -> Encoded {
        Encoded { key: self.key.is_some(), value: self.value.is_some() }
    }

    /// Replaces the JSON text in `record`. A record without a key gets `default_key`.
    pub(crate) fn encode<'a>(
        &self,
        mut record: Record<'a>,
        default_key: Option<&str>,
    ) -> Result<Record<'a>> {
        if let Some(encoder) = &self.key {
            let key = record.key.as_ref().map(|key| key.0.as_ref());
            let key = key.or(default_key.map(str::as_bytes));
            record.key = key.map(|json| encoder.encode("key", json)).transpose()?;
            // Consumers would prefer the id in this header to the new one.
            record.headers.retain(|(name, _)| name != KEY_HEADER);
        }
        if let Some(encoder) = &self.value {
            let value = record.value.as_ref();
            record.value = value.map(|json| encoder.encode("value", &json.0)).transpose()?;
            record.headers.retain(|(name, _)| name != VALUE_HEADER);
        }
        Ok(record)
    }
}
