//! Asks the schema registry in the client's name, for each request, so that its ACLs apply.

use std::collections::HashSet;

use bytes::Bytes;
use gofka_auth::authorizer::{CLUSTER_NAME, ResourceType};
use gofka_core::config::broker_setting;
use gofka_core::ids::Uuid;
use gofka_node::audit::{self, Denied};
use gofka_registry::{Call, Denial, Request, context_of};
use gofka_rest_format::body::SchemaVersion;
use gofka_rest_format::{Error, Result};
use gofka_schema::Format;
use gofka_schema::framing::SchemaId;
use gofka_schema::limits::{TEXT_BYTES_MAX, TOTAL_BYTES_MAX};
use gofka_services::registry;
use percent_encoding::{NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde_json::{Value, json};

use crate::client::Client;
use crate::codec::Source;

/// The ID and texts of the schema that a write names. A text has no ID before [`register`].
pub(super) async fn chosen(
    client: &Client,
    subject: &str,
    version: &SchemaVersion,
) -> Result<(Option<i32>, Source)> {
    let versions = format!("/subjects/{}/versions", escape(subject));
    let found = match version {
        SchemaVersion::Id(id) => {
            return Ok((Some(*id), by_id(client, subject, SchemaId::Id(*id)).await?));
        }
        SchemaVersion::Latest => ask(client, format!("{versions}/latest"), None).await?,
        SchemaVersion::Number(number) => ask(client, format!("{versions}/{number}"), None).await?,
        SchemaVersion::Text(_, text) if text.len() > TEXT_BYTES_MAX => {
            return Err(Error::new(
                413,
                format!("a schema may have at most {TEXT_BYTES_MAX} bytes"),
            ));
        }
        SchemaVersion::Text(format, text) => {
            return Ok((None, Source { format: *format, text: text.clone(), imports: Vec::new() }));
        }
    };
    Ok((Some(id_of(&found)?), with_imports(client, &found, context_of(subject)).await?))
}

/// Returns the ID of `source`, which may be registered already.
pub(super) async fn register(client: &Client, subject: &str, source: &Source) -> Result<i32> {
    let schema = json!({"schemaType": source.format.name(), "schema": source.text});
    id_of(&ask(client, format!("/subjects/{}/versions", escape(subject)), Some(&schema)).await?)
}

fn id_of(response: &Value) -> Result<i32> {
    let id = response["id"].as_i64().and_then(|id| id.try_into().ok());
    id.ok_or_else(|| Error::new(503, "the schema registry returned no ID"))
}

/// The schema with this ID. `subject` selects its context.
pub(super) async fn by_id(client: &Client, subject: &str, id: SchemaId) -> Result<Source> {
    let (path, mut query) = match id {
        SchemaId::Id(id) => (format!("/schemas/ids/{id}"), format!("subject={}", escape(subject))),
        SchemaId::Guid(guid) => {
            (format!("/schemas/guids/{}", Uuid::from_bytes(guid)), String::new())
        }
    };
    let found = match ask(client, format!("{path}?{query}"), None).await {
        // The producer may name its subjects in another way.
        Err(error) if error.status() == 404 && !query.is_empty() => {
            query.clear();
            ask(client, path.clone(), None).await?
        }
        found => found?,
    };
    // References are relative to the schema's own context.
    let context = match id {
        _ if found["references"][0].is_null() => String::new(),
        SchemaId::Guid(_) => {
            text(&ask(client, format!("{path}/ids"), None).await?[0]["context"]).to_owned()
        }
        SchemaId::Id(_) => {
            let subjects =
                ask(client, format!("{path}/subjects?deleted=true&{query}"), None).await?;
            context_of(text(&subjects[0])).to_owned()
        }
    };
    with_imports(client, &found, &context).await
}

enum Step {
    Fetch {
        name: String,
        subject: String,
        version: i64,
    },
    /// All imports of the schema with this name and text are complete.
    Finish(String, String),
}

async fn with_imports(client: &Client, schema: &Value, context: &str) -> Result<Source> {
    let format = Format::from_name(text(&schema["schemaType"])).unwrap_or_default();
    let mut source =
        Source { format, text: text(&schema["schema"]).to_owned(), imports: Vec::new() };
    let mut steps = references(schema, context);
    let mut names = HashSet::new();
    let mut size = 0;
    while let Some(step) = steps.pop() {
        match step {
            Step::Finish(name, text) => source.imports.push((name, text)),
            Step::Fetch { name, subject, version } if names.insert(name.clone()) => {
                let target = format!(
                    "/subjects/{}/versions/{version}?deleted={}",
                    escape(&subject),
                    version > 0
                );
                let found = ask(client, target, None).await?;
                size += text(&found["schema"]).len();
                if size > TOTAL_BYTES_MAX {
                    return Err(Error::new(42205, "the schema's references are too large"));
                }
                steps.push(Step::Finish(name, text(&found["schema"]).to_owned()));
                steps.extend(references(&found, context_of(&subject)));
            }
            Step::Fetch { .. } => {}
        }
    }
    Ok(source)
}

fn references(schema: &Value, context: &str) -> Vec<Step> {
    let mut steps = Vec::new();
    for reference in schema["references"].as_array().into_iter().flatten().rev() {
        let subject = text(&reference["subject"]);
        steps.push(Step::Fetch {
            name: text(&reference["name"]).to_owned(),
            subject: if subject.starts_with(":.") {
                subject.to_owned()
            } else {
                format!(":{context}:{subject}")
            },
            version: reference["version"].as_i64().unwrap_or(-1),
        });
    }
    steps
}

async fn ask(client: &Client, target: String, body: Option<&Value>) -> Result<Value> {
    let broker = &client.gateway.broker;
    if !broker.config.is_on(broker_setting::REGISTRY_ENABLE) {
        return Err(Error::new(
            42205,
            "this broker has registry.enable=false, so it has no schemas",
        ));
    }
    let method = if body.is_some() { "POST" } else { "GET" }.to_owned();
    let body = body.map_or_else(Bytes::new, |body| body.to_string().into());
    let caller = &client.admitted.caller;
    let user = registry::Client {
        user: caller.user.clone(),
        has_certificate: false,
        address: caller.peer,
        owner: None,
    };
    let reply = match Call::parse(Request { method, target, body, omits_guid: true }) {
        Ok(call) => broker.schemas.router.serve(user.clone(), call).await,
        Err(response) => response.into(),
    };
    if let Some(Denial { operation, topic }) = reply.denial {
        let resource = if topic.is_some() { ResourceType::Topic } else { ResourceType::Cluster };
        let name = audit::shown(topic.as_deref().unwrap_or(CLUSTER_NAME)).to_owned();
        let denied = Denied { principal: audit::who(&user.principal()), operation, resource, name };
        broker.audit.denied(broker.clock.monotonic(), caller.peer, denied);
    }
    let body: Value = serde_json::from_slice(&reply.response.body).unwrap_or_default();
    let code = match reply.response.status {
        200 => return Ok(body),
        401 | 403 => 40301,
        404 => 40403,
        409 => 409,
        500.. => 503,
        _ => 42205,
    };
    Err(Error::new(code, format!("schema registry: {}", text(&body["message"]))))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn escape(subject: &str) -> PercentEncode<'_> {
    utf8_percent_encode(subject, NON_ALPHANUMERIC)
}
