//! Chooses which of a listener's certificates to present, by the server name that the client
//! requests (SNI).
//!
//! Built by `listener.rs`, and called by rustls in each handshake.

use std::sync::Arc;

use crate::certificate::{is_for_host, names_issuer, public_key_info, validity};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SigningKey};

use super::stores::{CHAIN_MAX, Identities};
use crate::settings::StoreSettings;

/// Keys with their certificate chains, in the order of the key store. Never empty.
#[derive(Debug)]
pub struct CertificateChoice(Vec<Arc<CertifiedKey>>);

impl CertificateChoice {
    /// A single key gets all certificates in the given order if its own is the first. Otherwise
    /// each key gets its own certificate and those of its issuers.
    pub fn new(
        (keys, certificates): Identities,
        provider: &CryptoProvider,
        store: &StoreSettings,
    ) -> Result<Self, String> {
        if certificates.iter().all(|it| public_key_info(it).is_none()) {
            return Err(store.say("has a certificate that is not valid X.509"));
        }
        let is_single = keys.len() == 1;
        let mut all = Vec::new();
        for key in keys {
            let key = load(key, provider).map_err(|why| store.say(why))?;
            let paired = if is_single && belongs_to(&*key, &certificates[0]) {
                Some(CertifiedKey::new(certificates.clone(), key))
            } else {
                pair(key, &certificates)
            };
            let mismatch = || store.say("has a private key that does not match the certificate");
            all.push(Arc::new(paired.ok_or_else(mismatch)?));
        }
        Ok(Self(all))
    }

    /// Whether one of the certificates is valid for this host name or IP address.
    pub fn holds(&self, host: &str) -> bool {
        self.0.iter().any(|key| is_for_host(&key.cert[0], host))
    }

    /// The first key with its certificates, for use as a TLS client.
    pub fn first(&self) -> Arc<CertifiedKey> {
        self.0[0].clone()
    }

    /// Whether `root` is a listener certificate, or is named as the issuer of another certificate
    /// in a presented chain.
    pub fn leads_to(&self, root: &CertificateDer<'_>) -> bool {
        let is_signed = |key: &Arc<CertifiedKey>| {
            key.cert[0] == *root || key.cert.iter().any(|it| it != root && names_issuer(it, root))
        };
        self.0.iter().any(is_signed)
    }

    /// The certificate that expires first.
    pub fn first_to_end(&self) -> CertificateDer<'static> {
        let own = self.0.iter().map(|key| &key.cert[0]);
        own.min_by_key(|it| validity(it).map(|[_, until]| until)).expect("there is one").clone()
    }
}

impl ResolvesServerCert for CertificateChoice {
    /// Among the keys that the client can verify, chooses the first for the requested server name,
    /// or else the first.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if let [only] = &self.0[..] {
            return Some(only.clone());
        }
        let is_asked_for = |key: &&Arc<CertifiedKey>| {
            hello.server_name().is_some_and(|name| is_for_host(&key.cert[0], name))
        };
        let mut usable =
            self.0.iter().filter(|it| it.key.choose_scheme(hello.signature_schemes()).is_some());
        usable.clone().find(is_asked_for).or_else(|| usable.next()).or(self.0.first()).cloned()
    }
}

fn load(
    key: PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Result<Arc<dyn SigningKey>, &'static str> {
    provider.key_provider.load_private_key(key).map_err(|_| {
        "has a weak or unsupported private key. Use RSA with 2048 to 8192 bits, ECDSA with P-256, \
         P-384 or P-521, or Ed25519"
    })
}

pub(crate) fn belongs_to(key: &dyn SigningKey, certificate: &[u8]) -> bool {
    key.public_key().is_some_and(|own| public_key_info(certificate).as_deref() == Some(&*own))
}

fn pair(
    key: Arc<dyn SigningKey>,
    certificates: &[CertificateDer<'static>],
) -> Option<CertifiedKey> {
    let found = certificates.iter().position(|it| belongs_to(&*key, it))?;
    let (before, from_own) = certificates.split_at(found);
    let mut paired = CertifiedKey::new(vec![from_own[0].clone()], key);
    while paired.cert.len() < CHAIN_MAX {
        let (chain, last) = (&paired.cert, &paired.cert[paired.cert.len() - 1]);
        // Two issuers may have the same name. Stores put the correct one after what it signed.
        let signer =
            from_own.iter().chain(before).find(|it| names_issuer(last, it) && !chain.contains(it));
        // Stop at a self-signed certificate, because other certificates may have the same name.
        let Some(signer) = signer.filter(|_| !names_issuer(last, last)) else { break };
        paired.cert.push(signer.clone());
    }
    Some(paired)
}
