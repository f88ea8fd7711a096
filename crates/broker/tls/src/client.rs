//! The rustls configuration of a client, from certificates and keys in PEM format.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, InconsistentKeys, SignatureScheme,
};

use crate::certificate_choice::belongs_to;
use crate::{ServerVerifier, TrustStore};

/// Has no `Debug`, because it contains a private key.
pub struct ClientSettings<'a> {
    /// The CA certificates.
    pub trusted: Vec<CertificateDer<'static>>,
    /// A client certificate with its chain, and its key.
    pub identity: Option<(&'a str, &'a str)>,
    /// Accepts any certificate.
    pub skips_certificate: bool,
    /// Accepts a certificate for another host.
    pub skips_host: bool,
}

impl ClientSettings<'_> {
    /// Fails if the key cannot be used.
    pub fn config(self) -> Result<ClientConfig, Error> {
        let Self { trusted, identity, skips_certificate, skips_host } = self;
        let provider = Arc::new(aws_lc_rs::default_provider());
        let strict = ServerVerifier(TrustStore::new(trusted, provider.clone()).0);
        let verifier = Verifier { strict, skips_certificate, skips_host };
        let config = ClientConfig::builder_with_provider(provider.clone())
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let Some((chain, key)) = identity else { return Ok(config.with_no_client_auth()) };
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes());
        let key = key.map_err(|error| Error::General(error.to_string()))?;
        let key = provider.key_provider.load_private_key(key)?;
        let chain = certificates(chain);
        // The same check in rustls rejects version 1 certificates.
        if !chain.first().is_some_and(|own| belongs_to(&*key, own)) {
            return Err(InconsistentKeys::KeyMismatch.into());
        }
        let identity = SingleCertAndKey::from(CertifiedKey::new(chain, key));
        Ok(config.with_client_cert_resolver(Arc::new(identity)))
    }
}

/// The readable certificates in `pem`.
pub fn certificates(pem: &str) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem.as_bytes()).flatten().collect()
}

/// Verifies a server's certificate, except for the checks that the settings turn off.
#[derive(Debug)]
struct Verifier {
    strict: ServerVerifier,
    skips_certificate: bool,
    skips_host: bool,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.strict.verify_server_cert(leaf, chain, host, ocsp, now) {
            Err(_) if self.skips_certificate => Ok(ServerCertVerified::assertion()),
            // The host name is checked last, so the chain is valid.
            Err(Error::InvalidCertificate(CertificateError::NotValidForName))
                if self.skips_host =>
            {
                Ok(ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.strict.verify_tls12_signature(message, leaf, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.strict.verify_tls13_signature(message, leaf, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.strict.supported_verify_schemes()
    }
}
