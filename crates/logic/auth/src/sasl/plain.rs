//! PLAIN (RFC 4616): the client sends its password. The users are defined in the settings.

use std::collections::BTreeMap;
use std::fmt;

use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use super::refusal::{FOR_ANOTHER, Refusal, shown};
use crate::principal::Principal;

/// Users and the hashes of their passwords. Equal lengths make comparisons take equal time.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct PlainUsers(BTreeMap<String, [u8; 32]>);

impl PlainUsers {
    /// Whether there are no users.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Authenticates `message`, which contains an authorization id, a user name and a password.
    pub(super) fn check(&self, message: &[u8]) -> Result<Principal, Refusal> {
        let refused = |text: String| Refusal::failed(text.clone(), text);
        let text = String::from_utf8_lossy(message);
        let parts: Vec<&str> = text.splitn(4, '\0').collect();
        let [speaks_for, name, password] = parts[..] else {
            let count = parts.len();
            let text = format!("Invalid SASL/PLAIN response: expected 3 tokens, got {count}");
            return Err(refused(text));
        };
        for (value, what) in [(name, "username"), (password, "password")] {
            if value.is_empty() {
                return Err(refused(format!("Authentication failed: {what} not specified")));
            }
        }
        let given: [u8; 32] = Sha256::digest(password).into();
        let known = self.0.get(name);
        let is_right = bool::from(given.ct_eq(known.unwrap_or(&[0; 32])));
        if !is_right || known.is_none() {
            let cause = match known {
                Some(_) => format!("wrong password for user {}", shown(name)),
                None => format!("user {} is not defined in sasl.jaas.config", shown(name)),
            };
            return Err(Refusal::failed(
                "Authentication failed: Invalid username or password",
                cause,
            ));
        }
        if !speaks_for.is_empty() && speaks_for != name {
            return Err(refused(FOR_ANOTHER.to_owned()));
        }
        Ok(Principal::user(name.to_owned()))
    }
}

impl FromIterator<(String, String)> for PlainUsers {
    /// Collects pairs of user name and password.
    fn from_iter<I: IntoIterator<Item = (String, String)>>(users: I) -> Self {
        let hashed = |(name, password): (String, String)| -> (String, [u8; 32]) {
            (name, Sha256::digest(password).into())
        };
        Self(users.into_iter().map(hashed).collect())
    }
}

impl fmt::Debug for PlainUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
