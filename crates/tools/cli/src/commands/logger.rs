//! `gofka logger`: shows and changes the log levels of running brokers (KIP-412).

use clap::{Parser, Subcommand};
use gofka_admin::configs::{self, Resource};
use gofka_admin::{List, Result, all_done, fail};
use gofka_client::blocking::Client;

use crate::{ClusterFlags, Output, Stop};

/// The logger whose level applies to all loggers without a level of their own.
const ROOT: &str = "root";
const LEVELS: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];

#[derive(Parser, Debug)]
pub(crate) struct LoggerArgs {
    #[command(subcommand)]
    action: Action,
    /// Only the broker with this ID; can be repeated [default: all running brokers]
    #[arg(long = "broker", value_name = "ID", global = true, value_delimiter = ',')]
    brokers: Vec<i32>,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// List the loggers and their levels
    ///
    /// Example: gofka logger list --broker 0
    List {
        /// List only the loggers whose names start with this text
        prefix: Option<String>,
    },
    /// Change log levels until the broker restarts
    ///
    /// Example: gofka logger set gofka_server.net=debug
    Set {
        /// The loggers and their levels: trace, debug, info, warn, error or fatal. A level without
        /// a logger applies to the root logger
        #[arg(value_name = "[LOGGER=]LEVEL", required = true, value_parser = level)]
        levels: Vec<(String, String)>,
    },
    /// Make loggers inherit their level again
    ///
    /// The root logger returns to the broker's log.level. Apache Kafka does not have that setting.
    ///
    /// Example: gofka logger reset gofka_server.net
    Reset {
        /// The names of the loggers
        #[arg(value_name = "LOGGER", required = true)]
        loggers: Vec<String>,
    },
}

impl LoggerArgs {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        let brokers = if self.brokers.is_empty() { client.ids()? } else { self.brokers };
        let levels: Vec<(String, Option<String>)> = match self.action {
            Action::List { prefix } => {
                let list = list(&mut client, &brokers, &prefix.unwrap_or_default())?;
                return self.output.print_found(&list);
            }
            Action::Set { levels } => levels.into_iter().map(|it| (it.0, Some(it.1))).collect(),
            Action::Reset { loggers } => loggers.into_iter().map(|name| (name, None)).collect(),
        };
        Ok(all_done(brokers.iter().map(|id| change(&mut client, *id, levels.clone())))?)
    }
}

fn list(client: &mut Client, brokers: &[i32], prefix: &str) -> Result<List> {
    let mut list = List::new(&["node", "logger", "level"]);
    for id in brokers {
        for (logger, level, _) in configs::settings(client, &Resource::loggers(*id))? {
            if logger.starts_with(prefix) {
                list.push([(*id).into(), logger.into(), level.into()]);
            }
        }
    }
    Ok(list)
}

/// Sets the levels of one broker, and resets the loggers for which the level is `None`.
fn change(client: &mut Client, id: i32, mut levels: Vec<(String, Option<String>)>) -> Result<()> {
    // The protocol cannot delete the level of the root logger.
    if let Some((_, level)) = levels.iter_mut().find(|it| it.0 == ROOT && it.1.is_none()) {
        let mut settings =
            configs::settings(client, &Resource::broker(id.to_string()))?.into_iter();
        let initial = settings.find(|it| it.0 == "log.level").and_then(|it| it.1);
        let initial = initial.ok_or_else(|| {
            format!("broker {id} does not report its initial level; use gofka logger set LEVEL")
        })?;
        *level = Some(initial.to_ascii_uppercase());
    }
    configs::change(client, &Resource::loggers(id), levels)
}

/// Parses `LOGGER=LEVEL` or `LEVEL`.
fn level(text: &str) -> Result<(String, String)> {
    let (logger, level) = text.split_once('=').unwrap_or((ROOT, text));
    let level = level.trim().to_ascii_uppercase();
    if !LEVELS.contains(&level.as_str()) {
        return fail!("the level must be one of {}", LEVELS.join(", ").to_lowercase());
    }
    // Log lines show the name of a logger as a Rust module path.
    Ok((logger.trim().replace("::", "."), level))
}
