//! `gofka mirror create` and `gofka mirror alter`.

use std::path::{Path, PathBuf};

use clap::Args;
use gofka_admin::mirrors::request;
use gofka_admin::{List, Result};
use gofka_client::blocking::Client;
use gofka_core::config::units;
use gofka_mirror::api::{Request, Survey};
use gofka_mirror::readiness::Kind;
use gofka_mirror::{Alteration, Command, Definition, Login, Patterns, Source, SourceTls};

use super::check::say_findings;
use super::selection::{Selection, say_notes, topic_pattern};
use super::wait::wait_for_copy;
use crate::commands::config::pair;
use crate::{Output, Stop, say, settings_file};

#[derive(Args, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct Create {
    /// A name for the mirror
    name: String,
    /// The source's brokers, as the brokers of this cluster reach them
    #[arg(long, value_name = "HOST:PORT,...", required_unless_present = "source_config")]
    source: Option<String>,
    /// A file with the client settings for the source, in the format of --command-config
    ///
    /// It can set TLS, a client certificate, and PLAIN or SCRAM credentials. The cluster stores
    /// them in its metadata, and never shows them.
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// The topics to copy; * stands for any text
    #[arg(long, value_name = "PATTERN,...", value_delimiter = ',', value_parser = topic_pattern)]
    #[arg(default_value = "*")]
    topics: Vec<String>,
    /// The topics to leave out
    #[arg(long, value_name = "PATTERN,...", value_delimiter = ',', value_parser = topic_pattern)]
    exclude: Vec<String>,
    /// The groups whose offsets are copied
    #[arg(long, value_name = "PATTERN,...", value_delimiter = ',', default_value = "*")]
    groups: Vec<String>,
    /// Do not copy group offsets
    #[arg(long, conflicts_with = "groups")]
    no_groups: bool,
    /// Do not copy ACLs
    #[arg(long)]
    no_acls: bool,
    /// Do not copy quotas
    #[arg(long)]
    no_quotas: bool,
    /// Do not copy the topic _schemas
    #[arg(long)]
    no_schemas: bool,
    /// A setting for each new topic, in place of the source's, such as remote.storage.enable=true
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = pair)]
    config: Vec<(String, String)>,
    /// The most that each broker fetches, such as 50MB/s [default: no limit]
    #[arg(long, value_name = "RATE", value_parser = units::rate)]
    rate: Option<u64>,
    /// The memory for fetched records on each broker; it must hold the source's largest batch
    #[arg(long, value_name = "SIZE", value_parser = units::size, default_value = "64MiB")]
    memory: u64,
    /// Create nothing; list the topics with their sizes, the items that gofka mirror check would
    /// find missing, and the settings and users that cannot be copied
    #[arg(long)]
    dry_run: bool,
    /// Wait until the copy has reached the end of the source
    #[arg(long, conflicts_with = "dry_run")]
    wait: bool,
}

#[derive(Args, Debug)]
#[command(group = clap::ArgGroup::new("change").required(true).multiple(true))]
pub(crate) struct Alter {
    /// The name of the mirror
    name: String,
    /// Another address of the same cluster; if the mirror has credentials, pass them again
    #[arg(long, value_name = "HOST:PORT,...", group = "change")]
    source: Option<String>,
    /// A file that replaces the TLS settings and the credentials
    #[arg(long, value_name = "FILE", group = "change")]
    source_config: Option<PathBuf>,
    /// Replace the patterns of the topics to copy, and of those to leave out
    #[arg(long, value_name = "PATTERN,...", value_delimiter = ',', value_parser = topic_pattern)]
    #[arg(group = "change")]
    topics: Vec<String>,
    /// The topics to leave out
    #[arg(long, value_name = "PATTERN,...", value_delimiter = ',', value_parser = topic_pattern)]
    #[arg(requires = "topics")]
    exclude: Vec<String>,
    /// Replace the patterns of the groups
    #[arg(long, value_name = "PATTERN,...", value_delimiter = ',', group = "change")]
    groups: Vec<String>,
    /// The most that each broker fetches; 0 removes the limit
    #[arg(long, value_name = "RATE", value_parser = units::rate, group = "change")]
    rate: Option<u64>,
    /// The memory for fetched records on each broker
    #[arg(long, value_name = "SIZE", value_parser = units::size, group = "change")]
    memory: Option<u64>,
}

/// Reads the files here, because the brokers may not have them. Without an address in the flag or
/// in the file, `servers` is empty.
fn source(servers: Option<&str>, file: Option<&Path>) -> Result<Source> {
    let access = settings_file::of_flag(servers, "--source-config", file)?;
    let tls = access.tls.as_ref().map(|tls| {
        let text = |name| tls.property(name).map(str::to_owned);
        SourceTls {
            trusted: text("ssl.ca.pem").filter(|_| tls.has_own_trust_store),
            identity: text("ssl.certificate.pem").zip(text("ssl.key.pem")),
            verifies_certificate: tls.property("enable.ssl.certificate.verification")
                != Some("false"),
            verifies_host: tls.property("ssl.endpoint.identification.algorithm") != Some("none"),
        }
    });
    let login = access.credentials.map(|it| Login {
        mechanism: it.mechanism.name().to_owned(),
        user: it.user,
        password: it.password,
    });
    let servers =
        access.servers.split(',').map(str::trim).filter(|it| access.has_servers && !it.is_empty());
    Ok(Source { servers: servers.collect::<Vec<_>>().join(","), tls, login })
}

fn group_patterns(groups: &[String]) -> Patterns {
    Patterns::of(groups.iter().map(|pattern| pattern.trim()))
}

impl Create {
    pub(super) fn run(self, client: &mut Client, output: Output) -> Result<(), Stop> {
        let mut definition = Box::new(Definition {
            source: source(self.source.as_deref(), self.source_config.as_deref())?,
            source_id: String::new(),
            topics: Patterns { include: self.topics, exclude: self.exclude },
            groups: group_patterns(if self.no_groups { &[] } else { &self.groups }),
            copies_acls: !self.no_acls,
            copies_quotas: !self.no_quotas,
            copies_schemas: !self.no_schemas,
            topic_settings: units::plain_values(self.config)?.into_iter().collect(),
            rate: self.rate.filter(|rate| *rate > 0),
            memory: self.memory,
        });
        if definition.source.servers.is_empty() {
            return Err("the address of the source is missing; pass --source HOST:PORT".into());
        }
        let survey = request(client.any(), &Request::Survey(definition.clone()));
        let survey: Survey = survey.map_err(|why| why.after("cannot read the source: "))?;
        let none = format!(
            "the source has no topic yet that matches {} and can be copied",
            definition.topics
        );
        let selection = Selection { name: self.name, topics: Vec::new() };
        if !self.dry_run {
            definition.source_id.clone_from(&survey.cluster_id);
            selection.send(client, Command::Create(definition))?;
        }
        let mut list = List::new(&["topic", "partitions", "records", "size_bytes"]);
        for it in &survey.topics {
            list.push([
                it.name.as_str().into(),
                it.partitions.into(),
                it.records.into(),
                it.bytes.into(),
            ]);
        }
        if list.is_empty() {
            say(&format!("gofka: {none}"));
        } else {
            output.print(&list)?;
        }
        say_notes(&survey.notes);
        say_findings(&survey.readiness, |item| item.kind == Kind::Transaction);
        if self.wait {
            wait_for_copy(&selection, client)?;
        }
        Ok(())
    }
}

impl Alter {
    pub(super) fn run(self, client: &mut Client) -> Result<(), Stop> {
        let source = source(self.source.as_deref(), self.source_config.as_deref())?;
        let topics = Patterns { include: self.topics, exclude: self.exclude };
        let alteration = Alteration {
            servers: Some(source.servers.clone()).filter(|servers| !servers.is_empty()),
            security: self.source_config.map(|_| source),
            topics: Some(topics).filter(|topics| !topics.include.is_empty()),
            groups: (!self.groups.is_empty()).then(|| group_patterns(&self.groups)),
            rate: self.rate,
            memory: self.memory,
        };
        let selection = Selection { name: self.name, topics: Vec::new() };
        selection.send(client, Command::Alter(Box::new(alteration)))?;
        Ok(())
    }
}
