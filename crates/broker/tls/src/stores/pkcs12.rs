//! Stores in PKCS#12 (RFC 7292), as keytool and openssl write them.
//!
//! Called by `mod.rs`. A store has bags with one key or certificate each, most of them encrypted.
//! The attributes of the bags say which certificate belongs to which key.

use std::num::NonZeroU32;

use crate::certificate::names_issuer;
use aws_lc_rs::hmac;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::der::{INTEGER, OBJECT, OCTETS, SEQUENCE, SET, part};
use super::encrypted::{self, Purpose, ROUNDS_MAX, pkcs12_bytes, rounds};
use super::{CHAIN_MAX, Contents, Key, Problem};

/// The context-specific tag 0: for a nested element, and for raw bytes.
const INNER: u8 = 0xa0;
const INNER_BYTES: u8 = 0x80;

// The object identifiers of content types, bags, attributes and hashes, in DER.
const DATA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 1];
const ENCRYPTED_DATA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 6];
const KEY_BAG: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 10, 1, 1];
const ENCRYPTED_KEY_BAG: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 10, 1, 2];
const CERTIFICATE_BAG: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 10, 1, 3];
const LOCAL_KEY_ID: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 9, 21];
/// Java's attribute that marks a certificate as trusted.
const TRUSTED: &[u8] = &[0x60, 0x86, 0x48, 1, 0x86, 0xf9, 0x66, 0xad, 0xca, 0x7b, 1, 1];
const SHA1: &[u8] = &[0x2b, 14, 3, 2, 26];
const SHA256: &[u8] = &[0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2, 1];
const SHA384: &[u8] = &[0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2, 2];
const SHA512: &[u8] = &[0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2, 3];

/// The contents of the bags.
#[derive(Default)]
struct Bags {
    keys: Vec<(Key, Option<Vec<u8>>)>,
    certificates: Vec<CertificateBag>,
}

struct CertificateBag {
    certificate: CertificateDer<'static>,
    /// Equals the id of the certificate's key.
    key_id: Option<Vec<u8>>,
    is_trusted: bool,
}

/// Reads a store. As in Kafka, unencrypted contents can be read without a password.
pub(super) fn read(mut store: &[u8], password: Option<&str>) -> Result<Contents, Problem> {
    let mut store = part(&mut store, SEQUENCE)?;
    part(&mut store, INTEGER)?;
    let (kind, mut all) = content(&mut store)?;
    if kind != DATA {
        return Err(Problem::Unknown);
    }
    let mut all = part(&mut all, OCTETS)?;
    let mut rounds_left = ROUNDS_MAX;
    // Whether the password is correct, if the store has a MAC to check it with.
    let mut fits = Ok(());
    if !store.is_empty() {
        let mac = part(&mut store, SEQUENCE)?;
        fits = check(mac, all, password.unwrap_or_default(), &mut rounds_left);
    }
    if password.is_some() {
        fits?;
    }
    let mut bags = Bags::default();
    let mut contents = part(&mut all, SEQUENCE)?;
    while !contents.is_empty() {
        match content(&mut contents)? {
            (DATA, mut data) => bags.add(part(&mut data, OCTETS)?)?,
            (ENCRYPTED_DATA, data) => {
                fits?;
                bags.add(&decrypted(data, password.unwrap_or_default(), &mut rounds_left)?)?;
            }
            _ => return Err(Problem::Unknown),
        }
    }
    Ok(bags.into_contents())
}

/// Removes a `ContentInfo` from `bytes`, and returns its type and content.
fn content<'a>(bytes: &mut &'a [u8]) -> Result<(&'a [u8], &'a [u8]), Problem> {
    let mut info = part(bytes, SEQUENCE)?;
    Ok((part(&mut info, OBJECT)?, part(&mut info, INNER)?))
}

/// Checks the password against the store's `MacData`.
fn check(
    mut mac: &[u8],
    store: &[u8],
    password: &str,
    rounds_left: &mut u32,
) -> Result<(), Problem> {
    let mut sum = part(&mut mac, SEQUENCE)?;
    let mut algorithm = part(&mut sum, SEQUENCE)?;
    let algorithm = match part(&mut algorithm, OBJECT)? {
        SHA1 => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        SHA256 => hmac::HMAC_SHA256,
        SHA384 => hmac::HMAC_SHA384,
        SHA512 => hmac::HMAC_SHA512,
        _ => return Err(Problem::Unknown),
    };
    let sum = part(&mut sum, OCTETS)?;
    let salt = part(&mut mac, OCTETS)?;
    let rounds = if mac.is_empty() { NonZeroU32::MIN } else { rounds(&mut mac, rounds_left)? };
    let hash = algorithm.digest_algorithm();
    let key = pkcs12_bytes(hash, password, salt, rounds, Purpose::Mac, hash.output_len());
    let key = hmac::Key::new(algorithm, &key);
    hmac::verify(&key, store, sum).map_err(|_| Problem::Locked)
}

/// Decrypts an `EncryptedData`.
fn decrypted(mut data: &[u8], password: &str, rounds_left: &mut u32) -> Result<Vec<u8>, Problem> {
    let mut data = part(&mut data, SEQUENCE)?;
    part(&mut data, INTEGER)?;
    let mut info = part(&mut data, SEQUENCE)?;
    part(&mut info, OBJECT)?;
    let algorithm = part(&mut info, SEQUENCE)?;
    encrypted::open(algorithm, part(&mut info, INNER_BYTES)?, password, rounds_left)
}

impl Bags {
    /// Adds the bags of a `SafeContents`.
    fn add(&mut self, mut bags: &[u8]) -> Result<(), Problem> {
        let mut bags = part(&mut bags, SEQUENCE)?;
        while !bags.is_empty() {
            let mut bag = part(&mut bags, SEQUENCE)?;
            let kind = part(&mut bag, OBJECT)?;
            let mut value = part(&mut bag, INNER)?;
            let attributes = if bag.is_empty() { bag } else { part(&mut bag, SET)? };
            let key_id = attribute(attributes, LOCAL_KEY_ID).map(<[u8]>::to_vec);
            match kind {
                KEY_BAG => {
                    let key = PrivatePkcs8KeyDer::from(value.to_vec());
                    self.keys.push((Key::Open(key.into()), key_id));
                }
                ENCRYPTED_KEY_BAG => self.keys.push((Key::Encrypted(value.to_vec()), key_id)),
                CERTIFICATE_BAG => {
                    let mut typed = part(&mut value, SEQUENCE)?;
                    part(&mut typed, OBJECT)?;
                    let mut certificate = part(&mut typed, INNER)?;
                    self.certificates.push(CertificateBag {
                        certificate: part(&mut certificate, OCTETS)?.to_vec().into(),
                        key_id,
                        is_trusted: attribute(attributes, TRUSTED).is_some(),
                    });
                }
                // Secrets and certificate revocation lists.
                _ => {}
            }
        }
        Ok(())
    }

    /// As in Java, a store with keys trusts the keys' own certificates and those marked as trusted,
    /// but not their issuers.
    fn into_contents(self) -> Contents {
        let Self { keys, certificates } = self;
        let with_key = match &keys[..] {
            [(_, id)] => chain(&certificates, id.as_deref()),
            _ => certificates.iter().map(|it| it.certificate.clone()).collect(),
        };
        let is_trusted =
            |it: &CertificateBag| keys.is_empty() || it.is_trusted || it.key_id.is_some();
        let trusted = certificates.into_iter().filter(is_trusted).map(|it| it.certificate);
        let trusted = trusted.collect();
        let keys = keys.into_iter().map(|(key, _)| key).collect();
        Contents { keys, certificates: with_key, trusted }
    }
}

/// The value of the attribute with this object identifier, if there is one.
fn attribute<'a>(mut attributes: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    while let Ok(mut attribute) = part(&mut attributes, SEQUENCE) {
        if part(&mut attribute, OBJECT).ok()? == name {
            return part(&mut attribute, SET).ok();
        }
    }
    None
}

/// The certificate chain of the key with this id, starting with the key's own certificate.
fn chain(all: &[CertificateBag], key_id: Option<&[u8]>) -> Vec<CertificateDer<'static>> {
    let own = all.iter().find(|it| key_id.is_some() && it.key_id.as_deref() == key_id);
    let mut next = own.or(all.first());
    let mut chain = Vec::new();
    while let Some(CertificateBag { certificate, .. }) = next
        && chain.len() < CHAIN_MAX
    {
        chain.push(certificate.clone());
        let is_next = |it: &&CertificateBag| {
            names_issuer(certificate, &it.certificate) && !chain.contains(&it.certificate)
        };
        next = all.iter().find(is_next);
    }
    chain
}
