//! The changes that register a schema, delete a version, and set a subject's compatibility level.

use gofka_admin::registry::sample::check_not_sample;
use gofka_admin::registry::{LEVELS, Registry, about, escape};
use gofka_admin::{Error, Result};
use gofka_core::error::ErrorCode;
use gofka_schema::Format;
use serde::Deserialize;
use serde_json::{Value, json};

use super::request::{Change, ClientSettings, invalid};
use super::schemas::DISABLED;

/// Sends a request about `subject`, given as its method and path.
fn call(
    registry: &Registry,
    subject: &str,
    (method, target): (&'static str, &str),
    body: Option<&Value>,
) -> Result<Value> {
    // Without a subject, the path would be that of the whole registry.
    if subject.is_empty() {
        return Err(invalid("the subject is missing"));
    }

    registry.call(method, target, body).map_err(|error| {
        match (error.status(), about(subject)(error)) {
            (Some(403), why) => Error::new(ErrorCode::TopicAuthorizationFailed, why),
            (Some(..500), why) => invalid(why),
            (_, why) => why.into(),
        }
    })
}

/// Registers a schema without references. The response has its `id`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Register {
    subject: String,
    format: String,
    schema: String,
}

impl Change for Register {
    const BODY_BYTES_MAX: usize = 3 << 20;

    fn describe(&self) -> String {
        format!("register a schema under subject {}", self.subject)
    }

    fn apply(self, _: &ClientSettings) -> Result<Value> {
        Err(invalid(DISABLED))
    }

    fn apply_with(self, _: &ClientSettings, registry: &Registry) -> Result<Value> {
        let format = Format::from_name(&self.format);
        let format = format.ok_or_else(|| invalid("format must be AVRO, PROTOBUF or JSON"))?;
        check_not_sample(format, &self.schema).map_err(invalid)?;
        let body = json!({"schemaType": format.name(), "schema": self.schema});
        let target = format!("/subjects/{}/versions", escape(&self.subject));
        let registered = call(registry, &self.subject, ("POST", &target), Some(&body))?;
        Ok(json!({"id": registered["id"], "version": registered["version"]}))
    }
}

/// Soft-deletes one version, or permanently deletes one that is soft-deleted.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DeleteVersion {
    subject: String,
    version: u32,
    #[serde(default)]
    permanent: bool,
}

impl Change for DeleteVersion {
    fn describe(&self) -> String {
        let action = if self.permanent { "permanently delete" } else { "soft-delete" };
        format!("{action} version {} of subject {}", self.version, self.subject)
    }

    fn apply(self, _: &ClientSettings) -> Result<Value> {
        Err(invalid(DISABLED))
    }

    fn apply_with(self, _: &ClientSettings, registry: &Registry) -> Result<Value> {
        let Self { subject, version, permanent } = self;
        let target =
            format!("/subjects/{}/versions/{version}?permanent={permanent}", escape(&subject));

        call(registry, &subject, ("DELETE", &target), None)?;
        Ok(json!({}))
    }
}

/// Sets a subject's own compatibility level.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SetCompatibility {
    subject: String,
    level: String,
}

impl Change for SetCompatibility {
    fn describe(&self) -> String {
        format!("set the compatibility level of subject {} to {}", self.subject, self.level)
    }

    fn apply(self, _: &ClientSettings) -> Result<Value> {
        Err(invalid(DISABLED))
    }

    fn apply_with(self, _: &ClientSettings, registry: &Registry) -> Result<Value> {
        let level = self.level.to_ascii_uppercase();
        if !LEVELS.contains(&level.as_str()) {
            return Err(invalid(format!("level must be one of {}", LEVELS.join(", "))));
        }

        let target = format!("/config/{}", escape(&self.subject));
        call(registry, &self.subject, ("PUT", &target), Some(&json!({ "compatibility": level })))?;
        Ok(json!({}))
    }
}
