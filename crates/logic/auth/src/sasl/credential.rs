//! SCRAM's hash functions, user names and stored credentials (RFC 5802).
//!
//! Used by both sides of the exchange, by delegation tokens and by the metadata.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU32;

use aws_lc_rs::{digest, hmac, pbkdf2};
use serde::{Deserialize, Serialize};

/// The SCRAM credentials of each user, by user name.
pub type ScramUsers = BTreeMap<String, BTreeMap<ScramMechanism, ScramCredential>>;

/// A name that no user has. Its entry is a secret that cannot be used to authenticate. The salts of
/// unknown users are derived from that secret, so that they are the same on all brokers.
pub const NOBODY: &str = "";

/// The iteration count, unless the client that creates the user chooses another.
pub const ITERATIONS: i32 = 4096;
/// The iteration counts that Kafka accepts. Fewer are too weak, and more are too slow for clients.
pub const ALLOWED_ITERATIONS: std::ops::RangeInclusive<i32> = 4096..=16384;

/// SCRAM's hash function, numbered as in Kafka's `ScramMechanism`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[repr(i8)]
pub enum ScramMechanism {
    /// SHA-256.
    Sha256 = 1,
    /// SHA-512.
    Sha512 = 2,
}

impl ScramMechanism {
    /// The mechanism with Kafka's number `number`.
    #[must_use]
    pub fn from_number(number: i8) -> Option<Self> {
        [Self::Sha256, Self::Sha512].into_iter().find(|known| *known as i8 == number)
    }

    /// Its registered name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }

    pub(super) const fn algorithms(self) -> (hmac::Algorithm, pbkdf2::Algorithm) {
        match self {
            Self::Sha256 => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
            Self::Sha512 => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
        }
    }

    pub(super) fn hash(self, bytes: &[u8]) -> Vec<u8> {
        digest::digest(self.algorithms().0.digest_algorithm(), bytes).as_ref().to_vec()
    }

    /// The salted password (PBKDF2, RFC 8018).
    #[must_use]
    pub fn salted(self, password: &str, salt: &[u8], iterations: i32) -> Vec<u8> {
        let (hmac, pbkdf2) = self.algorithms();
        let iterations = NonZeroU32::new(iterations.max(0) as u32).unwrap_or(NonZeroU32::MIN);
        let mut salted = vec![0; hmac.digest_algorithm().output_len()];
        pbkdf2::derive(pbkdf2, iterations, salt, password.as_bytes(), &mut salted);
        salted
    }

    pub(super) fn keyed_hash(self, key: &[u8], bytes: &[u8]) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(self.algorithms().0, key), bytes).as_ref().to_vec()
    }
}

/// What a broker stores instead of a password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramCredential {
    /// Random bytes that go into the hash.
    pub salt: Vec<u8>,
    /// Verifies the client's proof that it knows the password.
    pub stored_key: Vec<u8>,
    /// Proves to the client that the broker has the user's credential.
    pub server_key: Vec<u8>,
    /// How many times the password was hashed.
    pub iterations: i32,
}

impl ScramCredential {
    /// Derives the credential from a password that the client has already salted and hashed.
    #[must_use]
    pub fn new(
        mechanism: ScramMechanism,
        salted_password: &[u8],
        salt: Vec<u8>,
        iterations: i32,
    ) -> Self {
        let client_key = mechanism.keyed_hash(salted_password, b"Client Key");
        let stored_key = mechanism.hash(&client_key);
        let server_key = mechanism.keyed_hash(salted_password, b"Server Key");
        Self { salt, stored_key, server_key, iterations }
    }
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ScramCredential({} iterations)", self.iterations)
    }
}

/// The credential that a client authenticated with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsedPassword {
    pub(super) user: String,
    pub(super) mechanism: ScramMechanism,
    pub(super) credential: ScramCredential,
}

impl UsedPassword {
    /// Whether the user still has this credential. The other mechanism's credential is ignored.
    #[must_use]
    pub fn holds(&self, users: &ScramUsers) -> bool {
        users.get(&self.user).and_then(|own| own.get(&self.mechanism)) == Some(&self.credential)
    }
}

/// Decodes the escaped commas and equals signs in a name. Never returns [`NOBODY`].
pub(super) fn decode_name(hidden: &str) -> Option<String> {
    let mut parts = hidden.split('=');
    let mut name = parts.next()?.to_owned();
    for part in parts {
        let (letter, rest) = match part.split_at_checked(2)? {
            ("2C", rest) => (',', rest),
            ("3D", rest) => ('=', rest),
            _ => return None,
        };
        name.push(letter);
        name.push_str(rest);
    }
    (!name.is_empty() && !name.contains('\0')).then_some(name)
}
