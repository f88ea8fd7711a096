//! The public keys that sign tokens (JWKS, RFC 7517).
//!
//! The key decides which algorithms a token may use. An RSA key that names no algorithm permits all
//! RSA algorithms, as in Kafka. Read by `provider.rs`, used by `token.rs`.

use aws_lc_rs::signature::{ECDSA_P521_SHA512_FIXED, UnparsedPublicKey};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, PublicKeyUse};
use jsonwebtoken::{DecodingKey, crypto};
use serde::Deserialize;
use serde_json::Value;

/// Limited, because a token without a key id is checked against every key.
const KEYS_MAX: usize = 100;
const RSA: &[&str] = &["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"];
/// The one algorithm that `jsonwebtoken` lacks.
const ES512: &str = "ES512";

/// The keys that sign tokens.
#[derive(Debug, Default)]
pub struct KeySet(pub(super) Vec<Key>);

/// One signing key.
#[derive(Debug)]
pub(super) struct Key {
    pub(super) id: Option<String>,
    /// The algorithms that the key may sign with, by their names in tokens.
    pub(super) algorithms: Vec<&'static str>,
    public: DecodingKey,
}

impl KeySet {
    /// Parses a set. Symmetric keys, encryption keys and keys of unknown types are left out.
    pub fn parse(json: &[u8]) -> Result<Self, String> {
        let set: Value =
            serde_json::from_slice(json).map_err(|_| "the key set is not valid JSON")?;
        let listed = set["keys"].as_array().ok_or("the key set has no array named keys")?;
        let keys: Vec<Key> = listed.iter().filter_map(Key::parse).collect();
        if keys.len() > KEYS_MAX {
            return Err(format!("the key set has more than {KEYS_MAX} keys"));
        }
        Ok(Self(keys))
    }

    /// The ids of the keys.
    pub(super) fn ids(&self) -> Vec<&str> {
        self.0.iter().map(|key| key.id.as_deref().unwrap_or_default()).collect()
    }
}

impl Key {
    fn parse(json: &Value) -> Option<Self> {
        let Jwk { common, algorithm: parameters } = Jwk::deserialize(json).ok()?;
        if common.public_key_use.is_some_and(|purpose| purpose != PublicKeyUse::Signature) {
            return None;
        }
        let (possible, public): (&[&str], _) = match &parameters {
            AlgorithmParameters::RSA(key) => {
                (RSA, DecodingKey::from_rsa_raw_components(&number(&key.n)?, &number(&key.e)?))
            }
            AlgorithmParameters::EllipticCurve(key) => {
                let possible: &[&str] = match key.curve {
                    EllipticCurve::P256 => &["ES256"],
                    EllipticCurve::P384 => &["ES384"],
                    EllipticCurve::P521 => &[ES512],
                    _ => return None,
                };
                let point = DecodingKey::from_ec_components(unpadded(&key.x), unpadded(&key.y));
                (possible, point.ok()?)
            }
            AlgorithmParameters::OctetKeyPair(key) if key.curve == EllipticCurve::Ed25519 => {
                (&["EdDSA"], DecodingKey::from_ed_components(unpadded(&key.x)).ok()?)
            }
            _ => return None,
        };
        let is_permitted = |name: &&str| json["alg"].as_str().is_none_or(|named| named == *name);
        let algorithms: Vec<&str> = possible.iter().copied().filter(is_permitted).collect();
        (!algorithms.is_empty()).then_some(Self { id: common.key_id, algorithms, public })
    }

    /// Whether `signature`, in Base64, is this key's signature of `message`.
    pub(super) fn has_signed(&self, algorithm: &str, message: &[u8], signature: &str) -> bool {
        let verified = || match algorithm {
            ES512 => {
                let point = self.public.try_get_as_bytes().ok()?;
                let signature = BASE64_URL_SAFE_NO_PAD.decode(signature).ok()?;
                let key = UnparsedPublicKey::new(&ECDSA_P521_SHA512_FIXED, point);
                Some(key.verify(message, &signature).is_ok())
            }
            _ => crypto::verify(signature, message, &self.public, algorithm.parse().ok()?).ok(),
        };
        self.algorithms.contains(&algorithm) && verified() == Some(true)
    }
}

/// Some servers pad Base64, although the RFC forbids it.
fn unpadded(text: &str) -> &str {
    text.trim_end_matches('=')
}

/// Java writes a leading zero before large numbers.
fn number(text: &str) -> Option<Vec<u8>> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(unpadded(text)).ok()?;
    Some(bytes.into_iter().skip_while(|byte| *byte == 0).collect())
}
