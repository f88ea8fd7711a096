//! A registry to send requests to, its callers, and the schemas that many tests use.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::coordinator::{DecidedReply, Runner, StateMachine, replay_batch};
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_core::time::Now;
use gofka_registry::limits::BODY_BYTES_MAX;
use gofka_registry::{
    Call, Commit, Decision, Permissions, Request, Response, SchemaShard, Store, UnsupportedSchemas,
};
use serde_json::{Value, json};

use crate::log::Log;

/// The body of a request without one.
pub(crate) const NONE: &Value = &Value::Null;

/// A caller. By default it may do everything.
#[derive(Default)]
pub(crate) struct User {
    /// The operations that it may perform on topics.
    grants: Option<Vec<(Operation, &'static str)>>,
    /// How often the registry has asked for a permission.
    pub(crate) checks: Cell<usize>,
}

impl User {
    pub(crate) fn with(grants: &[(Operation, &'static str)]) -> Self {
        Self { grants: Some(grants.to_vec()), ..Self::default() }
    }

    fn has(&self, is_wanted: impl Fn(&(Operation, &'static str)) -> bool) -> bool {
        self.checks.set(self.checks.get() + 1);
        self.grants.as_ref().is_none_or(|grants| grants.iter().any(is_wanted))
    }
}

impl Permissions for User {
    fn may(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        self.has(|grant| resource == ResourceType::Topic && grant.0 == operation && grant.1 == name)
    }

    fn may_on_any_topic(&self, operation: Operation) -> bool {
        self.has(|grant| grant.0 == operation)
    }

    fn has_owner(&self, name: &str) -> bool {
        name.starts_with("owned.")
    }
}

pub(crate) struct Registry {
    runner: Runner<SchemaShard, ()>,
    pub(crate) log: Log,
    /// What the shard has reported after loading.
    pub(crate) events: Vec<UnsupportedSchemas>,
    pub(crate) user: User,
    pub(crate) is_old_java_client: bool,
}

impl Registry {
    pub(crate) fn empty() -> Self {
        Self::load(Log::default())
    }

    /// An empty registry that accepts any change of a schema.
    pub(crate) fn unchecked() -> Self {
        let mut registry = Self::empty();
        registry.ok("PUT /config", &json!({"compatibility": "NONE"}));
        registry
    }

    pub(crate) fn load(mut log: Log) -> Self {
        let mut shard = SchemaShard::new(Arc::new(BODY_BYTES_MAX));
        for (offset, entry) in &log.entries {
            replay_batch(&mut shard, &entry.batch(*offset), |_, _| {}).unwrap();
        }
        let mut runner = Runner::new(shard, Offset(log.end));
        let events = runner.start(&mut log, Now::default()).unwrap();
        Self { runner, log, events, user: User::default(), is_old_java_client: false }
    }

    /// The registry that a new leader loads after the whole log was compacted.
    pub(crate) fn compacted(&self) -> Self {
        let mut log = self.log.clone();
        log.compact(log.end, true);
        Self::load(log)
    }

    pub(crate) fn snapshot(&self) -> Arc<Store> {
        self.runner.machine().snapshot()
    }

    /// Decides a request such as `GET /subjects`, without committing it.
    pub(crate) fn decide(&self, request: &str, body: &Value) -> Decision {
        let call = call(request, body, self.is_old_java_client).unwrap();
        call.decide(&self.snapshot(), &self.user, BODY_BYTES_MAX)
    }

    pub(crate) fn commit(&mut self, commit: Commit) -> DecidedReply<Result<(), ErrorCode>> {
        self.runner.submit(&mut self.log, Now::default(), (), commit).unwrap();
        self.runner.take_replies().next().unwrap().1
    }

    /// The status and the body of the response. A body that is not JSON is returned as a string.
    pub(crate) fn send(&mut self, request: &str, body: &Value) -> (u16, Value) {
        let response = call(request, body, self.is_old_java_client).map(|call| {
            let decision = call.decide(&self.snapshot(), &self.user, BODY_BYTES_MAX);
            let writes = !decision.commit.records.is_empty();
            assert_eq!(decision.change.is_some(), writes, "each change is audited");
            assert_eq!(self.commit(decision.commit).reply, Ok(()));
            decision.response
        });
        let (Ok(Response { status, body }) | Err(Response { status, body })) = response;
        let text = str::from_utf8(&body).unwrap();
        (status, serde_json::from_str(text).unwrap_or_else(|_| text.into()))
    }

    #[track_caller]
    pub(crate) fn ok(&mut self, request: &str, body: &Value) -> Value {
        let (status, response) = self.send(request, body);
        assert_eq!(status, 200, "{request}: {response}");
        response
    }

    #[track_caller]
    pub(crate) fn get(&mut self, target: &str) -> Value {
        self.ok(&format!("GET {target}"), NONE)
    }

    /// Checks that a request fails with `code` and writes nothing. Returns the message.
    #[track_caller]
    pub(crate) fn fails(&mut self, request: &str, body: &Value, code: u32) -> String {
        let end = self.log.end;
        let (status, error) = self.send(request, body);
        assert_eq!(error, json!({"error_code": code, "message": error["message"]}), "{request}");
        assert!(code.to_string().starts_with(&status.to_string()));
        assert_eq!(self.log.end, end);
        error["message"].as_str().unwrap().to_owned()
    }

    /// Registers a schema, and returns its id.
    #[track_caller]
    pub(crate) fn register(&mut self, subject: &str, body: &Value) -> i64 {
        self.ok(&format!("POST /subjects/{subject}/versions"), body)["id"].as_i64().unwrap()
    }

    /// Soft-deletes a subject or a version, and then deletes it permanently.
    #[track_caller]
    pub(crate) fn purge(&mut self, path: &str) {
        self.ok(&format!("DELETE {path}"), NONE);
        self.ok(&format!("DELETE {path}?permanent=true"), NONE);
    }
}

pub(crate) fn call(request: &str, body: &Value, omits_guid: bool) -> Result<Call, Response> {
    let (method, target) = request.split_once(' ').unwrap();
    let body = if body.is_null() { Bytes::new() } else { body.to_string().into() };
    Call::parse(Request { method: method.into(), target: target.into(), body, omits_guid })
}

/// The body with this Avro schema.
pub(crate) fn avro(schema: &Value) -> Value {
    json!({"schema": schema.to_string()})
}

/// The body with an Avro record that has these fields and types.
pub(crate) fn record(name: &str, fields: &[(&str, &str)]) -> Value {
    let fields: Vec<Value> = fields.iter().map(|it| json!({"name": it.0, "type": it.1})).collect();
    avro(&json!({"type": "record", "name": name, "fields": fields}))
}

/// The body with an Avro record without fields.
pub(crate) fn named(name: &str) -> Value {
    record(name, &[])
}

/// The body with an Avro record that uses the type `imported` from version 1 of `subject`.
pub(crate) fn importing(name: &str, imported: &str, subject: &str) -> Value {
    let references = json!([{"name": imported, "subject": subject, "version": 1}]);
    with(record(name, &[("part", imported)]), &json!({"references": references}))
}

/// `body` with more fields.
pub(crate) fn with(mut body: Value, fields: &Value) -> Value {
    body.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    body
}
