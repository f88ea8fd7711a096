//! Runs the console's API requests on blocking threads, and turns their results into responses.
//!
//! Queries, changes, searches and live views have separate queues, so that none starves another.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::body::{Bytes, HttpBody};
use axum::extract::rejection::ExtensionRejection;
use axum::extract::{Extension, FromRequestParts, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use gofka_admin::registry::{Registry, RegistryError, Transport, with_stack};
use gofka_admin::{Error, Result};
use gofka_core::containment::contain;
use gofka_core::error::ErrorCode;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::api::decoding::Schemas;
use crate::api::request::{Change, ClientSettings, invalid};
use crate::api::schemas::{DISABLED, EMPTY};
use crate::browser_rules::{check_post, refused};

/// The maximum number of queries that are handled concurrently.
const QUERIES_MAX: usize = 4;
/// The same limit for changes, for search steps, and for the steps of live views.
const OTHERS_MAX: usize = 2;
/// How long a request may wait in its queue.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a request's body may take to arrive. A slow body must not delay a node's shutdown.
const BODY_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum body size of a step, whose cursor has an entry for each partition.
const STEP_BYTES_MAX: usize = 1 << 20;
/// The maximum total size of the bodies of all changes in progress. Steps have the same limit.
const BODIES_BYTES_MAX: usize = 16 << 20;
/// The response to a request that has waited for too long.
const BUSY: &str = "the console is busy with other requests; try again in a moment";
/// The maximum length of a change's description in the audit log.
const DESCRIPTION_CHARS_MAX: usize = 1_000;

/// A browser that the server has admitted to the console.
#[derive(Clone)]
pub struct Visitor {
    /// How the console connects to the brokers for this browser.
    pub settings: ClientSettings,
    /// Calls the schema registry as this browser's user; `None` if the registry is disabled.
    pub registry: Option<Arc<dyn Transport>>,
    /// Whether `_schemas` exists. Without it, a search need not look for schema ids.
    pub has_schemas_topic: bool,
    /// The user's name, if the browser has authenticated.
    pub user: Option<String>,
    /// Why the browser may not request changes; `None` if it may.
    pub read_only: Option<&'static str>,
    /// Writes an event to the audit log, with the user and the browser's address.
    pub audit: Arc<dyn Fn(AuditEvent<'_>) + Send + Sync>,
}

impl Visitor {
    /// Runs `work`, which may decode records, from a blocking thread.
    fn with_schemas<T: Send>(&self, work: impl FnOnce(Schemas) -> T + Send) -> T {
        let registry = self.registry.clone().map(Registry::new).ok_or(DISABLED);
        let schemas = registry.and_then(|it| self.has_schemas_topic.then_some(it).ok_or(EMPTY));
        with_schema_limits(|| work(schemas))
    }
}

/// What the console reports to the audit log.
#[derive(Clone, Copy, Debug)]
pub enum AuditEvent<'a> {
    /// A change was refused, because the console is read-only or another site sent the request.
    Refused {
        /// The route.
        path: &'a str,
    },
    /// A change was made, or has failed.
    Finished {
        /// The change in words.
        change: &'a str,
        /// The name of the error code. The message is left out, because it may quote a secret.
        error: Option<&'static str>,
    },
}

/// The permits for handling each kind of request.
#[derive(Clone)]
pub(super) struct Queues {
    queries: Arc<Semaphore>,
    changes: Arc<Semaphore>,
    pub(super) searches: Arc<Semaphore>,
    pub(super) follows: Arc<Semaphore>,
    /// One permit for each byte of the bodies of changes.
    change_bytes: Arc<Semaphore>,
    /// One permit for each byte of the bodies of steps.
    step_bytes: Arc<Semaphore>,
    timeout: Duration,
}

impl Queues {
    pub(super) fn new() -> Self {
        let [queries, changes, searches, follows] =
            [QUERIES_MAX, OTHERS_MAX, OTHERS_MAX, OTHERS_MAX]
                .map(|permits| Arc::new(Semaphore::new(permits)));
        let [change_bytes, step_bytes] =
            [BODIES_BYTES_MAX; 2].map(|permits| Arc::new(Semaphore::new(permits)));
        let timeout = QUEUE_TIMEOUT;
        Self { queries, changes, searches, follows, change_bytes, step_bytes, timeout }
    }
}

/// A browser request that has passed access control.
pub(super) struct Visit {
    queues: Queues,
    pub(super) visitor: Visitor,
}

impl FromRequestParts<Queues> for Visit {
    type Rejection = ExtensionRejection;

    async fn from_request_parts(parts: &mut Parts, all: &Queues) -> Result<Self, Self::Rejection> {
        let Extension(visitor) = Extension::from_request_parts(parts, all).await?;
        Ok(Self { queues: all.clone(), visitor })
    }
}

impl Visit {
    /// Responds with the result of `query` as JSON.
    pub(super) async fn query(
        self,
        query: impl FnOnce(&ClientSettings) -> Result<Value> + Send + 'static,
    ) -> Response {
        self.run(|queues| &queues.queries, Box::new(move |it| Ok(query(&it.settings)?))).await
    }

    /// Responds to a query that returns records.
    pub(super) async fn records<Q: Send + Sync + 'static>(
        self,
        query: Q,
        run: fn(&ClientSettings, Schemas, &Q) -> Result<Value>,
    ) -> Response {
        let work: Work =
            Box::new(move |it| Ok(it.with_schemas(|schemas| run(&it.settings, schemas, &query))?));
        self.run(|queues| &queues.queries, work).await
    }

    /// Responds to a query of the schema registry.
    pub(super) async fn schemas<Q: Send + Sync + 'static>(
        self,
        query: Q,
        run: fn(&Registry, &Q) -> Result<Value, RegistryError>,
    ) -> Response {
        let work: Work = Box::new(move |it| {
            let disabled = || RegistryError::Unavailable(DISABLED.to_owned());
            let registry = Registry::new(it.registry.clone().ok_or_else(disabled)?);
            Ok(with_schema_limits(|| run(&registry, &query))?)
        });
        self.run(|queues| &queues.queries, work).await
    }

    /// Responds to one step of a search or of a live view.
    pub(super) async fn step<S: DeserializeOwned + Send + 'static>(
        self,
        queue: fn(&Queues) -> &Arc<Semaphore>,
        request: Request,
        run: fn(&ClientSettings, Schemas, S) -> Result<Value>,
    ) -> Response {
        if let Err(why) = check_post(request.headers()) {
            return refused(StatusCode::FORBIDDEN, why);
        }
        let read =
            body(request, STEP_BYTES_MAX, &self.queues.step_bytes, self.queues.timeout).await;
        match read {
            Ok(step) => {
                let work: Work = Box::new(move |it| {
                    Ok(it.with_schemas(|schemas| run(&it.settings, schemas, step.parse()?))?)
                });
                self.run(queue, work).await
            }
            Err((code, why)) => refused(code, &why),
        }
    }

    /// Makes and audits the change in the request's body.
    pub(super) async fn change<C: Change>(self, request: Request) -> Response {
        if let Some(why) = check_post(request.headers()).err().or(self.visitor.read_only) {
            (self.visitor.audit)(AuditEvent::Refused { path: request.uri().path() });
            return refused(StatusCode::FORBIDDEN, why);
        }
        let read =
            body(request, C::BODY_BYTES_MAX, &self.queues.change_bytes, self.queues.timeout).await;
        match read {
            Ok(change) => {
                let work: Work = Box::new(move |it| Ok(audited(it, change.parse::<C>()?)?));
                self.run(|it| &it.changes, work).await
            }
            Err((code, why)) => refused(code, &why),
        }
    }

    async fn run(self, queue: fn(&Queues) -> &Arc<Semaphore>, work: Work) -> Response {
        let turn = queue(&self.queues).clone().acquire_owned();
        let Ok(Ok(permit)) = tokio::time::timeout(self.queues.timeout, turn).await else {
            return refused(StatusCode::SERVICE_UNAVAILABLE, BUSY);
        };
        let response = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            match contain(|| work(&self.visitor)) {
                Ok(value) => Json(value).into_response(),
                Err(Failure { status, why }) => refused(status, &why),
            }
        });
        response.await.expect("no request panics")
    }
}

/// Runs `work`, which may parse schemas, with enough stack and within the node's memory budget.
fn with_schema_limits<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    with_stack(|| gofka_schema::with_memory_budget(work))
}

/// The blocking part of a request.
type Work = Box<dyn FnOnce(&Visitor) -> Result<Value, Failure> + Send>;

/// An error response.
struct Failure {
    status: StatusCode,
    why: String,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self { status: status_of(error.code), why: error.message }
    }
}

impl From<RegistryError> for Failure {
    fn from(error: RegistryError) -> Self {
        let status = match error.status() {
            Some(400 | 422) => StatusCode::BAD_REQUEST,
            Some(403) => StatusCode::FORBIDDEN,
            Some(404) => StatusCode::NOT_FOUND,
            _ => StatusCode::BAD_GATEWAY,
        };
        Self { status, why: error.to_string() }
    }
}

/// Runs on the blocking thread, so that a change is audited even if the browser disconnects.
fn audited(visitor: &Visitor, change: impl Change) -> Result<Value> {
    let description: String = change.describe().chars().take(DESCRIPTION_CHARS_MAX).collect();
    let is_preview = change.is_preview();
    let result = match visitor.registry.clone().map(Registry::new) {
        Some(registry) => with_schema_limits(|| change.apply_with(&visitor.settings, &registry)),
        None => change.apply(&visitor.settings),
    };
    if !is_preview {
        let error = result.as_ref().err().map(|why| why.code.map_or("other", ErrorCode::name));
        (visitor.audit)(AuditEvent::Finished { change: &description, error });
    }
    result
}

/// A request's body, which holds one permit for each of its bytes.
struct JsonBody {
    bytes: Bytes,
    _permits: OwnedSemaphorePermit,
}

impl JsonBody {
    /// Runs on the blocking thread, because the result can be several times larger than the body.
    fn parse<T: DeserializeOwned>(&self) -> Result<T> {
        serde_json::from_slice(&self.bytes)
            .map_err(|error| invalid(format!("the request is invalid: {error}")))
    }
}

/// Reads a body of at most `bytes_max` bytes. Waits up to `timeout` for its share of `budget`.
async fn body(
    request: Request,
    bytes_max: usize,
    budget: &Arc<Semaphore>,
    timeout: Duration,
) -> Result<JsonBody, (StatusCode, String)> {
    let size = request.body().size_hint().upper().unwrap_or(u64::MAX).min(bytes_max as u64);
    let turn = budget.clone().acquire_many_owned(u32::try_from(size).unwrap_or(u32::MAX));
    let Ok(Ok(permits)) = tokio::time::timeout(timeout, turn).await else {
        return Err((StatusCode::SERVICE_UNAVAILABLE, BUSY.to_owned()));
    };
    let read = axum::body::to_bytes(request.into_body(), bytes_max);
    let Ok(read) = tokio::time::timeout(BODY_TIMEOUT, read).await else {
        return Err((StatusCode::REQUEST_TIMEOUT, "the request did not arrive in time".to_owned()));
    };
    let too_large = || format!("the request is larger than the limit of {bytes_max} bytes");
    let bytes = read.map_err(|_| (StatusCode::PAYLOAD_TOO_LARGE, too_large()))?;
    Ok(JsonBody { bytes, _permits: permits })
}

/// The HTTP status for an error of the console's API.
fn status_of(code: Option<ErrorCode>) -> StatusCode {
    match code {
        Some(
            ErrorCode::TopicAuthorizationFailed
            | ErrorCode::GroupAuthorizationFailed
            | ErrorCode::ClusterAuthorizationFailed,
        ) => StatusCode::FORBIDDEN,
        Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::GroupIdNotFound) => {
            StatusCode::NOT_FOUND
        }
        Some(
            ErrorCode::InvalidRequest
            | ErrorCode::InvalidConfig
            | ErrorCode::InvalidTopicException
            | ErrorCode::InvalidPartitions
            | ErrorCode::InvalidReplicationFactor
            | ErrorCode::InvalidRecord
            | ErrorCode::MessageTooLarge
            | ErrorCode::PolicyViolation,
        ) => StatusCode::BAD_REQUEST,
        Some(
            ErrorCode::TopicAlreadyExists | ErrorCode::NonEmptyGroup | ErrorCode::UnknownMemberId,
        ) => StatusCode::CONFLICT,
        _ => StatusCode::BAD_GATEWAY,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[tokio::test]
    async fn a_body_is_read_only_if_the_budget_has_room_for_it() {
        let budget = Arc::new(Semaphore::new(6));
        let read = || body(Request::new("1234".into()), 5, &budget, Duration::from_millis(10));
        let first = read().await.unwrap();
        assert_eq!(first.parse::<i32>(), Ok(1234));
        assert_eq!(read().await.err().map(|it| it.0), Some(StatusCode::SERVICE_UNAVAILABLE));
        drop(first);
        assert_eq!(budget.available_permits(), 6);
    }

    #[tokio::test]
    async fn a_full_queue_refuses_its_own_requests_and_no_others() {
        let queues = Queues { timeout: Duration::from_millis(10), ..Queues::new() };
        let visit = || {
            let (settings, audit) = (ClientSettings(Vec::new()), Arc::new(|_: AuditEvent<'_>| {}));
            let visitor = Visitor {
                settings,
                registry: None,
                has_schemas_topic: false,
                user: None,
                read_only: None,
                audit,
            };
            Visit { queues: queues.clone(), visitor }
        };
        // No search completes until the test joins the barrier.
        let barrier = Arc::new(Barrier::new(OTHERS_MAX + 1));
        let search = |_| {
            let barrier = barrier.clone();
            let work = move |_: &Visitor| {
                barrier.wait();
                Ok(Value::Null)
            };
            tokio::spawn(visit().run(|queues| &queues.searches, Box::new(work)))
        };
        let mut searches: Vec<_> = (0..=OTHERS_MAX).map(search).collect();
        let last = searches.pop().unwrap().await.unwrap();
        assert_eq!(last.status(), StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(visit().query(|_| Ok(Value::Null)).await.status(), StatusCode::OK);
        barrier.wait();
        for search in searches {
            assert_eq!(search.await.unwrap().status(), StatusCode::OK);
        }
    }
}
