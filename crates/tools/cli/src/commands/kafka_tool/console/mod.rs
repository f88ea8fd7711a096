//! The console producer and consumer, and how they turn Java's client properties into librdkafka's.

pub(super) mod consumer;
pub(crate) mod formatter;
pub(super) mod producer;

use std::collections::BTreeMap;

use gofka_admin::connection::settings::Settings;
use gofka_admin::{ConnectionSettings, Result, fail};

use super::connection::Cluster;
use super::flags::Flags;
use crate::{say, settings_file};

type Properties = BTreeMap<String, String>;

/// Reads `--command-config` and `--command-property`. `known` lists the properties that are passed
/// on to librdkafka, as `JAVA=LIBRDKAFKA` where the names differ.
fn client_settings(mut flags: Flags, known: &str) -> Result<(ConnectionSettings, Properties)> {
    let overrides = flags.pairs("command-property")?;
    let cluster = Cluster::from_flags(&mut flags)?;
    let mut settings = match &cluster.file {
        Some(file) => settings_file::read(file.as_ref())?,
        None => Settings::of("--command-property", "")?,
    };
    for (key, value) in &overrides {
        settings.set(key, value);
    }
    let mut properties = Properties::new();
    for names in known.split(' ') {
        let (java, own) = names.split_once('=').unwrap_or((names, names));
        if let Some(value) = settings.text(java) {
            properties.insert(own.to_owned(), value.trim().to_owned());
        }
    }
    let access = ConnectionSettings::of(Some(&cluster.servers), &mut settings)?;
    if let Some((key, _)) = overrides.iter().find(|(key, _)| settings.take(key).is_some()) {
        let protocol = access.protocol();
        return Err(flags.unsupported(&format!("the property {key} of a {protocol} client")));
    }
    if let Some(unused) = settings.unused() {
        say(&format!("gofka: {unused}"));
    }
    Ok((access, properties))
}

/// The properties of the line reader or the formatter that have not been taken yet.
struct Options(Properties);

impl Options {
    /// Reads `--PREFIX-config` and `--PREFIX-property`.
    fn from_flags(flags: &mut Flags, prefix: &str) -> Result<Self> {
        let mut all = Properties::new();
        all.extend(flags.properties(&format!("{prefix}-config"))?);
        all.extend(flags.pairs(&format!("{prefix}-property"))?);
        Ok(Self(all))
    }

    fn text(&mut self, key: &str, default: &str) -> String {
        self.0.remove(key).unwrap_or_else(|| default.to_owned())
    }

    fn is_on(&mut self, key: &str, default: bool) -> Result<bool> {
        match self.0.remove(key).map(|value| value.trim().to_lowercase().parse()) {
            None => Ok(default),
            Some(Ok(value)) => Ok(value),
            Some(Err(_)) => fail!("the property {key} must be true or false"),
        }
    }

    /// Kafka's tools skip unknown keys, and many published command lines have one.
    fn finish(self) {
        for key in self.0.keys() {
            say(&format!("gofka: warning: the property {key} has no effect on the format"));
        }
    }
}
