//! The public keys of who makes tokens (JWKS, RFC 7517), each with the one algorithm that it signs
//! with. A token has no say in that.
//!
//! Read by `provider.rs`, used by `token.rs`.

use aws_lc_rs::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::Value;

/// A token that names no key is compared with all.
const KEYS_MAX: usize = 100;
/// How a point on a curve begins that has both of its coordinates.
const UNCOMPRESSED: u8 = 4;
/// For keys of RSA. One that names none has the first.
const RSA: [(&str, &RsaParameters); 6] = [
    ("RS256", &signature::RSA_PKCS1_2048_8192_SHA256),
    ("RS384", &signature::RSA_PKCS1_2048_8192_SHA384),
    ("RS512", &signature::RSA_PKCS1_2048_8192_SHA512),
    ("PS256", &signature::RSA_PSS_2048_8192_SHA256),
    ("PS384", &signature::RSA_PSS_2048_8192_SHA384),
    ("PS512", &signature::RSA_PSS_2048_8192_SHA512),
];

/// The keys that sign tokens.
#[derive(Debug, Default)]
pub struct KeySet(pub(super) Vec<Key>);

/// One of them.
#[derive(Debug)]
pub(super) struct Key {
    pub(super) id: Option<String>,
    /// As tokens name it.
    pub(super) algorithm: &'static str,
    public: Public,
}

#[derive(Debug)]
enum Public {
    Rsa(&'static RsaParameters, RsaPublicKeyComponents<Vec<u8>>),
    Curve(&'static dyn VerificationAlgorithm, Vec<u8>),
}

impl KeySet {
    /// Reads a set. Keys of other kinds, and those for encryption, are left out.
    pub fn parse(json: &[u8]) -> Result<Self, String> {
        let set: Value = serde_json::from_slice(json).map_err(|_| "it is not JSON")?;
        let listed = set["keys"].as_array().ok_or("it has no list that is called keys")?;
        let keys: Vec<Key> = listed.iter().filter_map(Key::parse).collect();
        if keys.len() > KEYS_MAX {
            return Err(format!("it has more than {KEYS_MAX} keys"));
        }
        Ok(Self(keys))
    }

    /// What the keys are called.
    pub(super) fn ids(&self) -> Vec<&str> {
        self.0.iter().map(|key| key.id.as_deref().unwrap_or_default()).collect()
    }
}

impl Key {
    fn parse(key: &Value) -> Option<Self> {
        if key["use"].as_str().is_some_and(|purpose| purpose != "sig") {
            return None;
        }
        let named = key["alg"].as_str();
        let (algorithm, public) = match key["kty"].as_str()? {
            "RSA" => {
                let mut known = RSA.into_iter();
                let (name, parameters) = known.find(|(it, _)| named.is_none_or(|to| to == *it))?;
                let (n, e) = (number(&key["n"])?, number(&key["e"])?);
                (name, Public::Rsa(parameters, RsaPublicKeyComponents { n, e }))
            }
            "EC" => {
                let (name, algorithm) = match key["crv"].as_str()? {
                    "P-256" => ("ES256", &signature::ECDSA_P256_SHA256_FIXED),
                    "P-384" => ("ES384", &signature::ECDSA_P384_SHA384_FIXED),
                    "P-521" => ("ES512", &signature::ECDSA_P521_SHA512_FIXED),
                    _ => return None,
                };
                let point = [vec![UNCOMPRESSED], bytes(&key["x"])?, bytes(&key["y"])?].concat();
                (name, Public::Curve(algorithm, point))
            }
            "OKP" if key["crv"] == "Ed25519" => {
                ("EdDSA", Public::Curve(&signature::ED25519, bytes(&key["x"])?))
            }
            _ => return None,
        };
        let id = key["kid"].as_str().map(str::to_owned);
        named.is_none_or(|named| named == algorithm).then_some(Self { id, algorithm, public })
    }

    /// Whether `signature` is this key's for `message`.
    pub(super) fn has_signed(&self, message: &[u8], signature: &[u8]) -> bool {
        match &self.public {
            Public::Rsa(parameters, key) => key.verify(parameters, message, signature).is_ok(),
            Public::Curve(algorithm, point) => {
                UnparsedPublicKey::new(*algorithm, point).verify(message, signature).is_ok()
            }
        }
    }
}

/// Some servers pad what they should not.
fn bytes(text: &Value) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(text.as_str()?.trim_end_matches('=')).ok()
}

/// Without the zero that Java's numbers begin with.
fn number(text: &Value) -> Option<Vec<u8>> {
    Some(bytes(text)?.into_iter().skip_while(|byte| *byte == 0).collect())
}
