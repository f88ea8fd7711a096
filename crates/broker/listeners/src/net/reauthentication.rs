//! SASL session expiry, and re-authentication on the same connection (KIP-368).
//!
//! Owned by a connection's reader, which passes on the relevant frames. As in Kafka, expiry alone
//! does not close a connection: the next request does, unless it starts a re-authentication.

use std::sync::Arc;
use std::time::Duration;

use gofka_api::security::sasl_handshake;
use gofka_auth::principal::Principal;
use gofka_auth::sasl::{Accepted, Login, LoginRules, Mechanism};
use gofka_core::error::ErrorCode;
use gofka_core::time::MonotonicMs;
use gofka_node::clock::Stopwatch;
use gofka_node::trace::Marks;
use gofka_requests::{ConnectionInfo, Reply, States};
use gofka_wire::ApiKey;
use kafka_protocol::messages::SaslHandshakeResponse;

use super::close_reason::CloseReason;
use super::connection_context::ConnectionContext;
use super::frames::Frame;
use super::queue::{Queue, QueuedResponse, Ticket};
use super::revocation::Watch;
use super::sasl_exchange::{Admission, SaslExchange, SaslResult};

/// The minimum time between the starts of two re-authentications, as in Kafka.
const RENEWAL_GAP: Duration = Duration::from_secs(1);
const HANDSHAKE: i16 = ApiKey::SaslHandshake as i16;
const EXPIRED: &str = "the session expired (connections.max.reauth.ms, or the token's expiry) and \
                       the client did not re-authenticate. Some clients do not support \
                       re-authentication";

/// The SASL session of a connection that has to re-authenticate periodically.
pub(crate) struct Session<'a> {
    shared: &'a ConnectionContext,
    info: &'a ConnectionInfo,
    rules: Arc<LoginRules>,
    watch: &'a Watch,
    mechanism: Mechanism,
    principal: Principal,
    end: MonotonicMs,
    /// When the last re-authentication began.
    renewed: Option<MonotonicMs>,
    /// The re-authentication in progress.
    exchange: Option<SaslExchange<'a>>,
}

impl<'a> Session<'a> {
    /// The session after a connection's first authentication; `None` if it never expires.
    pub(crate) fn begin(
        shared: &'a ConnectionContext,
        info: &'a ConnectionInfo,
        rules: Arc<LoginRules>,
        watch: &'a Watch,
        Admission { accepted, lifetime }: Admission,
    ) -> Option<Box<Self>> {
        let Accepted { mechanism, principal, proof } = accepted;
        watch.rests_on(proof);
        let end = shared.clock.monotonic().after(lifetime?);
        let (renewed, exchange) = (None, None);
        Some(Box::new(Self {
            shared,
            info,
            rules,
            watch,
            mechanism,
            principal,
            end,
            renewed,
            exchange,
        }))
    }

    /// Whether a request to the API `key` is for [`Session::take`], and not for a handler.
    pub(crate) fn concerns(&self, key: i16, arrived: Stopwatch) -> bool {
        key == HANDSHAKE
            || self.exchange.is_some()
            || self.shared.clock.monotonic_at(arrived) > self.end
    }

    /// Queues the response behind the client's pending responses.
    pub(crate) async fn take(
        &mut self,
        frame: Frame,
        started: Stopwatch,
        queue: &Queue,
    ) -> Result<(), CloseReason> {
        let Frame { prelude, rest, bytes, permit, .. } = frame;
        self.shared.metrics.requests.received(prelude.key, prelude.version);
        let now = self.shared.clock.monotonic_at(started);
        // Version 0 is followed by raw SASL messages, and its clients do not know session expiry.
        let renews = prelude.key == HANDSHAKE && prelude.version > 0;
        let is_early = self.renewed.is_some_and(|last| now.since(last) < RENEWAL_GAP);
        if self.exchange.is_none() && renews && !is_early {
            self.renewed = Some(now);
            let login = Login::again(self.rules.clone(), self.mechanism, self.principal.clone());
            self.exchange = Some(SaslExchange::new(self.shared, self.info, login));
        }
        let SaslResult { api, reply, then } = match &mut self.exchange {
            Some(exchange) => exchange.answer(prelude, &rest).await?,
            None if now > self.end => return Err(CloseReason::SessionEnded(EXPIRED)),
            None => not_now(prelude.version),
        };
        let ticket = Ticket {
            key: prelude.key,
            correlation_id: prelude.correlation_id,
            header_version: api.response_header_version(prelude.version),
            request_bytes: bytes,
            changes: States::NONE,
            version: prelude.version,
            client_id: None,
            arrived: started,
            marks: Marks::new(Duration::ZERO, started.elapsed()),
            _permit: permit,
        };
        queue.push(ticket, QueuedResponse::Ready(reply));
        if let Some(Admission { accepted, lifetime }) = then? {
            self.exchange = None;
            self.end = self.shared.clock.monotonic().after(lifetime.unwrap_or(Duration::MAX));
            self.watch.rests_on(accepted.proof);
            self.shared.metrics.access.renewed(self.mechanism.name());
        }
        Ok(())
    }
}

/// The response to a SaslHandshake that starts no re-authentication. The current session continues.
fn not_now(version: i16) -> SaslResult {
    let code = ErrorCode::IllegalSaslState;
    let response = SaslHandshakeResponse::default().with_error_code(code.code());
    let reply = Reply::encode(ApiKey::SaslHandshake, version, &response).with_error(code);
    SaslResult { api: &sasl_handshake::API, reply, then: Ok(None) }
}
