//! The HTTP side of the schema registry: below `/registry`, and at the root of `registry.addr`.
//!
//! It admits the client (`registry_access.rs`), reads the body within a memory budget, and passes
//! the request to the leader of `_schemas`. Every error has the registry's JSON body, because
//! clients fail on any other.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody, to_bytes};
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use gofka_assembly::Broker;
use gofka_auth::authorizer::{CLUSTER_NAME, ResourceType};
use gofka_auth::principal::Principal;
use gofka_node::audit::{self, Denied};
use gofka_node::metrics::Metrics;
use gofka_registry::limits::BODY_BYTES_MAX;
use gofka_registry::{Call, Denial};
use gofka_services::registry::{Client, Reply, Router};
use gofka_tls::listener::TlsConfig;
use serde_json::json;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::time::timeout;

use super::guard::{Guard, Refusal};
use super::kafka_listeners::KafkaListeners;
use super::registry_access::{Arrival, admit, admits_anonymous};
use super::tls::{Accepted, Peer};
use crate::faults;

/// The path of the registry on `http.addr`.
pub(crate) const PREFIX: &str = "/registry";

/// Names the cluster. Commands ask for it before they send a password, so it needs none.
const CLUSTER_PATH: &str = "/v1/metadata/id";

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
/// The memory for the bodies of all requests. A small body is not counted.
const BODIES_BYTES_MAX: usize = 8 * BODY_BYTES_MAX;
const SMALL_BODY_BYTES: usize = 64 << 10;
/// The memory for the responses that clients have not read yet. A small one is not counted.
const RESPONSES_BYTES_MAX: usize = 512 << 20;
/// A body that is too large is read up to this size. Many clients read no response while they send.
const DISCARDED_BYTES_MAX: usize = 8 * BODY_BYTES_MAX;
/// For a client to send its body.
const BODY_LIMIT: Duration = Duration::from_secs(30);

/// The registry's routes on one node. Clones share them.
#[derive(Clone, Debug)]
pub struct Registry {
    guard: Arc<Guard>,
    listeners: Arc<KafkaListeners>,
    metrics: Arc<Metrics>,
    /// Set once the node is ready.
    router: Arc<OnceLock<Router>>,
    /// Set on a broker with fault injection.
    faulty_broker: Arc<OnceLock<Weak<Broker>>>,
    bodies: Arc<Semaphore>,
    responses: Arc<Semaphore>,
}

impl Registry {
    /// The registry of a starting node.
    pub fn new(guard: Arc<Guard>, listeners: Arc<KafkaListeners>, metrics: Arc<Metrics>) -> Self {
        let bodies = Semaphore::new(BODIES_BYTES_MAX).into();
        let (responses, router) = (Semaphore::new(RESPONSES_BYTES_MAX).into(), Arc::default());
        Self { guard, listeners, metrics, router, faulty_broker: Arc::default(), bodies, responses }
    }

    pub(super) fn admits_anonymous(&self, peer: Peer) -> bool {
        let image = self.guard.image();
        image.is_ok_and(|image| admits_anonymous(&self.guard, &self.listeners, peer, &image))
    }

    /// The TLS settings with which `registry.addr` asks for client certificates, if it does.
    pub(super) fn client_certificates(&self) -> Option<TlsConfig> {
        self.listeners.client_certificates.clone()
    }

    /// Starts to serve requests through `router`.
    pub(super) fn open(&self, router: Router) {
        let _ = self.router.set(router);
    }

    /// Applies the fault rules of `broker` from now on.
    pub(super) fn inject_faults(&self, broker: &Arc<Broker>) {
        let _ = self.faulty_broker.set(Arc::downgrade(broker));
    }

    /// Serves `request`, whose path starts with `prefix`.
    pub(super) async fn serve(
        &self,
        from: Accepted,
        mut request: Request,
        prefix: &str,
    ) -> Response {
        let arrival = Arrival::of(from, &mut request);
        let target = request.uri().path_and_query().map_or("", |target| target.as_str());
        let target = target.strip_prefix(prefix).unwrap_or(target).to_owned();
        let method = request.method().as_str().to_owned();
        let omits_guid = is_old_java_client(arrival.headers());
        let served = async {
            if method == "GET" && target == CLUSTER_PATH {
                return self.name_cluster().map(Some);
            }
            let client = admit(&self.guard, &self.listeners, &arrival).await?;
            let (body, _memory) = self.read_body(request).await?;
            let request = gofka_registry::Request { method, target, body, omits_guid };
            let response = self.serve_with_faults(client, arrival.headers(), request).await;
            response.map(|response| count_response(&self.responses, response)).transpose()
        };
        // The text of a schema is user text, which a browser must not take for a page.
        let headers =
            [(header::CONTENT_TYPE, MEDIA_TYPE), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
        let response = match served.await {
            Ok(None) => return closed_connection(),
            Ok(Some(gofka_registry::Response { status, body })) => {
                let status =
                    StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
                (status, headers, body).into_response()
            }
            Err(refusal) => {
                let error =
                    gofka_registry::Response::with_status(refusal.code.as_u16(), &refusal.why);
                refusal.with((headers, error.body))
            }
        };
        self.metrics.schemas.responded(response.status().as_u16());
        response
    }

    /// The response has the form that Confluent documents for this path.
    fn name_cluster(&self) -> Result<gofka_registry::Response, Refusal> {
        let image = self.guard.image()?;
        let id = image.advertised_cluster_id();
        let clusters = json!({"kafka-cluster": id, "schema-registry-cluster": "gofka"});
        let body = json!({"scope": {"path": [], "clusters": clusters}, "id": ""});
        Ok(gofka_registry::Response { status: 200, body: body.to_string().into() })
    }

    /// Serves a request of the console, which has admitted its client as `user` or anonymously.
    #[cfg_attr(not(feature = "commands"), expect(dead_code, reason = "for the console"))]
    pub(super) async fn serve_admitted(
        &self,
        user: Option<&Principal>,
        peer: Peer,
        request: gofka_registry::Request,
    ) -> gofka_registry::Response {
        let user = user.map(|user| user.name().to_owned());
        let client = Client { user, has_certificate: false, address: peer.address, owner: None };
        self.serve_client(client, request).await
    }

    /// `None` if a fault rule closes the connection.
    async fn serve_with_faults(
        &self,
        client: Client,
        headers: &HeaderMap,
        request: gofka_registry::Request,
    ) -> Option<gofka_registry::Response> {
        let Some(broker) = self.faulty_broker.get().and_then(Weak::upgrade) else {
            return Some(self.serve_client(client, request).await);
        };
        let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok());
        let handling = Box::pin(self.serve_client(client, request.clone()));
        faults::registry::intercept(&broker, agent.unwrap_or_default(), request, handling).await
    }

    async fn serve_client(
        &self,
        client: Client,
        request: gofka_registry::Request,
    ) -> gofka_registry::Response {
        let Some(router) = self.router.get() else {
            return gofka_registry::Response::error(
                503,
                "This node is starting. Try again shortly",
            );
        };
        let call = match Call::parse(request) {
            Ok(call) => call,
            Err(response) => return response,
        };
        let Reply { response, denial } = router.serve(client.clone(), call).await;
        if let Some(Denial { operation, topic }) = denial {
            let resource =
                if topic.is_some() { ResourceType::Topic } else { ResourceType::Cluster };
            let name = audit::shown(topic.as_deref().unwrap_or(CLUSTER_NAME)).to_owned();
            let principal = audit::who(&client.principal());
            let denied = Denied { principal, operation, resource, name };
            self.guard.audit.denied(self.guard.clock().monotonic(), client.address, denied);
        }
        response
    }

    /// The body, and the memory that it holds until the request is served.
    async fn read_body(
        &self,
        request: Request,
    ) -> Result<(Bytes, Option<SemaphorePermit<'_>>), Refusal> {
        let body = request.into_body();
        let size = body.size_hint().upper().map_or(BODY_BYTES_MAX, |size| size as usize);
        let too_large = || {
            let why = format!(
                "the request's body is incomplete, or has more than {BODY_BYTES_MAX} bytes"
            );
            Refusal::new(StatusCode::UNPROCESSABLE_ENTITY, why)
        };
        if size == 0 {
            return Ok((Bytes::new(), None));
        } else if size > BODY_BYTES_MAX {
            if size <= DISCARDED_BYTES_MAX {
                let _ = timeout(BODY_LIMIT, discard(body)).await;
            }
            return Err(too_large());
        }
        let read = async {
            let counted = if size > SMALL_BODY_BYTES { size as u32 } else { 0 };
            let reserved = self.bodies.acquire_many(counted).await.ok();
            let body = to_bytes(body, size).await.map_err(|_| too_large())?;
            // A chunked body has reserved the largest size.
            let memory = reserved.and_then(|mut reserved| reserved.split(body.len()));
            Ok((body, memory))
        };
        let late =
            || Refusal::new(StatusCode::REQUEST_TIMEOUT, "the request's body came too slowly");
        timeout(BODY_LIMIT, read).await.unwrap_or_else(|_| Err(late()))
    }
}

/// hyper closes the connection, without sending the head, if the body fails at once.
fn closed_connection() -> Response {
    let failure: io::Result<Bytes> = Err(io::ErrorKind::ConnectionAborted.into());
    Response::new(Body::from_stream(futures_util::stream::iter([failure])))
}

async fn discard(mut body: Body) {
    while let Some(Ok(_)) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {}
}

/// The body of a response, with the memory that it holds until the client has read it.
struct CountedBody {
    body: Bytes,
    _memory: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for CountedBody {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

/// Counts a large response against `budget`, or refuses it. Waiting would keep it in memory.
fn count_response(
    budget: &Arc<Semaphore>,
    response: gofka_registry::Response,
) -> Result<gofka_registry::Response, Refusal> {
    let gofka_registry::Response { status, body } = response;
    if body.len() <= SMALL_BODY_BYTES {
        return Ok(gofka_registry::Response { status, body });
    }
    let size = u32::try_from(body.len()).unwrap_or(u32::MAX);
    let Ok(memory) = budget.clone().try_acquire_many_owned(size) else {
        let why = "other clients are still reading too many large responses. Try again shortly";
        return Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, why));
    };
    let body = Bytes::from_owner(CountedBody { body, _memory: memory });
    Ok(gofka_registry::Response { status, body })
}

/// Whether the client may fail on the fields that newer registries send. Confluent's Java client
/// has the JDK's default user agent, and says so when it accepts unknown fields.
fn is_old_java_client(headers: &HeaderMap) -> bool {
    let is_java =
        headers.get(header::USER_AGENT).is_some_and(|it| it.as_bytes().starts_with(b"Java/"));
    is_java && !headers.contains_key("confluent-accept-unknown-properties")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_response_holds_its_memory_until_it_is_dropped() {
        let budget = Arc::new(Semaphore::new(3 * SMALL_BODY_BYTES));
        let count = |size: usize| {
            let response = gofka_registry::Response { status: 200, body: vec![0; size].into() };
            count_response(&budget, response).map_err(|refusal| refusal.code)
        };
        let unread = count(2 * SMALL_BODY_BYTES).unwrap();
        assert_eq!(count(2 * SMALL_BODY_BYTES).err(), Some(StatusCode::SERVICE_UNAVAILABLE));
        assert!(count(SMALL_BODY_BYTES).is_ok());
        drop(unread);
        assert!(count(2 * SMALL_BODY_BYTES).is_ok());
    }
}
