//! Verifies the signatures of certificates and handshakes with the algorithms of rustls.
//!
//! The functions of rustls for this parse the certificate themselves, and reject version 1.

use rustls::CertificateError;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::SignatureVerificationAlgorithm as Algorithm;
use x509_parser::asn1_rs::{Any, FromDer};
use x509_parser::prelude::{SubjectPublicKeyInfo, X509Certificate};
use x509_parser::public_key::PublicKey;

use crate::Rejection;

const RSA_BITS_MIN: usize = 2048;

/// Checks that the key of `issuer` has signed `certificate`.
pub(crate) fn verify_certificate(
    certificate: &X509Certificate<'_>,
    issuer: &X509Certificate<'_>,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<(), CertificateError> {
    if certificate.signature_algorithm != certificate.tbs_certificate.signature {
        return Err(CertificateError::BadEncoding);
    }
    let named = field(certificate.as_raw(), 1).ok_or(CertificateError::BadEncoding)?;
    let is_named = |algorithm: &&dyn Algorithm| *algorithm.signature_alg_id() == *named;
    let candidates: Vec<_> = algorithms.all.iter().copied().filter(is_named).collect();
    if candidates.is_empty() {
        return Err(Rejection::WeakSignature.into());
    }
    check_key(issuer.public_key(), algorithms)?;
    let (signed, signature) = (certificate.tbs_certificate.as_ref(), &certificate.signature_value);
    verify(&candidates, issuer.public_key(), signed, &signature.data)
}

/// Checks `signature` with the one of `candidates` that fits the type of `key`.
pub(crate) fn verify(
    candidates: &[&dyn Algorithm],
    key: &SubjectPublicKeyInfo<'_>,
    message: &[u8],
    signature: &[u8],
) -> Result<(), CertificateError> {
    let algorithm = candidates.iter().find(|algorithm| fits(**algorithm, key));
    let verified = algorithm.is_some_and(|algorithm| {
        algorithm.verify_signature(&key.subject_public_key.data, message, signature).is_ok()
    });
    verified.then_some(()).ok_or(CertificateError::BadSignature)
}

/// Rejects a key that no algorithm accepts. Otherwise the error would be "bad signature".
pub(crate) fn check_key(
    key: &SubjectPublicKeyInfo<'_>,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<(), Rejection> {
    let is_short = matches!(key.parsed(), Ok(PublicKey::RSA(rsa)) if rsa.key_size() < RSA_BITS_MIN);
    let is_supported = algorithms.all.iter().any(|algorithm| fits(*algorithm, key));
    if is_supported && !is_short { Ok(()) } else { Err(Rejection::WeakKey) }
}

fn fits(algorithm: &dyn Algorithm, key: &SubjectPublicKeyInfo<'_>) -> bool {
    field(key.raw, 0) == Some(&*algorithm.public_key_alg_id())
}

/// The content of the element at `index` in a DER sequence.
fn field(sequence: &[u8], index: usize) -> Option<&[u8]> {
    let mut rest = Any::from_der(sequence).ok()?.1.data;
    for _ in 0..index {
        rest = Any::from_der(rest).ok()?.0;
    }
    Some(Any::from_der(rest).ok()?.1.data)
}
