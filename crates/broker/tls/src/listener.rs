//! Builds the rustls configuration of a listener from its settings. A problem with keys or
//! certificates stops startup with an error that says what to change.
//!
//! Called by the server's `broker/options.rs`, before any socket is bound, and by its
//! `security/certificate_reload.rs`.

use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, UNIX_EPOCH};

use arc_swap::ArcSwap;
use gofka_core::time::TimestampMs;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::CertificateDer;
use rustls::{ServerConfig, SupportedCipherSuite, SupportedProtocolVersion, version};

use super::certificate_choice::CertificateChoice;
use super::stores;
use crate::certificate::{names_issuer, validity};
use crate::name::subject;
use crate::settings::{ClientAuth, StoreSettings, TlsSettings};
use crate::{ClientVerifier, TrustStore};

/// The TLS configuration of a listener. Cheap to clone; all clones switch to new keys together.
#[derive(Clone)]
pub struct TlsConfig(Arc<Shared>);

struct Shared {
    provider: Arc<CryptoProvider>,
    versions: Vec<&'static SupportedProtocolVersion>,
    keys: ArcSwap<Keys>,
    /// The hosts that clients connect to, if known.
    hosts: OnceLock<Vec<String>>,
}

/// The contents of the stores when they were last read.
pub struct Keys {
    server: Arc<ServerConfig>,
    /// The same as `server`, but a client need not present a certificate.
    lenient_server: Arc<ServerConfig>,
    choice: Arc<CertificateChoice>,
    /// The broker's own certificate. If there are several, the one that expires first.
    pub certificate: CertificateDer<'static>,
    /// The self-signed certificates in the key store and the trust store.
    roots: Vec<CertificateDer<'static>>,
    /// The settings that the stores were read with.
    pub settings: TlsSettings,
    /// The state of the files just before they were read.
    files: Files,
}

/// The inode, size and `ctime` of each file, to detect that it was changed or replaced. `ctime` is
/// used because copying a file may preserve its modification time. `None` for a missing file.
pub type Files = Vec<Option<(u64, u64, [i64; 2])>>;

impl TlsConfig {
    /// Reads the stores that `settings` name.
    pub fn new(settings: &TlsSettings) -> Result<Self, String> {
        let known = [("TLSv1.2", &version::TLS12), ("TLSv1.3", &version::TLS13)];
        let known = known.map(|(name, version)| (name.to_owned(), version));
        let versions = served("ssl.enabled.protocols", &settings.versions, &known)?;
        let provider = Arc::new(provider(&settings.suites)?);
        let keys = ArcSwap::from_pointee(Keys::read(settings, &provider, &versions)?);
        Ok(Self(Arc::new(Shared { provider, versions, keys, hosts: OnceLock::new() })))
    }

    /// When the certificate that is presented to new connections expires.
    pub fn certificate_end(&self) -> Option<TimestampMs> {
        let [_, until] = validity(&self.keys().certificate)?;
        let end = humantime::parse_rfc3339(&until).ok()?.duration_since(UNIX_EPOCH).ok()?;
        i64::try_from(end.as_millis()).ok().map(TimestampMs)
    }

    /// The key store that contains the current certificate.
    pub fn store(&self) -> StoreSettings {
        self.keys().settings.identity.clone()
    }

    /// The root CAs in the stores. The CAs of other brokers are most likely among them.
    pub fn roots(&self) -> Vec<CertificateDer<'static>> {
        self.keys().roots.clone()
    }

    /// Fails with the reason if clients that connect to one of `hosts` would reject the certificate
    /// at the time `now`.
    pub fn check(&self, hosts: &[String], now: TimestampMs) -> Result<(), String> {
        let keys = self.keys();
        let is_foreign =
            !keys.roots.is_empty() && !keys.roots.iter().any(|it| keys.choice.leads_to(it));
        let foreign =
            is_foreign.then(|| "contains a CA that did not sign the certificate".to_owned());
        let why = keys.why_not_taken(hosts, now).or(foreign);
        why.map_or(Ok(()), |why| Err(keys.settings.identity.say(why)))
    }

    /// From now on, reloaded certificates are accepted only if they are valid for these hosts.
    pub fn keep_for(&self, hosts: Vec<String>) {
        let _ = self.0.hosts.set(hosts);
    }

    pub fn hosts(&self) -> &[String] {
        self.0.hosts.get().map_or(&[], Vec::as_slice)
    }

    /// The rustls configuration for a new connection.
    pub fn server(&self) -> Arc<ServerConfig> {
        self.0.keys.load().server.clone()
    }

    /// The same for clients that may also authenticate in another way. Their certificates are
    /// verified, but never required.
    pub fn server_with_optional_certificate(&self) -> Arc<ServerConfig> {
        self.0.keys.load().lenient_server.clone()
    }

    /// The keys that new connections use.
    pub fn keys(&self) -> Arc<Keys> {
        self.0.keys.load_full()
    }

    /// Reads the files of `keys` again, without putting the result into use.
    pub fn read_again(&self, keys: &Keys) -> Result<Keys, String> {
        Keys::read(&keys.settings, &self.0.provider, &self.0.versions)
    }

    /// Switches new connections to the key and the certificate that `settings` name.
    pub fn use_keys_of(&self, settings: &TlsSettings) -> Result<(), String> {
        let keys = Keys::read(settings, &self.0.provider, &self.0.versions)?;
        self.0.keys.store(Arc::new(keys));
        Ok(())
    }

    /// Switches new connections to `keys`, unless `former` has already been replaced.
    pub fn replace(&self, former: &Arc<Keys>, keys: Keys) {
        self.0.keys.compare_and_swap(former, Arc::new(keys));
    }
}

impl fmt::Debug for TlsConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsConfig")
    }
}

impl Keys {
    fn read(
        settings: &TlsSettings,
        provider: &Arc<CryptoProvider>,
        versions: &[&'static SupportedProtocolVersion],
    ) -> Result<Self, String> {
        let files = files(settings);
        let config = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(versions)
            .map_err(|error| {
                format!(
                    "ssl.enabled.protocols and ssl.cipher.suites cannot be used with these values: \
                     {error}"
                )
            })?;
        let clients = client_trust_store(settings, provider.clone())?;
        let identities = stores::identities(&settings.identity)?;
        // The trust store may be missing if clients are not asked for certificates.
        let trusted = settings.trusted.iter().flat_map(stores::trusted).flatten();
        let all = identities.1.iter().cloned().chain(trusted);
        let roots = all.filter(|it| names_issuer(it, it)).collect();
        let choice = CertificateChoice::new(identities, provider, &settings.identity)?;
        let (certificate, choice) = (choice.first_to_end(), Arc::new(choice));
        // Each has its own sessions, so a client cannot resume its way around a requirement.
        let build = |is_required: bool| {
            let config = match clients.clone() {
                Some(store) => {
                    let verifier = Arc::new(ClientVerifier::new(store, is_required));
                    config.clone().with_client_cert_verifier(verifier)
                }
                None => config.clone().with_no_client_auth(),
            };
            Arc::new(config.with_cert_resolver(choice.clone()))
        };
        let is_required = settings.client_auth == ClientAuth::Required;
        let server = build(is_required);
        let lenient_server = if is_required { build(false) } else { server.clone() };
        let settings = settings.clone();
        Ok(Self { server, lenient_server, choice, certificate, roots, settings, files })
    }

    /// The current state of the files, if they have changed since they were read.
    pub fn new_files(&self) -> Option<Files> {
        Some(files(&self.settings)).filter(|files| *files != self.files)
    }

    /// Why clients that connect to one of `hosts` would reject the certificate, if they would.
    pub fn why_not_taken(&self, hosts: &[String], at: TimestampMs) -> Option<String> {
        self.wrong_date(at).or_else(|| {
            let host = hosts.iter().find(|host| !self.choice.holds(host))?;
            Some(format!(
                "has no certificate for {host}, the host that is advertised to clients. To \
                 advertise another host, set tls.advertised.addr"
            ))
        })
    }

    /// Describes the problem if the certificate is expired or not yet valid at this time.
    pub fn wrong_date(&self, at: TimestampMs) -> Option<String> {
        let at = UNIX_EPOCH + Duration::from_millis(u64::try_from(at.0).unwrap_or(0));
        let at = humantime::format_rfc3339_seconds(at).to_string();
        let [from, until] = validity(&self.certificate)?;
        let term = if at < from {
            format!("from {from}")
        } else if at > until {
            format!("until {until}")
        } else {
            return None;
        };
        let name = subject(&self.certificate).unwrap_or_default();
        Some(format!("has a certificate for {name} that is valid only {term}"))
    }
}

fn files(settings: &TlsSettings) -> Files {
    let stores = std::iter::once(&settings.identity).chain(&settings.trusted);
    let paths = stores.flat_map(StoreSettings::files);
    let state = |path: &PathBuf| {
        let file = std::fs::metadata(path).ok()?;
        Some((file.ino(), file.len(), [file.ctime(), file.ctime_nsec()]))
    };
    paths.map(state).collect()
}

/// The supported values in `asked`, or all if `asked` is empty. Warns about unsupported values.
fn served<T: Copy>(
    setting: &str,
    asked: &[String],
    known: &[(String, T)],
) -> Result<Vec<T>, String> {
    if asked.is_empty() {
        return Ok(known.iter().map(|(_, it)| *it).collect());
    }
    let is_unknown = |name: &&String| !known.iter().any(|(known, _)| known == *name);
    let unknown: Vec<&str> = asked.iter().filter(is_unknown).map(String::as_str).collect();
    let found = known.iter().filter(|(name, _)| asked.contains(name));
    let found: Vec<T> = found.map(|(_, it)| *it).collect();
    if found.is_empty() {
        let all: Vec<&str> = known.iter().map(|(name, _)| name.as_str()).collect();
        let (asked, all) = (asked.join(", "), all.join(", "));
        return Err(format!(
            "{setting}: none of these values is supported: {asked}. The supported values are {all}"
        ));
    }
    if !unknown.is_empty() {
        tracing::warn!(
            "{setting}: these values are not supported and are ignored: {}",
            unknown.join(", ")
        );
    }
    Ok(found)
}

/// The crypto provider, restricted to these cipher suites.
fn provider(suites: &[String]) -> Result<CryptoProvider, String> {
    let mut provider = aws_lc_rs::default_provider();
    let java_name = |suite: &SupportedCipherSuite| {
        let name = format!("{:?}", suite.suite());
        name.replace("TLS13_", "TLS_")
    };
    let known: Vec<_> =
        provider.cipher_suites.iter().map(|suite| (java_name(suite), *suite)).collect();
    provider.cipher_suites = served("ssl.cipher.suites", suites, &known)?;
    Ok(provider)
}

/// The trust store for client certificates, if clients are asked for one.
fn client_trust_store(
    settings: &TlsSettings,
    provider: Arc<CryptoProvider>,
) -> Result<Option<TrustStore>, String> {
    let Some(trusted) =
        settings.trusted.as_ref().filter(|_| settings.client_auth != ClientAuth::None)
    else {
        return Ok(None);
    };
    stores::trust_store(trusted, provider).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ciphers_that_are_not_known_are_left_out_until_none_remains() {
        let [known, old] = ["TLS_AES_256_GCM_SHA384", "TLS_RSA_WITH_AES_128_CBC_SHA"];
        let left = provider(&[old, known].map(str::to_owned)).unwrap().cipher_suites;
        assert_eq!(left, [aws_lc_rs::cipher_suite::TLS13_AES_256_GCM_SHA384]);
        let refused = provider(&[old.to_owned()]).unwrap_err();
        assert!(refused.contains(old) && refused.contains(known), "{refused}");
    }
}
