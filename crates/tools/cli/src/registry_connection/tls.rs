//! The rustls configuration for a schema registry, from the connection settings.

use gofka_admin::ConnectionSettings;
use gofka_admin::connection::{RegistrySettings, Tls};
use gofka_tls::client::{ClientSettings, certificates};
use rustls::{ClientConfig, Error};

/// Which TLS settings apply to a registry.
pub(crate) struct TlsSources<'a> {
    trusted: Option<&'a Tls>,
    trusts_system: bool,
    /// Says whether the certificate and its host name are verified.
    checks: Option<&'a Tls>,
    /// May have a client certificate.
    identity: Option<&'a Tls>,
}

impl<'a> TlsSources<'a> {
    /// The registry's own settings take precedence over those for the brokers.
    pub(crate) fn new(
        access: &'a ConnectionSettings,
        own: &'a RegistrySettings,
        is_built_in: bool,
    ) -> Self {
        let (of_registry, of_brokers) = (own.tls.as_ref(), access.tls.as_ref());
        Self {
            trusted: if own.has_ca { of_registry } else { of_brokers },
            trusts_system: !own.has_ca && (!is_built_in || of_brokers.is_none()),
            checks: of_registry.or(of_brokers.filter(|_| is_built_in)),
            identity: of_registry,
        }
    }

    /// The system's CA certificates are read only if `is_used`.
    pub(crate) fn config(&self, is_used: bool) -> Result<ClientConfig, Error> {
        let property = |tls: Option<&'a Tls>, name| tls.and_then(|tls| tls.property(name));
        let mut trusted = certificates(property(self.trusted, "ssl.ca.pem").unwrap_or_default());
        if self.trusts_system && is_used {
            trusted.extend(rustls_native_certs::load_native_certs().certs);
        }
        let is_off = |name, value| property(self.checks, name) == Some(value);
        let own = |name| property(self.identity, name);
        ClientSettings {
            trusted,
            identity: own("ssl.certificate.pem").zip(own("ssl.key.pem")),
            skips_certificate: is_off("enable.ssl.certificate.verification", "false"),
            skips_host: is_off("ssl.endpoint.identification.algorithm", "none"),
        }
        .config()
    }
}
