//! The TLS settings of a listener: where its keys and certificates are, and their passwords.
//!
//! The server builds these from Kafka's settings. `stores/` reads the files that they name.

use std::fmt;
use std::path::PathBuf;

use gofka_auth::principal_mapping::PrincipalMapping;

/// Whether clients must present a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAuth {
    /// Clients are not asked for a certificate.
    None,
    /// Clients are asked for a certificate, but may present none.
    Requested,
    /// Clients without a certificate are rejected.
    Required,
}

/// The TLS settings of a listener.
#[derive(Clone, Debug)]
pub struct TlsSettings {
    /// The broker's private key and certificates.
    pub identity: StoreSettings,
    /// The trust store for client certificates.
    pub trusted: Option<StoreSettings>,
    /// Whether clients must present a certificate.
    pub client_auth: ClientAuth,
    /// Maps the subject of a client's certificate to its principal.
    pub principal_mapping: PrincipalMapping,
    /// TLS versions, by Java's names.
    pub versions: Vec<String>,
    /// Cipher suites, by Java's names. If empty, all safe suites are enabled.
    pub suites: Vec<String>,
}

impl TlsSettings {
    /// Settings with only the key and the certificate at `place`. Messages call that store `name`.
    pub fn with_identity(name: &str, place: StorePlace) -> Self {
        let none = || Password { setting: String::new(), text: None };
        let setting = name.to_owned();
        Self {
            identity: StoreSettings {
                setting,
                place,
                format: None,
                password: none(),
                key_password: none(),
            },
            trusted: None,
            client_auth: ClientAuth::None,
            principal_mapping: PrincipalMapping::default(),
            versions: Vec::new(),
            suites: Vec::new(),
        }
    }
}

/// A key store or a trust store.
#[derive(Clone, PartialEq, Eq)]
pub struct StoreSettings {
    /// The name of the setting that gives the store's location.
    pub setting: String,
    /// The store's location.
    pub place: StorePlace,
    /// The name and the value of the setting that gives the store's format.
    pub format: Option<(String, String)>,
    /// The store's password.
    pub password: Password,
    /// The private key's password, if it has its own.
    pub key_password: Password,
}

/// Where a store is.
#[derive(Clone, PartialEq, Eq)]
pub enum StorePlace {
    /// In a file.
    File(PathBuf),
    /// In these files together, as PEM.
    Files(Vec<PathBuf>),
    /// In the setting itself, as PEM.
    Setting(String),
}

/// An optional password, and the setting that configures it.
#[derive(Clone, PartialEq, Eq)]
pub struct Password {
    /// The name of the setting.
    pub setting: String,
    /// The password, if it is set.
    pub text: Option<String>,
}

impl StoreSettings {
    /// The store's files. Empty if the store is in the setting itself.
    pub fn files(&self) -> &[PathBuf] {
        match &self.place {
            StorePlace::File(path) => std::slice::from_ref(path),
            StorePlace::Files(paths) => paths,
            StorePlace::Setting(_) => &[],
        }
    }

    /// Builds a message about the store. `what` starts with a verb, as in "is empty".
    pub fn say(&self, what: impl fmt::Display) -> String {
        match self.paths() {
            Some(paths) => format!("{} refers to {paths}, which {what}", self.setting),
            None => format!("{} {what}", self.setting),
        }
    }

    fn paths(&self) -> Option<String> {
        let paths = self.files().iter().map(|path| path.display().to_string());
        paths.reduce(|before, path| format!("{before} together with {path}"))
    }
}

impl fmt::Debug for StoreSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.setting, self.paths().as_deref().unwrap_or("[hidden]"))
    }
}
