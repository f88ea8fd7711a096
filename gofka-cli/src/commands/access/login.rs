//! Client authentication: SASL with PLAIN or SCRAM.

use gofka_auth::sasl::{ScramClient, ScramMechanism};
use gofka_core::config::LoginModule;

use super::super::random::random_text;
use super::settings::{Said, Settings};

const USERNAME: &str = "sasl.username";
const PASSWORD: &str = "sasl.password";

/// A user's credentials. Has no `Debug`, because it contains the password.
#[derive(Clone)]
pub(crate) struct Login {
    mechanism: Mechanism,
    user: String,
    password: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mechanism {
    Plain,
    Sha256,
    Sha512,
}

impl Login {
    pub(super) fn of(settings: &mut Settings) -> Result<Self, String> {
        const SERVED: &str = "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512";
        let mechanism = settings.need("sasl.mechanism", &format!("set it to {SERVED}"))?;
        let is_known = |known: &Mechanism| known.name() == mechanism.value.to_ascii_uppercase();
        let known = [Mechanism::Plain, Mechanism::Sha256, Mechanism::Sha512];
        let Some(mechanism) = known.into_iter().find(is_known) else {
            return Err(mechanism.wrong(format_args!("must be {SERVED}")));
        };
        let (user, password) = if let Some(said) = settings.take("sasl.jaas.config") {
            jaas(&said)?
        } else {
            let advice = "set sasl.username and sasl.password, or set sasl.jaas.config";
            let user = settings.need(USERNAME, advice)?;
            (user.value, settings.need(PASSWORD, advice)?.value)
        };
        Ok(Self { mechanism, user, password })
    }

    /// The credentials as librdkafka properties.
    pub(super) fn librdkafka(&self) -> [(&'static str, &str); 3] {
        let mechanism = ("sasl.mechanisms", self.mechanism.name());
        [mechanism, (USERNAME, &self.user), (PASSWORD, &self.password)]
    }

    pub(crate) fn mechanism(&self) -> &'static str {
        self.mechanism.name()
    }

    pub(crate) fn user(&self) -> &str {
        &self.user
    }

    pub(crate) fn password(&self) -> &str {
        &self.password
    }

    /// Authenticates to a broker. `tell` sends a client message and returns the broker's response.
    pub(crate) fn introduce(
        &self,
        mut tell: impl FnMut(Vec<u8>) -> Result<Vec<u8>, String>,
    ) -> Result<(), String> {
        let mechanism = match self.mechanism {
            Mechanism::Plain => {
                return tell(format!("\0{}\0{}", self.user, self.password).into()).map(drop);
            }
            Mechanism::Sha256 => ScramMechanism::Sha256,
            Mechanism::Sha512 => ScramMechanism::Sha512,
        };
        let (user, password, nonce) = (&*self.user, &*self.password, &*random_text()?);
        ScramClient { mechanism, user, password, nonce }.run(tell)
    }
}

impl Mechanism {
    fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }
}

/// User and password of `org...ScramLoginModule required username="..." password="...";`.
fn jaas(said: &Said) -> Result<(String, String), String> {
    let unclear =
        || said.wrong("must have the form MODULE required username=\"...\" password=\"...\";");
    let LoginModule { class, mut options } = LoginModule::parse(&said.value).ok_or_else(unclear)?;
    if !["PlainLoginModule", "ScramLoginModule"].contains(&class.as_str()) {
        return Err(said.wrong("must use PlainLoginModule or ScramLoginModule"));
    }
    if options.contains_key("tokenauth") {
        return Err(said.wrong("uses tokenauth, which gofka commands do not support"));
    }
    options.remove("username").zip(options.remove("password")).ok_or_else(unclear)
}
