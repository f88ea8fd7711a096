//! MinIO on loopback, with the nodes and the plain S3 client that use it.

use compat_tests::broker::{Broker, Kind};
use compat_tests::object_store::{TestStore, borrowed};

use crate::load::Load;
use crate::pair::SETTINGS;

/// The largest object that Gofka writes.
pub(super) const OBJECT_BYTES: u64 = 64 << 20;
/// How often a node looks for segments to upload.
pub(super) const UPLOAD_INTERVAL: &str = "remote.log.manager.task.interval.ms";
/// How often a node looks for segments to remove from its disk.
pub(super) const RETENTION_INTERVAL: &str = "log.retention.check.interval.ms";

pub(super) struct Store(pub(super) TestStore);

impl Store {
    pub(super) fn start() -> Self {
        Self(TestStore::minio())
    }

    /// A node of this store that does not run yet. `settings` override the others.
    pub(super) fn prepare_node(&self, settings: &[(&str, &str)]) -> Broker {
        let access = self.0.settings();
        let intervals = [(UPLOAD_INTERVAL, "100"), (RETENTION_INTERVAL, "500")];
        let mut all = [&SETTINGS[..], &intervals, &borrowed(&access)].concat();
        all.retain(|(name, _)| settings.iter().all(|(other, _)| name != other));
        Broker::prepare(Kind::Gofka, &[&all, settings].concat())
    }

    pub(super) fn start_node(&self, settings: &[(&str, &str)]) -> Broker {
        let mut broker = self.prepare_node(settings);
        broker.resume();
        broker
    }

    /// Starts a command of the plain client, and waits until it has prepared its data.
    pub(super) fn plain_client(&self, command: &str, more: &[&str]) -> Result<Load, String> {
        let settings = self.0.settings();
        let setting = |name: &str| {
            let found = settings.iter().find(|(it, _)| *it == format!("remote.storage.{name}"));
            found.map(|(_, value)| value.as_str()).ok_or_else(|| format!("the store has no {name}"))
        };
        let bucket = setting("url")?.split('/').nth(2).ok_or("the store's URL has no bucket")?;
        let size = OBJECT_BYTES.to_string();
        let keys = ["--user", setting("access.key")?, "--password", setting("secret.key")?];
        let words = [&keys[..], &["--bucket", bucket, "--size", &size], more].concat();
        let address = setting("endpoint")?.trim_start_matches("http://");
        let mut client = Load::spawn_go(command, address, &words)?;
        client.line()?;
        Ok(client)
    }
}
