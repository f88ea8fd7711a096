//! A [`TrustStore`] as rustls calls it during a handshake: for the certificates of clients, and for
//! those of servers.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use crate::certificate::{has_dns_name, is_for_host, parse};
use crate::chain::Purpose;
use crate::{TrustStore, signature};

/// Verifies the certificates of clients.
#[derive(Debug)]
pub struct ClientVerifier {
    store: TrustStore,
    /// `None` if the store has no CA.
    standard: Option<Arc<dyn ClientCertVerifier>>,
    is_required: bool,
}

/// Verifies the certificates of servers, and their host names.
#[derive(Debug)]
pub struct ServerVerifier(pub TrustStore);

impl ClientVerifier {
    /// Unless a certificate `is_required`, a client may also present none.
    pub fn new(store: TrustStore, is_required: bool) -> Self {
        let (roots, provider) = (store.roots.clone(), store.provider.clone());
        let standard = WebPkiClientVerifier::builder_with_provider(roots, provider).build().ok();
        Self { store, standard, is_required }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.store.issuer_names
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let rustls_accepts = || {
            let standard = self.standard.as_ref();
            standard.is_some_and(|it| it.verify_client_cert(own, intermediates, now).is_ok())
        };
        let parsed = parse(own).ok_or(CertificateError::BadEncoding)?;
        self.store.verify(&parsed, intermediates, (Purpose::Client, now), rustls_accepts)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12(&self.store, message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13(&self.store, message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.store.algorithms().supported_schemes()
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let store = &self.0;
        let parsed = parse(own).ok_or(CertificateError::BadEncoding)?;
        // rustls does not apply name constraints to a host name in the common name.
        let uses_common_name = matches!(name, ServerName::DnsName(_)) && !has_dns_name(&parsed);
        let rustls_accepts = || {
            let (roots, algorithms) = (&store.roots, store.algorithms().all);
            let verified = ParsedCertificate::try_from(own).and_then(|own| {
                verify_server_cert_signed_by_trust_anchor(
                    &own,
                    roots,
                    intermediates,
                    now,
                    algorithms,
                )
            });
            verified.is_ok() && !uses_common_name
        };
        store.verify(&parsed, intermediates, (Purpose::Server, now), rustls_accepts)?;
        if !is_for_host(own, &name.to_str()) {
            return Err(CertificateError::NotValidForName.into());
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12(&self.0, message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13(&self.0, message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.algorithms().supported_schemes()
    }
}

/// In TLS 1.2, a signature scheme does not fix the curve, so it maps to several algorithms.
fn verify_tls12(
    store: &TrustStore,
    message: &[u8],
    certificate: &[u8],
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let certificate = parse(certificate).ok_or(CertificateError::BadEncoding)?;
    let mapped = store.algorithms().mapping.iter().find(|(scheme, _)| *scheme == signed.scheme);
    let candidates = mapped.map_or(&[][..], |(_, candidates)| candidates);
    signature::verify(candidates, certificate.public_key(), message, signed.signature())?;
    Ok(HandshakeSignatureValid::assertion())
}

fn verify_tls13(
    store: &TrustStore,
    message: &[u8],
    certificate: &[u8],
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let certificate = parse(certificate).ok_or(CertificateError::BadEncoding)?;
    let key = certificate.public_key().raw.into();
    verify_tls13_signature_with_raw_key(message, &key, signed, store.algorithms())
}
