//! The supported SASL mechanisms and their registered names.

use super::credential::ScramMechanism;

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mechanism {
    /// The client sends its password (RFC 4616).
    Plain,
    /// The client proves that it knows its password (RFC 5802).
    Scram(ScramMechanism),
    /// The client presents a token that a third party has signed (RFC 7628).
    OAuthBearer,
    /// The client presents a Kerberos ticket (RFC 4752).
    Gssapi,
}

impl Mechanism {
    /// The supported mechanisms. The last one requires a build with its feature.
    pub const ALL: [Self; 5] = [
        Self::Plain,
        Self::Scram(ScramMechanism::Sha256),
        Self::Scram(ScramMechanism::Sha512),
        Self::OAuthBearer,
        Self::Gssapi,
    ];

    /// The mechanism of this name, as clients and settings write it.
    #[must_use]
    pub fn of(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.name() == name)
    }

    /// Its registered name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(scram) => scram.name(),
            Self::OAuthBearer => "OAUTHBEARER",
            Self::Gssapi => "GSSAPI",
        }
    }
}
