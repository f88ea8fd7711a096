//! Finds the quota that applies to a client: the most specific one that is set, in Kafka's order.

use std::collections::HashMap;

use super::{QuotaEntity, QuotaKey, Quotas};

/// The client of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Client<'a> {
    /// The name of its principal.
    pub user: &'a str,
    /// Its client id, which may be empty. Unlike in Kafka, the default quota applies then too.
    pub id: &'a str,
}

/// The clients that share a quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum QuotaScope<'a> {
    User(&'a str),
    ClientId(&'a str),
    UserAndClientId(&'a str, &'a str),
}

/// The quotas of one key, by entity.
#[derive(Debug, Default)]
pub struct Precedence {
    users: HashMap<String, OfUser>,
    other_users: OfUser,
    client_ids: OfClientIds,
}

#[derive(Debug, Default)]
struct OfUser {
    all: Option<f64>,
    client_ids: OfClientIds,
}

#[derive(Debug, Default)]
struct OfClientIds {
    named: HashMap<String, f64>,
    others: Option<f64>,
}

impl Precedence {
    /// The quotas of `key` in `quotas`.
    pub(super) fn new(key: QuotaKey, quotas: &Quotas) -> Self {
        let mut all = Self::default();
        for (entity, values) in quotas {
            let Some(quota) = values.get(&key).copied() else { continue };
            match entity {
                QuotaEntity::User(user) => all.of_user(user.as_ref()).all = Some(quota),
                QuotaEntity::ClientId(id) => all.client_ids.set(id.as_ref(), quota),
                QuotaEntity::UserAndClientId(user, id) => {
                    all.of_user(user.as_ref()).client_ids.set(id.as_ref(), quota);
                }
                QuotaEntity::Ip(_) => {}
            }
        }
        all
    }

    fn of_user(&mut self, user: Option<&String>) -> &mut OfUser {
        match user {
            Some(user) => self.users.entry(user.clone()).or_default(),
            None => &mut self.other_users,
        }
    }

    /// Whether `client` has a quota.
    pub fn holds_for(&self, client: Client<'_>) -> bool {
        self.find(client).is_some()
    }

    /// The quota that applies to `client`, and the clients that share it.
    pub(super) fn find<'a>(&self, client: Client<'a>) -> Option<(f64, QuotaScope<'a>)> {
        let own = self.users.get(client.user).and_then(|quotas| quotas.find(client));
        own.or_else(|| self.other_users.find(client)).or_else(|| {
            let quota = self.client_ids.find(client.id)?;
            Some((quota, QuotaScope::ClientId(client.id)))
        })
    }
}

impl OfUser {
    fn find<'a>(&self, client: Client<'a>) -> Option<(f64, QuotaScope<'a>)> {
        let Client { user, id } = client;
        match self.client_ids.find(id) {
            Some(quota) => Some((quota, QuotaScope::UserAndClientId(user, id))),
            None => Some((self.all?, QuotaScope::User(user))),
        }
    }
}

impl OfClientIds {
    fn set(&mut self, id: Option<&String>, quota: f64) {
        match id {
            Some(id) => {
                self.named.insert(id.clone(), quota);
            }
            None => self.others = Some(quota),
        }
    }

    fn find(&self, id: &str) -> Option<f64> {
        self.named.get(id).copied().or(self.others)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_quota_holds() {
        let name = |text: &str| Some(text.to_owned());
        let both = QuotaEntity::UserAndClientId;
        let (ann, app) = ("ann", "app");
        // In Kafka's order of precedence.
        let order = [
            (both(name(ann), name(app)), QuotaScope::UserAndClientId(ann, app)),
            (both(name(ann), None), QuotaScope::UserAndClientId(ann, app)),
            (QuotaEntity::User(name(ann)), QuotaScope::User(ann)),
            (both(None, name(app)), QuotaScope::UserAndClientId(ann, app)),
            (both(None, None), QuotaScope::UserAndClientId(ann, app)),
            (QuotaEntity::User(None), QuotaScope::User(ann)),
            (QuotaEntity::ClientId(name(app)), QuotaScope::ClientId(app)),
            (QuotaEntity::ClientId(None), QuotaScope::ClientId(app)),
        ];
        let key = QuotaKey::ProducerByteRate;
        let mut quotas: Quotas = order
            .iter()
            .zip(1u8..)
            .map(|((entity, _), rank)| (entity.clone(), [(key, f64::from(rank))].into()))
            .collect();
        let client = Client { user: ann, id: app };
        for ((entity, sharing), rank) in order.iter().zip(1u8..) {
            let found = Precedence::new(key, &quotas).find(client);
            assert_eq!(found, Some((f64::from(rank), *sharing)), "{entity:?}");
            quotas.remove(entity);
        }
        assert_eq!(Precedence::new(key, &quotas).find(client), None);
    }

    #[test]
    fn other_users_clients_and_keys_have_none() {
        let entity = QuotaEntity::UserAndClientId(Some("ann".to_owned()), Some("app".to_owned()));
        let quotas = Quotas::from([(entity, [(QuotaKey::ProducerByteRate, 1.0)].into())]);
        let find = |key, user, id| Precedence::new(key, &quotas).find(Client { user, id });
        assert!(find(QuotaKey::ProducerByteRate, "ann", "app").is_some());
        assert!(find(QuotaKey::ProducerByteRate, "ann", "").is_none());
        assert!(find(QuotaKey::ProducerByteRate, "ben", "app").is_none());
        assert!(find(QuotaKey::ConsumerByteRate, "ann", "app").is_none());
    }
}
