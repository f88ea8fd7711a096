//! The certificates that one side of a connection trusts.
//!
//! Only a CA may sign for others. Every certificate in the store, a CA or not, is also trusted as
//! itself (it is pinned). Used by `verifier.rs`.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, DistinguishedName, RootCertStore};
use x509_parser::prelude::X509Certificate;

use crate::certificate::parse;
use crate::chain::{self, CHAIN_MAX, Purpose, Search};
use crate::{Rejection, signature};

/// A handshake message has 64 KiB for the names of the acceptable issuers.
const ISSUER_NAMES_BYTES_MAX: usize = 16 << 10;

/// Trusted certificates, and the algorithms that verify signatures.
#[derive(Clone, Debug)]
pub struct TrustStore {
    /// All certificates, by the DER of their subject.
    by_subject: HashMap<Vec<u8>, Vec<CertificateDer<'static>>>,
    /// The CAs among them that rustls can use.
    pub(crate) roots: Arc<RootCertStore>,
    pub(crate) provider: Arc<CryptoProvider>,
    /// The names that help a client to choose its certificate. If empty, it may choose any.
    pub(crate) issuer_names: Vec<DistinguishedName>,
}

impl TrustStore {
    /// Returns the store, and how many of `certificates` it left out because they are malformed.
    pub fn new(
        certificates: Vec<CertificateDer<'static>>,
        provider: Arc<CryptoProvider>,
    ) -> (Self, usize) {
        let mut by_subject: HashMap<Vec<u8>, Vec<CertificateDer<'static>>> = HashMap::new();
        let (mut roots, mut malformed) = (RootCertStore::empty(), 0);
        let mut names = HashSet::new();
        for der in certificates {
            let Some(certificate) = parse(&der) else {
                malformed += 1;
                continue;
            };
            let subject = certificate.subject().as_raw().to_vec();
            if chain::is_trusted_ca(&certificate) {
                // `chain.rs` still finds a CA that rustls cannot parse.
                let _ = roots.add(der.clone());
                names.insert(subject.clone());
            } else {
                // Java and Go present a certificate only if its issuer is among the names.
                names.insert(certificate.issuer().as_raw().to_vec());
            }
            by_subject.entry(subject).or_default().push(der);
        }
        if names.iter().map(Vec::len).sum::<usize>() > ISSUER_NAMES_BYTES_MAX {
            names.clear();
        }
        let issuer_names = names.into_iter().map(DistinguishedName::from).collect();
        (Self { by_subject, roots: Arc::new(roots), provider, issuer_names }, malformed)
    }

    /// Whether the store contains no certificates.
    pub fn is_empty(&self) -> bool {
        self.by_subject.is_empty()
    }

    pub(crate) fn algorithms(&self) -> &WebPkiSupportedAlgorithms {
        &self.provider.signature_verification_algorithms
    }

    /// Verifies a peer's certificate. `rustls_accepts` says whether rustls finds a valid chain from
    /// it to one of `roots`.
    pub(crate) fn verify(
        &self,
        own: &X509Certificate<'_>,
        intermediates: &[CertificateDer<'_>],
        (purpose, now): (Purpose, UnixTime),
        rustls_accepts: impl FnOnce() -> bool,
    ) -> Result<(), CertificateError> {
        signature::check_key(own.public_key(), self.algorithms())?;
        if self.with_subject(own.subject().as_raw()).any(|it| **it == *own.as_raw()) {
            return chain::check_use(own, purpose, now);
        }
        if rustls_accepts() {
            return Ok(());
        }
        if intermediates.len() > CHAIN_MAX {
            return Err(Rejection::ChainTooLong.into());
        }
        let intermediates: Vec<_> = intermediates.iter().filter_map(|it| parse(it)).collect();
        let mut issuers: Vec<&[u8]> = intermediates.iter().map(|it| it.issuer().as_raw()).collect();
        issuers.push(own.issuer().as_raw());
        issuers.sort_unstable();
        issuers.dedup();
        let trusted = issuers.into_iter().flat_map(|name| self.with_subject(name));
        let trusted = trusted.filter_map(|it| parse(it)).collect();
        Search { trusted, intermediates, purpose, now, algorithms: self.algorithms() }.verify(own)
    }

    fn with_subject<'a>(
        &'a self,
        subject: &[u8],
    ) -> impl Iterator<Item = &'a CertificateDer<'static>> + use<'a> {
        self.by_subject.get(subject).into_iter().flatten()
    }
}
