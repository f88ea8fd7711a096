//! One client connection: reads requests, runs their stage one and sends responses, all in order.
//!
//! A single task runs the reader, the writer and the watchdog concurrently. The reader fills the
//! queue that the writer empties, so reading continues while a response is pending, and no request
//! moves between threads. Started by `listener.rs`, which owns the task.

use std::future::poll_fn;
use std::os::fd::AsFd as _;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use gofka_auth::principal::Principal;
use gofka_auth::sasl::LoginRules;
use gofka_node::metrics::{CERTIFICATE_LOGIN, Resource, clients_at};
use gofka_node::security::handshake_budget::HandshakeSlot;
use gofka_node::transport::Transport;
use gofka_node::transport::tls::{Handshake, HandshakeError};
use gofka_requests::ConnectionInfo;
use gofka_tls::listener::TlsConfig;
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

use super::activity::Activity;
use super::close_reason::CloseReason;
use super::connection_context::ConnectionContext;
use super::frames::FrameError;
use super::queue::Queue;
use super::reader::{Reader, ReaderEnd};
use super::reauthentication::Session;
use super::revocation::Watch;
use super::{authentication, listener, reset, watchdog, writer};

/// The timeout of the TLS handshake.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(30);

/// Why a user's connections end.
const REVOKED: &str = "the password or token that the client authenticated with was changed or \
                       removed";

/// Serves a TLS client, after SASL authentication if there are `rules`. Without them, the principal
/// comes from the client's certificate, if it presents one.
pub(crate) async fn run_with_tls(
    socket: TcpStream,
    config: TlsConfig,
    rules: Option<Arc<LoginRules>>,
    place: HandshakeSlot,
    shared: Arc<ConnectionContext>,
    info: Arc<ConnectionInfo>,
) {
    let accepting = async {
        shared.handshake_pace.turn(info.peer.ip(), shared.clock.monotonic()).await?;
        let position = Handshake::wait_for_turn(&socket, &shared.handshake_threads).await?;

        // Not before, so that a connection that is refused costs little.
        listener::set_up(&socket, listener::is_same_machine(&info), &shared.options);
        Handshake::accept(&socket, &config, &shared.handshake_threads, position).await
    };
    let accepting = tokio::time::timeout(HANDSHAKE_LIMIT, accepting);
    let agreed = tokio::select! {
        biased;
        () = place.lost.cancelled() => {
            reset::if_due(&socket, &shared, &info);
            return;
        }
        agreed = accepting => agreed,
    };
    let stream = match agreed.unwrap_or(Err(HandshakeError::TooLate)) {
        Ok(handshake) => handshake.into_stream(socket),
        Err(HandshakeError::Busy) => {
            let client = clients_at(info.peer.ip());
            return shared.metrics.shortages.note(
                Resource::Logins,
                client,
                1,
                shared.clock.monotonic(),
            );
        }
        Err(problem) => {
            shared.handshake_pace.failed(info.peer.ip(), shared.clock.monotonic());
            return CloseReason::Tls(problem).tell(&shared, &info);
        }
    };
    if let Some(rules) = rules {
        return run_after_login(stream, rules, place, shared, info).await;
    }
    drop(place);
    // Encrypted is not authenticated: without a certificate, the client is anonymous.
    let end = if let Some(name) = stream.client_name() {
        let tls = stream.tls_version();
        authentication::succeeded(&shared, &info, Principal::user(name), CERTIFICATE_LOGIN, tls);
        Some(shared.aborting.clone())
    } else {
        shared.admit_anonymous(&info)
    };
    if let Some(end) = end {
        end.run_until_cancelled(run(stream, shared, info)).await;
    }
}

/// Serves `stream` once the client has authenticated, and while its password is valid.
pub(crate) async fn run_after_login(
    stream: impl Transport,
    rules: Arc<LoginRules>,
    place: HandshakeSlot,
    shared: Arc<ConnectionContext>,
    info: Arc<ConnectionInfo>,
) {
    let logged_in = tokio::select! {
        biased;
        () = place.lost.cancelled() => {
            reset::if_due(stream.socket(), &shared, &info);
            return;
        }
        logged_in = authentication::run(&stream, rules.clone(), &shared, &info) => logged_in,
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
pub(crate) async fn run(
    stream: impl Transport,
    shared: Arc<ConnectionContext>,
    info: Arc<ConnectionInfo>,
) {
    let problem = serve(&stream, &shared, &info, &shared.stopping, None).await;
    end(&stream, problem.as_ref(), &shared, &info);
}

fn end(
    stream: &impl Transport,
    problem: Option<&CloseReason>,
    shared: &ConnectionContext,
    info: &ConnectionInfo,
) {
    if let Some(CloseReason::Frame(FrameError::WrongProtocol(protocol))) = problem {
        protocol.answer(stream, shared.options.pages.as_deref());
    }
    if !matches!(problem, Some(CloseReason::Reset)) {
        stream.end();
    }
    if let Some(problem) = problem {
        problem.tell(shared, info);
    }
}

/// No request is read once `ending` is cancelled, on shutdown or when a password is revoked.
async fn serve(
    stream: &impl Transport,
    shared: &Arc<ConnectionContext>,
    info: &Arc<ConnectionInfo>,
    ending: &CancellationToken,
    session: Option<Box<Session<'_>>>,
) -> Option<CloseReason> {
    let _registered = shared.broker.client_sockets.register(info.id, stream.socket().as_fd());
    let queue = Queue::new(shared.reply_memory.clone());
    let activity = Activity::default();
    activity.touch(shared.clock.monotonic());
    let mut reader = Reader::new(shared, info, &queue, &activity, session);
    let mut reader = pin!(reader.run(stream, ending));
    let mut writer = pin!(writer::run(stream, &queue, shared, info, &activity));
    let mut watchdog = pin!(watchdog::run(shared, &queue, &activity));
    let mut stopping = pin!(ending.cancelled());
    let mut reading = true;
    let mut problem = None;
    // Polled by hand, because reader and writer share this task and the queue wakes neither.
    // `select!` would poll each once per wake-up. Here, before the task sleeps, the reader is
    // polled again if the queue has new free space, and the writer if there is a new response.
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
                    let now = shared.clock.monotonic();
                    activity.drains(now);
                    if let ReaderEnd::CloseReason(found) = end {
                        problem = Some(found);
                    } else if activity.is_new(now) && reset::if_due(stream.socket(), shared, info) {
                        problem = Some(CloseReason::Reset);
                    }
                    if ending.is_cancelled() && !shared.stopping.is_cancelled() {
                        // A fetch that waits would get records that were written later.
                        queue.abandon_waiting();
                        problem = Some(CloseReason::SessionEnded(REVOKED));
                    }
                }
            }
            if let Poll::Ready(result) = writer.as_mut().poll(cx) {
                let lost = result.err().map(|error| CloseReason::Frame(FrameError::Io(error)));
                return Poll::Ready(problem.take().or(lost));
            }
            if !(reading && queue.reader_can_go_on()) {
                break;
            }
        }
        watchdog
            .as_mut()
            .poll(cx)
            .map(|overdue| Some(problem.take().unwrap_or(CloseReason::Overdue(overdue))))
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
