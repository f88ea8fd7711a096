//! How clients show who they are (RFC 4422): with PLAIN or SCRAM, as a state machine without IO.
//!
//! Called by `net/login.rs` of the server, which carries the messages. Clients hear what Apache
//! Kafka 4.4.0 tells them; why a login was refused is for the log alone.

mod plain;
mod scram;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use crate::error::{ApiError, ErrorCode};
use crate::principal::Principal;

pub use plain::PlainUsers;
use scram::Exchange;
pub use scram::{
    NOBODY, SALT_NUMBER_BYTES, ScramCredential, ScramMechanism, ScramUsers, UsedPassword, salt_text,
};

/// To who wants to be somebody else than the user that it shows to be.
const FOR_ANOTHER: &str = "Authentication failed: Client requested an authorization id that is \
                           different from username";
/// Letters of a user's name in a log line; the name is a stranger's.
const NAME_SHOWN_MAX: usize = 64;

/// A way to log in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mechanism {
    /// The client sends its password (RFC 4616).
    Plain,
    /// The client proves that it knows its password (RFC 5802).
    Scram(ScramMechanism),
}

impl Mechanism {
    /// Those that are served.
    pub const ALL: [Self; 3] =
        [Self::Plain, Self::Scram(ScramMechanism::Sha256), Self::Scram(ScramMechanism::Sha512)];

    /// The mechanism of this name, as clients and settings write it.
    #[must_use]
    pub fn of(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.name() == name)
    }

    /// Its registered name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(scram) => scram.name(),
        }
    }
}

/// How clients of one listener log in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoginRules {
    /// The ways that are open.
    pub mechanisms: Vec<Mechanism>,
    /// Who may come with PLAIN.
    pub plain_users: PlainUsers,
}

/// The end of a login that fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// What the client hears.
    pub answer: ApiError,
    /// What the log says: the client may not know whether a user exists.
    pub cause: String,
}

impl Refusal {
    /// Of a client that says something else than what comes next.
    fn out_of_turn() -> Self {
        let text = "Unexpected request during SASL authentication.";
        let answer = ApiError::new(ErrorCode::IllegalSaslState, text);
        Self { answer, cause: "it does not follow the order of a login".to_owned() }
    }

    /// Of who has not shown to be anybody.
    fn failed(answer: impl Into<String>, cause: impl Into<String>) -> Self {
        let answer = ApiError::new(ErrorCode::SaslAuthenticationFailed, answer);
        Self { answer, cause: cause.into() }
    }
}

/// What follows a message of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The client hears this, and has to answer.
    Continue(Vec<u8>),
    /// The client is in.
    Done {
        /// What it hears.
        answer: Vec<u8>,
        /// Who it is.
        principal: Principal,
        /// What it has shown.
        proof: Proof,
    },
}

/// What a login rests on, and so what ends it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Proof {
    /// A password of the settings, which stay while the broker runs.
    Setting,
    /// A password of the metadata.
    Password(UsedPassword),
}

/// The login of one connection: first [`Login::choose`], then [`Login::take`] until it ends.
#[derive(Debug)]
pub struct Login {
    rules: Arc<LoginRules>,
    state: State,
}

#[derive(Debug)]
enum State {
    Begins,
    Chosen(Mechanism),
    Asked(Box<Exchange>),
    Over,
}

impl Login {
    /// A client that has said nothing yet.
    #[must_use]
    pub fn new(rules: Arc<LoginRules>) -> Self {
        Self { rules, state: State::Begins }
    }

    /// The names of the mechanisms that a client can choose from.
    pub fn mechanisms(&self) -> impl Iterator<Item = &'static str> {
        self.rules.mechanisms.iter().map(|mechanism| mechanism.name())
    }

    /// The client names the mechanism that it wants.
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
                "it wants the mechanism {}, and the listener has {} (sasl.mechanism, \
                 sasl.enabled.mechanisms)",
                shown(name),
                names.join(", ")
            );
            let answer = ErrorCode::UnsupportedSaslMechanism.into();
            return Err(Refusal { answer, cause });
        };
        self.state = State::Chosen(mechanism);
        Ok(())
    }

    /// Takes what the client says in its mechanism. `users` are those of SCRAM; `nonce` is a text
    /// that nobody can foresee, of letters and digits.
    pub fn take(
        &mut self,
        message: &[u8],
        users: &ScramUsers,
        nonce: &str,
    ) -> Result<Step, Refusal> {
        match std::mem::replace(&mut self.state, State::Over) {
            State::Chosen(Mechanism::Plain) => {
                let principal = self.rules.plain_users.check(message)?;
                Ok(Step::Done { answer: Vec::new(), principal, proof: Proof::Setting })
            }
            State::Chosen(Mechanism::Scram(mechanism)) => {
                let (exchange, answer) = Exchange::begin(mechanism, message, users, nonce)?;
                self.state = State::Asked(Box::new(exchange));
                Ok(Step::Continue(answer))
            }
            State::Asked(exchange) => exchange.finish(message),
            State::Begins | State::Over => Err(Refusal::out_of_turn()),
        }
    }
}

/// A name that a client has given, for a log line.
fn shown(name: &str) -> String {
    let end = name.char_indices().nth(NAME_SHOWN_MAX).map_or(name.len(), |(at, _)| at);
    format!("{:?}", &name[..end])
}
