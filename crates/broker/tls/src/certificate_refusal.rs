//! Explains why a client's certificate is rejected, and what to do about it.
//!
//! Called by the server's `transport/tls.rs` for the log. No message contains the current time, so
//! that log lines about the same certificate can be aggregated.

use std::time::{Duration, UNIX_EPOCH};

use crate::Rejection;
use rustls::CertificateError;
use rustls::pki_types::UnixTime;

const SIGNED: &str = "The certificate or its CA must be in ssl.truststore.location";

/// The text that follows "the client's certificate".
pub fn explain(error: &CertificateError) -> String {
    match error {
        CertificateError::ExpiredContext { not_after, .. } => format!(
            "or one of its CAs expired at {}. Renew it, or check whether this machine's clock is \
             ahead",
            shown(*not_after)
        ),
        CertificateError::Expired => "expires before it becomes valid. Issue a new one".to_owned(),
        CertificateError::NotValidYetContext { not_before, .. } => format!(
            "or one of its CAs is not valid before {}. Check the clock of this machine and of the \
             machine that issued it",
            shown(*not_before)
        ),
        CertificateError::UnknownIssuer => format!(
            "is self-signed, or signed by a CA that is not trusted. {SIGNED}, and the client must \
             present all intermediate CAs"
        ),
        CertificateError::BadSignature => format!(
            "was not signed with the key of the trusted CA of that name, or the client does not \
             have the certificate's private key. {SIGNED}"
        ),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "is not meant for clients. Its extended key usage must include clientAuth".to_owned()
        }
        CertificateError::Other(other) if other.0.is::<Rejection>() => other.to_string(),
        other => format!("cannot be used ({other}). {SIGNED}"),
    }
}

fn shown(time: UnixTime) -> humantime::Rfc3339Timestamp {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(time.as_secs()))
}
