//! Keys and certificates as PEM.
//!
//! Called by `mod.rs`.

use crate::pem::{BEGIN, in_lines};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use super::{Contents, Key, Problem};

/// The header that marks a legacy encrypted key.
const OLD_PASSWORD: &str = "Proc-Type:";

/// Reads keys and certificates. Every certificate is trusted, and may belong to any key.
pub(super) fn read(store: &[u8]) -> Result<Contents, Problem> {
    let lines = in_lines(store);
    if lines.contains(OLD_PASSWORD) {
        return Err(Problem::Unknown);
    }
    let certificates: Result<Vec<CertificateDer<'static>>, _> =
        CertificateDer::pem_slice_iter(lines.as_bytes()).collect();
    let certificates = certificates.map_err(|_| Problem::Damaged)?;
    let open = PrivateKeyDer::pem_slice_iter(lines.as_bytes()).map(|key| key.map(Key::Open));
    // The library cannot parse encrypted keys. Without "ENCRYPTED", it reads them as PKCS#8.
    let encrypted = lines.split(BEGIN).filter_map(|part| part.strip_prefix("ENCRYPTED "));
    let encrypted = encrypted.map(|part| {
        let part = format!("{BEGIN}{}", part.replace("ENCRYPTED ", ""));
        let key = PrivatePkcs8KeyDer::from_pem_slice(part.as_bytes());
        key.map(|key| Key::Encrypted(key.secret_pkcs8_der().to_vec()))
    });
    let keys: Result<Vec<Key>, _> = open.chain(encrypted).collect();
    let keys = keys.map_err(|_| Problem::Damaged)?;
    Ok(Contents { keys, trusted: certificates.clone(), certificates })
}
