//! A mirror as the metadata stores it: its source, what it copies, and its limits.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use gofka_auth::authorizer::Acl;
use gofka_core::topic_name::{self, SCHEMAS};
use serde::{Deserialize, Serialize};

use crate::source_state::Settings;
use crate::{Patterns, PendingCutOver};

/// The cluster that is copied, and how to connect to it.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// `HOST:PORT,...`
    pub servers: String,
    pub tls: Option<SourceTls>,
    pub login: Option<Login>,
}

/// Certificates and keys are in PEM format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceTls {
    /// `None` trusts the system of each broker.
    pub trusted: Option<String>,
    /// A client certificate with its chain, and its key.
    pub identity: Option<(String, String)>,
    pub verifies_certificate: bool,
    pub verifies_host: bool,
}

/// SASL credentials.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub mechanism: String,
    pub user: String,
    pub password: String,
}

impl Source {
    /// Whether it has a password or a private key.
    pub fn has_secret(&self) -> bool {
        self.login.is_some() || self.tls.as_ref().is_some_and(|tls| tls.identity.is_some())
    }
}

/// Omits the secrets.
impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.servers.fmt(f)
    }
}

/// What the operator has chosen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    pub source: Source,
    /// The source's cluster ID. The mirror refuses another cluster at the same address.
    pub source_id: String,
    pub topics: Patterns,
    pub groups: Patterns,
    pub copies_acls: bool,
    pub copies_quotas: bool,
    pub copies_schemas: bool,
    /// Settings of new topics, which take precedence over the source's.
    pub topic_settings: BTreeMap<String, String>,
    /// The bytes per second that each broker may fetch.
    pub rate: Option<u64>,
    /// The memory that each broker uses for fetched records.
    pub memory: u64,
}

impl Definition {
    /// Whether the source's topic of this name is copied.
    pub fn selects(&self, topic: &str) -> bool {
        if topic == SCHEMAS {
            return self.copies_schemas;
        }
        // Kafka and its vendors begin the names of the brokers' own topics with this.
        let is_internal = topic.starts_with("__") && !self.topics.literals().any(|it| it == topic);
        !is_internal && !topic_name::is_internal(topic) && self.topics.matches(topic)
    }
}

/// Whether new topics, ACLs and quotas follow the source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MirrorState {
    #[default]
    Mirroring,
    Paused,
    /// All topics are in this cut-over, which new topics join unless it is forced.
    Stopping(crate::CutOver),
    Stopped,
}

impl MirrorState {
    /// The name in KIP-1279.
    pub fn name(self) -> &'static str {
        match self {
            Self::Mirroring => "MIRRORING",
            Self::Paused => "PAUSED",
            Self::Stopping(_) => "STOPPING",
            Self::Stopped => "STOPPED",
        }
    }
}

/// One quota of the source.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Quota {
    /// Sorted types and names. The default entity has no name.
    pub entity: Vec<(String, Option<String>)>,
    pub key: String,
    pub value: f64,
}

/// A mirror without its topics. It remembers what it has copied, and applies only the source's
/// changes, so that it does not undo the changes of this cluster's operator.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Mirror {
    pub definition: Definition,
    pub state: MirrorState,
    pub acls: BTreeSet<Acl>,
    pub quotas: Vec<Quota>,
    // The following fields stay empty until `Change::Upgrade`.
    /// The source's ACLs that this cluster had before the mirror could copy them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub shared_acls: BTreeSet<Acl>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub group_settings: BTreeMap<String, Settings>,
    /// The latest ACLs by which the source has taken a permission away here, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restrictions: Vec<Acl>,
    /// The topics whose cut-over was cancelled. Their clients may still be locked out of the
    /// source, so their ACLs stay unchanged until `gofka mirror resume`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub interrupted: BTreeSet<String>,
    /// The topics that only a mirror may create here.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub reserved: BTreeSet<String>,
    /// The keys of the items that the operator has accepted as missing.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub accepted: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<PendingCutOver>,
    /// Why a cut-over was cancelled, until the next one begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cancelled: Option<String>,
}

impl Mirror {
    /// Whether ACLs, quotas and group settings follow the source. A planned cut-over needs them
    /// even if the rest of the mirror is paused.
    pub fn follows(&self) -> bool {
        self.state == MirrorState::Mirroring
            || matches!(self.state, MirrorState::Stopping(cut_over) if !cut_over.is_forced)
            || !self.pending.is_empty()
    }
}
