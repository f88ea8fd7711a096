//! What the readers of the three formats return.

use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// The maximum length of a key's certificate chain. Java clients reject longer chains.
pub(crate) const CHAIN_MAX: usize = 10;

/// The contents of a store.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) keys: Vec<Key>,
    /// The key's certificate chain, its own certificate first. Unordered if there are several keys.
    pub(super) certificates: Vec<CertificateDer<'static>>,
    /// The trusted certificates.
    pub(super) trusted: Vec<CertificateDer<'static>>,
}

/// A private key that may have a password of its own.
pub(super) enum Key {
    Open(PrivateKeyDer<'static>),
    /// An `EncryptedPrivateKeyInfo` (RFC 5958).
    Encrypted(Vec<u8>),
}

/// Why a store, or the key in it, cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Problem {
    /// The data is truncated or in another format.
    Damaged,
    /// The password is wrong.
    Locked,
    /// The encoding or the encryption is not supported.
    Unknown,
}
