//! Reads keys and certificates from PEM, PKCS#12 or Java's own format (JKS). The format is detected
//! from the content.
//!
//! Called by `listener.rs` at startup and when files change. An error names the setting of the
//! unusable store, and never contains a password or a key. The commands use [`JksStore`].

mod contents;
mod der;
mod encrypted;
mod jks;
mod pem;
mod pkcs12;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::fs::File;
use std::io::Read;
use std::sync::Arc;

use gofka_core::secrets::shown_path;
use gofka_core::user_messages::plain;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use crate::TrustStore;
use crate::pem::is_pem;
use crate::settings::{Password, StorePlace, StoreSettings};

pub(crate) use contents::CHAIN_MAX;
use contents::{Contents, Key, Problem};

/// Enough for ten thousand certificates, which is more than any store needs.
const STORE_BYTES_MAX: usize = 16 << 20;
/// A limit, because each handshake may examine all keys of a store.
const KEYS_MAX: usize = 100;
/// The magic number of JCEKS, a format that only Java reads.
const JCEKS: [u8; 4] = [0xce; 4];
/// The commands that convert a store and a key.
const TO_PKCS12: &str =
    "keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype PKCS12";
const TO_PKCS8: &str = "openssl pkcs8 -topk8 -in OLD -out NEW";

/// Private keys and certificates, at least one of each. A single key's own certificate is first.
pub type Identities = (Vec<PrivateKeyDer<'static>>, Vec<CertificateDer<'static>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    Pem,
    Pkcs12,
    Jks,
}

impl Format {
    fn of(store: &[u8]) -> Option<Self> {
        match store {
            [0xfe, 0xed, 0xfe, 0xed, ..] => Some(Self::Jks),
            _ if is_pem(store) => Some(Self::Pem),
            [der::SEQUENCE, ..] => Some(Self::Pkcs12),
            _ => None,
        }
    }

    /// The format's name in `ssl.keystore.type`.
    const fn name(self) -> &'static str {
        match self {
            Self::Pem => "PEM",
            Self::Pkcs12 => "PKCS12",
            Self::Jks => "JKS",
        }
    }
}

/// A JKS store for the commands, whose OpenSSL reads only the other formats. Errors start with a
/// verb.
pub struct JksStore(Contents);

impl JksStore {
    /// `None` if `data` has another format.
    pub fn read(data: &[u8], password: &Password) -> Result<Option<Self>, String> {
        if Format::of(data) != Some(Format::Jks) {
            return Ok(None);
        }
        match jks::read(data, password.text.as_deref()) {
            Ok(contents) => Ok(Some(Self(contents))),
            Err(problem) => Err(reason(problem, Format::Jks, password)),
        }
    }

    /// The certificates that it has as a trust store.
    pub fn trusted(&self) -> &[CertificateDer<'static>] {
        &self.0.trusted
    }

    /// The certificate chains of all keys, one after the other.
    pub fn chains(&self) -> &[CertificateDer<'static>] {
        &self.0.certificates
    }

    /// The first private key in PKCS#8. If `password` is not set, the key has the store's.
    pub fn first_key(&self, password: &Password, store_password: &str) -> Result<Vec<u8>, String> {
        let Some(Key::Encrypted(sealed)) = self.0.keys.first() else {
            return Err("has no private key".to_owned());
        };
        let key =
            encrypted::private_key(sealed, password.text.as_deref().unwrap_or(store_password));
        key.map_err(|problem| {
            format!("has a private key that {}", reason(problem, Format::Jks, password))
        })
    }
}

/// The private keys of a store, with their certificates.
pub fn identities(store: &StoreSettings) -> Result<Identities, String> {
    let (format, Contents { keys, certificates, .. }) = read(store)?;
    match keys.len() {
        0 => return Err(store.say("has no private key")),
        1..=KEYS_MAX => {}
        count => {
            return Err(
                store.say(format_args!("has {count} private keys, but the limit is {KEYS_MAX}"))
            );
        }
    }
    if certificates.is_empty() {
        return Err(store.say("has a private key but no certificate for it"));
    }
    let keys: Result<_, _> = keys.into_iter().map(|key| open(key, format, store)).collect();
    Ok((keys?, certificates))
}

fn open(key: Key, format: Format, store: &StoreSettings) -> Result<PrivateKeyDer<'static>, String> {
    let sealed = match key {
        Key::Open(key) => return Ok(key),
        Key::Encrypted(sealed) => sealed,
    };
    let own = &store.key_password;
    let password = own.text.as_ref().or(store.password.text.as_ref());
    let opened = encrypted::private_key(&sealed, password.map_or("", String::as_str));
    let opened = opened.map_err(|problem| {
        let why = reason(problem, format, own);
        store.say(format_args!("has a private key that {why}"))
    })?;
    Ok(PrivatePkcs8KeyDer::from(opened).into())
}

/// The certificates of a trust store.
pub fn trusted(store: &StoreSettings) -> Result<Vec<CertificateDer<'static>>, String> {
    let (_, contents) = read(store)?;
    if contents.trusted.is_empty() {
        return Err(store.say("has no trusted certificate"));
    }
    Ok(contents.trusted)
}

/// A trust store, ready to verify certificates.
pub fn trust_store(
    store: &StoreSettings,
    provider: Arc<CryptoProvider>,
) -> Result<TrustStore, String> {
    match TrustStore::new(trusted(store)?, provider) {
        (trusted, 0) => Ok(trusted),
        _ => Err(store.say("has a certificate that is not valid X.509")),
    }
}

fn read(store: &StoreSettings) -> Result<(Format, Contents), String> {
    let data: Cow<'_, [u8]> = match &store.place {
        StorePlace::Setting(text) => text.as_bytes().into(),
        StorePlace::File(_) | StorePlace::Files(_) => read_files(store)?.into(),
    };
    if data.len() > STORE_BYTES_MAX {
        return Err(store.say(format_args!("is larger than {} MiB", STORE_BYTES_MAX >> 20)));
    }
    let Some(format) = Format::of(&data) else {
        return Err(if data.is_empty() {
            store.say("is empty")
        } else if data.starts_with(&JCEKS) {
            store.say(format_args!(
                "is a JCEKS store. Only Java can read that format. Convert it with {TO_PKCS12}"
            ))
        } else {
            store.say("is not in PKCS12, JKS or PEM format")
        });
    };
    let password = store.password.text.as_deref();
    let contents = match format {
        Format::Pem => pem::read(&data),
        Format::Pkcs12 => pkcs12::read(&data, password),
        Format::Jks => jks::read(&data, password),
    };
    let contents = contents.map_err(|problem| {
        let why = reason(problem, format, &store.password);
        let said = store.format.as_ref();
        let other = said.filter(|(_, said)| !said.eq_ignore_ascii_case(format.name()));
        let other = other.map(|(setting, said)| format!(", but {setting} is {said}"));
        store.say(format_args!("{why} ({}{})", format.name(), other.unwrap_or_default()))
    })?;
    Ok((format, contents))
}

/// Reads the files of a store, but no more than it takes to detect that the store is too large.
fn read_files(store: &StoreSettings) -> Result<Vec<u8>, String> {
    let mut data = Vec::new();
    for path in store.files() {
        let (before, room) = (data.len(), (STORE_BYTES_MAX + 1).saturating_sub(data.len()));
        let read = File::open(path).and_then(|file| file.take(room as u64).read_to_end(&mut data));
        let named = format!("{} refers to {}", store.setting, shown_path(path));
        read.map_err(|error| format!("{named}: {}", plain(&error)))?;
        if matches!(store.place, StorePlace::Files(_)) && room > 0 && !is_pem(&data[before..]) {
            return Err(format!("{named}, which is not in PEM format or has not been written yet"));
        }
    }
    Ok(data)
}

/// Describes the problem with what `password` should decrypt. The text starts with a verb.
fn reason(problem: Problem, format: Format, password: &Password) -> String {
    let setting = &password.setting;
    match (problem, &password.text) {
        (Problem::Damaged, _) => "is damaged or not completely written yet".to_owned(),
        (Problem::Locked, Some(_)) => {
            format!("cannot be opened with {setting}. The password is wrong or the data is damaged")
        }
        (Problem::Locked, None) if setting.is_empty() => {
            "is password-protected. Remove the password with openssl pkey -in OLD -out NEW"
                .to_owned()
        }
        (Problem::Locked, None) => format!("is password-protected, but {setting} is not set"),
        (Problem::Unknown, _) => {
            let remedy = if format == Format::Pem { TO_PKCS8 } else { TO_PKCS12 };
            format!("uses an unsupported encoding or algorithm. Convert it with {remedy}")
        }
    }
}
