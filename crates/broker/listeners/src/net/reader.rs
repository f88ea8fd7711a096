//! Reads a connection's requests in order: receives a frame, checks it, and runs the handler's
//! stage one.
//!
//! Polled by `connection.rs`. The result of a request goes into the queue that the writer empties.
//! A client that exceeds its quota is not read until its throttle time is over
//! (`requests/src/throttle.rs`).

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_api::cluster::api_versions;
use gofka_api::old_versions;
use gofka_core::time::MonotonicMs;
use gofka_node::audit;
use gofka_node::clock::Stopwatch;
use gofka_node::metrics::{NOTABLE_DELAY, Resource};
use gofka_node::security::plain_clients::PlainConnection;
use gofka_node::trace::{CompletedRequest, Marks};
use gofka_node::transport::{MemoryPermit, Transport, Usage};
use gofka_requests::{
    Api, ConnectionInfo, Cost, ListenerKind, Outcome, RequestContext, States, counted,
};
use gofka_wire::ApiKey;
use tokio_util::sync::CancellationToken;

use super::activity::Activity;
use super::admission::Admission;
use super::close_reason::CloseReason;
use super::connection_context::ConnectionContext;
use super::frames::{Frame, FrameError, Frames, SMALL_BYTES};
use super::grammar::{self, Refusal};
use super::header::{self, Prelude};
use super::queue::{Queue, QueuedResponse, Ticket};
use super::reauthentication::Session;
use super::timing;

/// After a request that took this long in its stage one, other connections get the thread.
const YIELD_AFTER: Duration = Duration::from_millis(5);

/// How the reader ends.
pub(crate) enum ReaderEnd {
    /// The client ended its side, or a handler closes the connection.
    Quiet,
    CloseReason(CloseReason),
}

/// A request after its stage one.
struct Handled {
    prelude: Prelude,
    header_version: i16,
    bytes: usize,
    changes: States,
    permit: MemoryPermit,
    outcome: Outcome,
}

/// The state that is kept between requests.
pub(crate) struct Reader<'a, 's> {
    shared: &'a Arc<ConnectionContext>,
    info: &'a Arc<ConnectionInfo>,
    queue: &'a Queue,
    activity: &'a Activity,
    session: Option<Box<Session<'s>>>,
    /// Cached, because clients do not change their id.
    client_id: Option<Arc<str>>,
    plain: Option<PlainConnection<'a>>,
    usage: Usage,
}

impl<'a, 's> Reader<'a, 's> {
    pub(crate) fn new(
        shared: &'a Arc<ConnectionContext>,
        info: &'a Arc<ConnectionInfo>,
        queue: &'a Queue,
        activity: &'a Activity,
        session: Option<Box<Session<'s>>>,
    ) -> Self {
        Self {
            shared,
            info,
            queue,
            activity,
            session,
            client_id: None,
            plain: None,
            usage: Usage::default(),
        }
    }

    /// Takes requests until there are no more, or `ending` is cancelled.
    pub(crate) async fn run(
        &mut self,
        stream: &impl Transport,
        ending: &CancellationToken,
    ) -> ReaderEnd {
        let is_anonymous = self.info.principal.get().is_none();
        self.plain = (is_anonymous && !self.info.is_same_machine())
            .then(|| self.shared.broker.plain_clients.connection(self.info.peer.ip()));
        let is_owner = self.info.listener.kind == ListenerKind::Owner;
        let mut frames = Frames::new(stream, self.shared, self.activity, is_owner);
        loop {
            let changing = poll_fn(|_| self.queue.poll_room()).await;
            if ending.is_cancelled() {
                return ReaderEnd::Quiet;
            }
            let taking = match frames.next().await {
                // Boxed, so that an idle connection uses no memory for a request.
                Ok(Some(frame)) => Box::pin(self.take(frame, changing)),
                Ok(None) => return ReaderEnd::Quiet,
                Err(error) => return self.refuse(error, frames.client_id()),
            };
            match taking.await {
                None => {}
                Some(ReaderEnd::Quiet) => return ReaderEnd::Quiet,
                Some(ReaderEnd::CloseReason(reason)) => {
                    return ReaderEnd::CloseReason(reason.of_client(self.client_id.clone()));
                }
            }
        }
    }

    fn refuse(&self, error: FrameError, client_id: Option<Arc<str>>) -> ReaderEnd {
        if let FrameError::RemovedVersion { api, version, .. } = error {
            let ConnectionContext { metrics, clock, .. } = &**self.shared;
            let id = audit::shown(client_id.as_deref().unwrap_or_default());
            let client = (id, self.info.peer.ip());
            metrics.old_clients.note_refused(client, (api, version), clock.monotonic());
        }

        ReaderEnd::CloseReason(CloseReason::Frame(error).of_client(client_id))
    }

    /// Handles a request, after the in-flight requests if they are `changing` state that it reads.
    async fn take(&mut self, frame: Frame, changing: States) -> Option<ReaderEnd> {
        let Self { shared, info, queue, activity, .. } = *self;
        let has_quotas = shared.broker.client_quotas.are_set();
        if has_quotas && frame.bytes <= SMALL_BYTES {
            // A response may have throttled the client meanwhile. Larger requests keep memory that
            // others wait for, so they are handled before the pause.
            pause(shared, info, activity).await;
        }
        let mut started = shared.clock.stopwatch();
        if let Some(session) = &mut self.session
            && session.concerns(frame.prelude.key, started)
        {
            if let Err(problem) = Box::pin(session.take(frame, started, queue)).await {
                return Some(ReaderEnd::CloseReason(problem));
            }
            tokio::task::consume_budget().await;
            return None;
        }
        let arrived = started.earlier_by(activity.since_received(shared.clock.uptime_at(started)));
        let (key, sees) = (frame.prelude.key, frame.entry.api.seen());
        if sees.meets(changing) {
            poll_fn(|_| queue.poll_settled(sees)).await;
            started = shared.clock.stopwatch();
        }
        if sees.meets(States::RECORDS) && info.unanswered.is_some() {
            info.unanswered.settle().await;
            started = shared.clock.stopwatch();
        }
        let is_produce = key == ApiKey::Produce as i16;
        if is_produce && shared.admission.must_wait(shared.clock.monotonic_at(started)) {
            Box::pin(self.await_admission(frame.bytes)).await;
            started = shared.clock.stopwatch();
        }
        activity.stage_one(true);
        let handled = self.handle(frame, has_quotas).await;
        activity.stage_one(false);
        if key != ApiKey::ApiVersions as i16 {
            activity.used();
        }
        let done = shared.clock.stopwatch();
        let now = shared.clock.monotonic_at(done);
        activity.touch(now);
        if is_produce {
            Admission::note_spent(done.since(started));
        }
        if let Some(plain) = &mut self.plain {
            plain.note(self.client_id.as_deref(), key, now);
        }
        let marks = Marks::new(started.since(arrived), done.since(arrived));
        if let Err(end) = handled.and_then(|it| self.pass_on(it, arrived, marks, now)) {
            return Some(end);
        }
        if has_quotas {
            pause(shared, info, activity).await;
        }
        // A client that never pauses must not keep the thread from the others, nor one whose
        // requests take long. For Produce requests, the admission yields.
        if !is_produce && done.since(started) >= YIELD_AFTER {
            tokio::task::yield_now().await;
        } else {
            tokio::task::consume_budget().await;
        }
        None
    }

    async fn await_admission(&mut self, bytes: usize) {
        let ConnectionContext { admission, clock, metrics, .. } = &**self.shared;

        // The clients that send most wait longest.
        if admission.wait(clock, &self.usage, bytes).await >= NOTABLE_DELAY {
            let client = self.info.describe_client(self.client_id.as_deref().unwrap_or_default());
            metrics.shortages.note(Resource::Cpu, client, bytes, clock.monotonic());
        }
    }

    /// Stage one.
    async fn handle(&mut self, frame: Frame, has_quotas: bool) -> Result<Handled, ReaderEnd> {
        let Frame { prelude, entry, rest, bytes, mut permit } = frame;
        let (api, version) = (entry.api, prelude.version);
        self.shared.metrics.requests.received(prelude.key, version);
        let body = match self.header(&rest, api, version) {
            Ok(body) => body,
            Err(refusal) => return Err(ReaderEnd::CloseReason(CloseReason::Header(refusal))),
        };
        let mut header_version = api.response_header_version(version);
        let cost = has_quotas.then(|| Arc::new(Cost::new(bytes)));
        let is_current = api.serves(version);
        let is_served = is_current || old_versions::is_old(api, version);
        let checked = is_served.then(|| grammar::check(prelude.key, version, &body));
        let outcome = if let Some(Err(refusal)) = checked {
            let Some(reply) = api.refuse(&self.context(api, version, cost), refusal) else {
                let api = format!("{:?}", api.api_key());
                return Err(ReaderEnd::CloseReason(CloseReason::Body { api, version, refusal }));
            };
            Outcome::Now(reply)
        } else if let Some(Ok(decoded_bytes)) = checked {
            if !permit.try_hold(bytes + decoded_bytes) && bytes > SMALL_BYTES {
                permit.hold(bytes + decoded_bytes).await;
            }
            let context = self.context(api, version, cost);
            let handled = if is_current {
                (entry.handler)(&context, body)
            } else {
                old_versions::handle(entry, &context, body, &mut permit, bytes + decoded_bytes)
            };
            let handled = match &context.cost {
                None => handled.await,
                Some(cost) => Box::pin(counted(&context, cost, handled)).await,
            };
            match handled {
                Ok(outcome) => outcome,
                Err(error) => {
                    let api = format!("{:?}", api.api_key());
                    let problem = CloseReason::Undecodable { api, version, error };
                    return Err(ReaderEnd::CloseReason(problem));
                }
            }
        } else {
            header_version = api.response_header_version(0);
            Outcome::Now(api_versions::unsupported_version())
        };

        // Stage two of most APIs still has the decoded request. A long poll must not keep that much
        // of the budget while it waits.
        let is_long_poll = matches!(api.api_key(), ApiKey::Fetch | ApiKey::ShareFetch);
        let kept_bytes = match (&outcome, checked) {
            (Outcome::Later(_), Some(Ok(decoded_bytes))) if !is_long_poll => decoded_bytes,
            _ => 0,
        };
        permit.release_to(bytes + kept_bytes);
        Ok(Handled { prelude, header_version, bytes, changes: api.changed(), permit, outcome })
    }

    /// Queues the response. A request without a response completes `now`.
    fn pass_on(
        &self,
        handled: Handled,
        arrived: Stopwatch,
        marks: Marks,
        now: MonotonicMs,
    ) -> Result<(), ReaderEnd> {
        let Handled { prelude, header_version, bytes, changes, permit, outcome } = handled;
        let Prelude { key, version, correlation_id } = prelude;
        let (client_id, request_bytes) = (self.client_id.clone(), bytes);
        let answer = match outcome {
            Outcome::Now(reply) => QueuedResponse::Ready(reply),
            Outcome::Later(future) => QueuedResponse::Waiting(future),
            Outcome::Silent => {
                let (times, response_bytes, error) = (marks.unanswered(), 0, None);
                let took = Duration::from_micros(times.total_us().into());
                self.shared.metrics.requests.finished(key, took);
                let done = CompletedRequest {
                    key,
                    version,
                    client_id,
                    request_bytes,
                    response_bytes,
                    error,
                    times,
                };
                timing::note(self.shared, self.info, now, &done);
                return Ok(());
            }
            Outcome::Close => return Err(ReaderEnd::Quiet),
        };
        let ticket = Ticket {
            key,
            version,
            client_id,
            correlation_id,
            header_version,
            request_bytes,
            changes,
            arrived,
            marks,
            _permit: permit,
        };
        self.queue.push(ticket, answer);
        Ok(())
    }

    /// Parses the rest of the header and returns the body.
    fn header(&mut self, rest: &Bytes, api: &Api, version: i16) -> Result<Bytes, Refusal> {
        let header = header::parse_rest(rest, api.request_header_version(version))?;
        if self.client_id.as_deref().map(str::as_bytes) != header.client_id {
            self.client_id = header.client_id.map(|id| String::from_utf8_lossy(id).into());
        }
        Ok(rest.slice(header.size..))
    }

    /// What the handler gets in addition to the body.
    fn context(&self, api: &Api, version: i16, cost: Option<Arc<Cost>>) -> RequestContext {
        RequestContext {
            broker: self.shared.broker.clone(),
            connection: self.info.clone(),
            api_key: api.api_key(),
            api_version: version,
            client_id: self.client_id.clone(),
            now: self.shared.clock.now(),
            reply_memory: self.shared.reply_memory.clone(),
            cost,
        }
    }
}

/// Waits for the throttle time. In the trace, bytes read earlier count as arriving after it.
async fn pause(shared: &ConnectionContext, info: &ConnectionInfo, activity: &Activity) {
    let clock = shared.clock;
    if info.mute.over(clock, || shared.broker.client_quotas.are_set()).await {
        activity.received(clock.uptime_at(clock.stopwatch()));
    }
}
