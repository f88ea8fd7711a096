//! The certificate that this node presents to users and browsers: either signed by the cluster, or
//! from another CA, in files that `tls.files` or `gofka cert use` names.
//!
//! Opened at the start, and kept up to date by a task of `TrustKeeper`. Other nodes never see those
//! files.

use std::path::PathBuf;
use std::sync::Arc;

use gofka_config::ServerConfig;
use gofka_core::security::CertificateFiles;
use gofka_core::time::TimestampMs;
use gofka_tls::listener::TlsConfig;
use gofka_tls::settings::{StorePlace, TlsSettings};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::certificates::to_pem;
use super::keyring::Keyring;
use crate::clock::Clock;
use crate::log;
use crate::security::certificate_reload;
use crate::tasks::blocking;

/// The setting that names the files, for messages.
const SETTING: &str = "tls.files";
const COMMAND: &str = "gofka cert use";

/// Cheap to clone; clones share the certificate.
#[derive(Clone, Debug)]
pub struct ServerCertificate(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    keyring: Keyring,
    /// Set once; afterwards only its keys are replaced.
    tls: watch::Sender<Option<TlsConfig>>,
    /// The files in use; empty for the cluster's own certificate. Locked while keys change.
    files: Mutex<Vec<PathBuf>>,
    /// The files come from the settings, not from a command.
    is_set: bool,
}

impl ServerCertificate {
    /// Reads the files, if any are configured.
    pub fn open(keyring: Keyring, config: &ServerConfig) -> Result<Self, String> {
        let set = &config.tls_listener.files;
        let is_set = !set.is_empty();
        let files = if is_set { set.clone() } else { keyring.used_files()? };
        let tls = if files.is_empty() {
            own(&keyring).map(|own| TlsConfig::new(&own)).transpose()?
        } else if is_set {
            Some(TlsConfig::new(&in_files(SETTING, &files))?)
        } else {
            let record = keyring.used_files_record();
            let back = |why| {
                format!("{why}; to start without this certificate, delete {}", record.display())
            };
            Some(TlsConfig::new(&in_files(COMMAND, &files)).map_err(back)?)
        };
        let (tls, files) = (watch::Sender::new(tls), Mutex::new(files));
        Ok(Self(Arc::new(Shared { keyring, tls, files, is_set })))
    }

    /// TLS with this certificate, if there is one yet.
    pub fn tls(&self) -> Option<TlsConfig> {
        self.0.tls.borrow().clone()
    }

    /// Waits until there is a certificate, and returns its TLS configuration.
    pub async fn wait(&self) -> TlsConfig {
        let mut changes = self.0.tls.subscribe();
        let tls = changes.wait_for(Option::is_some).await.expect("the sender is here").clone();
        tls.expect("it has come")
    }

    /// The files that are used instead of the cluster's own certificate, if any.
    pub fn files(&self) -> Option<CertificateFiles> {
        let tls = self.tls()?;
        let paths = tls.store().files().to_vec();
        if paths.is_empty() {
            return None;
        }
        let roots = tls.roots().iter().map(|root| to_pem("CERTIFICATE", root)).collect();
        Some(CertificateFiles { paths, ends: tls.certificate_end()?, roots })
    }

    /// Presents the certificate in `files` from now on, also after a restart; without files, the
    /// cluster's own. Changes nothing if clients that connect to one of `hosts` would reject it
    /// `now`.
    pub async fn use_files(
        &self,
        files: Vec<PathBuf>,
        hosts: Vec<String>,
        now: TimestampMs,
    ) -> Result<(), String> {
        if self.0.is_set {
            return Err(format!(
                "this node's certificate is configured with the setting {SETTING}: change that \
                 setting instead"
            ));
        }
        let shared = self.0.clone();
        blocking(move || {
            let named = (!files.is_empty()).then(|| in_files(COMMAND, &files));
            if let Some(named) = &named {
                TlsConfig::new(named)?.check(&hosts, now)?;
            }
            let mut shown = shared.files.lock();
            let settings = named.or_else(|| own(&shared.keyring));
            let settings =
                settings.ok_or("the cluster has not issued a certificate to this node yet")?;
            shared.keyring.keep_used_files(&files)?;
            *shown = files;
            shared.show(&settings)
        })
        .await
    }

    /// Applies each new certificate to new connections, until `stop`.
    pub async fn follow(self, clock: Clock, stop: CancellationToken) {
        let of_cluster = async {
            let mut installed = self.0.keyring.subscribe();
            loop {
                let shared = self.0.clone();
                if let Err(why) = blocking(move || shared.show_own()).await {
                    log::warn!("{why}. The previous certificate stays in use");
                }
                installed.changed().await.expect("the keyring is here");
            }
        };
        let in_files =
            async { certificate_reload::run(vec![self.wait().await], clock, stop.clone()).await };
        stop.run_until_cancelled(async { tokio::join!(of_cluster, in_files) }).await;
    }
}

impl Shared {
    fn show_own(&self) -> Result<(), String> {
        let files = self.files.lock();
        own(&self.keyring).filter(|_| files.is_empty()).map_or(Ok(()), |own| self.show(&own))
    }

    fn show(&self, settings: &TlsSettings) -> Result<(), String> {
        let tls = self.tls.borrow().clone();
        match tls {
            Some(tls) => tls.use_keys_of(settings),
            None => TlsConfig::new(settings).map(|tls| drop(self.tls.send_replace(Some(tls)))),
        }
    }
}

/// The TLS settings with the certificate that the cluster has signed for this node, if any.
fn own(keyring: &Keyring) -> Option<TlsSettings> {
    let pem = format!("{}{}", keyring.tls()?.credentials.certificate.pem, keyring.key()?.to_pem());
    let name = "the key store that this node generated";
    Some(TlsSettings::with_identity(name, StorePlace::Setting(pem)))
}

fn in_files(named_by: &str, files: &[PathBuf]) -> TlsSettings {
    TlsSettings::with_identity(named_by, StorePlace::Files(files.to_vec()))
}
