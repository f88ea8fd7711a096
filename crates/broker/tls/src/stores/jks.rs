//! Java's own format of key stores (JKS), which was its default until Java 9.
//!
//! Called by `mod.rs`. A store ends with a hash of the password and of all preceding bytes.

use aws_lc_rs::digest::SHA1_OUTPUT_LEN;
use rustls::pki_types::CertificateDer;

use super::encrypted::{sha1, utf16};
use super::{Contents, Key, Problem};

/// What is hashed between the password and the store.
const BETWEEN: &[u8] = b"Mighty Aphrodite";
/// From this version on, each certificate is stored with its type.
const WITH_TYPES: u32 = 2;
/// Kinds of entries.
const KEY: u32 = 1;
const CERTIFICATE: u32 = 2;

/// Reads a store. Without a password, its integrity cannot be checked.
pub(super) fn read(store: &[u8], password: Option<&str>) -> Result<Contents, Problem> {
    let (store, hash) = store.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or(Problem::Damaged)?;
    if let Some(password) = password
        && sha1(&[&utf16(password), BETWEEN, store]).as_ref() != hash
    {
        return Err(Problem::Locked);
    }
    let mut rest = Rest(store);
    // The first number is the magic number.
    let [_, version, count] = [rest.number()?, rest.number()?, rest.number()?];
    let mut contents = Contents::default();
    for _ in 0..count {
        let kind = rest.number()?;
        // The entry's alias and creation time.
        rest.text()?;
        rest.chunk::<8>()?;
        match kind {
            KEY => {
                contents.keys.push(Key::Encrypted(rest.bytes()?.to_vec()));
                let count = rest.number()?;
                let certificates: Result<Vec<_>, _> =
                    (0..count).map(|_| rest.certificate(version)).collect();
                let certificates = certificates?;
                // As in Java, the key's own certificate is trusted, but its issuers are not.
                contents.trusted.extend(certificates.first().cloned());
                contents.certificates.extend(certificates);
            }
            CERTIFICATE => contents.trusted.push(rest.certificate(version)?),
            _ => return Err(Problem::Damaged),
        }
    }
    Ok(contents)
}

/// What has not been read yet.
struct Rest<'a>(&'a [u8]);

impl<'a> Rest<'a> {
    fn chunk<const N: usize>(&mut self) -> Result<[u8; N], Problem> {
        let (chunk, rest) = self.0.split_first_chunk::<N>().ok_or(Problem::Damaged)?;
        self.0 = rest;
        Ok(*chunk)
    }

    fn number(&mut self) -> Result<u32, Problem> {
        self.chunk().map(u32::from_be_bytes)
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], Problem> {
        let (taken, rest) = self.0.split_at_checked(count).ok_or(Problem::Damaged)?;
        self.0 = rest;
        Ok(taken)
    }

    fn bytes(&mut self) -> Result<&'a [u8], Problem> {
        let count = self.number()?;
        self.take(count as usize)
    }

    fn text(&mut self) -> Result<&'a [u8], Problem> {
        let count = self.chunk().map(u16::from_be_bytes)?;
        self.take(usize::from(count))
    }

    fn certificate(&mut self, version: u32) -> Result<CertificateDer<'static>, Problem> {
        if version >= WITH_TYPES {
            self.text()?;
        }
        Ok(self.bytes()?.to_vec().into())
    }
}
