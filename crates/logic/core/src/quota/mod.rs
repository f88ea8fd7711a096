//! Client quotas, without IO: the limits of a user, a client id or an address (KIP-13, 55, 124,
//! 546, 599 and 612).
//!
//! The controller stores the [`Quotas`], and each broker enforces them on its own clients with the
//! limiters here. `crates/broker/node/src/client_quotas.rs` has them behind locks.

mod limiter;
mod precedence;
mod samples;
mod sensors;
mod token_bucket;

use std::collections::BTreeMap;

pub use limiter::{AddressLimiter, MutationLimiter, RateLimiter};
pub use precedence::{Client, Precedence};
pub use samples::QuotaWindow;

/// How an entity's parts are called.
pub const USER: &str = "user";
/// See [`USER`].
pub const CLIENT_ID: &str = "client-id";
/// See [`USER`].
pub const IP: &str = "ip";

/// Everything that is set: the quotas of each entity.
pub type Quotas = BTreeMap<QuotaEntity, BTreeMap<QuotaKey, f64>>;

/// The clients that a quota applies to. Without a name, it is the default for those that have no
/// quota of their own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaEntity {
    /// All that a user does.
    User(Option<String>),
    /// All clients that call themselves so.
    ClientId(Option<String>),
    /// Those clients of a user.
    UserAndClientId(Option<String>, Option<String>),
    /// New connections from an address.
    Ip(Option<String>),
}

impl QuotaEntity {
    /// The entity of these parts, types and names; `None` if they form none.
    pub fn from_parts(parts: impl IntoIterator<Item = (String, Option<String>)>) -> Option<Self> {
        let (mut user, mut client_id, mut ip) = (None, None, None);
        for (kind, name) in parts {
            let place = match kind.as_str() {
                USER => &mut user,
                CLIENT_ID => &mut client_id,
                IP => &mut ip,
                _ => return None,
            };
            if place.replace(name).is_some() {
                return None;
            }
        }
        match (user, client_id, ip) {
            (Some(user), None, None) => Some(Self::User(user)),
            (None, Some(client_id), None) => Some(Self::ClientId(client_id)),
            (Some(user), Some(client_id), None) => Some(Self::UserAndClientId(user, client_id)),
            (None, None, Some(ip)) => Some(Self::Ip(ip)),
            _ => None,
        }
    }

    /// Its parts, types and names.
    pub fn parts(&self) -> Vec<(&'static str, Option<&str>)> {
        match self {
            Self::User(user) => vec![(USER, user.as_deref())],
            Self::ClientId(client_id) => vec![(CLIENT_ID, client_id.as_deref())],
            Self::UserAndClientId(user, client_id) => {
                vec![(USER, user.as_deref()), (CLIENT_ID, client_id.as_deref())]
            }
            Self::Ip(ip) => vec![(IP, ip.as_deref())],
        }
    }
}

/// What a quota limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaKey {
    /// Bytes of Produce requests in a second.
    ProducerByteRate,
    /// Bytes of records fetched in a second.
    ConsumerByteRate,
    /// Time that the broker works on requests, in percent of one thread's.
    RequestPercentage,
    /// Partitions created and deleted per second.
    ControllerMutationRate,
    /// New connections in a second.
    ConnectionCreationRate,
}

impl QuotaKey {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::ProducerByteRate,
        Self::ConsumerByteRate,
        Self::RequestPercentage,
        Self::ControllerMutationRate,
        Self::ConnectionCreationRate,
    ];

    /// Kafka's name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::ProducerByteRate => "producer_byte_rate",
            Self::ConsumerByteRate => "consumer_byte_rate",
            Self::RequestPercentage => "request_percentage",
            Self::ControllerMutationRate => "controller_mutation_rate",
            Self::ConnectionCreationRate => "connection_creation_rate",
        }
    }

    /// The key of this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|key| key.name() == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entity_is_the_sum_of_its_parts() {
        let name = |text: &str| Some(text.to_owned());
        for entity in [
            QuotaEntity::User(name("ann")),
            QuotaEntity::ClientId(None),
            QuotaEntity::UserAndClientId(None, name("app")),
            QuotaEntity::Ip(name("10.0.0.1")),
        ] {
            let parts = entity.parts().into_iter();
            let parts = parts.map(|(kind, name)| (kind.to_owned(), name.map(str::to_owned)));
            assert_eq!(QuotaEntity::from_parts(parts), Some(entity.clone()), "{entity:?}");
        }
    }

    #[test]
    fn some_parts_make_no_entity() {
        for kinds in [&["group"][..], &[], &[USER, USER], &[USER, IP], &[CLIENT_ID, IP]] {
            let parts = kinds.iter().map(|kind| ((*kind).to_owned(), None));
            assert_eq!(QuotaEntity::from_parts(parts), None, "{kinds:?}");
        }
    }
}
