//! One client's connection: requests in, stage one in order, replies out in order.
//!
//! A single task runs the reader, the writer and the watchdog side by side. The reader takes a
//! frame, checks it, and runs the handler's stage one; what comes of it goes into the queue that
//! the writer empties. So reading goes on while an answer waits, and no request passes from one
//! thread to another. A client that is beyond its quota is not read until its pause is over
//! (`api/throttle.rs`). Started by `listener.rs`, which owns the task.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use gofka_core::principal::Principal;
use gofka_core::sasl::LoginRules;
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

use super::activity::Activity;
use super::connection_context::ConnectionContext;
use super::frames::{Frame, FrameError, Frames, SMALL_BYTES};
use super::grammar::{self, Refusal};
use super::header;
use super::login;
use super::login_budget::LoginPlace;
use super::problem::Problem;
use super::queue::{Answer, Queue, Ticket};
use super::revocation::Watch;
use super::session::Session;
use super::tls::{HandshakeError, TlsStream};
use super::tls_config::TlsConfig;
use super::transport::Transport;
use super::{watchdog, writer};
use crate::api::{
    Api, ConnectionInfo, Cost, Outcome, RequestContext, States, api_versions, counted,
};
use crate::clock::Stopwatch;
use crate::metrics::CERTIFICATE_LOGIN;

/// After a request that took this long in its stage one, other connections get the thread.
const YIELD_AFTER: Duration = Duration::from_millis(5);
/// For a client to agree to TLS.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(30);

/// Why a user's connections end.
const REVOKED: &str = "the password or token that it has logged in with was changed or removed";

/// How the reader ends.
enum ReaderEnd {
    /// The client ended its side, or a handler closes the connection.
    Quiet,
    Problem(Problem),
}

/// Serves who speaks TLS, after a login where there are `rules` for one. Else who shows a
/// certificate has the name in it.
pub(super) async fn run_with_tls(
    socket: TcpStream,
    config: TlsConfig,
    rules: Option<Arc<LoginRules>>,
    place: LoginPlace,
    shared: Arc<ConnectionContext>,
    info: Arc<ConnectionInfo>,
) {
    let accepting = async {
        shared.handshake_pace.turn(info.peer.ip(), shared.clock.monotonic()).await?;
        TlsStream::accept(socket, &config, &shared.handshake_threads).await
    };
    let accepting = tokio::time::timeout(HANDSHAKE_LIMIT, accepting);
    let agreed = tokio::select! {
        biased;
        () = place.lost.cancelled() => return,
        agreed = accepting => agreed,
    };
    let stream = match agreed.unwrap_or(Err(HandshakeError::TooLate)) {
        Ok(stream) => stream,
        Err(problem) => {
            shared.handshake_pace.failed(info.peer.ip(), shared.clock.monotonic());
            return Problem::Tls(problem).tell(&shared, &info);
        }
    };
    if let Some(rules) = rules {
        return run_after_login(stream, rules, place, shared, info).await;
    }
    drop(place);
    if let Some(name) = stream.client_name() {
        let tls = stream.tls_version();
        login::succeeded(&shared, &info, Principal::user(name), CERTIFICATE_LOGIN, tls);
    }
    run(stream, shared, info).await;
}

/// Serves `stream` once the client has logged in, and while its password holds.
pub(super) async fn run_after_login(
    stream: impl Transport,
    rules: Arc<LoginRules>,
    place: LoginPlace,
    shared: Arc<ConnectionContext>,
    info: Arc<ConnectionInfo>,
) {
    let logged_in = tokio::select! {
        biased;
        () = place.lost.cancelled() => return,
        logged_in = login::run(&stream, rules.clone(), &shared, &info) => logged_in,
    };
    drop(place);
    let problem = match logged_in {
        Ok(admission) => {
            let watch = Watch::new(&shared, info.id);
            let session = Session::begin(&shared, &info, rules, &watch, admission);
            serve(&stream, &shared, &info, &watch.ending, session).await
        }
        Err(problem) => {
            shared.handshake_pace.failed(info.peer.ip(), shared.clock.monotonic());
            Some(problem)
        }
    };
    end(&stream, problem.as_ref(), &shared, &info);
}

/// Serves `stream` until either side ends it.
pub(super) async fn run(
    stream: impl Transport,
    shared: Arc<ConnectionContext>,
    info: Arc<ConnectionInfo>,
) {
    let problem = serve(&stream, &shared, &info, &shared.stopping, None).await;
    end(&stream, problem.as_ref(), &shared, &info);
}

fn end(
    stream: &impl Transport,
    problem: Option<&Problem>,
    shared: &ConnectionContext,
    info: &ConnectionInfo,
) {
    if let Some(Problem::Frame(FrameError::WrongProtocol(protocol))) = problem {
        protocol.answer(stream, shared.options.pages.as_deref());
    }
    stream.end();
    if let Some(problem) = problem {
        problem.tell(shared, info);
    }
}

/// No request is read once `ending` is cancelled: the broker stops, or a password holds no more.
async fn serve(
    stream: &impl Transport,
    shared: &Arc<ConnectionContext>,
    info: &Arc<ConnectionInfo>,
    ending: &CancellationToken,
    session: Option<Box<Session<'_>>>,
) -> Option<Problem> {
    let queue = Queue::new(shared.reply_memory.clone());
    let activity = Activity::default();
    activity.touch(shared.clock.monotonic());
    let mut reader = pin!(read(stream, shared, info, &queue, &activity, ending, session));
    let mut writer = pin!(writer::run(stream, &queue, shared, &activity));
    let mut watchdog = pin!(watchdog::run(shared, &queue, &activity));
    let mut stopping = pin!(ending.cancelled());
    let mut reading = true;
    let mut problem = None;
    // Polled by hand, as the queue wakes nobody: reader and writer share this task. `select!` would
    // poll each of them once for a wake-up. Here the reader is polled again when the writer has
    // made room in the queue, and the writer when there is a new answer, before the task sleeps.
    let mut poll = |cx: &mut Context<'_>| {
        loop {
            if reading {
                let stops = stopping.as_mut().poll(cx).is_ready() && !activity.is_in_stage_one();
                let end =
                    if stops { Poll::Ready(ReaderEnd::Quiet) } else { reader.as_mut().poll(cx) };
                if let Poll::Ready(end) = end {
                    reading = false;
                    queue.end();
                    activity.frame_rests();
                    activity.drains(shared.clock.monotonic());
                    if let ReaderEnd::Problem(found) = end {
                        problem = Some(found);
                    }
                    if ending.is_cancelled() && !shared.stopping.is_cancelled() {
                        // A fetch that waits would get records that were written later.
                        queue.abandon_waiting();
                        problem = Some(Problem::LoggedOut(REVOKED));
                    }
                }
            }
            if let Poll::Ready(result) = writer.as_mut().poll(cx) {
                let lost = result.err().map(|error| Problem::Frame(FrameError::Io(error)));
                return Poll::Ready(problem.take().or(lost));
            }
            if !(reading && queue.reader_can_go_on()) {
                break;
            }
        }
        watchdog
            .as_mut()
            .poll(cx)
            .map(|overdue| Some(problem.take().unwrap_or(Problem::Overdue(overdue))))
    };
    poll_fn(|cx| {
        if shared.broker.client_quotas.are_set() {
            info.work_time.count(shared.clock, || poll(cx))
        } else {
            poll(cx)
        }
    })
    .await
}

async fn read(
    stream: &impl Transport,
    shared: &Arc<ConnectionContext>,
    info: &Arc<ConnectionInfo>,
    queue: &Queue,
    activity: &Activity,
    ending: &CancellationToken,
    mut session: Option<Box<Session<'_>>>,
) -> ReaderEnd {
    let mut frames = Frames::new(stream, shared, activity);
    let mut client_id = None;
    let is_plain = info.principal.get().is_none() && stream.tls_version().is_none();
    let mut plain = (is_plain && !info.is_same_machine())
        .then(|| shared.broker.plain_clients.connection(info.peer.ip()));
    let are_quotas_set = || shared.broker.client_quotas.are_set();
    loop {
        let changing = poll_fn(|_| queue.poll_room()).await;
        if ending.is_cancelled() {
            return ReaderEnd::Quiet;
        }
        let frame = match frames.next().await {
            Ok(Some(frame)) => frame,
            Ok(None) => return ReaderEnd::Quiet,
            Err(error) => return ReaderEnd::Problem(Problem::Frame(error)),
        };
        let has_quotas = are_quotas_set();
        if has_quotas && frame.bytes <= SMALL_BYTES {
            // An answer may have asked for a pause meanwhile. Larger requests hold memory that
            // others wait for: the pause comes after them.
            info.mute.over(shared.clock, are_quotas_set).await;
        }
        let started = shared.clock.stopwatch();
        if let Some(session) = &mut session
            && session.concerns(frame.prelude.key, started)
        {
            if let Err(problem) = Box::pin(session.take(frame, started, queue)).await {
                return ReaderEnd::Problem(problem);
            }
            tokio::task::consume_budget().await;
            continue;
        }
        let (key, sees) = (frame.prelude.key, frame.entry.api.seen());
        if sees.meets(changing) {
            poll_fn(|_| queue.poll_settled(sees)).await;
        }
        if sees.meets(States::RECORDS) && info.unanswered.is_some() {
            info.unanswered.settle().await;
        }
        activity.stage_one(true);
        let request = Incoming { shared, info, client_id: &mut client_id, has_quotas };
        let end = request.handle(frame, started, queue).await;
        activity.stage_one(false);
        let done = shared.clock.stopwatch();
        let now = shared.clock.monotonic_at(done);
        activity.touch(now);
        if let Some(plain) = &mut plain {
            plain.note(client_id.as_deref(), key, now);
        }
        if let Some(end) = end {
            return end;
        }
        if has_quotas {
            info.mute.over(shared.clock, are_quotas_set).await;
        }
        // A client that never pauses must not keep the thread from the others, nor one whose
        // requests take long: batches that must be opened, long lists.
        if done.since(started) >= YIELD_AFTER {
            tokio::task::yield_now().await;
        } else {
            tokio::task::consume_budget().await;
        }
    }
}

/// One request on its way through stage one.
struct Incoming<'a> {
    shared: &'a Arc<ConnectionContext>,
    info: &'a Arc<ConnectionInfo>,
    /// Kept from request to request: clients do not change theirs.
    client_id: &'a mut Option<Arc<str>>,
    /// Clients have quotas.
    has_quotas: bool,
}

impl Incoming<'_> {
    async fn handle(
        mut self,
        frame: Frame,
        started: Stopwatch,
        queue: &Queue,
    ) -> Option<ReaderEnd> {
        let Frame { prelude, entry, rest, bytes, mut permit } = frame;
        let (api, version) = (entry.api, prelude.version);
        self.shared.metrics.requests.received(prelude.key, version);
        let body = match self.header(&rest, api, version) {
            Ok(body) => body,
            Err(refusal) => return Some(ReaderEnd::Problem(Problem::Header(refusal))),
        };
        let mut header_version = api.response_header_version(version);
        let outcome = if api.serves(version) {
            let decoded_bytes = match grammar::check(prelude.key, version, &body) {
                Ok(decoded_bytes) => decoded_bytes,
                Err(refusal) => {
                    let api = format!("{:?}", api.api_key());
                    return Some(ReaderEnd::Problem(Problem::Body { api, version, refusal }));
                }
            };
            if !permit.try_hold(bytes + decoded_bytes) && bytes > SMALL_BYTES {
                permit.hold(bytes + decoded_bytes).await;
            }
            let context = self.context(api, version, bytes);
            let handled = (entry.handler)(&context, body);
            let handled = match &context.cost {
                None => handled.await,
                Some(cost) => Box::pin(counted(&context, cost, handled)).await,
            };
            match handled {
                Ok(outcome) => outcome,
                Err(error) => {
                    let api = format!("{:?}", api.api_key());
                    let problem = Problem::Undecodable { api, version, error };
                    return Some(ReaderEnd::Problem(problem));
                }
            }
        } else {
            header_version = api.response_header_version(0);
            Outcome::Now(api_versions::unsupported_version())
        };
        permit.release_to(bytes);
        let answer = match outcome {
            Outcome::Now(reply) => Answer::Ready(reply),
            Outcome::Later(future) => Answer::Waiting(future),
            Outcome::Silent => {
                self.shared.metrics.requests.finished(prelude.key, started.elapsed());
                return None;
            }
            Outcome::Close => return Some(ReaderEnd::Quiet),
        };
        let ticket = Ticket {
            key: prelude.key,
            correlation_id: prelude.correlation_id,
            header_version,
            request_bytes: bytes,
            changes: api.changed(),
            started,
            _permit: permit,
        };
        queue.push(ticket, answer);
        None
    }

    /// Reads the rest of the header, and gives the body.
    fn header(&mut self, rest: &Bytes, api: &Api, version: i16) -> Result<Bytes, Refusal> {
        let header = header::parse_rest(rest, api.request_header_version(version))?;
        if self.client_id.as_deref().map(str::as_bytes) != header.client_id {
            *self.client_id = header.client_id.map(|id| String::from_utf8_lossy(id).into());
        }
        Ok(rest.slice(header.size..))
    }

    /// What the handler of a request of `bytes` gets beside the body.
    fn context(&self, api: &Api, version: i16, bytes: usize) -> RequestContext {
        RequestContext {
            broker: self.shared.broker.clone(),
            connection: self.info.clone(),
            api_key: api.api_key(),
            api_version: version,
            client_id: self.client_id.clone(),
            now: self.shared.clock.now(),
            reply_memory: self.shared.reply_memory.clone(),
            cost: self.has_quotas.then(|| Arc::new(Cost::new(bytes))),
        }
    }
}
