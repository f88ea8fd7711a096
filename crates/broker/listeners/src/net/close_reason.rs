//! Why the broker closes a connection, and the log line for it.
//!
//! Created by `connection.rs`, `reader.rs` and `authentication.rs`.

use std::fmt;
use std::sync::Arc;

use gofka_node::audit::{self, Refused, SessionEnded};
use gofka_node::log;
use gofka_node::metrics::CERTIFICATE_LOGIN;
use gofka_node::transport::tls::HandshakeError;
use gofka_requests::{ConnectionInfo, UndecodableBody};

use super::activity::Overdue;
use super::connection_context::ConnectionContext;
use super::frames::FrameError;
use super::grammar::Refusal;

/// What is wrong with a client.
#[derive(Debug)]
pub(crate) enum CloseReason {
    Tls(HandshakeError),
    /// The client failed to authenticate with this mechanism.
    Login {
        mechanism: &'static str,
        cause: String,
    },
    /// Authentication failed, and the failure is already logged.
    Told,
    /// The client's credentials are no longer valid.
    SessionEnded(&'static str),
    Frame(FrameError),
    Header(Refusal),
    Body {
        api: String,
        version: i16,
        refusal: Refusal,
    },
    Undecodable {
        api: String,
        version: i16,
        error: UndecodableBody,
    },
    /// A refused request, with the ID of its client.
    OfClient(Arc<str>, Box<Self>),
    Overdue(Overdue),
    /// The broker is stopping and has not served the client yet (`reset.rs`).
    Reset,
}

impl fmt::Display for CloseReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tls(error) => write!(f, "{error}"),
            Self::Login { cause, .. } => write!(f, "authentication failed: {cause}"),
            Self::SessionEnded(why) => write!(f, "logged out: {why}"),
            Self::Frame(error) => write!(f, "connection closed: {error}"),
            Self::Header(refusal) => {
                write!(f, "connection closed: invalid request header: {refusal}")
            }
            Self::Body { api, version, refusal } => {
                write!(f, "connection closed: invalid {api} request (version {version}): {refusal}")
            }
            Self::Undecodable { api, version, error } => {
                write!(f, "connection closed: invalid {api} request (version {version}): {error}")
            }
            Self::OfClient(id, reason) => write!(f, "{reason} (client ID {:?})", audit::shown(id)),
            Self::Overdue(Overdue::SlowSender) => {
                write!(f, "connection closed: the client took too long to send a request")
            }
            Self::Overdue(Overdue::SlowReader) => {
                write!(f, "connection closed: the client is not reading its responses")
            }
            Self::Told | Self::Reset | Self::Overdue(Overdue::Idle | Overdue::Drained) => {
                write!(f, "connection closed")
            }
        }
    }
}

impl CloseReason {
    /// Adds the client ID, if the reason is a refused request.
    pub(crate) fn of_client(self, client_id: Option<Arc<str>>) -> Self {
        let is_about_request = match &self {
            Self::Frame(
                FrameError::Io(_) | FrameError::EndInside | FrameError::WrongProtocol(_),
            ) => false,
            Self::Frame(_) | Self::Body { .. } | Self::Undecodable { .. } => true,
            _ => false,
        };

        match client_id {
            Some(id) if is_about_request => Self::OfClient(id, Box::new(self)),
            _ => self,
        }
    }

    /// Logs the reason. Idle connections and disconnects are routine and need no warning.
    pub(crate) fn tell(&self, shared: &ConnectionContext, info: &ConnectionInfo) {
        let now = shared.clock.monotonic();
        if let (Self::SessionEnded(why), Some(principal)) = (self, info.principal.get()) {
            let (principal, listener) = (audit::who(principal), info.listener.name.clone());
            shared.broker.audit.logged_out(
                now,
                info.peer,
                SessionEnded { principal, why, listener },
            );
            return;
        }
        let mechanism = match self {
            Self::Login { mechanism, .. } => Some(*mechanism),
            Self::Tls(error) if error.is_failed_login() => Some(CERTIFICATE_LOGIN),
            _ => None,
        };
        if let Some(mechanism) = mechanism {
            let (why, listener) = (self.to_string(), info.listener.name.clone());
            shared.broker.audit.refused(now, info.peer, Refused { why, mechanism, listener });
            return;
        }
        let is_everyday = match self {
            Self::Tls(error) => error.is_everyday(),
            Self::Frame(FrameError::Io(_) | FrameError::EndInside)
            | Self::Told
            | Self::Reset
            | Self::Overdue(Overdue::Idle | Overdue::Drained) => true,
            _ => false,
        };
        if is_everyday {
            log::debug!(peer = %info.peer, "{self}");
        } else {
            shared.log_limiter.warn(now, info.peer, self);
        }
    }
}
