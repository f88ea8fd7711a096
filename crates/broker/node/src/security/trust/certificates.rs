//! Creates keys and certificates: the CA's own, and those that it signs for nodes.
//!
//! Called by `TrustKeeper` and `keyring.rs`. All keys use the curve P-256, which every client
//! supports.

use std::fmt::{self, Write as _};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use gofka_core::ids::Uuid;
use gofka_core::time::TimestampMs;
use gofka_raft::image::trust::{CertificateAuthority, Fingerprint, NodeCertificate, Subject};
use gofka_tls::certificate::public_key;
use gofka_tls::pem;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData, SignatureAlgorithm,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use sha2::{Digest, Sha256};

const DAY_MS: i64 = 24 * 60 * 60 * 1000;
/// All certificates are valid from 1 January 2025, so that a wrong clock cannot create one that is
/// not valid yet.
pub const BEGIN: TimestampMs = TimestampMs(1_735_689_600_000);
const AUTHORITY_LIFE_MS: i64 = 20 * 365 * DAY_MS;
const NODE_LIFE_MS: i64 = 90 * DAY_MS;
/// A node's certificate is renewed this long before it expires.
pub const RENEW_AHEAD_MS: i64 = 30 * DAY_MS;
/// A name in every node certificate, which members verify. It is a reserved name (RFC 2606).
pub const MEMBER_NAME: &str = "member.gofka.invalid";

/// The private key of a node or a CA.
pub struct PrivateKey(KeyPair);

/// A node's public key: a point on the curve.
struct PublicKey(Vec<u8>);

impl PrivateKey {
    /// Generates a key.
    pub fn generate() -> Self {
        Self(KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).expect("the system gives random bytes"))
    }

    /// Reads what [`PrivateKey::to_pem`] has written.
    pub fn from_pem(text: &[u8]) -> Option<Self> {
        let key = PrivatePkcs8KeyDer::from_pem_slice(text).ok()?;
        KeyPair::from_pkcs8_der_and_sign_algo(&key, &PKCS_ECDSA_P256_SHA256).ok().map(Self)
    }

    /// In PKCS #8, as PEM.
    pub fn to_pem(&self) -> String {
        to_pem("PRIVATE KEY", self.0.serialized_der())
    }

    /// In the format that rustls requires.
    pub fn to_der(&self) -> PrivatePkcs8KeyDer<'static> {
        self.0.serialize_der().into()
    }

    /// The fingerprint of the public key.
    pub fn fingerprint(&self) -> Fingerprint {
        fingerprint(self.0.public_key_raw())
    }

    /// The certificate subject of the node with this key.
    pub fn subject(&self, directory: Uuid, names: Vec<String>) -> Subject {
        Subject { directory, public_key: BASE64_STANDARD.encode(self.0.public_key_raw()), names }
    }

    /// Creates a CA with this key.
    pub fn authority(&self, now: TimestampMs) -> CertificateAuthority {
        let mut params = self.as_issuer();
        let ends = hold_for(&mut params, now, AUTHORITY_LIFE_MS);
        let certificate = params.self_signed(&self.0).expect("a key signs plain texts and dates");
        let der = certificate.der();
        CertificateAuthority {
            fingerprint: fingerprint(der),
            certificate: to_pem("CERTIFICATE", der),
            ends,
        }
    }

    /// Signs a node's certificate. This key must be the key of `authority`.
    pub fn certify(
        &self,
        authority: &Fingerprint,
        subject: &Subject,
        generation: u32,
        now: TimestampMs,
    ) -> Result<NodeCertificate, String> {
        let key = BASE64_STANDARD.decode(&subject.public_key).map_err(|error| error.to_string())?;
        let names = [&subject.names[..], &[MEMBER_NAME.to_owned()]].concat();
        let mut params = CertificateParams::new(names).map_err(|error| error.to_string())?;
        params.distinguished_name = called(&fingerprint(&key).0);
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        let ends = hold_for(&mut params, now, NODE_LIFE_MS);
        let signed = params.signed_by(&PublicKey(key), &Issuer::new(self.as_issuer(), &self.0));
        let pem = to_pem("CERTIFICATE", signed.map_err(|error| error.to_string())?.der());
        let (authority, names) = (authority.clone(), subject.names.clone());
        Ok(NodeCertificate { pem, authority, names, ends, generation })
    }

    /// The CA's name is derived from its key, so a member needs only the key to sign.
    fn as_issuer(&self) -> CertificateParams {
        let mut params = CertificateParams::default();
        let name = format!("Gofka authority {}", &self.fingerprint().0[..16]);
        params.distinguished_name = called(&name);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        params
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl PublicKeyData for PublicKey {
    fn der_bytes(&self) -> &[u8] {
        &self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

/// The SHA-256 of `bytes`.
pub fn fingerprint(bytes: &[u8]) -> Fingerprint {
    Fingerprint(Sha256::digest(bytes).iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    }))
}

/// The fingerprint of the key that `subject` names.
pub fn key_of_subject(subject: &Subject) -> Option<Fingerprint> {
    BASE64_STANDARD.decode(&subject.public_key).ok().map(|key| fingerprint(&key))
}

/// The fingerprint of the public key in a node's certificate. The common name repeats it but proves
/// nothing, because whoever has the CA key can write any name.
pub fn key_of_certificate(certificate: &[u8]) -> Option<Fingerprint> {
    public_key(certificate).map(|key| fingerprint(&key))
}

/// Reads a certificate.
pub fn from_pem(text: &str) -> Result<CertificateDer<'static>, String> {
    CertificateDer::from_pem_slice(text.as_bytes()).map_err(|error| error.to_string())
}

/// `der` as PEM of this kind.
pub fn to_pem(label: &str, der: &[u8]) -> String {
    let content = BASE64_STANDARD.encode(der);
    pem::in_lines(format!("-----BEGIN {label}-----{content}-----END {label}-----").as_bytes())
}

fn called(name: &str) -> DistinguishedName {
    let mut whole = DistinguishedName::new();
    whole.push(DnType::CommonName, name);
    whole
}

/// Sets a certificate's unique serial number and validity period. Returns the expiry time.
fn hold_for(params: &mut CertificateParams, now: TimestampMs, life_ms: i64) -> TimestampMs {
    let time = |at: TimestampMs| rcgen::date_time_ymd(1970, 1, 1) + since_1970(at);
    let ends = TimestampMs((now.max(BEGIN).0 + life_ms) / 1000 * 1000);
    (params.not_before, params.not_after) = (time(BEGIN), time(ends));
    params.serial_number = Some(Uuid::new_v4().as_bytes().to_vec().into());
    ends
}

/// A time that is not before [`BEGIN`].
pub fn since_1970(at: TimestampMs) -> Duration {
    Duration::from_millis(at.0 as u64)
}

#[cfg(test)]
mod tests {
    use gofka_tls::certificate::{names_issuer, validity};

    use super::*;

    #[test]
    fn a_certificate_names_its_key_and_holds_whatever_the_signers_clock_says() {
        let [signer, node] = [(); 2].map(|()| PrivateKey::generate());
        let signer = PrivateKey::from_pem(signer.to_pem().as_bytes()).unwrap();
        let subject = node.subject(Uuid::nil(), vec!["b1.example.org".into(), "::1".into()]);
        assert_eq!(key_of_subject(&subject), Some(node.fingerprint()));
        for (now, until) in
            [(0, "2025-04-01T00:00:00Z"), (1_767_225_600_999, "2026-04-01T00:00:00Z")]
        {
            let authority = signer.authority(TimestampMs(now));
            let signed = signer.certify(&authority.fingerprint, &subject, 0, TimestampMs(now));
            let signed = from_pem(&signed.unwrap().pem).unwrap();
            assert_eq!(validity(&signed).unwrap(), ["2025-01-01T00:00:00Z", until]);
            assert_eq!(key_of_certificate(&signed), Some(node.fingerprint()));
            assert!(names_issuer(&signed, &from_pem(&authority.certificate).unwrap()));
        }
    }

    #[test]
    fn the_holder_of_the_ca_key_cannot_take_the_identity_of_another_node() {
        let [ca, victim, own] = [(); 3].map(|()| PrivateKey::generate());
        let mut params = CertificateParams::default();
        params.distinguished_name = called(&victim.fingerprint().0);
        let forged = params.signed_by(&own.0, &Issuer::new(ca.as_issuer(), &ca.0)).unwrap();
        assert_eq!(key_of_certificate(forged.der()), Some(own.fingerprint()));
    }
}
