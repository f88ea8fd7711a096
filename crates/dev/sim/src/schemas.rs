//! The requests that clients send to the schema registry, and their form in its REST API.

use gofka_registry::{Request, Response};
use serde_json::{Value, json};

/// An Avro record with one optional field, which is named after this number. Any two of these
/// schemas are compatible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Schema(pub(crate) u64);

impl Schema {
    fn body(self) -> String {
        let field = json!({ "name": format!("f{}", self.0), "type": "int", "default": 0 });
        let schema = json!({ "type": "record", "name": "R", "fields": [field] });
        json!({ "schema": schema.to_string() }).to_string()
    }

    fn parse(text: &str) -> Option<Self> {
        let schema: Value = serde_json::from_str(text).ok()?;
        schema["fields"][0]["name"].as_str()?.strip_prefix('f')?.parse().ok().map(Self)
    }
}

/// One request of a client.
#[derive(Clone, Debug, Hash)]
pub(crate) enum SchemaRequest {
    Register {
        subject: String,
        schema: Schema,
    },
    /// Looks up the version of the subject that has this schema.
    Find {
        subject: String,
        schema: Schema,
    },
    Fetch {
        id: i64,
    },
    /// Deletes the subject's latest version, or the whole subject.
    Delete {
        subject: String,
        is_version: bool,
        is_permanent: bool,
    },
}

/// What a response tells the client.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) enum SchemaResponse {
    /// The version is missing if the schema was fetched by its id.
    Found {
        id: i64,
        schema: Schema,
        version: Option<i64>,
    },
    Deleted,
    NotFound,
}

impl SchemaRequest {
    pub(crate) fn to_http(&self) -> Request {
        let (method, target, body) = match self {
            Self::Register { subject, schema } => {
                ("POST", format!("/subjects/{subject}/versions"), schema.body())
            }
            Self::Find { subject, schema } => {
                ("POST", format!("/subjects/{subject}"), schema.body())
            }
            Self::Fetch { id } => ("GET", format!("/schemas/ids/{id}"), String::new()),
            Self::Delete { subject, is_version, is_permanent } => {
                let version = if *is_version { "/versions/latest" } else { "" };
                let target = format!("/subjects/{subject}{version}?permanent={is_permanent}");
                ("DELETE", target, String::new())
            }
        };
        Request { method: method.to_owned(), target, body: body.into(), omits_guid: false }
    }

    /// Reads the response to this request. `None` if the registry must never respond like this.
    pub(crate) fn read(&self, response: &Response) -> Option<SchemaResponse> {
        let body: Value = serde_json::from_slice(&response.body).ok()?;
        let id = match (self, response.status) {
            (Self::Delete { .. }, 200) => return Some(SchemaResponse::Deleted),
            (Self::Fetch { id }, 200) => *id,
            (_, 200) => body["id"].as_i64()?,
            (Self::Find { .. } | Self::Fetch { .. } | Self::Delete { .. }, 404) => {
                return Some(SchemaResponse::NotFound);
            }
            _ => return None,
        };
        let schema = Schema::parse(body["schema"].as_str()?)?;
        Some(SchemaResponse::Found { id, schema, version: body["version"].as_i64() })
    }
}
