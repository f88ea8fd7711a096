//! Sends a query to the leader of `_schemas`, and retries while the leader changes.
//!
//! Used by the HTTP server of every node, also of a dedicated controller, and by the validation of
//! records.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use gofka_cluster::internal::keys::{REGISTRY_DELETE, REGISTRY_QUESTION};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::NodeId;
use gofka_core::topic_name::SCHEMAS;
use gofka_raft::{Controller, MetadataImage, PeerError};
use gofka_registry::limits::BODY_BYTES_MAX;
use gofka_registry::{Call, Effort, QualifiedId, Request, Response};
use gofka_replicas::replication::Links;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::leader::Leader;
use super::messages::{self, Answer, Client, Digests, NoReply, Query, Reply};

/// For a request with all its attempts. It is longer than a failover, and shorter than clients
/// wait.
const REQUEST_LIMIT: Duration = Duration::from_secs(20);
/// Between two attempts.
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// The lookups that a node forwards at the same time, and likewise the other requests. Each takes a
/// connection to the leader's internal listener, which replication and the quorum need too.
const FORWARDED_MAX: usize = 64;

const FOREIGN_TOPIC: &str = "The topic _schemas exists, but does not belong to Gofka's schema \
    registry. If another registry uses the topic, stop that registry first. Then hand the topic \
    over with: gofka topic alter _schemas -c cleanup.policy=compact -c registry.store=true";

/// The way to the leader. Clones share it.
#[derive(Clone, Debug)]
pub struct Router {
    controller: Controller,
    links: Arc<dyn Links>,
    /// `None` on a dedicated controller.
    local: Option<Arc<Leader>>,
    /// Lookups have their own turns, so that they do not wait behind slow requests.
    lookup_turns: Arc<Semaphore>,
    other_turns: Arc<Semaphore>,
}

impl Router {
    /// The router of a node. `local` answers if this node is the leader.
    pub fn new(controller: Controller, links: Arc<dyn Links>, local: Option<Arc<Leader>>) -> Self {
        let turns = || Arc::new(Semaphore::new(FORWARDED_MAX));
        Self { controller, links, local, lookup_turns: turns(), other_turns: turns() }
    }

    /// Serves a request of the REST API.
    pub fn serve(&self, client: Client, call: Call) -> BoxFuture<'_, Reply> {
        Box::pin(async move { self.ask(&Query::Http(client, call.into()), REQUEST_LIMIT).await })
    }

    /// Serves a request in the form of `tagged_fields::REGISTRY_CALL`.
    pub async fn serve_field(&self, client: Client, field: &Bytes) -> Bytes {
        let head = field.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let words = str::from_utf8(head).ok().and_then(|head| head.split_once(' '));
        let Some((method, target)) = words else { return Bytes::new() };
        let request = Request {
            method: method.to_owned(),
            target: target.to_owned(),
            body: field.slice(field.len().min(head.len() + 1)..),
            omits_guid: false,
        };
        let call = if field.len() > BODY_BYTES_MAX {
            Err(Response::error(
                42209,
                &format!("The request has more than {BODY_BYTES_MAX} bytes"),
            ))
        } else {
            Call::parse(request)
        };
        let response = match call {
            Ok(call) => self.serve(client, call).await.response,
            Err(response) => response,
        };
        [&response.status.to_be_bytes()[..], &response.body].concat().into()
    }

    /// What `ids` mean in this cluster. A leader before release 0.5.0 responds with an error.
    pub(crate) async fn digests(&self, ids: &[QualifiedId]) -> Result<Digests, ApiError> {
        let body = self.ask(&Query::Digests(ids.to_vec()), REQUEST_LIMIT).await.response.body;
        serde_json::from_slice(&body).map_err(|_| {
            let error: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
            let cause = error["message"].as_str().unwrap_or("The response is malformed");
            let why = format!("cannot read the schemas of this cluster. {cause}");
            ApiError::new(ErrorCode::CoordinatorNotAvailable, why)
        })
    }

    /// The leader's reply, or an error response after `limit`.
    pub(super) async fn ask(&self, query: &Query, limit: Duration) -> Reply {
        let mut failure = None;
        let attempts = async {
            let mut pause = PAUSE_MIN;
            loop {
                // An attempt that the limit cuts short may have stored its change.
                let earlier = failure.replace(NoReply::Uncertain);
                match self.ask_once(query).await {
                    Ok(reply) => return Some(reply),
                    Err(NoReply::Uncertain) if query.must_not_repeat() => return None,
                    // A later refusal does not prove that an earlier attempt has stored nothing.
                    Err(_) if earlier == Some(NoReply::Uncertain) => {}
                    Err(why) => failure = Some(why),
                }
                sleep(pause).await;
                pause = (pause * 2).min(PAUSE_MAX);
            }
        };
        let reply = timeout(limit, attempts).await.ok().flatten();
        reply.unwrap_or_else(|| explain(failure.unwrap_or(NoReply::Uncertain)).into())
    }

    async fn ask_once(&self, query: &Query) -> Answer {
        let is_foreign = |image: &MetadataImage| {
            image.topic(SCHEMAS).is_some() && image.schema_store().is_none()
        };
        let mut image = self.controller.image();
        if is_foreign(&image) {
            // The topic may just have been handed over.
            self.controller.refresh().await.map_err(|_| NoReply::NotReady)?;
            image = self.controller.image();
            if is_foreign(&image) {
                return Ok(Response::error(50301, FOREIGN_TOPIC).into());
            }
        }
        let node = self.responsible(&image).ok_or(NoReply::NotReady)?;
        drop(image);
        match &self.local {
            Some(local) if node == self.controller.node() => local.answer(query).await,
            _ => Box::pin(self.forward(node, query)).await,
        }
    }

    /// The leader of `_schemas`. Until that topic exists, any broker can answer.
    fn responsible(&self, image: &MetadataImage) -> Option<NodeId> {
        match image.topic(SCHEMAS) {
            Some(topic) => topic.partitions.first()?.leader,
            None if self.local.is_some() => Some(self.controller.node()),
            None => image.brokers.keys().copied().find(|broker| image.is_live(*broker)),
        }
    }

    async fn forward(&self, node: NodeId, query: &Query) -> Answer {
        let turns = match query {
            Query::Http(_, call) if call.effort() != Effort::Lookup => &self.other_turns,
            Query::Digests(_) => &self.other_turns,
            Query::Http(..) | Query::Registration(_) => &self.lookup_turns,
        };
        let _turn = turns.acquire().await.expect("it is never closed");
        if self.responsible(&self.controller.image()) != Some(node) {
            return Err(NoReply::NotReady);
        }
        let key = if query.must_not_repeat() { REGISTRY_DELETE } else { REGISTRY_QUESTION };
        let mut images = self.controller.subscribe();
        // A leader that hangs would otherwise hold the request after another one has taken over.
        let replaced = async {
            let has_moved = |image: &Arc<MetadataImage>| {
                image.topic(SCHEMAS).is_some() && self.responsible(image) != Some(node)
            };
            drop(images.wait_for(has_moved).await);
        };
        let call = self.links.call(node, (key, 0), query.encode(), REQUEST_LIMIT);
        tokio::select! {
            answer = call => match answer {
                Ok(message) => messages::decode_answer(&message),
                Err(PeerError::NoAnswer(_)) => Err(NoReply::Uncertain),
                Err(_) => Err(NoReply::NotReady),
            },
            () = replaced => Err(NoReply::Uncertain),
        }
    }
}

fn explain(why: NoReply) -> Response {
    let (code, message) = match why {
        NoReply::NotReady => (
            50003,
            "The leader of the topic _schemas is not available, or is still loading. Try again, \
             and check the cluster with gofka doctor",
        ),
        NoReply::TooFewReplicas => (
            50001,
            "The change was not stored, because too few replicas of the topic _schemas are in \
             sync. Check the cluster with gofka doctor",
        ),
        NoReply::Uncertain => (
            50002,
            "The leader of the topic _schemas did not confirm the request in time. A change may \
             have been stored; check before you repeat a deletion",
        ),
    };
    Response::error(code, message)
}
