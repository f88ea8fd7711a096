//! Handles the two authentication requests, SaslHandshake and SaslAuthenticate.
//!
//! Called by `authentication.rs` for a connection's first authentication and by
//! `reauthentication.rs` for later ones; they transport the messages. `gofka-auth` decides
//! (`sasl`).

use std::time::Duration;

use bytes::Bytes;
use gofka_api::security::{sasl_authenticate, sasl_handshake};
use gofka_auth::sasl::{
    Accepted, Bearer, BearerToken, KnownTokens, Login, Mechanism, Refusal, Step,
};
use gofka_core::error::ErrorCode;
use gofka_core::ids::Uuid;
use gofka_node::metrics::UNKNOWN_LOGIN;
use gofka_requests::{Api, ConnectionInfo, Reply, UndecodableBody};
use gofka_wire::ApiKey;
use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::{Decodable, StrBytes};

use super::close_reason::CloseReason;
use super::connection_context::ConnectionContext;
use super::frames::FrameError;
use super::grammar;
use super::header::{self, Prelude};

/// One authentication, from its first request to its last.
pub(crate) struct SaslExchange<'a> {
    shared: &'a ConnectionContext,
    info: &'a ConnectionInfo,
    login: Login,
    /// The mechanism that the client has chosen.
    mechanism: &'static str,
    /// The reason for the rejection is already logged.
    is_told: bool,
    #[cfg(feature = "gssapi")]
    kerberos: gofka_node::security::kerberos::Progress,
}

/// The result of a successful authentication.
pub(crate) struct Admission {
    pub(crate) accepted: Accepted,
    /// The session lifetime; `None` if it never expires.
    pub(crate) lifetime: Option<Duration>,
}

/// The result of one request.
pub(crate) struct SaslResult {
    pub(crate) api: &'static Api,
    pub(crate) reply: Reply,
    /// After the response, the client is authenticated, must continue, or is disconnected.
    pub(crate) then: Result<Option<Admission>, CloseReason>,
}

impl<'a> SaslExchange<'a> {
    pub(crate) fn new(
        shared: &'a ConnectionContext,
        info: &'a ConnectionInfo,
        login: Login,
    ) -> Self {
        Self {
            shared,
            info,
            login,
            mechanism: UNKNOWN_LOGIN,
            is_told: false,
            #[cfg(feature = "gssapi")]
            kerberos: gofka_node::security::kerberos::Progress::default(),
        }
    }

    /// Responds to a request; `rest` is what follows its prelude.
    pub(crate) async fn answer(
        &mut self,
        prelude: Prelude,
        rest: &Bytes,
    ) -> Result<SaslResult, CloseReason> {
        match ApiKey::of(prelude.key) {
            Some(ApiKey::SaslHandshake) => self.handshake(prelude, rest).await,
            Some(ApiKey::SaslAuthenticate) => self.authenticate(prelude, rest).await,
            key => {
                self.wait_to_refuse().await;
                let api = key.map_or_else(|| prelude.key.to_string(), |key| format!("{key:?}"));
                Err(self.refused(if self.mechanism == UNKNOWN_LOGIN {
                    format!(
                        "the client sent a request ({api}) before authenticating. Set the client's \
                         security.protocol to SASL_SSL, or to SASL_PLAINTEXT if the listener does \
                         not use TLS"
                    )
                } else {
                    format!("the client sent a request ({api}) in the middle of authentication")
                }))
            }
        }
    }

    /// The client names its mechanism.
    async fn handshake(
        &mut self,
        prelude: Prelude,
        rest: &Bytes,
    ) -> Result<SaslResult, CloseReason> {
        let api = &sasl_handshake::API;
        let request: SaslHandshakeRequest = request(api, prelude, rest)?;
        let name = request.mechanism.as_str();
        self.mechanism = Mechanism::of(name).map_or(UNKNOWN_LOGIN, Mechanism::name);
        let chosen = self.login.choose(name);
        if chosen.is_err() {
            self.wait_to_refuse().await;
        }
        let code = chosen.as_ref().err().map_or(ErrorCode::None, |refusal| refusal.answer.code);
        let response = SaslHandshakeResponse::default()
            .with_error_code(code.code())
            .with_mechanisms(self.login.mechanisms().map(StrBytes::from_static_str).collect());
        let reply = Reply::encode(api.api_key(), prelude.version, &response).with_error(code);
        let then = chosen.map(|()| None).map_err(|refusal| self.refused(refusal.cause));
        Ok(SaslResult { api, reply, then })
    }

    async fn authenticate(
        &mut self,
        prelude: Prelude,
        rest: &Bytes,
    ) -> Result<SaslResult, CloseReason> {
        let api = &sasl_authenticate::API;
        let request: SaslAuthenticateRequest = request(api, prelude, rest)?;
        let response = SaslAuthenticateResponse::default();
        let (response, then) = match self.take(&request.auth_bytes).await {
            Ok((answer, admission)) => {
                let lifetime = admission.as_ref().and_then(|it| it.lifetime).unwrap_or_default();
                let lifetime_ms = i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX);
                let response = response.with_auth_bytes(answer);
                (response.with_session_lifetime_ms(lifetime_ms), Ok(admission))
            }
            Err(Refusal { answer, cause, .. }) => {
                let text = answer.message.map(StrBytes::from_string);
                let response = response.with_error_code(answer.code.code());
                (response.with_error_message(text), Err(self.refused(cause)))
            }
        };
        let reply = Reply::encode(api.api_key(), prelude.version, &response)
            .with_error(ErrorCode::from(response.error_code));
        Ok(SaslResult { api, reply, then })
    }

    /// Processes a SASL message. Returns the response, and whether the client is authenticated.
    pub(crate) async fn take(
        &mut self,
        received: &[u8],
    ) -> Result<(Bytes, Option<Admission>), Refusal> {
        let broker = &self.shared.broker;
        let users = broker.controller.image().users.clone();
        if let Some(key) = broker.config.token_key.clone() {
            let tokens = broker.controller.image().tokens.clone();
            self.login.offer(KnownTokens { key, tokens, now: self.shared.clock.now().wall });
        }
        let nonce = Uuid::new_v4().simple().to_string();
        let mut step = self.login.take(received, &users, &nonce);
        loop {
            match step {
                Ok(Step::Check(token)) => {
                    let bearer = self.judge(&token).await;
                    step = self.login.checked(bearer);
                }
                #[cfg(feature = "gssapi")]
                Ok(Step::Negotiate) => {
                    let acceptor = &self.shared.options.acceptors[&self.info.listener.name];
                    let taken = Box::pin(acceptor.take(&mut self.kerberos, received)).await;
                    step = self.login.negotiated(taken);
                }
                // Such a build starts no listener with GSSAPI.
                #[cfg(not(feature = "gssapi"))]
                Ok(Step::Negotiate) => step = Err(Refusal::out_of_turn()),
                Ok(Step::Continue(answer)) => return Ok((answer.into(), None)),
                Ok(Step::Done { answer, accepted }) => {
                    let lifetime = self.login.rules().lifetime(&accepted);
                    return Ok((answer.into(), Some(Admission { accepted, lifetime })));
                }
                Err(refusal) => {
                    self.wait_to_refuse().await;
                    return Err(refusal);
                }
            }
        }
    }

    /// Returns the token's subject if the token is valid. Otherwise logs the reason at once: some
    /// clients disconnect on the error and do not finish the exchange.
    async fn judge(&mut self, BearerToken(token): &BearerToken) -> Option<Bearer> {
        let judged = match self.shared.options.providers.get(&self.info.listener.name) {
            Some(provider) => Box::pin(provider.judge(token, self.shared.clock)).await,
            None => Err("the listener has no keys to verify tokens with".to_owned()),
        };
        match judged {
            Ok(bearer) => Some(bearer),
            Err(cause) => {
                self.refused(cause).tell(self.shared, self.info);
                self.is_told = true;
                self.wait_to_refuse().await;
                None
            }
        }
    }

    /// The close reason for an authentication that failed with `cause`.
    pub(crate) fn refused(&self, cause: String) -> CloseReason {
        if self.is_told {
            CloseReason::Told
        } else {
            CloseReason::Login { mechanism: self.mechanism, cause }
        }
    }

    /// Delays the response to a failure, to slow down password guessing.
    async fn wait_to_refuse(&self) {
        tokio::time::sleep(self.shared.options.refusal_delay).await;
    }
}

/// Decodes a request of a supported version.
fn request<R: Decodable>(api: &Api, prelude: Prelude, rest: &Bytes) -> Result<R, CloseReason> {
    let decoded = gofka_requests::decode(prelude.version, body(api, prelude, rest)?);
    decoded.map_err(|error| undecodable(api, prelude, error))
}

pub(crate) fn undecodable(api: &Api, prelude: Prelude, error: UndecodableBody) -> CloseReason {
    CloseReason::Undecodable {
        api: format!("{:?}", api.api_key()),
        version: prelude.version,
        error,
    }
}

/// The body of a request, which the grammar has accepted.
pub(crate) fn body(api: &Api, prelude: Prelude, rest: &Bytes) -> Result<Bytes, CloseReason> {
    let Prelude { key, version, .. } = prelude;
    let name = || format!("{:?}", api.api_key());
    if !api.serves(version) {
        return Err(CloseReason::Frame(FrameError::UnservedVersion { api: name(), version }));
    }
    let header = header::parse_rest(rest, api.request_header_version(version));
    let body = rest.slice(header.map_err(CloseReason::Header)?.size..);
    match grammar::check(key, version, &body) {
        Ok(_) => Ok(body),
        Err(refusal) => Err(CloseReason::Body { api: name(), version, refusal }),
    }
}
