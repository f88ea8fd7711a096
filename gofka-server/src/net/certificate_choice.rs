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
    /// A single key has all certificates as they are given. Of several, each has the one that is
    /// for it, and those of its signers.
    pub(super) fn new(
        (keys, certificates): Identities,
        provider: &CryptoProvider,
    ) -> Result<Self, Error> {
        let all = match <[_; 1]>::try_from(keys) {
            Ok([key]) => vec![CertifiedKey::from_der(certificates, key, provider)?],
            Err(keys) => {
                let paired = keys.into_iter().map(|key| pair(key, &certificates, provider));
                paired.collect::<Result<_, _>>()?
            }
        };
        Ok(Self(all.into_iter().map(Arc::new).collect()))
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
        let has_name = |key: &&Arc<CertifiedKey>| {
            let both = ParsedCertificate::try_from(&key.cert[0]).ok().zip(name.as_ref());
            both.is_some_and(|(own, name)| verify_server_name(&own, name).is_ok())
        };
        let mut usable =
            self.0.iter().filter(|it| it.key.choose_scheme(hello.signature_schemes()).is_some());
        usable.clone().find(has_name).or_else(|| usable.next()).or(self.0.first()).cloned()
    }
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
