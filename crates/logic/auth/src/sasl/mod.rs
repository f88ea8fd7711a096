//! SASL authentication (RFC 4422) with PLAIN, SCRAM, OAUTHBEARER or GSSAPI, as a state machine
//! without IO.
//!
//! Called by the server's `net/sasl_exchange.rs`, which handles the requests. Clients get the
//! same errors as from Apache Kafka 4.4.0. The cause of a failure goes only to the log.

mod bearer;
mod credential;
mod decoy;
mod delegation;
mod gssapi;
pub mod http;
mod mechanism;
mod plain;
mod refusal;
mod scram;
mod scram_client;
mod step;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;

use crate::principal::Principal;

pub use bearer::{Bearer, BearerToken};
pub use credential::{
    ALLOWED_ITERATIONS, ITERATIONS, NOBODY, ScramCredential, ScramMechanism, ScramUsers,
    UsedPassword,
};
pub use decoy::{SALT_NUMBER_BYTES, salt_text};
pub use delegation::{DelegationToken, DelegationTokens, KnownTokens, TokenKey};
pub use gssapi::{Negotiation, SecurityContext, TicketRules};
pub use mechanism::Mechanism;
pub use plain::PlainUsers;
pub use refusal::Refusal;
use refusal::shown;
use scram::Exchange;
pub use scram_client::{ScramClient, ServerSignature};
pub use step::{Accepted, Proof, Step};

/// The SASL settings of one listener.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoginRules {
    /// The enabled mechanisms.
    pub mechanisms: Vec<Mechanism>,
    /// The users who can authenticate with PLAIN.
    pub plain_users: PlainUsers,
    /// The maximum session lifetime, for the mechanisms that have one (KIP-368).
    pub lifetimes: BTreeMap<Mechanism, Duration>,
}

impl LoginRules {
    /// The time until the client must re-authenticate, if it ever must.
    #[must_use]
    pub fn lifetime(&self, accepted: &Accepted) -> Option<Duration> {
        let limit = self.lifetimes.get(&accepted.mechanism).copied();
        match accepted.proof {
            Proof::Token { left } | Proof::Delegation { left, .. } => {
                Some(limit.map_or(left, |limit| limit.min(left)))
            }
            Proof::Setting | Proof::Password(_) | Proof::Ticket => limit,
        }
    }
}

/// The SASL exchange of one connection: call [`Login::choose`], then [`Login::take`] until it ends.
#[derive(Debug)]
pub struct Login {
    rules: Arc<LoginRules>,
    state: State,
    /// The mechanism and the principal of the connection's previous authentication.
    earlier: Option<(Mechanism, Principal)>,
    tokens: Option<KnownTokens>,
}

#[derive(Debug)]
enum State {
    Begins,
    Chosen(Mechanism),
    Asked(Box<Exchange>),
    /// The client's token is being validated. Contains the authorization id, if it sent one.
    Checked(Option<String>),
    /// The client must acknowledge the error that rejected its token (RFC 7628).
    Rejected,
    /// The client's GSSAPI message is being processed.
    Negotiates,
    Over,
}

impl Login {
    /// Starts an exchange, before the client's first message.
    #[must_use]
    pub fn new(rules: Arc<LoginRules>) -> Self {
        Self { rules, state: State::Begins, earlier: None, tokens: None }
    }

    /// Starts a re-authentication, which must use the same mechanism and principal.
    #[must_use]
    pub fn again(rules: Arc<LoginRules>, mechanism: Mechanism, principal: Principal) -> Self {
        Self { earlier: Some((mechanism, principal)), ..Self::new(rules) }
    }

    /// The next message may name one of these delegation tokens.
    pub fn offer(&mut self, tokens: KnownTokens) {
        self.tokens = Some(tokens);
    }

    /// The SASL settings of the listener.
    #[must_use]
    pub fn rules(&self) -> &LoginRules {
        &self.rules
    }

    /// The names of the mechanisms that a client can choose from.
    pub fn mechanisms(&self) -> impl Iterator<Item = &'static str> {
        self.rules.mechanisms.iter().map(|mechanism| mechanism.name())
    }

    /// Selects the mechanism that the client requested.
    pub fn choose(&mut self, name: &str) -> Result<(), Refusal> {
        if !matches!(self.state, State::Begins) {
            self.state = State::Over;
            return Err(Refusal::out_of_turn());
        }
        self.state = State::Over;
        let found = Mechanism::of(name).filter(|found| self.rules.mechanisms.contains(found));
        let Some(mechanism) = found else {
            let names: Vec<_> = self.mechanisms().collect();
            let cause = format!(
                "the client requested the mechanism {}, but the listener has enabled {}. Check \
                 sasl.mechanism on the client and sasl.enabled.mechanisms on the broker",
                shown(name),
                names.join(", ")
            );
            let answer = ErrorCode::UnsupportedSaslMechanism.into();
            return Err(Refusal { answer, cause, invalid_for: None });
        };
        self.state = State::Chosen(mechanism);
        Ok(())
    }

    /// Processes a client's message for the selected mechanism. `users` are the SCRAM users.
    /// `nonce` must be an unpredictable string of letters and digits.
    pub fn take(
        &mut self,
        message: &[u8],
        users: &ScramUsers,
        nonce: &str,
    ) -> Result<Step, Refusal> {
        let step = self.step(message, users, nonce);
        self.as_before(step)
    }

    /// Continues after [`Step::Check`]. `bearer` is `None` if the token is invalid.
    pub fn checked(&mut self, bearer: Option<Bearer>) -> Result<Step, Refusal> {
        let State::Checked(speaks_for) = std::mem::replace(&mut self.state, State::Over) else {
            return Err(Refusal::out_of_turn());
        };
        let Some(Bearer { principal, left }) = bearer else {
            self.state = State::Rejected;
            return Ok(Step::Continue(bearer::INVALID.into()));
        };
        if let Some(other) = speaks_for.filter(|other| other != principal.name()) {
            return Err(bearer::for_another(&other, principal.name()));
        }
        let (mechanism, proof) = (Mechanism::OAuthBearer, Proof::Token { left });
        let accepted = Accepted { mechanism, principal, proof };
        self.as_before(Ok(Step::Done { answer: Vec::new(), accepted }))
    }

    /// Continues after [`Step::Negotiate`].
    pub fn negotiated(&mut self, step: Result<Step, Refusal>) -> Result<Step, Refusal> {
        let State::Negotiates = std::mem::replace(&mut self.state, State::Over) else {
            return Err(Refusal::out_of_turn());
        };
        if let Ok(Step::Continue(_)) = step {
            self.state = State::Chosen(Mechanism::Gssapi);
        }
        self.as_before(step)
    }

    fn step(&mut self, message: &[u8], users: &ScramUsers, nonce: &str) -> Result<Step, Refusal> {
        let state = std::mem::replace(&mut self.state, State::Over);
        let tokens = self.tokens.take();
        if let (State::Chosen(chosen), Some((earlier, _))) = (&state, &self.earlier)
            && chosen != earlier
        {
            let (chosen, earlier) = (chosen.name(), earlier.name());
            let text = format!(
                "SASL mechanism '{chosen}' requested by client is not supported for \
                 re-authentication of mechanism '{earlier}'"
            );
            return Err(Refusal::failed(
                text,
                format!(
                    "the client tried to re-authenticate with a different mechanism than {earlier}"
                ),
            ));
        }
        match state {
            State::Chosen(Mechanism::Plain) => {
                let principal = self.rules.plain_users.check(message)?;
                let (mechanism, proof) = (Mechanism::Plain, Proof::Setting);
                let accepted = Accepted { mechanism, principal, proof };
                Ok(Step::Done { answer: Vec::new(), accepted })
            }
            State::Chosen(Mechanism::Scram(mechanism)) => {
                let (exchange, answer) =
                    Exchange::begin(mechanism, message, users, tokens.as_ref(), nonce)?;
                self.state = State::Asked(Box::new(exchange));
                Ok(Step::Continue(answer))
            }
            State::Asked(exchange) => {
                let step = exchange.finish(message)?;
                match tokens {
                    Some(tokens) => tokens.count_from_now(step),
                    None => Ok(step),
                }
            }
            State::Chosen(Mechanism::OAuthBearer) => {
                let (speaks_for, token) = bearer::read(message)?;
                self.state = State::Checked(speaks_for);
                Ok(Step::Check(token))
            }
            State::Chosen(Mechanism::Gssapi) => {
                self.state = State::Negotiates;
                Ok(Step::Negotiate)
            }
            State::Rejected => {
                Err(Refusal::failed(bearer::INVALID, "the client's token was rejected"))
            }
            State::Begins | State::Checked(_) | State::Negotiates | State::Over => {
                Err(Refusal::out_of_turn())
            }
        }
    }

    /// During re-authentication, rejects a change of principal and adjusts error messages.
    fn as_before(&self, step: Result<Step, Refusal>) -> Result<Step, Refusal> {
        let Some((_, earlier)) = &self.earlier else { return step };
        match step {
            Ok(Step::Done { accepted, .. }) if accepted.principal != *earlier => {
                let (earlier, other) = (earlier.name(), accepted.principal.name());
                let text = format!(
                    "Cannot change principals during re-authentication from User.{earlier}: \
                     User.{other}"
                );
                let cause = format!(
                    "the client authenticated as {} and tried to re-authenticate as {}",
                    shown(earlier),
                    shown(other)
                );
                Err(Refusal::failed(text, cause))
            }
            Err(Refusal { invalid_for: Some(mechanism), cause, .. }) => {
                Err(Refusal::invalid(mechanism, "re-authentication", cause))
            }
            step => step,
        }
    }
}
