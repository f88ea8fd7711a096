//! TLS to a source's brokers.

use std::io;
use std::sync::Arc;

use gofka_client::{Error, Stream, Tls, TlsHandshake};
use gofka_core::user_messages::plain;
use gofka_mirror::SourceTls;
use gofka_tls::client::{ClientSettings, certificates};
use rustls::CertificateError;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::problem::Problem;

pub(super) struct Connector(TlsConnector);

impl Connector {
    pub(super) fn new(tls: &SourceTls) -> Result<Self, Problem> {
        let of_system = || rustls_native_certs::load_native_certs().certs;
        let settings = ClientSettings {
            trusted: tls.trusted.as_deref().map_or_else(of_system, certificates),
            identity: tls.identity.as_ref().map(|(chain, key)| (chain.as_str(), key.as_str())),
            skips_certificate: !tls.verifies_certificate,
            skips_host: !tls.verifies_host,
        };
        let unusable = |error| Problem(format!("cannot use the client certificate: {error}"));
        Ok(Self(Arc::new(settings.config().map_err(unusable)?).into()))
    }

    async fn start(&self, stream: TcpStream, address: &str) -> Result<Box<dyn Stream>, String> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let host = host.map_err(|_| format!("{address} is not a valid host name for TLS"))?;
        let error = match self.0.connect(host, stream).await {
            Ok(stream) => return Ok(Box::new(stream)),
            Err(error) => error,
        };
        Err(match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(rustls::Error::InvalidCertificate(CertificateError::NotValidForName)) => format!(
                "the certificate of {address} is for another host; to accept that, set \
                 ssl.endpoint.identification.algorithm to an empty value in --source-config"
            ),
            Some(rustls::Error::InvalidCertificate(why)) => format!(
                "the certificate of {address} is not trusted ({why}); set ssl.ca.location or \
                 ssl.truststore.location in --source-config"
            ),
            _ => format!(
                "the TLS handshake with {address} failed ({}); the listener may use plaintext, or \
                 it may require a client certificate",
                plain(&error)
            ),
        })
    }
}

impl Tls for Connector {
    fn connect<'a>(&'a self, stream: TcpStream, address: &'a str) -> TlsHandshake<'a> {
        Box::pin(async { self.start(stream, address).await.map_err(Error::Handshake) })
    }

    fn describe(&self, error: &io::Error) -> String {
        plain(error)
    }
}
