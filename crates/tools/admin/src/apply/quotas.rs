//! Plans and makes the changes to quotas. The clients in the file get exactly the listed limits.

use gofka_client::blocking::Client;

use super::at_line;
use super::difference::{Action, Difference, Entry};
use super::file::Quota;
use crate::Result;
use crate::quotas::{self, Changes, Entity};

pub(super) struct QuotaChanges<'a>(Vec<(&'a Quota, Changes)>);

impl<'a> QuotaChanges<'a> {
    pub(super) fn plan(
        client: &mut Client,
        wanted: &'a [Quota],
        differences: &mut Vec<Difference>,
    ) -> Result<Self> {
        let mut all = Vec::new();
        let Some(first) = wanted.first() else { return Ok(Self(all)) };
        let mut current =
            quotas::describe(client, &Entity::new()).map_err(|error| at_line(first.line, error))?;
        for quota in wanted {
            let entry = Entry { kind: "quota", name: &quota.name(), line: quota.line };
            let mut limits = current.remove(&quota.entity).unwrap_or_default();
            let mut changes = Changes::new();
            for (key, new) in &quota.limits {
                differences.push(match limits.remove(key) {
                    Some(old) if old.total_cmp(new).is_eq() => continue,
                    Some(old) => entry.differs(Action::Change, format!("{key}: {old} -> {new}")),
                    None => entry.differs(Action::Create, format!("{key}={new}")),
                });
                changes.insert(key.clone(), Some(*new));
            }
            for (key, old) in limits {
                differences.push(entry.differs(Action::Remove, format!("{key}={old}")));
                changes.insert(key, None);
            }
            if !changes.is_empty() {
                all.push((quota, changes));
            }
        }
        Ok(Self(all))
    }

    pub(super) fn send(&self, client: &mut Client, validate_only: bool) -> Result<()> {
        for (quota, changes) in &self.0 {
            quotas::send(client, vec![(quota.entity.clone(), changes.clone())], validate_only)
                .map_err(|error| at_line(quota.line, error))?;
        }
        Ok(())
    }
}
