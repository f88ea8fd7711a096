//! The cluster's own certificate authority, the certificates of its members, and the progress of
//! TLS between them ([ADR 15](../../../docs/design/adr/0015-a-cluster-is-its-own-authority.md)).
//!
//! Nothing here is secret: private keys are files of the nodes, and tokens are stored as hashes.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::Uuid;
use gofka_core::security::PlainAccess;
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

/// The SHA-256 of a node's public key, a CA's certificate or a token's secret, in hexadecimal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fingerprint(pub String);

/// The cluster's CAs, certificates and join tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trust {
    /// The policy for all members.
    pub policy: TrustPolicy,
    /// Members and invited nodes, by their keys.
    pub nodes: BTreeMap<Fingerprint, NodeTrust>,
}

/// How far TLS has come between members. A step is taken when all members have taken the one
/// before, so that any two of them understand each other at any time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Encryption {
    /// Members have no certificates.
    #[default]
    Off,
    /// Members call in plaintext, and accept both.
    Accepted,
    /// Members call with TLS, and accept both.
    Spoken,
    /// Members call with TLS, and accept only TLS.
    Required,
}

/// The policy for all members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustPolicy {
    /// The CA that signs.
    pub signer: Option<CertificateAuthority>,
    /// The CA that is going to sign, and is trusted already.
    pub next: Option<CertificateAuthority>,
    /// The previous CA, which is trusted while a node presents a certificate that it has signed.
    pub former: Option<CertificateAuthority>,
    /// The step that members take now.
    pub encryption: Encryption,
    /// Keys of nodes that are no members any more, and CAs that have been replaced.
    pub revoked: BTreeSet<Fingerprint>,
    /// Tokens that serve, by their secrets.
    pub invitations: BTreeMap<Fingerprint, JoinToken>,
    /// Certificates of an earlier generation are reissued.
    pub generation: u32,
    /// Brokers have a listener with TLS and passwords that no setting names, and ACLs apply to
    /// clients that authenticate.
    pub has_tls_listener: bool,
    /// Which clients plaintext listeners serve.
    pub plain: PlainAccess,
    /// Every client needs an Allow ACL. Releases up to 0.5.0 ignore this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub enforces_acls: bool,
}

/// A certificate authority. It signs only for nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateAuthority {
    /// Of its certificate.
    pub fingerprint: Fingerprint,
    /// As PEM.
    pub certificate: String,
    /// When the certificate ends.
    pub ends: TimestampMs,
}

/// A token with which one node can join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinToken {
    /// Until when it serves.
    pub ends: TimestampMs,
    /// The key of the node that has used it, which alone may use it again, until it has joined.
    pub used_by: Option<Fingerprint>,
}

/// One member, or a node that was invited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeTrust {
    /// The subject of its certificate.
    pub subject: Subject,
    /// Its newest certificate.
    pub certificate: Option<NodeCertificate>,
    /// Until when an invited node may become a member; `None` once it is one.
    pub joins_by: Option<TimestampMs>,
    /// What the node has on its disk.
    pub installed: Installed,
}

/// A node as its certificate names it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    /// The id of its directory, by which it is a member.
    pub directory: Uuid,
    /// Its public key: a point on P-256, in Base64.
    pub public_key: String,
    /// Names and addresses by which clients reach it.
    pub names: Vec<String>,
}

/// A node's certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeCertificate {
    /// As PEM.
    pub pem: String,
    /// The CA that has signed it.
    pub authority: Fingerprint,
    /// The names and addresses in it.
    pub names: Vec<String>,
    /// When it ends.
    pub ends: TimestampMs,
    /// See [`TrustPolicy::generation`].
    pub generation: u32,
}

/// What a node has reported to have on its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Installed {
    /// The step that it has taken.
    pub encryption: Encryption,
    /// The CA and the generation of the certificate that it presents.
    pub shows: Option<(Fingerprint, u32)>,
    /// The CAs that it trusts.
    pub trusts: BTreeSet<Fingerprint>,
    /// The CAs whose keys it has.
    pub keeps: BTreeSet<Fingerprint>,
}

impl Installed {
    /// Whether `authority` may begin to sign, as far as this node is concerned. A node that has
    /// lost its certificate gets the CAs with its next one.
    pub fn is_ready_for(&self, authority: &CertificateAuthority) -> bool {
        self.shows.is_none() || self.trusts.contains(&authority.fingerprint)
    }
}

/// The entry in [`TrustPolicy::revoked`] which says that a former member has this CA's key. It
/// equals no real fingerprint, so released versions carry it along without a feature level.
pub(crate) fn exposure_mark(authority: &Fingerprint) -> Fingerprint {
    Fingerprint(format!("exposed-{}", authority.0))
}

impl TrustPolicy {
    /// Whether a node has left the cluster with the key of `authority`.
    pub fn is_key_exposed(&self, authority: &CertificateAuthority) -> bool {
        self.revoked.contains(&exposure_mark(&authority.fingerprint))
    }

    /// The CAs that are trusted, the older one first.
    pub fn authorities(&self) -> impl Iterator<Item = &CertificateAuthority> {
        [&self.former, &self.signer, &self.next].into_iter().flatten()
    }
}

impl Trust {
    /// The key of the node with this directory, and what is known of the node.
    pub fn node_of(&self, directory: Uuid) -> Option<(&Fingerprint, &NodeTrust)> {
        self.nodes.iter().find(|(_, node)| node.subject.directory == directory)
    }

    /// Whether each of the nodes with these directories has installed what `has` asks for.
    pub fn all_have(
        &self,
        directories: impl IntoIterator<Item = Uuid>,
        has: impl Fn(&Installed) -> bool,
    ) -> bool {
        let mut nodes = directories.into_iter().map(|directory| self.node_of(directory));
        nodes.all(|node| node.is_some_and(|(_, node)| has(&node.installed)))
    }

    /// Whether no member sends or accepts plaintext any more. Later nodes join in that state.
    pub fn is_encrypted(&self) -> bool {
        let is_done = |node: &NodeTrust| {
            node.joins_by.is_some() || node.installed.encryption == Encryption::Required
        };
        self.policy.encryption == Encryption::Required && self.nodes.values().all(is_done)
    }
}
