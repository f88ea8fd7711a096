//! `gofka config`: shows and changes the settings of topics, groups and brokers.

use clap::{Args, Subcommand};
use gofka_admin::configs::{Resource, Scope, list};
use gofka_admin::{Result, retention_change};
use gofka_client::blocking::Client;

use crate::{ClusterFlags, Stop, Subcommands, say};

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// List the settings that have been set, or all settings with --all
    ///
    /// For a broker, the table output also includes settings from its settings file, flags and
    /// environment. The tsv and json outputs include these settings only with --all. The source
    /// column shows where each value comes from.
    ///
    /// Example: gofka config list --topic orders --all
    List {
        #[command(flatten)]
        owner: Owner,
        /// Include settings that have their default value
        #[arg(long)]
        all: bool,
    },
    /// Change settings; the new values apply immediately
    ///
    /// Durations (90s, 1h30m, 7d), sizes (10MB, 1GiB) and rates (50MB/s) may have units.
    ///
    /// Example: gofka config set --topic orders retention.ms=1d segment.bytes=1GiB
    Set {
        #[command(flatten)]
        owner: Owner,
        /// The settings and their new values
        #[arg(value_name = "KEY=VALUE", required = true, value_parser = pair)]
        settings: Vec<(String, String)>,
    },
    /// Reset settings to their defaults
    ///
    /// Example: gofka config delete --topic orders retention.ms
    Delete {
        #[command(flatten)]
        owner: Owner,
        /// The names of the settings to reset
        #[arg(value_name = "KEY", required = true)]
        keys: Vec<String>,
    },
}

/// The resource that the settings belong to.
#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(crate) struct Owner {
    /// The settings of this topic
    #[arg(long, value_name = "NAME")]
    topic: Option<String>,
    /// The settings of this group; the group does not have to exist yet
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// The settings of the broker with this ID
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// The cluster-wide settings of all brokers
    #[arg(long)]
    brokers: bool,
}

impl Owner {
    fn resource(&self) -> Resource {
        match (&self.topic, &self.group, self.broker) {
            (Some(name), ..) => Resource::topic(name),
            (_, Some(name), _) => Resource::group(name),
            (.., Some(id)) => Resource::broker(id.to_string()),
            (None, None, None) => Resource::broker(String::new()),
        }
    }
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        match self.action {
            Action::List { owner, all } => {
                let resource = owner.resource();
                let which = match (all, self.output.is_table()) {
                    (true, _) => Scope::All,
                    (false, true) => Scope::Set,
                    (false, false) => Scope::SetWhileRunning,
                };
                let list = list(&mut client, &resource, which)?;
                if list.is_empty() && self.output.is_table() {
                    let hint = if all { "" } else { "; use --all to see the defaults" };
                    say(&format!("no settings have been set for {}{hint}", resource.shown()));
                    return Ok(());
                }
                self.output.print(&list)
            }
            Action::Set { owner, settings } => {
                let settings = settings.into_iter().map(|(key, value)| (key, Some(value)));
                Ok(change(&mut client, &owner.resource(), settings.collect(), &self.cluster)?)
            }
            Action::Delete { owner, keys } => {
                let keys = keys.into_iter().map(|key| (key, None));
                Ok(change(&mut client, &owner.resource(), keys.collect(), &self.cluster)?)
            }
        }
    }
}

/// Sets the settings that have a value, and deletes the others. Warns if that can delete records.
pub(super) fn change(
    client: &mut Client,
    resource: &Resource,
    settings: Vec<(String, Option<String>)>,
    cluster: &ClusterFlags,
) -> Result<()> {
    for warning in retention_change::change(client, resource, settings, &cluster.as_arguments())? {
        say(&format!("gofka: warning: {warning}"));
    }
    Ok(())
}

/// Parses `KEY=VALUE`.
pub(crate) fn pair(text: &str) -> Result<(String, String)> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}
