//! Plans and makes the changes to the table `cluster`. Settings that it does not name stay.

use gofka_client::blocking::Client;
use gofka_core::security::{PlainAccess, SecurityRequest};
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Current;

use super::context::Context;
use super::difference::{Action, Difference, Entry, Obstacle};
use super::file::{ClusterEntry, ClusterFile, access_name};
use super::settings::{self, Alteration, Resource};
use super::{Line, at_line};
use crate::{Result, configs, fail, record_loss, security, setting_values};

#[derive(Default)]
pub(super) struct ClusterChanges<'a> {
    line: Line,
    settings: Vec<Alteration<'a>>,
    access: Vec<SecurityRequest>,
}

impl<'a> ClusterChanges<'a> {
    pub(super) fn plan(
        client: &mut Client,
        file: &'a ClusterFile,
        context: &Context,
        differences: &mut Vec<Difference>,
    ) -> Result<Self> {
        let Some(wanted) = &file.cluster else { return Ok(Self::default()) };
        let mut changes = Self { line: wanted.line, ..Self::default() };

        let in_line = |error| at_line(wanted.line, error);
        if !wanted.settings.values.is_empty() {
            changes.plan_settings(client, wanted, context, differences).map_err(in_line)?;
        }
        if wanted.has_access_rules() {
            changes.plan_access(client, file, wanted, context, differences).map_err(in_line)?;
        }
        Ok(changes)
    }

    fn plan_settings(
        &mut self,
        client: &mut Client,
        wanted: &'a ClusterEntry,
        context: &Context,
        differences: &mut Vec<Difference>,
    ) -> Result<()> {
        let shared = configs::describe(client, &configs::Resource::broker(String::new()), false)?;
        let effective = settings_of_one_broker(client)?;
        let may_lose_records = context.options.allowed.data_loss || context.is_new_cluster;

        let mut values = Vec::new();
        for (name, setting) in &wanted.settings.values {
            let new = setting_values::normal(name, &setting.value);
            let is_set = setting_values::find(&shared, name).is_some();
            if is_set && setting_values::value_of(&shared, name) == new {
                continue;
            }

            let old = setting_values::value_of(if is_set { &shared } else { &effective }, name);
            let old = if old.is_empty() { "default" } else { &old };
            let entry = Entry { kind: "cluster", name: "config", line: setting.line };
            let difference = entry.differs(Action::Change, format!("{name}: {old} -> {new}"));
            if !may_lose_records && loses_records(name, &new, &effective) {
                differences.push(difference.unless(Some(Obstacle::DataLoss)));
            } else {
                differences.push(difference);
                values.push((name.clone(), Some(setting.value.as_str())));
            }
        }

        if !values.is_empty() {
            let entry = Entry { kind: "cluster", name: "", line: wanted.line };
            self.settings.push(Alteration { entry, values });
        }
        Ok(())
    }

    fn plan_access(
        &mut self,
        client: &mut Client,
        file: &ClusterFile,
        wanted: &ClusterEntry,
        context: &Context,
        differences: &mut Vec<Difference>,
    ) -> Result<()> {
        let status = security::try_request(client.any(), &SecurityRequest::Describe)?;
        let Some((plain, access, has_listener)) = status.and_then(|status| {
            Some((status.plain, status.access?, !status.tls_addresses.is_empty()))
        }) else {
            return fail!("enforce_acls and anonymous_access require Gofka 0.6.0 or later");
        };

        let may_restrict = context.options.allowed.permission_loss || context.is_new_cluster;
        let mut add = |detail: String, obstacle: Option<Obstacle>, request| {
            if obstacle.is_none() {
                self.access.push(request);
            }
            let entry = Entry { kind: "cluster", name: "access", line: wanted.line };
            differences.push(entry.differs(Action::Change, detail).unless(obstacle));
        };
        let held =
            |restricts: bool| (restricts && !may_restrict).then_some(Obstacle::PermissionLoss);

        let is_enforced = access.enforces_acls || access.has_authorizer;
        if let Some(is_on) = wanted.enforces_acls.filter(|is_on| *is_on != is_enforced) {
            let gets_user = file.users.iter().any(|user| user.password.is_some());
            let obstacle = if access.has_authorizer {
                Some(Obstacle::Manual("remove authorizer.class.name from the brokers".to_owned()))
            } else if !has_listener && !gets_user {
                Some(Obstacle::Manual("add a user with a password to the file".to_owned()))
            } else {
                held(is_on)
            };
            let detail = format!("enforce_acls: {is_enforced} -> {is_on}");
            add(detail, obstacle, SecurityRequest::EnforceAcls(is_on));
        }

        if let Some(new) = wanted.anonymous_access.filter(|new| *new != plain) {
            let obstacle = if new == PlainAccess::Closed && !context.is_authenticated() {
                let advice = "run the command as an administrator, with --command-config";
                Some(Obstacle::Manual(advice.to_owned()))
            } else {
                held(new == PlainAccess::Closed || plain == PlainAccess::Open)
            };
            let detail =
                format!("anonymous_access: {} -> {}", access_name(plain), access_name(new));
            add(detail, obstacle, SecurityRequest::SetPlainAccess(new));
        }
        Ok(())
    }

    pub(super) fn changes_access(&self) -> bool {
        !self.access.is_empty()
    }

    pub(super) fn send_settings(&self, client: &mut Client, validate_only: bool) -> Result<()> {
        settings::alter(client, Resource::Broker, &self.settings, validate_only)
    }

    pub(super) fn send_access(&self, client: &mut Client) -> Result<()> {
        for request in &self.access {
            security::query(client, request).map_err(|error| at_line(self.line, error))?;
        }
        Ok(())
    }
}

/// All settings of the broker that responds, or none if this client may not see them.
pub(super) fn settings_of_one_broker(client: &mut Client) -> Result<Vec<Current>> {
    let brokers = client.ids()?;
    let all: [&str; 0] = [];
    Ok(configs::of_one_broker(client, &brokers, &all)?.unwrap_or_default())
}

/// Whether the topics that inherit the broker setting `name` may lose records with the value `new`.
fn loses_records(name: &str, new: &str, effective: &[Current]) -> bool {
    let Some(key) = record_loss::inheriting_key(name) else { return false };

    let old = record_loss::inherited_value(key, effective);
    record_loss::is_possible(key.name, &old, Some(&record_loss::in_topic_unit(key, name, new)))
}
