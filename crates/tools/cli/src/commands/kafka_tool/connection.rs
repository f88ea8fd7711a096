//! Connects to the cluster that the flags name. Profiles and the default address are never used.

use std::path::Path;
use std::time::Duration;

use gofka_admin::connection::owner_socket;
use gofka_admin::{ConnectionSettings, Result, clock};
use gofka_client::Error;
use gofka_client::blocking::Client;

use super::flags::Flags;
use crate::{say, settings_file};

/// Kafka's `default.api.timeout.ms`. Init containers rely on it while their broker starts.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(200);
const REPORT_DELAY: Duration = Duration::from_secs(2);

/// The values of the flags for the connection.
pub(super) struct Cluster {
    pub(super) servers: String,
    pub(super) file: Option<String>,
}

impl Cluster {
    /// The tool must have taken all other flags.
    pub(super) fn from_flags(flags: &mut Flags) -> Result<Self> {
        let servers = last(flags, "bootstrap-server").filter(|servers| !servers.trim().is_empty());
        let file = last(flags, "command-config");
        flags.finish()?;
        Ok(Self { servers: servers.ok_or("--bootstrap-server is required")?, file })
    }

    pub(super) fn connect(&self) -> Result<Client> {
        wait_for_broker(&self.access()?)
    }

    pub(super) fn access(&self) -> Result<ConnectionSettings> {
        let file = self.file.as_deref().map(Path::new);
        let access = settings_file::of_flag(Some(&self.servers), "--command-config", file)?;
        Ok(access.by_owner_socket())
    }
}

fn last(flags: &mut Flags, name: &str) -> Option<String> {
    let mut values = flags.values(name);
    if values.len() > 1 {
        say(&format!("gofka: warning: only the last --{name} is used"));
    }
    values.pop()
}

pub(super) fn connect(mut flags: Flags) -> Result<Client> {
    Cluster::from_flags(&mut flags)?.connect()
}

/// Connects as soon as one of the bootstrap servers accepts connections.
pub(super) fn wait_for_broker(access: &ConnectionSettings) -> Result<Client> {
    let mut config = access.config();
    if access.uses_owner_socket {
        // `docker exec` lines often name the container itself instead of localhost.
        config.owner_socket = |address, _| owner_socket::connect(address, true);
    }
    let since = clock::timer_now();
    let mut is_reported = false;
    loop {
        match Client::connect(config.clone()) {
            Err(Error::Bootstrap(errors))
                if may_be_starting(&errors) && since.elapsed() < START_TIMEOUT =>
            {
                if !is_reported && since.elapsed() > REPORT_DELAY {
                    is_reported = true;
                    say(&format!("gofka: {}; still trying", errors[0]));
                }
                std::thread::park_timeout(PAUSE);
            }
            result => return Ok(result?),
        }
    }
}

fn may_be_starting(errors: &[Error]) -> bool {
    errors.iter().any(|error| matches!(error, Error::Unreachable { .. }))
}
