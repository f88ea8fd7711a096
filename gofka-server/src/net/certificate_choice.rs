//! Chooses which of a listener's certificates a client is shown, by the name that it asks for
//! (SNI).
//!
//! Made by `tls_config.rs`, and asked by rustls in each handshake.

use std::sync::Arc;

use gofka_core::certificate::{names_signer, validity};
use rustls::client::verify_server_name;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{Error, InconsistentKeys};

use super::stores::{CHAIN_MAX, Identities};

/// Keys with their certificates, in the order of their store. There is one at least.
#[derive(Debug)]
pub(super) struct CertificateChoice(Vec<Arc<CertifiedKey>>);

impl CertificateChoice {
    /// A single key has all certificates as they are given, where its own is the first. Otherwise
    /// each has the one that is for it, and those of its signers.
    pub(super) fn new(
        (keys, certificates): Identities,
        provider: &CryptoProvider,
    ) -> Result<Self, Error> {
        let all = match <[_; 1]>::try_from(keys) {
            Ok([key]) => {
                let as_given =
                    CertifiedKey::from_der(certificates.clone(), key.clone_key(), provider);
                vec![as_given.or_else(|_| pair(key, &certificates, provider))?]
            }
            Err(keys) => {
                let paired = keys.into_iter().map(|key| pair(key, &certificates, provider));
                paired.collect::<Result<_, _>>()?
            }
        };
        Ok(Self(all.into_iter().map(Arc::new).collect()))
    }

    /// Whether one of the certificates is for this name or address.
    pub(super) fn holds(&self, host: &str) -> bool {
        ServerName::try_from(host).is_ok_and(|name| self.0.iter().any(|key| has_name(key, &name)))
    }

    /// Whether `root` is named as the signer of a certificate that is shown, beside itself.
    pub(super) fn leads_to(&self, root: &CertificateDer<'_>) -> bool {
        let is_signed = |key: &Arc<CertifiedKey>| {
            key.cert[0] == *root || key.cert.iter().any(|it| it != root && names_signer(it, root))
        };
        self.0.iter().any(is_signed)
    }

    /// The certificate that ends first.
    pub(super) fn first_to_end(&self) -> CertificateDer<'static> {
        let own = self.0.iter().map(|key| &key.cert[0]);
        own.min_by_key(|it| validity(it).map(|[_, until]| until)).expect("there is one").clone()
    }
}

impl ResolvesServerCert for CertificateChoice {
    /// Of the keys that the client can check, the first with its name, or else the first.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if let [only] = &self.0[..] {
            return Some(only.clone());
        }
        let name = hello.server_name().and_then(|name| ServerName::try_from(name).ok());
        let is_asked_for = |key: &&Arc<_>| name.as_ref().is_some_and(|name| has_name(key, name));
        let mut usable =
            self.0.iter().filter(|it| it.key.choose_scheme(hello.signature_schemes()).is_some());
        usable.clone().find(is_asked_for).or_else(|| usable.next()).or(self.0.first()).cloned()
    }
}

fn has_name(key: &CertifiedKey, name: &ServerName<'_>) -> bool {
    ParsedCertificate::try_from(&key.cert[0])
        .is_ok_and(|own| verify_server_name(&own, name).is_ok())
}

fn pair(
    key: PrivateKeyDer<'static>,
    certificates: &[CertificateDer<'static>],
    provider: &CryptoProvider,
) -> Result<CertifiedKey, Error> {
    let key = provider.key_provider.load_private_key(key)?;
    let alone = |own: &CertificateDer<'static>| CertifiedKey::new(vec![own.clone()], key.clone());
    let found = certificates.iter().position(|it| alone(it).keys_match().is_ok());
    let (before, from_own) = certificates.split_at(found.ok_or(InconsistentKeys::KeyMismatch)?);
    let mut paired = alone(&from_own[0]);
    while paired.cert.len() < CHAIN_MAX {
        let (chain, last) = (&paired.cert, &paired.cert[paired.cert.len() - 1]);
        // Two signers may have one name. Stores have the right one behind what it has signed.
        let signer =
            from_own.iter().chain(before).find(|it| names_signer(last, it) && !chain.contains(it));
        // Others may have the name of a certificate that has signed itself.
        let Some(signer) = signer.filter(|_| !names_signer(last, last)) else { break };
        paired.cert.push(signer.clone());
    }
    Ok(paired)
}
