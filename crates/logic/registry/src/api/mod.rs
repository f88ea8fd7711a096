//! Confluent's REST API, as a function from a request and a snapshot to a response and records.
//!
//! `routes.rs` selects the handler. The handlers are grouped by the first segment of their paths.

mod candidate;
mod compatibility;
mod delete;
mod handler;
mod inherit;
mod query;
mod register;
mod routes;
mod schemas;
mod settings;
mod subjects;

use bytes::Bytes;
use gofka_core::coordinator::batch_bytes;
use serde_json::json;

use crate::error::{Code, Denial, Error, Result};
use crate::permissions::{Access, Permissions};
use crate::record::to_json;
use crate::shard::Commit;
use crate::store::Store;
use handler::{Handler, Outcome, Target};
use query::Query;
use routes::Route;

/// An HTTP request.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// The method, such as `GET`.
    pub method: String,
    /// The path below the registry's root, and the query: `/subjects?deleted=true`.
    pub target: String,
    /// The body.
    pub body: Bytes,
    /// Whether the client fails on fields that it does not know, as old Java clients do.
    pub omits_guid: bool,
}

/// An HTTP response with a JSON body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// The body.
    pub body: Bytes,
}

impl Response {
    /// An error. The first three digits of `code` are the status.
    pub fn error(code: u32, message: &str) -> Self {
        let status = if code < 1_000 { code } else { code / 100 } as u16;
        Self { status, body: to_json(&json!({ "error_code": code, "message": message })).into() }
    }

    /// An error from outside the registry, with the code that clients expect for `status`.
    pub fn with_status(status: u16, message: &str) -> Self {
        let code = match status {
            401 => 40101,
            403 => 40301,
            422 => 42209,
            500 => 50001,
            other => other.into(),
        };
        Self::error(code, message)
    }
}

/// How much work a request may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// It looks up one schema or setting.
    Lookup,
    /// It lists many entries, or parses schemas. It needs `gofka_schema::limits::STACK_BYTES`.
    Compute,
    /// The same, and it may change the registry.
    Change,
}

/// The result of a request. The response may be sent once the commit has succeeded.
#[derive(Debug)]
pub struct Decision {
    /// The response.
    pub response: Response,
    /// The records, and what the response depends on.
    pub commit: Commit,
    /// The permission that the caller lacked.
    pub denial: Option<Denial>,
    /// What the records change, for the audit log.
    pub change: Option<String>,
}

/// A request whose route is known.
#[derive(Clone, Debug)]
pub struct Call {
    request: Request,
    route: &'static Route,
    target: Target,
    query: Query,
}

impl Call {
    /// Finds the route of `request`, or returns the error response.
    pub fn parse(request: Request) -> std::result::Result<Self, Response> {
        let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
        let (route, target) = routes::find(&request.method, path).map_err(|it| respond(&it))?;
        let query = Query::parse(query);
        Ok(Self { request, route, target, query })
    }

    /// The request.
    pub const fn request(&self) -> &Request {
        &self.request
    }

    /// The subject in the request's path, if there is one.
    pub fn subject(&self) -> Option<&str> {
        Some(self.target.subject.as_str()).filter(|subject| !subject.is_empty())
    }

    /// The methods and paths that the API has.
    pub fn routes() -> impl Iterator<Item = (&'static str, &'static str)> {
        routes::ROUTES.iter().map(|route| (route.method, route.path))
    }

    /// How much work the request may be.
    pub fn effort(&self) -> Effort {
        // Another format of a schema is made by parsing the schema.
        let converts = self.query.get("format").is_some();
        if converts && self.route.effort == Effort::Lookup {
            Effort::Compute
        } else {
            self.route.effort
        }
    }

    /// Whether a lookup may have to visit so many versions that it counts as [`Effort::Compute`].
    /// A simple schema can have its id in every subject, or be imported by every subject, and the
    /// ACLs of each are checked.
    pub fn searches_widely(&self, store: &Store) -> bool {
        const VISITS_MAX: usize = 256;
        let Target { id, subject, version, .. } = &self.target;
        let mut visited: Vec<(&str, i32)> = Vec::new();
        if let Some(id) = *id {
            if store.contexts().nth(VISITS_MAX).is_some() {
                return true;
            }
            let uses = store.contexts().flat_map(|context| store.uses_of(context, id, ""));
            visited.extend(uses.take(VISITS_MAX + 1).map(|(subject, it)| (subject, it.number)));
        } else if let Some(number) = version.as_ref().and_then(|text| text.trim().parse().ok()) {
            visited.push((subject, number));
        }
        let mut next = 0;
        while next < visited.len() && visited.len() <= VISITS_MAX {
            let (subject, number) = visited[next];
            visited.extend(store.referrers(subject, number).take(VISITS_MAX));
            next += 1;
        }
        visited.len() > VISITS_MAX
    }

    /// Decides the request on `store`, whose topic accepts records of up to `record_bytes_max`.
    pub fn decide(
        &self,
        store: &Store,
        permissions: &dyn Permissions,
        record_bytes_max: usize,
    ) -> Decision {
        let handler = Handler {
            store,
            access: Access { permissions, store },
            target: &self.target,
            query: &self.query,
            body: &self.request.body,
            omits_guid: self.request.omits_guid,
        };
        let outcome = (self.route.handle)(&handler).and_then(|it| check_size(it, record_bytes_max));
        let based_on = store.last_record();
        match outcome {
            Ok(Outcome { body, records, change, depends_on }) => Decision {
                response: Response { status: 200, body: body.into() },
                commit: Commit { based_on: depends_on.or(based_on), records },
                denial: None,
                change,
            },
            Err(error) => Decision {
                response: respond(&error),
                commit: Commit { based_on, records: Vec::new() },
                denial: error.denial,
                change: None,
            },
        }
    }
}

fn respond(error: &Error) -> Response {
    Response::error(error.code as u32, &error.message)
}

fn check_size(outcome: Outcome, record_bytes_max: usize) -> Result<Outcome> {
    match outcome.records.chunks(1).map(batch_bytes).find(|size| *size > record_bytes_max) {
        None => Ok(outcome),
        Some(size) => Err(Code::TooLarge.with(format!(
            "Schema too large: its record has {size} bytes, but the topic _schemas accepts only \
             {record_bytes_max}. Raise max.message.bytes on that topic"
        ))),
    }
}
