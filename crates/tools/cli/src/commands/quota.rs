//! `gofka quota`: lists, sets and deletes the quotas of users, client IDs and IP addresses.

use clap::{Args, Subcommand};
use gofka_admin::quotas::{self, Entity};
use gofka_admin::{List, Result};
use gofka_client::blocking::Client;
use gofka_core::quota::{CLIENT_ID, IP, QuotaKey, USER};
use serde_json::Value;

use crate::{Stop, Subcommands};

/// How lists show a default entity, as Kafka's tools do.
const DEFAULT: &str = "<default>";

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// List all quotas, or those that name a user, a client ID or an IP address
    ///
    /// Example: gofka quota list --user ann
    List(Target),
    /// Set quotas; each broker enforces them separately
    ///
    /// The quotas producer_byte_rate, consumer_byte_rate, request_percentage and
    /// controller_mutation_rate apply to a user, a client ID, or both together. The quota
    /// connection_creation_rate applies to an IP address.
    ///
    /// Example: gofka quota set --user ann producer_byte_rate=10MB/s
    Set {
        #[command(flatten)]
        target: Target,
        /// The quotas and their limits per second; byte rates accept units such as MB and MiB
        #[arg(value_name = "QUOTA=LIMIT", required = true, value_parser = limit)]
        limits: Vec<(QuotaKey, f64)>,
    },
    /// Delete quotas
    ///
    /// Example: gofka quota delete --user ann producer_byte_rate
    Delete {
        #[command(flatten)]
        target: Target,
        /// The quotas to delete [default: all quotas of exactly this user, client ID or address]
        #[arg(value_name = "QUOTA", value_parser = key)]
        keys: Vec<QuotaKey>,
    },
}

/// The clients that the quotas apply to.
#[derive(Args, Debug)]
pub(crate) struct Target {
    /// The quotas of this user
    #[arg(long, value_name = "NAME", conflicts_with = "default_user")]
    user: Option<String>,
    /// The quotas of each user that has none of its own
    #[arg(long)]
    default_user: bool,
    /// The quotas of this client ID; can be combined with a user
    #[arg(long, value_name = "ID", conflicts_with = "default_client_id")]
    client_id: Option<String>,
    /// The quotas of each client ID that has none of its own; can be combined with a user
    #[arg(long)]
    default_client_id: bool,
    /// The quotas of this IP address
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = CLIENT_FLAGS)]
    ip: Option<String>,
    /// The quotas of each IP address that has none of its own
    #[arg(long, conflicts_with = "ip", conflicts_with_all = CLIENT_FLAGS)]
    default_ip: bool,
}

const CLIENT_FLAGS: [&str; 4] = ["user", "default_user", "client_id", "default_client_id"];

impl Target {
    fn entity(self) -> Entity {
        // ACLs name the same user as User:NAME.
        let user = self.user.map(|name| name.strip_prefix("User:").unwrap_or(&name).to_owned());
        let parts = [
            (USER, user, self.default_user),
            (CLIENT_ID, self.client_id, self.default_client_id),
            (IP, self.ip, self.default_ip),
        ];
        let given = parts.into_iter().filter(|(_, name, is_default)| name.is_some() || *is_default);
        given.map(|(kind, name, _)| (kind.to_owned(), name)).collect()
    }

    /// Like `entity`, for a change.
    fn required(self) -> Result<Entity> {
        let why = "specify whose quotas to change with --user, --client-id or --ip, or with \
                   --default-user, --default-client-id or --default-ip";
        Some(self.entity()).filter(|entity| !entity.is_empty()).ok_or_else(|| why.into())
    }
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        match self.action {
            Action::List(target) => self.output.print_found(&list(&mut client, &target.entity())?),
            Action::Set { target, limits } => {
                let limits = limits.iter().map(|(key, limit)| (key.name().into(), Some(*limit)));
                Ok(quotas::alter(&mut client, vec![(target.required()?, limits.collect())])?)
            }
            Action::Delete { target, keys } => Ok(delete(&mut client, target.required()?, &keys)?),
        }
    }
}

fn list(client: &mut Client, filter: &Entity) -> Result<List> {
    let mut list = List::new(&["user", "client_id", "ip", "quota", "limit"]);
    for (entity, limits) in quotas::describe(client, filter)? {
        let name = |kind: &str| entity.get(kind).map(|name| name.as_deref().unwrap_or(DEFAULT));
        for (key, limit) in limits {
            let is_whole = limit.fract() == 0.0 && limit < i64::MAX as f64;
            let limit = if is_whole { Value::from(limit as i64) } else { limit.into() };
            let [user, client_id, ip] = [USER, CLIENT_ID, IP].map(|kind| name(kind).into());
            list.push([user, client_id, ip, key.into(), limit]);
        }
    }
    Ok(list)
}

fn delete(client: &mut Client, entity: Entity, keys: &[QuotaKey]) -> Result<()> {
    let mut names: Vec<String> = keys.iter().map(|key| key.name().to_owned()).collect();
    if names.is_empty() {
        let found = quotas::describe(client, &entity)?.remove(&entity);
        let why = "these clients have no quotas of their own; gofka quota list shows all quotas";
        names = found.ok_or(why)?.into_keys().collect();
    }
    quotas::alter(client, vec![(entity, names.into_iter().map(|name| (name, None)).collect())])
}

fn key(text: &str) -> Result<QuotaKey> {
    let name = text.trim().to_ascii_lowercase().replace(['-', '.'], "_");
    Ok(QuotaKey::from_name(&name).ok_or_else(|| {
        format!("the quotas are {}", QuotaKey::ALL.map(QuotaKey::name).join(", "))
    })?)
}

/// Parses `QUOTA=LIMIT`.
fn limit(text: &str) -> Result<(QuotaKey, f64)> {
    let (name, value) = text.split_once('=').ok_or("expected QUOTA=LIMIT")?;
    let key = key(name)?;
    Ok((key, quotas::limit(key, value)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_accept_the_units_of_their_quota() {
        for (text, expected) in [
            ("producer_byte_rate=1MiB/s", Some(1_048_576.0)),
            ("Consumer-Byte-Rate=1e6", Some(1_000_000.0)),
            ("request_percentage=12.5%", Some(12.5)),
            ("connection_creation_rate=20/s", Some(20.0)),
            ("request_percentage=1MB", None),
            ("producer_byte_rate=0", None),
            ("producer_byte_rate=-1", None),
            ("producer_byte_rate=inf", None),
            ("producer_rate=1", None),
            ("producer_byte_rate", None),
        ] {
            assert_eq!(limit(text).ok().map(|(_, limit)| limit), expected, "{text}");
        }
    }
}
