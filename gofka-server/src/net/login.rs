//! A client's login: what it may say before it is known, where its listener asks who it is.
//!
//! Called by `connection.rs` before it serves the client. `gofka-core` decides (`sasl`); here one
//! small request after the other is read and answered. A client that is not in after half a minute
//! has to leave.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use gofka_core::error::ErrorCode;
use gofka_core::ids::Uuid;
use gofka_core::principal::Principal;
use gofka_core::sasl::{Login, LoginRules, Mechanism, Proof, Refusal, Step};
use kafka_protocol::messages::{
    ApiKey, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
    SaslHandshakeResponse,
};
use kafka_protocol::protocol::{Decodable, StrBytes};

use super::connection_context::ConnectionContext;
use super::frames::{FrameError, SMALL_BYTES};
use super::grammar;
use super::header::{self, PRELUDE_BYTES, Prelude};
use super::memory::MemoryPermit;
use super::problem::Problem;
use super::transport::{self, Transport};
use super::wrong_protocol::WrongProtocol;
use crate::api::{
    self, Api, ConnectionInfo, Outcome, Part, Reply, RequestContext, UndecodableBody, api_versions,
    sasl_authenticate, sasl_handshake,
};
use crate::audit::{self, LoggedIn};
use crate::clock::Stopwatch;
use crate::metrics::UNKNOWN_LOGIN;

/// For all of a login.
const LIMIT: Duration = Duration::from_secs(30);
const SIZE_BYTES: usize = 4;

/// A client that nobody knows yet.
struct Stranger<'a, T> {
    stream: &'a T,
    shared: &'a Arc<ConnectionContext>,
    info: &'a Arc<ConnectionInfo>,
    login: Login,
    /// What it wants to log in with.
    mechanism: &'static str,
    /// After SaslHandshake 0 each side says what the mechanism has it say, and nothing around it.
    is_bare: bool,
}

/// One message of a client, without its size.
struct Message {
    bytes: Bytes,
    arrived: Stopwatch,
    _permit: MemoryPermit,
}

/// Returns once the client has logged in, with what it has shown.
pub(super) async fn run(
    stream: &impl Transport,
    rules: Arc<LoginRules>,
    shared: &Arc<ConnectionContext>,
    info: &Arc<ConnectionInfo>,
) -> Result<Proof, Problem> {
    let login = Login::new(rules);
    let mechanism = UNKNOWN_LOGIN;
    let stranger = Stranger { stream, shared, info, login, mechanism, is_bare: false };
    // Who fails hears that late.
    let limit = LIMIT + shared.options.refusal_delay;
    tokio::time::timeout(limit, stranger.log_in()).await.unwrap_or_else(|_| {
        let cause = "its login took too long".to_owned();
        Err(Problem::Login { mechanism, cause })
    })
}

/// The client is `principal`, as it has shown by this mechanism.
pub(super) fn succeeded(
    shared: &ConnectionContext,
    info: &ConnectionInfo,
    principal: Principal,
    mechanism: &'static str,
    tls: Option<&'static str>,
) {
    let listener = info.listener.name.clone();
    let login = LoggedIn { principal: audit::who(&principal), mechanism, tls, listener };
    shared.broker.audit.logged_in(shared.clock.monotonic(), info.peer, login);
    // It is set once: a client logs in before it may ask for anything.
    let _ = info.principal.set(principal);
}

impl<T: Transport> Stranger<'_, T> {
    async fn log_in(mut self) -> Result<Proof, Problem> {
        loop {
            let message = self.receive().await?;
            let proof = if self.is_bare {
                self.answer_bare(&message).await?
            } else {
                self.answer(&message).await?
            };
            if let Some(proof) = proof {
                return Ok(proof);
            }
            tokio::task::consume_budget().await;
        }
    }

    /// Answers a request; what the client has shown, if it is in then.
    async fn answer(&mut self, message: &Message) -> Result<Option<Proof>, Problem> {
        let Some(prelude) = message.bytes.first_chunk::<PRELUDE_BYTES>() else {
            let size = message.bytes.len() as i32;
            return Err(Problem::Frame(FrameError::Size { size, hint: "too small for a request" }));
        };
        let prelude = Prelude::parse(*prelude);
        self.shared.metrics.requests.received(prelude.key, prelude.version);
        match ApiKey::try_from(prelude.key) {
            Ok(ApiKey::ApiVersions) => {
                let reply = self.api_versions(prelude, message).await?;
                self.reply(&api_versions::API, prelude, message, reply).await?;
                Ok(None)
            }
            Ok(ApiKey::SaslHandshake) => {
                let request = request(&sasl_handshake::API, prelude, message)?;
                let (response, chosen) = self.choose(&request);
                if chosen.is_err() {
                    self.wait_to_refuse().await;
                }
                let reply = Reply::encode(ApiKey::SaslHandshake, prelude.version, &response)
                    .with_error(ErrorCode::from(response.error_code));
                self.reply(&sasl_handshake::API, prelude, message, reply).await?;
                self.is_bare = prelude.version == 0;
                chosen.map(|()| None).map_err(|refusal| self.refused(refusal.cause))
            }
            Ok(ApiKey::SaslAuthenticate) => {
                let request: SaslAuthenticateRequest =
                    request(&sasl_authenticate::API, prelude, message)?;
                let taken = self.take(&request.auth_bytes).await;
                let response = authenticated(&taken);
                let reply = Reply::encode(ApiKey::SaslAuthenticate, prelude.version, &response)
                    .with_error(ErrorCode::from(response.error_code));
                self.reply(&sasl_authenticate::API, prelude, message, reply).await?;
                taken.map(|(_, proof)| proof).map_err(|refusal| self.refused(refusal.cause))
            }
            key => {
                self.wait_to_refuse().await;
                let api = key.map_or_else(|()| prelude.key.to_string(), |key| format!("{key:?}"));
                Err(self.refused(format!(
                    "it asks for {api} and has not logged in: its setting security.protocol has to \
                     be SASL_SSL, or SASL_PLAINTEXT where there is no TLS"
                )))
            }
        }
    }

    async fn api_versions(&self, prelude: Prelude, message: &Message) -> Result<Reply, Problem> {
        let api = &api_versions::API;
        let entry = (self.shared.find)(prelude.key);
        let Some(entry) = entry.filter(|_| api.serves(prelude.version)) else {
            return Ok(api_versions::unsupported_version());
        };
        let context = RequestContext {
            broker: self.shared.broker.clone(),
            connection: self.info.clone(),
            api_key: ApiKey::ApiVersions,
            api_version: prelude.version,
            client_id: None,
            now: self.shared.clock.now(),
            reply_memory: self.shared.reply_memory.clone(),
            cost: None,
        };
        let answered = (entry.handler)(&context, body(api, prelude, message)?).await;
        match answered.map_err(|error| undecodable(api, prelude, error))? {
            Outcome::Now(reply) => Ok(reply),
            _ => Ok(Reply::close()),
        }
    }

    /// The client names its mechanism.
    fn choose(
        &mut self,
        request: &SaslHandshakeRequest,
    ) -> (SaslHandshakeResponse, Result<(), Refusal>) {
        let name = request.mechanism.as_str();
        self.mechanism = Mechanism::of(name).map_or(UNKNOWN_LOGIN, Mechanism::name);
        let chosen = self.login.choose(name);
        let code = chosen.as_ref().err().map_or(ErrorCode::None, |refusal| refusal.answer.code);
        let response = SaslHandshakeResponse::default()
            .with_error_code(code.code())
            .with_mechanisms(self.login.mechanisms().map(StrBytes::from_static_str).collect());
        (response, chosen)
    }

    /// It has to leave, for this reason.
    fn refused(&self, cause: String) -> Problem {
        Problem::Login { mechanism: self.mechanism, cause }
    }

    /// Who fails hears that late, so that guessing takes long.
    async fn wait_to_refuse(&self) {
        tokio::time::sleep(self.shared.options.refusal_delay).await;
    }

    /// Takes what the client says in its mechanism: what it hears, and its proof once it is in.
    async fn take(&mut self, said: &[u8]) -> Result<(Bytes, Option<Proof>), Refusal> {
        let image = self.shared.broker.controller.image();
        let nonce = Uuid::new_v4().simple().to_string();
        match self.login.take(said, &image.users, &nonce) {
            Ok(Step::Continue(answer)) => Ok((answer.into(), None)),
            Ok(Step::Done { answer, principal, proof }) => {
                let tls = self.stream.tls_version();
                succeeded(self.shared, self.info, principal, self.mechanism, tls);
                Ok((answer.into(), Some(proof)))
            }
            Err(refusal) => {
                self.wait_to_refuse().await;
                Err(refusal)
            }
        }
    }

    async fn answer_bare(&mut self, message: &Message) -> Result<Option<Proof>, Problem> {
        let taken = self.take(&message.bytes).await;
        let (answer, proof) = taken.map_err(|refusal| self.refused(refusal.cause))?;
        let mut size = BytesMut::with_capacity(SIZE_BYTES);
        size.put_i32(answer.len() as i32);
        self.send(vec![Part::Bytes(size.freeze()), Part::Bytes(answer)]).await?;
        Ok(proof)
    }

    async fn reply(
        &self,
        api: &Api,
        prelude: Prelude,
        message: &Message,
        reply: Reply,
    ) -> Result<(), Problem> {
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

    async fn send(&self, parts: Vec<Part>) -> Result<(), Problem> {
        transport::send(self.stream, parts).await.map_err(lost)
    }

    /// The next message. Larger ones take memory first, of which strangers have little in all.
    async fn receive(&self) -> Result<Message, Problem> {
        let mut received = BytesMut::new();
        self.fill(&mut received, SIZE_BYTES).await?;
        let size = *received.first_chunk::<SIZE_BYTES>().expect("that many were received");
        let claimed = i32::from_be_bytes(size);
        let limit = self.shared.options.login_bytes_max;
        let fits = usize::try_from(claimed).ok().filter(|bytes| *bytes <= limit);
        let bytes = fits.ok_or_else(|| {
            let hint = "larger than sasl.server.max.receive.size";
            let too_large = FrameError::Size { size: claimed, hint };
            Problem::Frame(WrongProtocol::detect(size).map_or(too_large, FrameError::WrongProtocol))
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

    /// Receives until there are `end` bytes, which takes memory only as they come.
    async fn fill(&self, received: &mut BytesMut, end: usize) -> Result<(), Problem> {
        while received.len() < end {
            // With room for all that is asked for: a socket that gives less counts as empty.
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

fn lost(error: io::Error) -> Problem {
    Problem::Frame(FrameError::Io(error))
}

/// What a client hears of its login.
fn authenticated(taken: &Result<(Bytes, Option<Proof>), Refusal>) -> SaslAuthenticateResponse {
    let response = SaslAuthenticateResponse::default();
    match taken {
        Ok((answer, _)) => response.with_auth_bytes(answer.clone()),
        Err(Refusal { answer, .. }) => response
            .with_error_code(answer.code.code())
            .with_error_message(answer.message.clone().map(StrBytes::from_string)),
    }
}

/// A request of a version that is served, decoded.
fn request<R: Decodable>(api: &Api, prelude: Prelude, message: &Message) -> Result<R, Problem> {
    let decoded = api::decode(prelude.version, body(api, prelude, message)?);
    decoded.map_err(|error| undecodable(api, prelude, error))
}

fn undecodable(api: &Api, prelude: Prelude, error: UndecodableBody) -> Problem {
    Problem::Undecodable { api: format!("{:?}", api.api_key()), version: prelude.version, error }
}

/// The body of a request, which the grammar has accepted.
fn body(api: &Api, prelude: Prelude, message: &Message) -> Result<Bytes, Problem> {
    let Prelude { key, version, .. } = prelude;
    let name = || format!("{:?}", api.api_key());
    if !api.serves(version) {
        return Err(Problem::Frame(FrameError::UnservedVersion { api: name(), version }));
    }
    let rest = message.bytes.slice(PRELUDE_BYTES..);
    let header = header::parse_rest(&rest, api.request_header_version(version));
    let body = rest.slice(header.map_err(Problem::Header)?.size..);
    match grammar::check(key, version, &body) {
        Ok(_) => Ok(body),
        Err(refusal) => Err(Problem::Body { api: name(), version, refusal }),
    }
}
