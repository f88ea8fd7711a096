//! Changes of the cluster's CAs, certificates and join tokens.

use gofka_core::ids::Uuid;
use gofka_core::security::PlainAccess;
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

use crate::image::trust::{CertificateAuthority, Fingerprint, Installed, NodeCertificate, Subject};

/// One change. Its position is its number between members, so new ones come last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrustChange {
    /// The cluster gets its first CA, unless it has one.
    Found(CertificateAuthority),
    /// A member reports the subject of its certificate, and what it has on its disk.
    Report {
        /// Its key.
        key: Fingerprint,
        /// The subject of its certificate.
        subject: Subject,
        /// What it has on its disk.
        installed: Installed,
    },
    /// A member with the CA's key has signed a certificate.
    Certify {
        /// The key in the certificate.
        key: Fingerprint,
        /// The certificate.
        certificate: NodeCertificate,
    },
    /// A token is created.
    Invite {
        /// Of its secret.
        token: Fingerprint,
        /// Until when it serves.
        ends: TimestampMs,
    },
    /// A node asks for a certificate to join with.
    Admit {
        /// Its key.
        key: Fingerprint,
        /// The subject of its certificate.
        subject: Subject,
        /// Its token; `None` where it has proven that it knows `cluster.secret`.
        token: Option<Fingerprint>,
        /// The time at the member that the node has asked.
        now: TimestampMs,
    },
    /// Each node gets a new certificate.
    Renew,
    /// A second CA is trusted.
    AddAuthority(CertificateAuthority),
    /// The second CA signs, once the members with these directories trust it.
    SwitchAuthority(Vec<Uuid>),
    /// Brokers open a listener with TLS and passwords.
    OpenTlsListener,
    /// Plain listeners are closed, or opened again.
    SetPlainAccess(PlainAccess),
    /// Whether every client needs an Allow ACL.
    EnforceAcls(bool),
}
