//! Builds and checks the chain of a certificate that rustls has rejected (RFC 5280, section 6).
//!
//! Like Java, this accepts version 1, `anyExtendedKeyUsage`, critical certificate policies, and
//! `CA:TRUE` on the peer's own certificate. It does not evaluate name constraints or policy
//! constraints, so it rejects every chain that has them. Called by `trust_store.rs`.

use std::time::Duration;

use rustls::CertificateError;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::UnixTime;
use x509_parser::prelude::{ASN1Time, ParsedExtension, X509Certificate, X509Version};

use crate::certificate::has_issuer;
use crate::{Rejection, signature};

/// Java rejects a peer that presents more certificates than this.
pub(crate) const CHAIN_MAX: usize = 10;
/// One handshake may verify this many signatures, so that a peer cannot make it expensive.
const SIGNATURES_MAX: usize = 2 * CHAIN_MAX;
const NAME_CONSTRAINTS: &str = "2.5.29.30";
const POLICY_CONSTRAINTS: &str = "2.5.29.36";

/// The side of a connection that a certificate authenticates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Client,
    Server,
}

/// A search for a chain that ends at a trusted certificate.
pub(crate) struct Search<'a> {
    pub(crate) trusted: Vec<X509Certificate<'a>>,
    pub(crate) intermediates: Vec<X509Certificate<'a>>,
    pub(crate) purpose: Purpose,
    pub(crate) now: UnixTime,
    pub(crate) algorithms: &'a WebPkiSupportedAlgorithms,
}

impl Search<'_> {
    /// Succeeds if a valid chain leads from `own` to a trusted CA.
    pub(crate) fn verify(&self, own: &X509Certificate<'_>) -> Result<(), CertificateError> {
        self.continue_from(own, 0, &mut { SIGNATURES_MAX })
    }

    /// `depth` counts the intermediate CAs from the peer's own certificate up to `certificate`.
    fn continue_from(
        &self,
        certificate: &X509Certificate<'_>,
        depth: usize,
        signatures_left: &mut usize,
    ) -> Result<(), CertificateError> {
        check_use(certificate, self.purpose, self.now)?;
        check_extensions(certificate)?;
        let trusted = self.trusted.iter().map(|issuer| (issuer, true));
        let others = self.intermediates.iter().filter(|it| it.as_raw() != certificate.as_raw());
        let issuers = trusted.chain(others.map(|issuer| (issuer, false)));
        let mut error = CertificateError::UnknownIssuer;
        for (issuer, is_trusted) in issuers.filter(|(it, _)| has_issuer(certificate, it)) {
            *signatures_left = signatures_left.checked_sub(1).ok_or(Rejection::ChainTooLong)?;
            let mut result = signature::verify_certificate(certificate, issuer, self.algorithms)
                .and_then(|()| Ok(check_issuer(issuer, is_trusted, depth)?));
            if result.is_ok() && !is_trusted {
                result = self.continue_from(issuer, depth + 1, signatures_left);
            }
            match result {
                Ok(()) => return Ok(()),
                Err(CertificateError::UnknownIssuer) => {}
                Err(other) if error == CertificateError::UnknownIssuer => error = other,
                Err(_) => {}
            }
        }
        Err(error)
    }
}

/// Whether a certificate of a trust store may sign other certificates. Version 1 has no extension
/// to say so, and counts as a CA only if it is self-signed.
pub(crate) fn is_trusted_ca(certificate: &X509Certificate<'_>) -> bool {
    is_ca(certificate)
        || (certificate.version() == X509Version::V1 && has_issuer(certificate, certificate))
}

fn is_ca(certificate: &X509Certificate<'_>) -> bool {
    let usage = certificate.key_usage();
    certificate.is_ca() && usage.is_ok_and(|it| it.is_none_or(|usage| usage.value.key_cert_sign()))
}

/// Checks that `issuer` may sign a chain that has `depth` intermediate CAs below it.
fn check_issuer(
    issuer: &X509Certificate<'_>,
    is_trusted: bool,
    depth: usize,
) -> Result<(), Rejection> {
    if !(is_ca(issuer) || (is_trusted && is_trusted_ca(issuer))) {
        return Err(Rejection::IssuerIsNoCa);
    }
    if issuer.extensions().iter().any(|it| it.oid.to_id_string() == NAME_CONSTRAINTS) {
        return Err(Rejection::NameConstraints);
    }
    let constraints = issuer.basic_constraints().ok().flatten();
    let depth_max = constraints.and_then(|it| it.value.path_len_constraint);
    if depth >= CHAIN_MAX || depth_max.is_some_and(|max| depth > max as usize) {
        return Err(Rejection::ChainTooLong);
    }
    Ok(())
}

/// Checks the validity period and the extended key usage.
pub(crate) fn check_use(
    certificate: &X509Certificate<'_>,
    purpose: Purpose,
    now: UnixTime,
) -> Result<(), CertificateError> {
    let unix = |time: ASN1Time| {
        UnixTime::since_unix_epoch(Duration::from_secs(time.timestamp().max(0).unsigned_abs()))
    };
    let validity = certificate.validity();
    let (not_before, not_after) = (unix(validity.not_before), unix(validity.not_after));
    if not_after < not_before {
        return Err(CertificateError::Expired);
    } else if now < not_before {
        return Err(CertificateError::NotValidYetContext { time: now, not_before });
    } else if now > not_after {
        return Err(CertificateError::ExpiredContext { time: now, not_after });
    }
    let usage = certificate.extended_key_usage().map_err(|_| CertificateError::BadEncoding)?;
    let is_permitted = usage.is_none_or(|usage| match purpose {
        Purpose::Client => usage.value.any || usage.value.client_auth,
        Purpose::Server => usage.value.any || usage.value.server_auth,
    });
    is_permitted.then_some(()).ok_or(CertificateError::InvalidPurpose)
}

/// Any certificate policy is acceptable, as long as no CA requires an explicit one.
fn check_extensions(certificate: &X509Certificate<'_>) -> Result<(), Rejection> {
    for extension in certificate.extensions() {
        let is_understood = matches!(
            extension.parsed_extension(),
            ParsedExtension::BasicConstraints(_)
                | ParsedExtension::CertificatePolicies(_)
                | ParsedExtension::ExtendedKeyUsage(_)
                | ParsedExtension::KeyUsage(_)
                | ParsedExtension::SubjectAlternativeName(_)
        );
        let id = extension.oid.to_id_string();
        if (extension.critical && !is_understood) || id == POLICY_CONSTRAINTS {
            return Err(Rejection::CriticalExtension(id));
        }
    }
    Ok(())
}
