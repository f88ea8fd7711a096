//! The reasons for rejecting a certificate that rustls has no variant for.

use std::fmt;
use std::sync::Arc;

use rustls::{CertificateError, OtherError};

/// Why a certificate is rejected. The text follows the words "the certificate".
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// Its issuer is not a CA.
    IssuerIsNoCa,
    /// Its chain is longer than a CA, or this program, permits.
    ChainTooLong,
    /// A signature in its chain uses SHA-1, MD5 or another unsupported algorithm.
    WeakSignature,
    /// A key in its chain is too short, or of an unsupported type.
    WeakKey,
    /// A certificate in its chain has a critical extension with this object identifier.
    CriticalExtension(String),
    /// A CA in its chain has name constraints, which rustls could not confirm.
    NameConstraints,
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::IssuerIsNoCa => {
                "was signed by a certificate that is not a CA. Sign it with a certificate that has \
                 basicConstraints=CA:TRUE, or add it to the trust store itself"
            }
            Self::ChainTooLong => {
                "has more intermediate CAs than a path length constraint permits, or more than 10. \
                 Have it signed by a CA that is closer to the root"
            }
            Self::WeakSignature => {
                "or one of its CAs is signed with a weak or unsupported algorithm, such as SHA-1 \
                 or MD5. Sign it again with SHA-256 or better"
            }
            Self::WeakKey => {
                "or one of its CAs has a weak or unsupported key. Use RSA with 2048 to 8192 bits, \
                 ECDSA with P-256, P-384 or P-521, or Ed25519"
            }
            Self::CriticalExtension(id) => {
                return write!(
                    f,
                    "or one of its CAs has the critical extension {id}, which is not supported. \
                     Issue it without that extension, or add it to the trust store itself"
                );
            }
            Self::NameConstraints => {
                "does not meet the name constraints of its CA. It must be a version 3 certificate \
                 with permitted subject alternative names"
            }
        })
    }
}

impl std::error::Error for Rejection {}

impl From<Rejection> for CertificateError {
    fn from(rejection: Rejection) -> Self {
        Self::Other(OtherError(Arc::new(rejection)))
    }
}
