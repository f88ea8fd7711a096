//! SASL authentication with PLAIN or SCRAM, and re-authentication (KIP-368).

use std::time::Duration;

use bytes::Bytes;
use gofka_auth::sasl::{SALT_NUMBER_BYTES, ScramClient, ScramMechanism, salt_text};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};

use crate::explanations::explained;
use crate::names::text;
use crate::{Connection, Error, clock};

/// The minimum interval between re-authentications that brokers accept.
const RENEWAL_GAP: Duration = Duration::from_secs(1);

/// A user and a password. Has no `Debug`, because the password is secret.
#[derive(Clone)]
pub struct Credentials {
    pub mechanism: Mechanism,
    pub user: String,
    pub password: String,
}

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mechanism {
    Plain,
    Scram(ScramMechanism),
}

impl Mechanism {
    pub const ALL: [Self; 3] =
        [Self::Plain, Self::Scram(ScramMechanism::Sha256), Self::Scram(ScramMechanism::Sha512)];

    /// The value of `sasl.mechanism`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(mechanism) => mechanism.name(),
        }
    }
}

/// 130 cryptographically random bits, written in lowercase letters and digits.
pub fn random_text() -> String {
    let mut random = [0; SALT_NUMBER_BYTES];
    getrandom::fill(&mut random).expect("the system has random numbers");
    salt_text(&random).into_iter().map(char::from).collect()
}

impl Connection {
    /// Authenticates if required: for the first time, or because the session expires soon.
    pub async fn authenticate(&mut self) -> Result<(), Error> {
        let is_due = self.authentication_due.take_if(|due| *due <= clock::now()).is_some();
        let credentials = self.config.credentials.as_ref().filter(|_| is_due).cloned();
        let Some(Credentials { mechanism, user, password }) = &credentials else { return Ok(()) };
        self.select(*mechanism).await?;
        let Mechanism::Scram(mechanism) = *mechanism else {
            return self.send_token(user, format!("\0{user}\0{password}")).await.map(drop);
        };
        let scram = ScramClient { mechanism, user, password, nonce: &random_text() };
        let challenge = self.send_token(user, scram.first_message()).await?;
        let (proof, signature) = scram.final_message(&challenge).map_err(Error::Handshake)?;
        signature.verify(&self.send_token(user, proof).await?).map_err(Error::Handshake)
    }

    async fn select(&mut self, mechanism: Mechanism) -> Result<(), Error> {
        let (address, wanted) = (self.address().to_owned(), mechanism.name());
        let mut code = ErrorCode::IllegalSaslState.code();
        if self.supports::<SaslHandshakeRequest>(1) {
            let request = SaslHandshakeRequest::default().with_mechanism(text(wanted));
            let response = self.exchange(1, &request).await?;
            self.mechanisms = response.mechanisms.iter().map(ToString::to_string).collect();
            code = response.error_code;
        }
        Err(Error::Handshake(match ErrorCode::from_code(code) {
            Some(ErrorCode::None) => return Ok(()),
            Some(ErrorCode::IllegalSaslState) => format!(
                "the listener at {address} does not use SASL authentication; set \
                 security.protocol to PLAINTEXT or SSL"
            ),
            _ => format!(
                "the broker at {address} does not support {wanted}; set sasl.mechanism to \
                 one of {}",
                self.mechanisms.join(", ")
            ),
        }))
    }

    /// Sends one SASL message, and returns the broker's.
    async fn send_token(&mut self, user: &str, token: String) -> Result<Bytes, Error> {
        let request = SaslAuthenticateRequest::default().with_auth_bytes(token.into());
        let response = self.exchange(2, &request).await?;
        let code = response.error_code;
        if code != 0 {
            let (user, address) = (user.to_owned(), self.address().to_owned());
            let explanation = explained(code, response.error_message.as_deref().unwrap_or(""));
            return Err(Error::Authentication { user, address, code, explanation });
        }
        if let Ok(lifetime_ms @ 1..) = u64::try_from(response.session_lifetime_ms) {
            let renewal = Duration::from_millis(lifetime_ms) * 3 / 4;
            self.authentication_due = clock::now().checked_add(renewal.max(RENEWAL_GAP));
        }
        Ok(response.auth_bytes)
    }
}
