//! SCRAM (RFC 5802 and 7677): the client proves that it knows its password without sending it, and
//! the broker proves that it has the user's credential.
//!
//! Unknown users are challenged and rejected like existing ones, with the same amount of work: each
//! gets a stable salt, and a stored key that no client can match.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use subtle::ConstantTimeEq;

use super::credential::{ScramCredential, ScramMechanism, ScramUsers, UsedPassword, decode_name};
use super::decoy::decoy;
use super::delegation::KnownTokens;
use super::mechanism::Mechanism;
use super::refusal::{FOR_ANOTHER, Refusal, shown};
use super::step::{Accepted, Proof, Step};
use crate::principal::Principal;

/// Limits a client's message, which stays in memory until the exchange ends.
const MESSAGE_BYTES_MAX: usize = 4 << 10;

/// A SCRAM exchange after the client's first message.
#[derive(Debug)]
pub(super) struct Exchange {
    mechanism: ScramMechanism,
    user: String,
    has_token: bool,
    /// The client's identity if its proof is correct. `None` if there is no such user or token.
    known: Option<(Principal, Proof)>,
    credential: ScramCredential,
    /// The messages so far, in the form that both sides sign.
    said: String,
    /// The client's nonce, followed by the broker's.
    nonce: String,
}

impl Exchange {
    /// Parses the client's first message and returns the challenge. `nonce` is the broker's nonce.
    pub(super) fn begin(
        mechanism: ScramMechanism,
        message: &[u8],
        users: &ScramUsers,
        tokens: Option<&KnownTokens>,
        nonce: &str,
    ) -> Result<(Self, Vec<u8>), Refusal> {
        let text = std::str::from_utf8(message).ok().filter(|it| it.len() <= MESSAGE_BYTES_MAX);
        let first = text.and_then(First::parse).ok_or_else(|| unreadable(mechanism))?;
        let stand_in = decoy(mechanism, &first.user, users);
        if first.speaks_for.as_ref().is_some_and(|other| *other != first.user) {
            return Err(Refusal::failed(FOR_ANOTHER, FOR_ANOTHER));
        }
        let First { user, has_token, .. } = first;
        let found = if has_token {
            tokens.and_then(|tokens| tokens.login(&user, mechanism, &stand_in))
        } else {
            users.get(&user).and_then(|own| own.get(&mechanism)).map(|credential| {
                let used =
                    UsedPassword { user: user.clone(), mechanism, credential: credential.clone() };
                (credential.clone(), Principal::user(user.clone()), Proof::Password(used))
            })
        };
        let (credential, known) = match found {
            Some((credential, principal, proof)) => (credential, Some((principal, proof))),
            None => (stand_in, None),
        };
        let nonce = format!("{}{nonce}", first.nonce);
        let salt = BASE64_STANDARD.encode(&credential.salt);
        let answer = format!("r={nonce},s={salt},i={}", credential.iterations);
        let said = format!("{},{answer}", first.signed);
        let exchange = Self { mechanism, user, has_token, known, credential, said, nonce };
        Ok((exchange, answer.into_bytes()))
    }

    /// Verifies the client's proof.
    pub(super) fn finish(self, message: &[u8]) -> Result<Step, Refusal> {
        let (mechanism, credential) = (&self.mechanism, &self.credential);
        let text = std::str::from_utf8(message).ok();
        let last = text.and_then(Last::parse).ok_or_else(|| unreadable(*mechanism))?;
        // librdkafka before 2.6.1 prepends its own nonce again, which Kafka also accepts.
        if !last.nonce.ends_with(&self.nonce) {
            return Err(failed(
                *mechanism,
                "the nonce in the client's SCRAM message does not match the broker's nonce",
            ));
        }
        let said = format!("{},{}", self.said, last.signed);
        let signature = mechanism.keyed_hash(&credential.stored_key, said.as_bytes());
        let client_key: Vec<u8> =
            signature.iter().zip(&last.proof).map(|(ours, theirs)| ours ^ theirs).collect();
        let is_right = bool::from(mechanism.hash(&client_key).ct_eq(&credential.stored_key));
        let user = shown(&self.user);
        let name = mechanism.name();
        let Some((principal, proof)) = self.known else {
            let cause = if self.has_token {
                format!(
                    "delegation token {user} does not exist or has expired, or \
                     delegation.token.secret.key is not set"
                )
            } else {
                format!(
                    "user {user} does not exist or has no password for {name}. Create one with \
                     gofka user add"
                )
            };
            return Err(failed(*mechanism, cause));
        };
        if !is_right || last.proof.len() != signature.len() {
            return Err(failed(*mechanism, format!("wrong password for user {user}")));
        }
        let own = mechanism.keyed_hash(&credential.server_key, said.as_bytes());
        let answer = format!("v={}", BASE64_STANDARD.encode(own)).into_bytes();
        let accepted = Accepted { mechanism: Mechanism::Scram(*mechanism), principal, proof };
        Ok(Step::Done { answer, accepted })
    }
}

/// The client's first message: `n,a=OTHER,n=USER,r=NONCE,EXTENSIONS`.
struct First<'a> {
    /// The authorization id, if the client sent one.
    speaks_for: Option<String>,
    user: String,
    nonce: &'a str,
    /// Whether the client uses a delegation token instead of a password (KIP-48).
    has_token: bool,
    /// The part of the message that both sides sign.
    signed: &'a str,
}

impl<'a> First<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        // No channel binding: TLS terminates here, and Kafka clients do not support it.
        let (speaks_for, signed) = text.strip_prefix("n,")?.split_once(',')?;
        let speaks_for = match speaks_for {
            "" => None,
            given => Some(decode_name(given.strip_prefix("a=")?)?),
        };
        let (user, rest) = signed.strip_prefix("n=")?.split_once(",r=")?;
        let (nonce, extensions) = rest.split_once(',').unwrap_or((rest, ""));
        let has_token = extensions.split(',').any(|it| it.eq_ignore_ascii_case("tokenauth=true"));
        let user = decode_name(user)?;
        (!nonce.is_empty()).then_some(Self { speaks_for, user, nonce, has_token, signed })
    }
}

/// The client's final message: `c=BINDING,r=NONCE,p=PROOF`.
struct Last<'a> {
    nonce: &'a str,
    proof: Vec<u8>,
    signed: &'a str,
}

impl<'a> Last<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (signed, proof) = text.rsplit_once(",p=")?;
        let (_, rest) = signed.strip_prefix("c=")?.split_once(",r=")?;
        let nonce = rest.split(',').next()?;
        Some(Self { nonce, proof: BASE64_STANDARD.decode(proof).ok()?, signed })
    }
}

fn unreadable(mechanism: ScramMechanism) -> Refusal {
    failed(mechanism, "the client's SASL message is malformed")
}

/// The client gets the same error whatever the cause is.
fn failed(mechanism: ScramMechanism, cause: impl Into<String>) -> Refusal {
    Refusal::invalid(mechanism.name(), "authentication", cause)
}
