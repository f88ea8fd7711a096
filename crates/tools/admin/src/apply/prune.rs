//! Finds the users, ACLs and quotas that a file does not name, and removes them for `--prune`.
//!
//! `acls.rs` removes the ACLs, because their guards depend on the ACLs that stay.

use std::collections::{BTreeSet, HashSet};

use gofka_auth::authorizer::AclFilter;
use gofka_auth::principal::Principal;
use gofka_client::blocking::Client;
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::{DescribeClientQuotasRequest, DescribeUserScramCredentialsRequest};

use super::Line;
use super::difference::{Action, Difference, Entry};
use super::file::{ClusterFile, entity_name};
use crate::quotas::{self, Changes, Entity};
use crate::users::scram;
use crate::{Result, acls};

/// The users and quotas that the file does not name.
#[derive(Default)]
pub(super) struct Unnamed {
    users: Vec<String>,
    quotas: Vec<(Entity, Changes)>,
}

impl Unnamed {
    pub(super) fn find(client: &mut Client, file: &ClusterFile) -> Result<Self> {
        let mut unnamed = Self::default();

        if client.any().supports::<DescribeUserScramCredentialsRequest>(0) {
            let named: HashSet<_> = file.users.iter().map(|user| user.name.as_str()).collect();
            let users = scram::described(client, None)?.into_iter().map(|it| it.user.to_string());
            unnamed.users = users.filter(|name| !named.contains(name.as_str())).collect();
        }

        if client.any().supports::<DescribeClientQuotasRequest>(0) {
            let mut all = quotas::describe(client, &Entity::new())?;
            for quota in &file.quotas {
                all.remove(&quota.entity);
            }
            for (entity, limits) in all {
                unnamed.quotas.push((entity, limits.into_keys().map(|key| (key, None)).collect()));
            }
        }
        Ok(unnamed)
    }

    /// Adds a row for each removal. The user of `caller` stays.
    pub(super) fn plan_removal(&mut self, caller: Option<&str>, differences: &mut Vec<Difference>) {
        let removal = |kind, name: &str| {
            Entry { kind, name, line: Line::default() }.differs(Action::Remove, "not in the file")
        };

        self.users.retain(|name| {
            let is_own = caller == Some(&Principal::user(name.clone()).to_string());
            let row = removal("user", name);
            differences.push(if is_own {
                row.manually("this command's own user would be locked out; add it to the file")
            } else {
                row
            });
            !is_own
        });
        differences.extend(self.quotas.iter().map(|(it, _)| removal("quota", &entity_name(it))));
    }

    pub(super) fn has_users(&self) -> bool {
        !self.users.is_empty()
    }

    pub(super) fn validate(&self, client: &mut Client) -> Result<()> {
        self.quotas.iter().try_for_each(|quota| quotas::send(client, vec![quota.clone()], true))
    }

    pub(super) fn remove(&self, client: &mut Client) -> Result<()> {
        for user in &self.users {
            let mechanisms = scram::mechanisms_of(client, user)?;
            match scram::delete(client, user, &mechanisms) {
                // Another run has removed it.
                Err(error) if error.is(ErrorCode::ResourceNotFound) => {}
                deleted => deleted?,
            }
        }

        self.quotas.iter().try_for_each(|quota| quotas::send(client, vec![quota.clone()], false))
    }
}

/// All that `--prune` would remove, such as `user ann`.
pub(super) fn list(client: &mut Client, file: &ClusterFile) -> Result<Vec<String>> {
    let unnamed = Unnamed::find(client, file)?;

    let all = match acls::find(client, &AclFilter::default()) {
        Err(error) if error.is(ErrorCode::SecurityDisabled) => Vec::new(),
        found => found?,
    };
    let mut principals: BTreeSet<_> = all.into_iter().map(|acl| acl.principal).collect();
    for user in &file.users {
        principals.remove(&Principal::user(user.name.clone()).to_string());
    }
    for entry in &file.acls {
        principals.remove(&entry.principal);
    }

    let users = unnamed.users.iter().map(|name| format!("user {name}"));
    let acls = principals.iter().map(|principal| format!("the ACLs of {principal}"));
    let quotas = unnamed.quotas.iter().map(|(it, _)| format!("the quota of {}", entity_name(it)));
    Ok(users.chain(acls).chain(quotas).collect())
}
