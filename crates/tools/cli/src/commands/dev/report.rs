//! What `gofka dev` tells its user: as JSON, as a summary, or as environment variables.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};

use gofka_admin::Result;
use gofka_admin::connection::CLIENT_FILES;
use gofka_admin::users::client_files::{self, CA_FILE};
use gofka_admin::users::scram::MECHANISMS;
use gofka_core::user_messages::plain;
use serde::Serialize;

use super::ports::{NodePorts, address};
use crate::commands::fault::URL_VARIABLE;
use crate::dev_directory::Addresses;

/// The addresses of a running cluster. Has no `Debug`, because it contains passwords.
#[derive(Serialize)]
pub(super) struct Report {
    pub(super) bootstrap_servers: String,
    registry: String,
    pub(super) http: String,
    faults: String,
    nodes: Vec<Node>,
    pub(super) directory: PathBuf,
    /// Everything that a client needs to connect, by librdkafka's names.
    client_config: BTreeMap<&'static str, String>,
    users: BTreeMap<String, User>,
}

#[derive(Serialize)]
struct Node {
    id: usize,
    address: String,
}

#[derive(Serialize)]
struct User {
    password: String,
    /// The directory with the user's settings files.
    settings: PathBuf,
}

impl Report {
    pub(super) fn new(
        ports: &[NodePorts],
        has_tls: bool,
        http_port: u16,
        faults_port: u16,
        directory: &Path,
    ) -> Self {
        let addresses = ports.iter().map(|it| if has_tls { &it.tls } else { &it.plaintext });
        let addresses: Vec<String> = addresses.map(|port| address(port.number)).collect();
        let http = format!("{}://{}", if has_tls { "https" } else { "http" }, address(http_port));
        Self {
            bootstrap_servers: addresses.join(","),
            registry: format!("{http}/registry"),
            http,
            faults: format!("http://{}", address(faults_port)),
            client_config: [("bootstrap.servers", addresses.join(","))].into(),
            nodes: (1..).zip(addresses).map(|(id, address)| Node { id, address }).collect(),
            directory: directory.to_owned(),
            users: BTreeMap::new(),
        }
    }

    pub(super) fn addresses(&self) -> Addresses {
        let servers = self.nodes.iter().map(|node| node.address.clone()).collect();
        Addresses { faults: self.faults.clone(), servers }
    }

    pub(super) fn add_user(&mut self, name: &str, password: String, settings: PathBuf) {
        self.users.insert(name.to_owned(), User { password, settings });
    }

    /// Makes clients authenticate as this user, which has been added. Returns its directory.
    pub(super) fn connect_as(&mut self, name: &str) -> &Path {
        let User { password, settings } = &self.users[name];
        self.client_config.extend([
            ("security.protocol", "SASL_SSL".to_owned()),
            ("sasl.mechanism", MECHANISMS[0].name().to_owned()),
            ("sasl.username", name.to_owned()),
            ("sasl.password", password.clone()),
            ("ssl.ca.location", settings.join(CA_FILE).display().to_string()),
        ]);
        settings
    }

    /// Returns the absolute path of a file with which `gofka` commands reach this cluster.
    pub(super) fn write_profile(&self) -> Result<PathBuf> {
        let mut path = self.directory.join("profile.properties");
        if let Some(user) = self.client_config.get("sasl.username") {
            path = self.users[user].settings.join(CLIENT_FILES[0]);
        } else {
            client_files::create(&path, &format!("bootstrap.servers={}\n", self.bootstrap_servers))
                .map_err(|error| client_files::failed(&path, &error))?;
        }
        Ok(std::path::absolute(&path).map_err(|error| client_files::failed(&path, &error))?)
    }

    /// The environment of the user's command.
    pub(super) fn variables(&self) -> Vec<(String, &str)> {
        let name = |setting: &str| format!("KAFKA_{}", setting.to_uppercase().replace('.', "_"));
        let of_client = self.client_config.iter().map(|(key, value)| (name(key), value.as_str()));
        let others = [("SCHEMA_REGISTRY_URL", &self.registry), (URL_VARIABLE, &self.faults)];
        of_client.chain(others.map(|(name, value)| (name.to_owned(), value.as_str()))).collect()
    }

    pub(super) fn print(&self) -> Result<()> {
        let json = serde_json::to_string(self);
        let json = json.map_err(|_| "the path in TMPDIR is not UTF-8; choose another directory")?;
        let text = if io::stdout().is_terminal() { self.summary() } else { json };
        let written = writeln!(io::stdout(), "{text}");
        Ok(written.map_err(|error| format!("cannot print the addresses: {}", plain(&error)))?)
    }

    fn summary(&self) -> String {
        let Self { bootstrap_servers, registry, http, faults, .. } = self;
        let users = self.users.iter().map(|(name, User { password, settings })| {
            format!(
                "  User             {name}, password {password}, settings in {}\n",
                settings.display()
            )
        });
        format!(
            "Gofka is ready. Press Ctrl-C to stop it and delete its data.\n\n  \
             Kafka            {bootstrap_servers}\n  \
             Schema registry  {registry}\n  \
             Console          {http}\n  \
             Fault API        {faults}\n{}\n\
             Try: gofka fault add --api Produce --lose-response -b {}",
            users.collect::<String>(),
            self.nodes[0].address
        )
    }
}
