//! TLS to a broker: the trust store and the client certificate.

use std::io;
use std::pin::Pin;

use gofka_client::{Error, Stream, Tls as _, TlsHandshake};
use gofka_core::user_messages;
use openssl::error::ErrorStack;
use openssl::ssl::{SslConnector, SslMethod, SslVerifyMode};
use openssl::x509::store::X509StoreBuilder;
use openssl::x509::{X509, X509VerifyResult};
use tokio::net::TcpStream;
use tokio_openssl::SslStream;

use super::settings::{Setting, Settings};
use super::stores::{self, Identity};

/// The paths of the system CA bundle on Debian, Fedora, SUSE and Alpine.
const SYSTEMS: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// OpenSSL's verification errors for a host name mismatch and an IP address mismatch.
const OTHER_HOST: [i32; 2] = [62, 64];

/// The TLS settings for a cluster. Has no `Debug`, because it contains a private key.
#[derive(Clone)]
pub struct Tls {
    connector: SslConnector,
    /// Whether the settings name the CA certificates, which are otherwise the system's.
    pub has_own_trust_store: bool,
    /// Whether hostname verification is enabled.
    is_host_checked: bool,
    /// The equivalent librdkafka properties.
    settings: Vec<(&'static str, String)>,
}

impl Tls {
    pub fn of(settings: &mut Settings) -> Result<Self, String> {
        let is_verified = switch(settings.take("enable.ssl.certificate.verification"))?;
        let host = settings.take("ssl.endpoint.identification.algorithm");
        let is_host_checked = match host.as_ref().map(|setting| setting.value.to_ascii_lowercase())
        {
            None => true,
            Some(value) if value == "https" => true,
            Some(value) if value.is_empty() || value == "none" => false,
            Some(_) => {
                return Err(host.map_or_else(String::new, |it| it.wrong("must be https or empty")));
            }
        };
        let own = trusted(settings)?;
        let has_own_trust_store = !own.is_empty();
        let of_file = |path| stores::certificates(&std::fs::read(path).ok()?, "").ok();
        let trusted = if has_own_trust_store {
            own
        } else {
            SYSTEMS.iter().find_map(of_file).unwrap_or_default()
        };
        let identity = identity(settings)?;
        let made = Self::new(&trusted, identity.as_ref(), is_verified, is_host_checked);
        let made = made.map(|tls| Self { has_own_trust_store, ..tls });
        made.map_err(|error| format!("cannot set up TLS: {}", reason(&error)))
    }

    fn new(
        trusted: &[X509],
        identity: Option<&Identity>,
        is_verified: bool,
        is_host_checked: bool,
    ) -> Result<Self, ErrorStack> {
        let mut builder = SslConnector::builder(SslMethod::tls_client())?;
        let mut settings = vec![
            ("enable.ssl.certificate.verification", is_verified.to_string()),
            (
                "ssl.endpoint.identification.algorithm",
                if is_host_checked { "https" } else { "none" }.to_owned(),
            ),
        ];
        if !is_verified {
            builder.set_verify(SslVerifyMode::NONE);
        }
        // Replaces OpenSSL's default trust store.
        let mut store = X509StoreBuilder::new()?;
        for certificate in trusted {
            store.add_cert(certificate.clone())?;
        }
        builder.set_cert_store(store.build());
        if !trusted.is_empty() {
            settings.push(("ssl.ca.pem", pem(trusted)?));
        }
        if let Some(Identity { key, certificates }) = identity {
            builder.set_private_key(key)?;
            builder.set_certificate(&certificates[0])?;
            for issuer in &certificates[1..] {
                builder.add_extra_chain_cert(issuer.clone())?;
            }
            let key = String::from_utf8_lossy(&key.private_key_to_pem_pkcs8()?).into_owned();
            settings.extend([("ssl.certificate.pem", pem(certificates)?), ("ssl.key.pem", key)]);
        }
        Ok(Self {
            connector: builder.build(),
            has_own_trust_store: false,
            is_host_checked,
            settings,
        })
    }

    pub fn librdkafka(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.settings.iter().map(|(key, value)| (*key, value.as_str()))
    }

    /// The value of one librdkafka property. Certificates and keys are in PEM format.
    pub fn property(&self, name: &str) -> Option<&str> {
        self.librdkafka().find(|(key, _)| *key == name).map(|(_, value)| value)
    }

    /// Starts TLS on a connection to the broker at `address`.
    async fn start(&self, stream: TcpStream, address: &str) -> Result<Box<dyn Stream>, String> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let stream = self.connector.configure().and_then(|it| {
            SslStream::new(it.verify_hostname(self.is_host_checked).into_ssl(host)?, stream)
        });
        let mut stream = stream.map_err(|error| reason(&error))?;
        let Err(error) = Pin::new(&mut stream).connect().await else { return Ok(Box::new(stream)) };
        let found = stream.ssl().verify_result();
        let is_verified = stream.ssl().verify_mode() != SslVerifyMode::NONE;
        if is_verified && OTHER_HOST.contains(&found.as_raw()) {
            return Err(format!(
                "the certificate of {address} is for another host; connect with a host name that \
                 is in the certificate, or set ssl.endpoint.identification.algorithm to an empty \
                 value to disable this check"
            ));
        }
        if is_verified && found != X509VerifyResult::OK {
            return Err(format!(
                "the certificate of {address} is not trusted ({}); set ssl.ca.location or \
                 ssl.truststore.location to a file with the CA certificates of the brokers, up to \
                 the root CA",
                found.error_string()
            ));
        }
        let error = error.into_io_error().unwrap_or_else(io::Error::other);
        Err(format!(
            "the TLS handshake with {address} failed ({}); the listener may use plaintext, or it \
             may require a client certificate (set ssl.keystore.location)",
            self.describe(&error)
        ))
    }
}

impl gofka_client::Tls for Tls {
    fn connect<'a>(&'a self, stream: TcpStream, address: &'a str) -> TlsHandshake<'a> {
        Box::pin(async { self.start(stream, address).await.map_err(Error::Handshake) })
    }

    fn describe(&self, error: &io::Error) -> String {
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<openssl::ssl::Error>());
        let inner = inner.and_then(openssl::ssl::Error::ssl_error);
        inner.map_or_else(|| user_messages::plain(error), reason)
    }
}

/// The CA certificates that the settings name.
fn trusted(settings: &mut Settings) -> Result<Vec<X509>, String> {
    // The type of a store is detected from its contents.
    settings.take("ssl.truststore.type");
    let password = settings.text("ssl.truststore.password").unwrap_or_default();
    let mut trusted = Vec::new();
    for key in ["ssl.truststore.location", "ssl.ca.location"] {
        let named = settings.take(key).filter(|setting| setting.value != "probe");
        if let Some(setting) = named {
            let read = stores::read(&setting.value);
            let found = read.and_then(|data| {
                let found = stores::certificates(&data, &password);
                found.map_err(|why| format!("refers to {}, which {why}", setting.value))
            });
            trusted.extend(found.map_err(|why| setting.wrong(why))?);
        }
    }
    for key in ["ssl.truststore.certificates", "ssl.ca.pem"] {
        if let Some(setting) = settings.take(key) {
            let found = stores::certificates(setting.value.as_bytes(), "");
            trusted.extend(found.map_err(|why| setting.wrong(why))?);
        }
    }
    Ok(trusted)
}

/// The client certificate, for brokers that require one.
fn identity(settings: &mut Settings) -> Result<Option<Identity>, String> {
    settings.take("ssl.keystore.type");
    let store = settings.text("ssl.keystore.password").unwrap_or_default();
    let key = settings.text("ssl.key.password").unwrap_or_default();
    if let Some(setting) = settings.take("ssl.keystore.location") {
        let found = stores::read(&setting.value).and_then(|data| {
            let found = stores::identity(&data, &store, &key);
            found.map_err(|why| format!("refers to {}, which {why}", setting.value))
        });
        return found.map(Some).map_err(|why| setting.wrong(why));
    }
    let (mut both, mut first) = (Vec::new(), None);
    for (name, is_file) in [
        ("ssl.keystore.certificate.chain", false),
        ("ssl.keystore.key", false),
        ("ssl.certificate.location", true),
        ("ssl.certificate.pem", false),
        ("ssl.key.location", true),
        ("ssl.key.pem", false),
    ] {
        let Some(setting) = settings.take(name) else { continue };
        if is_file {
            both.extend(stores::read(&setting.value).map_err(|why| setting.wrong(why))?);
        } else {
            both.extend(setting.value.as_bytes());
        }
        both.push(b'\n');
        first.get_or_insert(setting);
    }
    let Some(setting) = first else { return Ok(None) };
    let found = stores::identity(&both, "", &key);
    found.map(Some).map_err(|why| {
        setting
            .wrong(format_args!("(together with the related key and certificate settings) {why}"))
    })
}

fn switch(setting: Option<Setting>) -> Result<bool, String> {
    match setting {
        None => Ok(true),
        Some(setting) => setting.value.parse().map_err(|_| setting.wrong("must be true or false")),
    }
}

fn pem(certificates: &[X509]) -> Result<String, ErrorStack> {
    let mut text = String::new();
    for certificate in certificates {
        text += &String::from_utf8_lossy(&certificate.to_pem()?);
    }
    Ok(text)
}

fn reason(error: &ErrorStack) -> String {
    let first = error.errors().first().and_then(openssl::error::Error::reason);
    first.map_or_else(|| error.to_string(), str::to_owned)
}
