//! Reads certificates and keys from PEM, PKCS12 or JKS.

use std::path::Path;

use gofka_core::secrets::shown_path;
use gofka_core::user_messages;
use gofka_tls::pem::{BEGIN, in_lines, is_pem};
use gofka_tls::settings::Password;
use gofka_tls::stores::JksStore;
use openssl::pkcs12::{ParsedPkcs12_2, Pkcs12};
use openssl::pkey::{PKey, Private};
use openssl::provider::Provider;
use openssl::x509::{X509, X509VerifyResult};

/// The magic number of JCEKS, a format that only Java reads.
const JCEKS: [u8; 4] = [0xce; 4];

/// The key and certificate chain that a client presents to a broker.
pub(super) struct Identity {
    pub key: PKey<Private>,
    /// The client's own certificate first, then its CA chain.
    pub certificates: Vec<X509>,
}

/// The contents of a file, or of all files in a directory.
pub(super) fn read(path: &str) -> Result<Vec<u8>, String> {
    if is_pem(path.as_bytes()) {
        return Err("must be a file path, but contains PEM data".to_owned());
    }
    let shown = shown_path(Path::new(path));
    let failed = |error| {
        format!("refers to {shown}, which cannot be read: {}", user_messages::plain(&error))
    };
    if !Path::new(path).is_dir() {
        return std::fs::read(path).map_err(failed);
    }
    let mut all = Vec::new();
    for entry in std::fs::read_dir(path).map_err(failed)? {
        let data = entry.and_then(|entry| std::fs::read(entry.path())).unwrap_or_default();
        if is_pem(&data) {
            all.extend(data);
            all.push(b'\n');
        }
    }
    Ok(all)
}

/// All certificates of a store.
pub(super) fn certificates(data: &[u8], password: &str) -> Result<Vec<X509>, String> {
    let found: Vec<X509> = if is_pem(data) {
        // An unreadable certificate does not affect the others.
        let text = in_lines(data);
        let each = text.split(BEGIN).skip(1).map(|one| format!("{BEGIN}{one}"));
        each.filter_map(|one| X509::from_pem(one.as_bytes()).ok()).collect()
    } else if let Some(store) = JksStore::read(data, &named("ssl.truststore.password", password))? {
        store.trusted().iter().filter_map(|der| X509::from_der(der).ok()).collect()
    } else {
        let store = pkcs12(data, password)?;
        store.cert.into_iter().chain(store.ca.into_iter().flatten()).collect()
    };
    if found.is_empty() { Err("contains no readable certificate".to_owned()) } else { Ok(found) }
}

/// A key and its certificates.
pub(super) fn identity(data: &[u8], store: &str, key: &str) -> Result<Identity, String> {
    if is_pem(data) {
        let certificates = certificates(data, "")?;
        let key = PKey::private_key_from_pem_passphrase(in_lines(data).as_bytes(), key.as_bytes());
        let key =
            key.map_err(|_| "contains no private key that can be read with ssl.key.password")?;
        if !certificates[0].public_key().is_ok_and(|own| own.public_eq(&key)) {
            return Err("contains a private key that does not match the certificate".to_owned());
        }
        return Ok(Identity { key, certificates });
    }
    if let Some(jks) = JksStore::read(data, &named("ssl.keystore.password", store))? {
        return jks_identity(&jks, store, key);
    }
    let store = pkcs12(data, store)?;
    let (Some(key), Some(own)) = (store.pkey, store.cert) else {
        return Err("does not contain both a private key and its certificate".to_owned());
    };
    let certificates = std::iter::once(own).chain(store.ca.into_iter().flatten()).collect();
    Ok(Identity { key, certificates })
}

/// The first key of the store, with its own chain.
fn jks_identity(
    store: &JksStore,
    store_password: &str,
    key_password: &str,
) -> Result<Identity, String> {
    let key = store.first_key(&named("ssl.key.password", key_password), store_password)?;
    let key = PKey::private_key_from_pkcs8(&key).map_err(|_| "has an unsupported private key")?;
    let mut certificates: Vec<X509> = Vec::new();
    for der in store.chains() {
        let next = X509::from_der(der).map_err(|_| "has a certificate that is not valid X.509")?;
        if certificates.last().is_some_and(|last| next.issued(last) != X509VerifyResult::OK) {
            break;
        }
        certificates.push(next);
    }
    if certificates.is_empty() {
        return Err("has a private key but no certificate for it".to_owned());
    }
    Ok(Identity { key, certificates })
}

/// An empty password is one that is not set.
fn named(setting: &str, password: &str) -> Password {
    let text = (!password.is_empty()).then(|| password.to_owned());
    Password { setting: setting.to_owned(), text }
}

fn pkcs12(data: &[u8], password: &str) -> Result<ParsedPkcs12_2, String> {
    if data.starts_with(&JCEKS) {
        return Err("is a JCEKS store, which only Java can read; convert it with \
                    keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype \
                    PKCS12"
            .to_owned());
    }
    let store = Pkcs12::from_der(data).map_err(|_| "is not in PKCS12, JKS or PEM format")?;
    if password.contains('\0') {
        return Err("cannot be opened with the given password".to_owned());
    }
    store.parse2(password).or_else(|_| {
        // Java 8 and other tools use ciphers that OpenSSL disables by default. The legacy provider
        // stays loaded, which does not harm librdkafka.
        let old = Provider::try_load(None, "legacy", true).map_err(|error| error.to_string())?;
        std::mem::forget(old);
        store.parse2(password).map_err(|_| {
            "cannot be opened: the password is wrong or the store is damaged".to_owned()
        })
    })
}
