//! Decides requests if this member leads, and forwards them to the leader otherwise.
//!
//! A request is decided against the image with all earlier decisions in it, and its records are
//! proposed to raft before the next request is decided: the order of decisions is the order of the
//! log. The proposal names the log offset that it was decided for. If an entry of raft's own, or of
//! another leader, has come in between, the records of the proposal become no-ops, and the request
//! is decided again. The response waits for the commit.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use gofka_core::config::StaticConfig;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, Offset, Uuid};
use openraft::error::ClientWriteError;
use tokio::sync::Mutex;

use crate::decisions::{Decision, Environment, check_leader_stays};
use crate::drains::Drained;
use crate::image::MetadataImage;
use crate::long_work;
use crate::network::Refusal;
use crate::network::messages::{Decided, NotDecided};
use crate::network::peers::{PeerApi, PeerError};
use crate::node::Node;
use crate::raft::{Command, node_of};
use crate::record::MetadataRecord;
use crate::requests::{ControllerRequest, Request, Response};

/// How long a request waits for a leader, and for the response.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// For earlier entries of the log to be applied.
const APPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause before a request without a leader's response is sent again.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Decides requests and proposes their records, for all other parts.
pub(crate) struct Proposer {
    node: Arc<Node>,
    /// The settings that the process was started with.
    pub(crate) fixed: Arc<StaticConfig>,
    new_id: Arc<dyn Fn() -> Uuid + Send + Sync>,
    pending: Mutex<PendingImage>,
}

/// The image that the next decision of this term is made from.
#[derive(Default)]
struct PendingImage {
    term: u64,
    latest: Latest,
    /// Proposals whose outcome is not known. A proposal stays counted if its caller went away,
    /// which costs memory only.
    in_flight: usize,
}

#[derive(Default)]
enum Latest {
    /// The log may have more entries than this member has applied: an entry of raft's own, or
    /// entries that this member proposed before it started again.
    #[default]
    Unknown,
    /// The node's image, in which everything is applied.
    Applied,
    /// The node's image and all proposals that are not applied yet.
    Proposed(Box<MetadataImage>),
}

impl Proposer {
    pub(crate) fn new(
        node: Arc<Node>,
        fixed: Arc<StaticConfig>,
        new_id: Arc<dyn Fn() -> Uuid + Send + Sync>,
    ) -> Self {
        Self { node, fixed, new_id, pending: Mutex::default() }
    }

    pub(crate) fn node(&self) -> NodeId {
        self.node.id
    }

    /// Lets the active controller decide `request`. On return, the local image includes the result.
    pub(crate) async fn request<R: ControllerRequest>(
        &self,
        request: R,
    ) -> Result<R::Response, ApiError> {
        self.request_any(request.into()).await.map(R::response)
    }

    fn request_any(&self, request: Request) -> BoxFuture<'_, Result<Response, ApiError>> {
        Box::pin(async move {
            match tokio::time::timeout(REQUEST_TIMEOUT, self.request_until_answered(request)).await
            {
                Ok(answer) => answer,
                Err(_) if self.node.log.disk_space().is_waited_for() => {
                    Err(no_answer("the disk of this node is full"))
                }
                Err(_) if self.node.log.disk_space().pending_io.is_stalled() => {
                    Err(no_answer("the metadata disk of this node is stalled"))
                }
                Err(_) => Err(no_answer("there is no active controller")),
            }
        })
    }

    async fn request_until_answered(&self, request: Request) -> Result<Response, ApiError> {
        loop {
            let decided = match self.propose(&request).await {
                Err(NotDecided::NotLeader) => self.forward(&request).await,
                here => here,
            };
            match decided {
                Ok((answer, end)) => {
                    self.node.applied(end).await;
                    return Ok(answer);
                }
                Err(NotDecided::NotLeader) => tokio::time::sleep(RETRY_PAUSE).await,
                Err(NotDecided::Unknown) if request.repeats() => {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                Err(NotDecided::Unknown) => {
                    return Err(no_answer(
                        "the connection to the active controller was lost, or it is no longer the \
                         leader",
                    ));
                }
                Err(NotDecided::Refused(error)) => return Err(error),
            }
        }
    }

    /// Returns when another member leads than `leader`.
    async fn replaced(&self, leader: NodeId) {
        let mut metrics = self.node.raft.server_metrics();
        let other = |now: Option<u64>| now.is_some_and(|now| node_of(now) != leader);
        if metrics.wait_for(|metrics| other(metrics.current_leader)).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    async fn forward(&self, request: &Request) -> Decided<Response> {
        let Some((id, member)) = self.node.leader() else { return Err(NotDecided::NotLeader) };
        let call = self.node.peers.call_and_parse(
            id,
            &member,
            PeerApi::Request,
            request,
            REQUEST_TIMEOUT,
            |bytes| request.parse_response(bytes),
        );
        let called = tokio::select! {
            biased;
            called = call => called,
            // A leader that is cut off does not respond.
            () = self.replaced(id) => return Err(NotDecided::Unknown),
        };
        let decided: Result<Decided<Response>, Refusal> = match called {
            Ok(answer) => answer,
            Err(PeerError::NoAnswer(_)) => return Err(NotDecided::Unknown),
            // Nothing was asked.
            Err(_) => return Err(NotDecided::NotLeader),
        };
        decided.unwrap_or(Err(NotDecided::NotLeader))
    }

    /// Decides `request` here, proposes the decision, and waits until it is committed and applied.
    pub(crate) async fn propose(&self, request: &Request) -> Decided<Response> {
        let node = &self.node;
        if let Request::Heartbeat(request) = request {
            // Otherwise the broker could be fenced again before it has responded to raft.
            node.peers.contacts.heard(request.heartbeat.id, node.now());
        }

        let mut drained = Drained::default();
        let is_too_much = request.grows() && node.log.disk_space().is_short();
        loop {
            let term = node.leading_term().await.ok_or(NotDecided::NotLeader)?;
            if is_too_much {
                let text =
                    "The disk of the metadata log is full. Delete topics first to free space.";
                let full = ApiError::new(ErrorCode::KafkaStorageError, text);
                return Err(NotDecided::Refused(full));
            }
            let (answer, end, proposed) = {
                let mut pending = self.pending.lock().await;
                if pending.term != term {
                    *pending = PendingImage { term, ..PendingImage::default() };
                }
                let mut image = match std::mem::take(&mut pending.latest) {
                    Latest::Proposed(image) => image,
                    Latest::Applied => Box::new(MetadataImage::clone(&node.image())),
                    Latest::Unknown => self.latest_image().await.ok_or(NotDecided::NotLeader)?,
                };
                let Decision { records, answer } = self.decide(request, &image, &drained);
                let unasked = drained.take_missing(request, &image, &records);
                // Requests with a result for each partition have left those partitions out.
                let allowed =
                    records.iter().try_for_each(|it| check_leader_stays(&drained.undrained, it));
                if records.is_empty() || !unasked.is_empty() || allowed.is_err() {
                    let end = image.offset;
                    let is_certain = pending.in_flight == 0;
                    pending.latest =
                        if is_certain { Latest::Applied } else { Latest::Proposed(image) };
                    drop(pending);
                    allowed.map_err(NotDecided::Refused)?;
                    if !unasked.is_empty() {
                        drained.wait_for(node, unasked, end).await;
                        continue;
                    }

                    let decided = if is_certain {
                        Some((answer, end))
                    } else {
                        self.decide_on_applied(request, end, &drained).await?
                    };
                    if let Some(decided) = decided {
                        let leads = node.still_leads(term).await;
                        return if leads { Ok(decided) } else { Err(NotDecided::NotLeader) };
                    }
                    // An earlier proposal has failed, and its caller may not have waited for it.
                    self.pending.lock().await.latest = Latest::Unknown;
                    continue;
                }
                let decided_at = Some(image.offset);
                let items = records.len() + image.partition_count();
                let records = long_work::run(items, || replay(&mut image, records));
                let command = Command { records, decided_at };
                let end = image.offset;
                let proposed = node.raft.client_write_ff(command).await;
                let proposed = proposed.map_err(|_stopped| NotDecided::NotLeader)?;
                pending.latest = Latest::Proposed(image);
                pending.in_flight += 1;
                (answer, end, proposed)
            };
            let outcome = proposed.await;
            let holds = matches!(&outcome, Ok(Ok(done)) if done.data.end_offset == end.0);
            self.settle(term, holds).await;
            match outcome {
                Ok(Ok(_)) if holds => return Ok((answer, end)),
                Ok(Ok(_)) => {}
                // After a stop of this member, the next leader may still commit the proposal.
                Ok(Err(ClientWriteError::ForwardToLeader(_))) | Err(_) => {
                    return Err(NotDecided::Unknown);
                }
                Ok(Err(ClientWriteError::ChangeMembershipError(error))) => {
                    let text = format!("The controller is not available: {error}");
                    let refusal = ApiError::new(ErrorCode::BrokerNotAvailable, text);
                    return Err(NotDecided::Refused(refusal));
                }
            }
        }
    }

    /// Removes a proposal from the count. If it has failed, so have the decisions after it.
    async fn settle(&self, term: u64, holds: bool) {
        let mut pending = self.pending.lock().await;
        if pending.term != term {
            return;
        }
        pending.in_flight = pending.in_flight.saturating_sub(1);
        if !holds {
            pending.latest = Latest::Unknown;
        } else if pending.in_flight == 0 && matches!(pending.latest, Latest::Proposed(_)) {
            pending.latest = Latest::Applied;
        }
    }

    /// The node's image, once it has everything that was proposed to raft before.
    async fn latest_image(&self) -> Option<Box<MetadataImage>> {
        let node = &self.node;
        // Raft responds in order, so the log then has all earlier proposals.
        node.raft.with_raft_state(|_| ()).await.ok()?;
        let applied = tokio::time::timeout(APPLY_TIMEOUT, node.applied(node.log.end())).await;
        applied.ok().map(|()| Box::new(MetadataImage::clone(&node.image())))
    }

    /// The response to `request` where the proposals up to `end` leave nothing to change. A
    /// proposal may still be lost, so that the request is decided again on what is applied. `None`
    /// where there is something to change then.
    async fn decide_on_applied(
        &self,
        request: &Request,
        end: Offset,
        drained: &Drained,
    ) -> Result<Option<(Response, Offset)>, NotDecided> {
        let applied = tokio::time::timeout(APPLY_TIMEOUT, self.node.applied(end)).await;
        applied.map_err(|_| NotDecided::NotLeader)?;
        let image = self.node.image();
        let Decision { records, answer } = self.decide(request, &image, drained);
        Ok(records.is_empty().then_some((answer, image.offset)))
    }

    fn decide(
        &self,
        request: &Request,
        image: &MetadataImage,
        drained: &Drained,
    ) -> Decision<Response> {
        let environment = Environment {
            fixed: &self.fixed,
            node: self.node.id,
            new_id: &*self.new_id,
            undrained: &drained.undrained,
        };
        long_work::run(image.partition_count(), || request.decide(image, environment))
    }
}

/// Applies the records of a decision to `image`, and returns them encoded.
fn replay(image: &mut MetadataImage, records: Vec<MetadataRecord>) -> Vec<Vec<u8>> {
    image.offset = image.offset.plus(records.len() as i64);
    let encode = |record: MetadataRecord| {
        image.replay(&record).expect("a decision fits the image it was made from");
        record.encode()
    };
    records.into_iter().map(encode).collect()
}

/// Retriable for every client: Kafka's error for a request that was not forwarded in time.
fn no_answer(why: &str) -> ApiError {
    let text = format!("The controllers did not respond in time: {why}.");
    ApiError::new(ErrorCode::RequestTimedOut, text)
}
