//! Warns if `gofka produce` writes plain JSON to a topic whose consumers expect a schema.
//!
//! The registry is asked on another thread, so that a slow or absent one delays no record.

use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use gofka_admin::record_json::{Data, Record};
use gofka_admin::registry::schema_id;
use gofka_admin::{ConnectionSettings, clock};

use crate::registry_connection::RegistryFlag;
use crate::say;

/// How long the end of the command waits for the registry.
const WAIT_MAX: Duration = Duration::from_secs(2);

pub(super) struct PlainJson<'a> {
    topic: &'a str,
    access: &'a ConnectionSettings,
    registry: &'a RegistryFlag,
    /// For the key and the value, once either was JSON. It disconnects when the check has ended.
    checks: [Option<Receiver<()>>; 2],
}

impl<'a> PlainJson<'a> {
    pub(super) fn new(
        topic: &'a str,
        access: &'a ConnectionSettings,
        registry: &'a RegistryFlag,
    ) -> Self {
        Self { topic, access, registry, checks: [None, None] }
    }

    /// Looks at a record that is about to be written.
    pub(super) fn check(&mut self, record: &Record<'_>) {
        for (index, is_key, data) in [(0, true, &record.key), (1, false, &record.value)] {
            if self.checks[index].is_none()
                && data.as_ref().is_some_and(|data| is_plain_json(is_key, data, record))
            {
                self.checks[index] = Some(self.start(is_key));
            }
        }
    }

    fn start(&self, is_key: bool) -> Receiver<()> {
        let (part, flag) = if is_key { ("key", "--key-schema") } else { ("value", "--schema") };
        let subject = format!("{}-{part}", self.topic);
        let registry = self.registry.clone();
        let access = self.access.clone();
        let (running, ended) = mpsc::sync_channel(0);

        std::thread::spawn(move || {
            // Most clusters have no registry or no such subject, so a failure is not reported.
            if let Ok(registry) = registry.connect(&access)
                && registry.live_versions(&subject).is_ok_and(|versions| !versions.is_empty())
            {
                say(&format!(
                    "gofka: warning: the {part}s are written as plain JSON, but the topic has a \
                     schema, so its consumers may fail. To encode them, pass {flag} {subject}"
                ));
            }
            drop(running);
        });
        ended
    }

    pub(super) fn finish(self) {
        let since = clock::timer_now();
        for ended in self.checks.into_iter().flatten() {
            let _ = ended.recv_timeout(WAIT_MAX.saturating_sub(since.elapsed()));
        }
    }
}

fn is_plain_json(is_key: bool, data: &Data<'_>, record: &Record<'_>) -> bool {
    let headers = record.headers.iter();
    let headers =
        headers.map(|(name, value)| (name.as_bytes(), value.as_ref().map(|data| &*data.0)));

    matches!(data.0.trim_ascii_start().first(), Some(b'{' | b'[' | b'"'))
        && schema_id(is_key, &data.0, headers).is_none()
}
