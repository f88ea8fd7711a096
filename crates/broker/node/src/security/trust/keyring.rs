//! This node's keys and certificates: stored on disk, and loaded for TLS between members.
//!
//! Opened before the internal listener, which is needed to get the metadata. Written by
//! `TrustKeeper` and by a joining node; read by each internal connection. The files are in `tls`
//! under the metadata directory, accessible only to their owner. Writing them blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use gofka_core::user_messages::plain;
use gofka_raft::image::trust::{Encryption, Fingerprint, NodeCertificate, TrustPolicy};
use parking_lot::Mutex;
use rustls::client::WantsClientCert;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::UnixTime;
use rustls::server::WebPkiClientVerifier;
use rustls::time_provider::TimeProvider;
use rustls::{ClientConfig, ConfigBuilder, RootCertStore, ServerConfig, version};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::certificates::{self, BEGIN, PrivateKey};
use crate::log;

const FOLDER: &str = "tls";
const NODE_KEY: &str = "node.key";
const CREDENTIALS: &str = "credentials.json";
/// The paths that `gofka cert use` has named.
const USED_FILES: &str = "used-files.json";
/// The prefix and suffix around a CA's fingerprint in the name of its key file.
const AUTHORITY_KEY: [&str; 2] = ["authority-", ".key"];

/// What a node needs, besides its key, to connect to other members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credentials {
    /// Its certificate.
    pub certificate: NodeCertificate,
    /// The certificates of the CAs that it trusts, as PEM.
    pub authorities: Vec<String>,
    /// The stage of the switch to TLS.
    pub encryption: Encryption,
    /// Keys that it refuses.
    pub revoked: BTreeSet<Fingerprint>,
}

/// Credentials that are in use.
#[derive(Debug)]
pub struct MemberTls {
    /// The credentials from which the configurations were built.
    pub credentials: Credentials,
    /// For incoming connections. A node without a certificate may connect, to request one.
    pub server: Arc<ServerConfig>,
    /// For outgoing connections.
    pub client: Arc<ClientConfig>,
}

/// Cheap to clone; clones have the same keys.
#[derive(Clone, Debug, Default)]
pub struct Keyring(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    folder: PathBuf,
    key: Mutex<Option<Arc<PrivateKey>>>,
    authority_keys: Mutex<BTreeMap<Fingerprint, Arc<PrivateKey>>>,
    tls: watch::Sender<Option<Arc<MemberTls>>>,
    is_own_key_revoked: AtomicBool,
}

/// Members ignore the validity dates of each other's certificates: a node with a wrong clock has to
/// learn the time, and a node that was offline has to get its new certificate.
#[derive(Debug)]
struct AlwaysValid;

impl TimeProvider for AlwaysValid {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(certificates::since_1970(BEGIN)))
    }
}

impl Credentials {
    /// The credentials of the node with this certificate, in a cluster with this policy.
    pub fn new(certificate: NodeCertificate, policy: &TrustPolicy) -> Self {
        let authorities = policy.authorities().map(|it| it.certificate.clone()).collect();
        let (encryption, revoked) = (policy.encryption, policy.revoked.clone());
        Self { certificate, authorities, encryption, revoked }
    }
}

impl Keyring {
    /// Reads the files in the metadata directory `dir`. If the node is not a member, credentials
    /// from an earlier membership are ignored. Damaged files are recreated.
    pub fn open(dir: &Path, is_member: bool) -> Result<Self, String> {
        let keyring = Self(Arc::new(Shared { folder: dir.join(FOLDER), ..Shared::default() }));
        let Some(key) = keyring.read(NODE_KEY, PrivateKey::from_pem)? else {
            return keyring.read_authority_keys().map(|()| keyring);
        };
        if is_member {
            let usable =
                |json: &[u8]| MemberTls::new(&key, serde_json::from_slice(json).ok()?).ok();
            keyring.0.tls.send_replace(keyring.read(CREDENTIALS, usable)?.map(Arc::new));
        } else {
            keyring.remove(CREDENTIALS)?;
        }
        *keyring.0.key.lock() = Some(Arc::new(key));
        keyring.read_authority_keys().map(|()| keyring)
    }

    fn read_authority_keys(&self) -> Result<(), String> {
        let [before, after] = AUTHORITY_KEY;
        for entry in fs::read_dir(&self.0.folder).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let authority = name.strip_prefix(before).and_then(|rest| rest.strip_suffix(after));
            if let Some(authority) = authority
                && let Some(key) = self.read(&name, PrivateKey::from_pem)?
            {
                let authority = Fingerprint(authority.to_owned());
                self.0.authority_keys.lock().insert(authority, Arc::new(key));
            }
        }
        Ok(())
    }

    /// The credentials in use, once there are any.
    pub fn tls(&self) -> Option<Arc<MemberTls>> {
        self.0.tls.borrow().clone()
    }

    /// Subscribes to new credentials.
    pub fn subscribe(&self) -> watch::Receiver<Option<Arc<MemberTls>>> {
        self.0.tls.subscribe()
    }

    /// The stage that this node has reached in the switch to TLS.
    pub fn encryption(&self) -> Encryption {
        self.0.tls.borrow().as_ref().map_or(Encryption::Off, |tls| tls.credentials.encryption)
    }

    /// Whether the node with this key is no longer a member.
    pub fn is_revoked(&self, key: &Fingerprint) -> bool {
        self.0.tls.borrow().as_ref().is_some_and(|tls| tls.credentials.revoked.contains(key))
    }

    /// Records that another member has refused this node's key. A revocation is permanent.
    pub fn note_own_key_revoked(&self) {
        self.0.is_own_key_revoked.store(true, Ordering::Relaxed);
    }

    /// Whether another member has refused this node's key as revoked.
    pub fn is_own_key_revoked(&self) -> bool {
        self.0.is_own_key_revoked.load(Ordering::Relaxed)
    }

    /// This node's key, if it has one.
    pub fn key(&self) -> Option<Arc<PrivateKey>> {
        self.0.key.lock().clone()
    }

    /// This node's key, which is created if there is none.
    pub fn make_key(&self) -> Result<Arc<PrivateKey>, String> {
        if let Some(key) = self.key() {
            return Ok(key);
        }
        let key = Arc::new(PrivateKey::generate());
        self.write(NODE_KEY, key.to_pem().as_bytes())?;
        Ok(self.0.key.lock().insert(key).clone())
    }

    /// Stores `credentials` and uses them for new connections.
    pub fn install(&self, credentials: Credentials) -> Result<(), String> {
        let json = serde_json::to_vec_pretty(&credentials).expect("plain texts and numbers");
        let tls = MemberTls::new(&*self.make_key()?, credentials)?;
        self.write(CREDENTIALS, &json)?;
        self.0.tls.send_replace(Some(Arc::new(tls)));
        Ok(())
    }

    /// The CA keys that this node has.
    pub fn authority_keys(&self) -> BTreeMap<Fingerprint, Arc<PrivateKey>> {
        self.0.authority_keys.lock().clone()
    }

    /// Stores a CA key.
    pub fn keep_authority_key(
        &self,
        authority: Fingerprint,
        key: PrivateKey,
    ) -> Result<(), String> {
        self.write(&AUTHORITY_KEY.join(&authority.0), key.to_pem().as_bytes())?;
        self.0.authority_keys.lock().insert(authority, Arc::new(key));
        Ok(())
    }

    /// Deletes a CA key.
    pub fn delete_authority_key(&self, authority: &Fingerprint) -> Result<(), String> {
        self.remove(&AUTHORITY_KEY.join(&authority.0))?;
        self.0.authority_keys.lock().remove(authority);
        Ok(())
    }

    /// The files that `gofka cert use` has named last.
    pub fn used_files(&self) -> Result<Vec<PathBuf>, String> {
        Ok(self.read(USED_FILES, |json| serde_json::from_slice(json).ok())?.unwrap_or_default())
    }

    /// The file in which those paths are stored.
    pub fn used_files_record(&self) -> PathBuf {
        self.0.folder.join(USED_FILES)
    }

    /// Stores those paths.
    pub fn keep_used_files(&self, files: &[PathBuf]) -> Result<(), String> {
        self.write(USED_FILES, &serde_json::to_vec(files).map_err(|error| error.to_string())?)
    }

    fn read<T>(
        &self,
        name: &str,
        parse: impl FnOnce(&[u8]) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let path = self.0.folder.join(name);
        match fs::read(&path) {
            Ok(bytes) => Ok(parse(&bytes).or_else(|| {
                log::warn!("ignoring {} because it is corrupt", path.display());
                None
            })),
            Err(error) if is_absent(&error) => Ok(None),
            Err(error) => Err(format!("{} cannot be read: {}", path.display(), plain(&error))),
        }
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), String> {
        let (folder, path) = (&self.0.folder, self.0.folder.join(name));
        let written = make_folder(folder).and_then(|()| gofka_raft::replace_file(&path, bytes));
        written.map_err(|error| format!("{} cannot be written: {}", path.display(), plain(&error)))
    }

    fn remove(&self, name: &str) -> Result<(), String> {
        let path = self.0.folder.join(name);
        match fs::remove_file(&path) {
            Err(error) if !is_absent(&error) => {
                Err(format!("{} cannot be deleted: {}", path.display(), plain(&error)))
            }
            _ => Ok(()),
        }
    }
}

fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

/// Creates the directory `folder`, accessible only to its owner, so that it survives a power loss.
fn make_folder(folder: &Path) -> io::Result<()> {
    // Several requests may create the first user at the same time.
    static CREATING: Mutex<()> = Mutex::new(());
    let _one_at_a_time = CREATING.lock();
    let Some(parent) = folder.parent().filter(|_| !folder.exists()) else { return Ok(()) };
    fs::create_dir_all(parent)?;
    DirBuilder::new().mode(0o700).create(folder)?;
    gofka_storage::sync_folder(&fs::File::open(parent)?).map(drop).map_err(io::Error::other)
}

impl MemberTls {
    fn new(key: &PrivateKey, credentials: Credentials) -> Result<Self, String> {
        let chain = vec![certificates::from_pem(&credentials.certificate.pem)?];
        let roots = roots(&credentials.authorities)?;
        let provider = Arc::new(aws_lc_rs::default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
        let verifier = verifier.allow_unauthenticated().build().map_err(|it| it.to_string())?;
        let server = ServerConfig::builder_with_details(provider, Arc::new(AlwaysValid))
            .with_protocol_versions(&[&version::TLS13])
            .map(|builder| builder.with_client_cert_verifier(verifier))
            .and_then(|builder| builder.with_single_cert(chain.clone(), key.to_der().into()));
        let mut server = server.map_err(|error| error.to_string())?;
        // Each connection presents its certificate, and an idle one has nothing to read.
        server.send_tls13_tickets = 0;
        let client = caller(roots).with_client_auth_cert(chain, key.to_der().into());
        let client = client.map_err(|error| error.to_string())?;
        Ok(Self { credentials, server: Arc::new(server), client: Arc::new(client) })
    }
}

/// The TLS configuration of a node without a certificate. It trusts members whose certificates one
/// of `authorities` has signed.
pub fn newcomer_tls(authorities: &[String]) -> Result<Arc<ClientConfig>, String> {
    Ok(Arc::new(caller(roots(authorities)?).with_no_client_auth()))
}

fn caller(roots: Arc<RootCertStore>) -> ConfigBuilder<ClientConfig, WantsClientCert> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_details(provider, Arc::new(AlwaysValid));
    let builder = builder.with_protocol_versions(&[&version::TLS13]);
    builder.expect("the provider has TLS 1.3").with_root_certificates(roots)
}

fn roots(authorities: &[String]) -> Result<Arc<RootCertStore>, String> {
    let mut roots = RootCertStore::empty();
    for authority in authorities {
        roots.add(certificates::from_pem(authority)?).map_err(|error| error.to_string())?;
    }
    Ok(Arc::new(roots))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_threads_can_create_the_directory_at_once() {
        let dir = tempfile::tempdir().unwrap();
        for round in 0..50 {
            let (path, start) = (dir.path().join(round.to_string()), std::sync::Barrier::new(4));
            std::thread::scope(|scope| {
                for _ in 0..4 {
                    scope.spawn(|| {
                        start.wait();
                        make_folder(&path).unwrap();
                    });
                }
            });
        }
    }
}
