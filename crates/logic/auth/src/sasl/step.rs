//! The result of one step of a SASL exchange, for all mechanisms.

use std::sync::Arc;
use std::time::Duration;

use super::bearer::BearerToken;
use super::credential::{ScramUsers, UsedPassword};
use super::delegation::{DelegationToken, DelegationTokens};
use super::mechanism::Mechanism;
use crate::principal::Principal;

/// The result of processing a client's message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// A challenge that the client has to respond to.
    Continue(Vec<u8>),
    /// The caller validates this token and passes the result to [`super::Login::checked`].
    Check(BearerToken),
    /// The caller passes the message to a [`super::Negotiation`], and its result to
    /// [`super::Login::negotiated`].
    Negotiate,
    /// The client is authenticated.
    Done {
        /// The final response.
        answer: Vec<u8>,
        /// The authenticated client.
        accepted: Accepted,
    },
}

/// An authenticated client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Accepted {
    /// The mechanism that the client used.
    pub mechanism: Mechanism,
    /// The client's principal.
    pub principal: Principal,
    /// The credential that the client used.
    pub proof: Proof,
}

/// The credential of a session, which determines when the session ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Proof {
    /// A password from the settings, which do not change while the broker runs.
    Setting,
    /// A password whose credential is in the metadata.
    Password(UsedPassword),
    /// A Kerberos ticket. As in Kafka, the session does not end when the ticket expires.
    Ticket,
    /// An OAUTHBEARER token.
    Token {
        /// Its remaining lifetime.
        left: Duration,
    },
    /// A delegation token.
    Delegation {
        /// The token as it was when the client authenticated.
        token: Arc<DelegationToken>,
        /// Its remaining lifetime.
        left: Duration,
    },
}

impl Proof {
    /// Whether the metadata can revoke it.
    #[must_use]
    pub fn is_revocable(&self) -> bool {
        matches!(self, Self::Password(_) | Self::Delegation { .. })
    }

    /// Whether the credential is still valid. A token whose expiry was moved to an earlier time is
    /// not, because its client received the former expiry.
    #[must_use]
    pub fn holds(&self, users: &ScramUsers, tokens: &DelegationTokens) -> bool {
        match self {
            Self::Setting | Self::Ticket | Self::Token { .. } => true,
            Self::Password(password) => password.holds(users),
            Self::Delegation { token, .. } => {
                tokens.get(&token.id).is_some_and(|known| known.expiry >= token.expiry)
            }
        }
    }
}
