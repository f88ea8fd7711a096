//! Delegation tokens (KIP-48): SCRAM passwords that the cluster creates at a user's request, and
//! that the user passes to applications.
//!
//! The metadata stores the tokens but not their secrets. Each token's password is derived from its
//! id and the [`TokenKey`] in the broker settings.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use gofka_core::time::TimestampMs;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use super::credential::{ScramCredential, ScramMechanism};
use super::refusal::Refusal;
use super::step::{Proof, Step};
use crate::principal::Principal;

/// Tokens by their ids.
pub type DelegationTokens = BTreeMap<String, Arc<DelegationToken>>;

/// A delegation token. Users are stored by name only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelegationToken {
    /// The token id, which clients send instead of a user name.
    pub id: String,
    /// The user that a client with this token is authenticated as.
    pub owner: String,
    /// The user who requested the token.
    pub requester: String,
    /// The users who may renew or expire the token, besides the owner.
    pub renewers: Vec<String>,
    /// When the token was created.
    pub issued: TimestampMs,
    /// When the token expires.
    pub expiry: TimestampMs,
    /// The latest time to which the token can be renewed.
    pub max: TimestampMs,
}

impl DelegationToken {
    /// Whether `user` may renew or expire the token.
    #[must_use]
    pub fn is_kept_by(&self, user: &str) -> bool {
        self.owner == user || self.renewers.iter().any(|renewer| renewer == user)
    }

    /// Whether `user` is the owner, the requester or a renewer, and may therefore see the token.
    #[must_use]
    pub fn names(&self, user: &str) -> bool {
        self.requester == user || self.is_kept_by(user)
    }
}

/// `delegation.token.secret.key`, and the credentials derived from it.
pub struct TokenKey {
    secret: Vec<u8>,
    /// A cache: deriving a credential takes thousands of hashes, and clients must not be able to
    /// make the broker repeat that for a token.
    credentials: Mutex<HashMap<(String, ScramMechanism), ScramCredential>>,
}

impl TokenKey {
    /// Creates the key from the value of the setting.
    #[must_use]
    pub fn new(secret: &str) -> Self {
        Self { secret: secret.into(), credentials: Mutex::default() }
    }

    /// The HMAC of the token with this id. The token's password is the HMAC in Base64.
    #[must_use]
    pub fn hmac(&self, id: &str) -> Vec<u8> {
        ScramMechanism::Sha512.keyed_hash(&self.secret, id.as_bytes())
    }

    /// Finds the token that has this HMAC.
    #[must_use]
    pub fn find<'a>(
        &self,
        tokens: &'a DelegationTokens,
        hmac: &[u8],
    ) -> Option<&'a DelegationToken> {
        tokens.values().find(|token| self.hmac(&token.id).ct_eq(hmac).into()).map(Arc::as_ref)
    }
}

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenKey")
    }
}

/// A snapshot of the tokens that clients can authenticate with.
#[derive(Clone, Debug)]
pub struct KnownTokens {
    /// The broker's key.
    pub key: Arc<TokenKey>,
    /// The tokens in the metadata.
    pub tokens: Arc<DelegationTokens>,
    /// The time of the snapshot.
    pub now: TimestampMs,
}

impl KnownTokens {
    /// Recomputes the token's remaining lifetime when authentication completes, because the client
    /// may have paused since its first message.
    pub(super) fn count_from_now(&self, mut step: Step) -> Result<Step, Refusal> {
        if let Step::Done { accepted, .. } = &mut step
            && let Proof::Delegation { token, left } = &mut accepted.proof
        {
            if token.expiry <= self.now {
                let cause = "the delegation token expired during authentication";
                return Err(Refusal::failed(
                    "Authentication failed: the delegation token has expired",
                    cause,
                ));
            }
            *left = Duration::from_millis(token.expiry.0.abs_diff(self.now.0));
        }
        Ok(step)
    }

    /// The credential and the principal for the token `id`, or `None` if the token is unknown or
    /// expired. The salt and the iterations come from `stand_in`, so that they reveal nothing.
    pub(super) fn login(
        &self,
        id: &str,
        mechanism: ScramMechanism,
        stand_in: &ScramCredential,
    ) -> Option<(ScramCredential, Principal, Proof)> {
        let token = self.tokens.get(id).filter(|token| token.expiry > self.now)?;
        let place = (id.to_owned(), mechanism);
        let kept = self.key.credentials.lock().get(&place).cloned();
        let credential = kept.unwrap_or_else(|| {
            let password = BASE64_STANDARD.encode(self.key.hmac(id));
            let ScramCredential { salt, iterations, .. } = stand_in.clone();
            let salted = mechanism.salted(&password, &salt, iterations);
            let credential = ScramCredential::new(mechanism, &salted, salt, iterations);
            let mut all = self.key.credentials.lock();
            all.retain(|(id, _), _| self.tokens.contains_key(id));
            all.insert(place, credential.clone());
            credential
        });
        let left = Duration::from_millis(token.expiry.0.abs_diff(self.now.0));
        let proof = Proof::Delegation { token: token.clone(), left };
        Some((credential, Principal::delegated(token.owner.clone()), proof))
    }
}
