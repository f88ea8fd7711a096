//! The initial SASL authentication of a connection, and the requests allowed before it completes.
//!
//! Called by `net/connection.rs` before it serves the client. This module reads small requests one
//! at a time and sends the responses from `sasl_exchange.rs`. A client that has not authenticated
//! after 30 seconds is disconnected.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use gofka_api::cluster::api_versions;
use gofka_auth::principal::Principal;
use gofka_auth::sasl::{Accepted, Login, LoginRules, Proof};
use gofka_node::audit::{self, Authenticated};
use gofka_node::clock::Stopwatch;
use gofka_node::transport::{MemoryPermit, Transport, send_parts};
use gofka_requests::{Api, ConnectionInfo, Outcome, Reply, RequestContext};
use gofka_wire::{ApiKey, Part};

use super::close_reason::CloseReason;
use super::connection_context::ConnectionContext;
use super::frames::{FrameError, SMALL_BYTES};
use super::header::{self, PRELUDE_BYTES, Prelude};
use super::sasl_exchange::{Admission, SaslExchange, SaslResult, body, undecodable};
use super::wrong_protocol::WrongProtocol;

/// The timeout of the whole authentication.
const LIMIT: Duration = Duration::from_secs(30);
const SIZE_BYTES: usize = 4;

/// A client that has not authenticated yet.
struct Unauthenticated<'a, T> {
    stream: &'a T,
    shared: &'a Arc<ConnectionContext>,
    info: &'a Arc<ConnectionInfo>,
    exchange: SaslExchange<'a>,
    /// After SaslHandshake v0, both sides send raw SASL messages without Kafka headers.
    is_bare: bool,
}

/// One message of a client, without its size.
struct Message {
    bytes: Bytes,
    arrived: Stopwatch,
    _permit: MemoryPermit,
}

/// Returns once the client has authenticated.
pub(crate) async fn run(
    stream: &impl Transport,
    rules: Arc<LoginRules>,
    shared: &Arc<ConnectionContext>,
    info: &Arc<ConnectionInfo>,
) -> Result<Admission, CloseReason> {
    let exchange = SaslExchange::new(shared, info, Login::new(rules));
    let mut client = Unauthenticated { stream, shared, info, exchange, is_bare: false };
    // The response to a failure is delayed.
    let limit = LIMIT + shared.options.refusal_delay;
    let ended = tokio::time::timeout(limit, client.log_in()).await;
    ended.unwrap_or_else(|_| {
        Err(client.exchange.refused("the client took too long to authenticate".to_owned()))
    })
}

/// Records that the client has authenticated as `principal` with this mechanism.
pub(crate) fn succeeded(
    shared: &ConnectionContext,
    info: &ConnectionInfo,
    principal: Principal,
    mechanism: &'static str,
    tls: Option<&'static str>,
) {
    let listener = info.listener.name.clone();
    let login = Authenticated { principal: audit::who(&principal), mechanism, tls, listener };
    shared.broker.audit.logged_in(shared.clock.monotonic(), info.peer, login);
    // Set only once: a client authenticates before any other request is served.
    let _ = info.principal.set(principal);
}

impl<T: Transport> Unauthenticated<'_, T> {
    async fn log_in(&mut self) -> Result<Admission, CloseReason> {
        loop {
            let message = self.receive().await?;
            let admission = if self.is_bare {
                self.answer_bare(&message).await?
            } else {
                self.answer(&message).await?
            };
            if let Some(admission) = admission {
                return Ok(admission);
            }
            tokio::task::consume_budget().await;
        }
    }

    /// Responds to a request. Returns the admission if authentication is complete.
    async fn answer(&mut self, message: &Message) -> Result<Option<Admission>, CloseReason> {
        let Some(prelude) = message.bytes.first_chunk::<PRELUDE_BYTES>() else {
            let size = message.bytes.len() as i32;
            return Err(CloseReason::Frame(FrameError::Size {
                size,
                hint: "too small for a request",
            }));
        };
        let prelude = Prelude::parse(*prelude);
        self.shared.metrics.requests.received(prelude.key, prelude.version);
        let rest = message.bytes.slice(PRELUDE_BYTES..);
        if prelude.key == ApiKey::ApiVersions as i16 {
            let reply = self.api_versions(prelude, &rest).await?;
            self.reply(&api_versions::API, prelude, message, reply).await?;
            return Ok(None);
        }
        let SaslResult { api, reply, then } = self.exchange.answer(prelude, &rest).await?;
        if let Ok(Some(admission)) = &then {
            self.admit(admission);
        }
        self.reply(api, prelude, message, reply).await?;
        self.is_bare = api.api_key() == ApiKey::SaslHandshake && prelude.version == 0;
        then
    }

    fn admit(&self, admission: &Admission) {
        let Accepted { mechanism, principal, proof } = &admission.accepted;
        self.info.has_password.store(matches!(proof, Proof::Password(_)), Relaxed);
        let tls = self.stream.tls_version();
        succeeded(self.shared, self.info, principal.clone(), mechanism.name(), tls);
    }

    async fn api_versions(&self, prelude: Prelude, rest: &Bytes) -> Result<Reply, CloseReason> {
        let api = &api_versions::API;
        let entry = (self.shared.find)(prelude.key);
        let Some(entry) = entry.filter(|_| api.serves(prelude.version)) else {
            return Ok(api_versions::unsupported_version());
        };
        let header = header::parse_rest(rest, api.request_header_version(prelude.version));
        let client_id = header.map_err(CloseReason::Header)?.client_id;
        let context = RequestContext {
            broker: self.shared.broker.clone(),
            connection: self.info.clone(),
            api_key: ApiKey::ApiVersions,
            api_version: prelude.version,
            client_id: client_id.map(|id| String::from_utf8_lossy(id).into()),
            now: self.shared.clock.now(),
            reply_memory: self.shared.reply_memory.clone(),
            cost: None,
        };
        let answered = (entry.handler)(&context, body(api, prelude, rest)?).await;
        match answered.map_err(|error| undecodable(api, prelude, error))? {
            Outcome::Now(reply) => Ok(reply),
            _ => Ok(Reply::close()),
        }
    }

    async fn answer_bare(&mut self, message: &Message) -> Result<Option<Admission>, CloseReason> {
        let taken = self.exchange.take(&message.bytes).await;
        let (answer, admission) = taken.map_err(|refusal| self.exchange.refused(refusal.cause))?;
        if let Some(admission) = &admission {
            self.admit(admission);
        }
        let mut size = BytesMut::with_capacity(SIZE_BYTES);
        size.put_i32(answer.len() as i32);
        self.send(vec![Part::Bytes(size.freeze()), Part::Bytes(answer)]).await?;
        Ok(admission)
    }

    async fn reply(
        &self,
        api: &Api,
        prelude: Prelude,
        message: &Message,
        reply: Reply,
    ) -> Result<(), CloseReason> {
        let requests = &self.shared.metrics.requests;
        requests.finished(prelude.key, message.arrived.elapsed());
        for error in reply.errors() {
            requests.failed(prelude.key, *error);
        }
        let version = if api.serves(prelude.version) { prelude.version } else { 0 };
        let header_version = api.response_header_version(version);
        let mut head = BytesMut::with_capacity(header::REPLY_BYTES_MAX);
        header::write_reply(&mut head, prelude.correlation_id, header_version, reply.len());
        let (parts, _permit) = reply.into_parts();
        self.send([Part::Bytes(head.freeze())].into_iter().chain(parts).collect()).await
    }

    async fn send(&self, parts: Vec<Part>) -> Result<(), CloseReason> {
        send_parts(self.stream, parts).await.map_err(lost)
    }

    /// The next message. Large ones first reserve from the small budget of unauthenticated clients.
    async fn receive(&self) -> Result<Message, CloseReason> {
        let mut received = BytesMut::new();
        self.fill(&mut received, SIZE_BYTES).await?;
        let size = *received.first_chunk::<SIZE_BYTES>().expect("that many were received");
        let claimed = i32::from_be_bytes(size);
        let limit = self.shared.options.login_bytes_max;
        let fits = usize::try_from(claimed).ok().filter(|bytes| *bytes <= limit);
        let bytes = fits.ok_or_else(|| {
            let hint = "larger than sasl.server.max.receive.size";
            let too_large = FrameError::Size { size: claimed, hint };
            CloseReason::Frame(
                WrongProtocol::detect(size).map_or(too_large, FrameError::WrongProtocol),
            )
        })?;
        let mut permit = self.shared.login_memory.permit();
        if bytes > SMALL_BYTES {
            permit.hold(bytes).await;
        }
        received.clear();
        self.fill(&mut received, bytes).await?;
        let arrived = self.shared.clock.stopwatch();
        Ok(Message { bytes: received.freeze(), arrived, _permit: permit })
    }

    /// Receives until there are `end` bytes, allocating only as they arrive.
    async fn fill(&self, received: &mut BytesMut, end: usize) -> Result<(), CloseReason> {
        while received.len() < end {
            // Allocate for the whole read: a short read means that the socket is empty.
            let next = end.min(received.len() + SMALL_BYTES);
            received.reserve(next - received.len());
            match self.stream.try_receive(received, Some(next)) {
                Ok(0) => return Err(lost(io::ErrorKind::UnexpectedEof.into())),
                Ok(count) => {
                    self.shared.metrics.bytes_received.inc_by(count as u64);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.stream.socket().readable().await.map_err(lost)?;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(lost(error)),
            }
        }
        Ok(())
    }
}

fn lost(error: io::Error) -> CloseReason {
    CloseReason::Frame(FrameError::Io(error))
}
