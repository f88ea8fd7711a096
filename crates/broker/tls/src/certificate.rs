//! The fields of a certificate: its validity, its issuer, its public key and its host names.
//!
//! Nothing here verifies a signature. Every function accepts all versions of X.509.

use std::net::IpAddr;

use x509_parser::prelude::{ASN1Time, FromDer, GeneralName, X509Certificate};

/// Parses one certificate that has nothing after it.
pub(crate) fn parse(der: &[u8]) -> Option<X509Certificate<'_>> {
    let (rest, certificate) = X509Certificate::from_der(der).ok()?;
    rest.is_empty().then_some(certificate)
}

/// The first and the last moment at which the certificate is valid, each in the form
/// `2026-01-31T12:00:00Z`. These texts sort in the order of time.
pub fn validity(certificate: &[u8]) -> Option<[String; 2]> {
    let certificate = parse(certificate)?;
    Some([certificate.validity().not_before, certificate.validity().not_after].map(rfc3339))
}

fn rfc3339(time: ASN1Time) -> String {
    let time = time.to_datetime().to_utc();
    let (year, month, day) = (time.year(), u8::from(time.month()), time.day());
    let (hour, minute, second) = time.as_hms();
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}Z")
}

/// Whether the issuer name of `certificate` is the subject name of `issuer`.
pub fn names_issuer(certificate: &[u8], issuer: &[u8]) -> bool {
    let both = parse(certificate).zip(parse(issuer));
    both.is_some_and(|(certificate, issuer)| has_issuer(&certificate, &issuer))
}

pub(crate) fn has_issuer(certificate: &X509Certificate<'_>, issuer: &X509Certificate<'_>) -> bool {
    certificate.issuer().as_raw() == issuer.subject().as_raw()
}

/// The public key with its algorithm (`SubjectPublicKeyInfo`), as DER.
pub fn public_key_info(certificate: &[u8]) -> Option<Vec<u8>> {
    Some(parse(certificate)?.public_key().raw.to_vec())
}

/// The public key without its algorithm. For an elliptic curve, this is the point.
pub fn public_key(certificate: &[u8]) -> Option<Vec<u8>> {
    Some(parse(certificate)?.public_key().subject_public_key.data.to_vec())
}

/// Whether the certificate is valid for this host name or IP address. As in Java and OpenSSL, the
/// common name counts only if the certificate has no DNS name.
pub fn is_for_host(certificate: &[u8], host: &str) -> bool {
    let Some(certificate) = parse(certificate) else { return false };
    let Ok(extension) = certificate.subject_alternative_name() else { return false };
    let names = extension.map_or(&[][..], |it| &it.value.general_names);
    if let Ok(address) = host.parse::<IpAddr>() {
        let octets = match address {
            IpAddr::V4(address) => address.octets().to_vec(),
            IpAddr::V6(address) => address.octets().to_vec(),
        };
        return names.contains(&GeneralName::IPAddress(&octets));
    }
    if has_dns_name(&certificate) {
        return names.iter().any(|it| matches!(it, GeneralName::DNSName(it) if matches(it, host)));
    }
    let common_name = certificate.subject().iter_common_name().last();
    common_name.and_then(|it| it.as_str().ok()).is_some_and(|name| matches(name, host))
}

pub(crate) fn has_dns_name(certificate: &X509Certificate<'_>) -> bool {
    let extension = certificate.subject_alternative_name().ok().flatten();
    let is_dns = |name: &GeneralName<'_>| matches!(name, GeneralName::DNSName(_));
    extension.is_some_and(|it| it.value.general_names.iter().any(is_dns))
}

/// A wildcard stands for the first label of a name that has at least two more.
fn matches(pattern: &str, host: &str) -> bool {
    let host = host.trim_end_matches('.');
    match (pattern.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, rest))) => {
            domain.contains('.') && domain.eq_ignore_ascii_case(rest)
        }
        (Some(_), None) => false,
        (None, _) => pattern.eq_ignore_ascii_case(host),
    }
}
