//! Why a client's certificate is not taken, and what to do about it.
//!
//! Called by `tls.rs` for the line in the log. No line has the present time in it, so that those
//! about the same certificate are summed up.

use std::time::{Duration, UNIX_EPOCH};

use rustls::CertificateError;
use rustls::pki_types::UnixTime;

const SIGNED: &str = "it needs one that a certificate in ssl.truststore.location has signed";

/// What follows "the client's certificate".
pub(super) fn explain(error: &CertificateError) -> String {
    match error {
        CertificateError::ExpiredContext { not_after, .. } => format!(
            "or one that has signed it has ended at {}: it needs a new one, unless this machine's \
             clock is ahead",
            shown(*not_after)
        ),
        CertificateError::Expired => "ends before it begins: it needs a new one".to_owned(),
        CertificateError::NotValidYetContext { not_before, .. } => format!(
            "or one that has signed it holds only from {} on: the clock of this machine is \
             behind, or that of who has made it was ahead",
            shown(*not_before)
        ),
        CertificateError::UnknownIssuer => format!(
            "is signed by itself or by nobody who is trusted here: {SIGNED}, and has to show those \
             in between with it"
        ),
        CertificateError::BadSignature => format!(
            "is signed with another key than its signer has here, or shown without its own key: \
             {SIGNED}"
        ),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "is not meant for clients: it needs one with clientAuth among its extended key usages"
                .to_owned()
        }
        // rustls has no names of its own for the next two.
        CertificateError::Other(other) if other.to_string() == "CaUsedAsEndEntity" => format!(
            "is that of an authority, as openssl makes those that are signed by themselves: \
             {SIGNED}, with basicConstraints=CA:FALSE"
        ),
        CertificateError::Other(other) if other.to_string() == "UnsupportedCertVersion" => {
            "is of X.509 version 1: it needs one of version 3, which openssl makes with any \
             extension, such as basicConstraints=CA:FALSE"
                .to_owned()
        }
        other => format!("cannot be used ({other}): {SIGNED}"),
    }
}

fn shown(time: UnixTime) -> humantime::Rfc3339Timestamp {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(time.as_secs()))
}
