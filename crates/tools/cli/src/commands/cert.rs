//! `gofka cert`: the cluster's own CA, and the node certificates that it signs.

use std::io::{self, IsTerminal as _};
use std::path::PathBuf;

use clap::Subcommand;
use gofka_admin::{List, fail, list, security};
use gofka_core::security::{EXPOSED_CA_KEY, SecurityRequest, SecurityStatus};
use gofka_core::user_messages;

use crate::{Stop, Subcommands, output, say};

/// The number of fingerprint digits shown to distinguish CAs.
const DIGITS_SHOWN: usize = 16;

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Show the cluster's CA and the certificate of each node
    ///
    /// Example: gofka cert show --pem > ca.pem
    Show {
        /// Print the CA certificates that clients must trust, in PEM format, instead of the table
        #[arg(long)]
        pem: bool,
    },
    /// Issue a new certificate to each node now, or issue the first certificates
    ///
    /// Nodes renew their certificates automatically, one month before expiry. Existing connections
    /// stay open. When the nodes get their first certificates, they start to use TLS with each
    /// other.
    ///
    /// Example: gofka cert renew
    Renew,
    /// Replace the cluster's CA when its private key is lost or compromised
    ///
    /// The command prints the old and the new CA certificate. Configure your clients to trust both.
    /// Nodes keep presenting certificates of the old CA until you run the command again with
    /// --finish.
    ///
    /// Example: gofka cert replace > ca.pem
    Replace {
        /// Switch to the new CA and print only its certificate; clients that do not trust the new
        /// CA can no longer connect
        #[arg(long)]
        finish: bool,
    },
    /// Make one node present a certificate from an external CA to clients
    ///
    /// Run this command on the node's machine. The node reads the files itself, and reads them
    /// again after a restart or when they change. If the files include the CA certificate, `gofka
    /// user add` puts it in the client settings. Nodes keep using the cluster's own certificates
    /// with each other.
    ///
    /// Example: gofka cert use tls.crt tls.key ca.crt
    Use {
        /// The private key, the certificate and its CA chain in PEM format, in one or more files
        #[arg(value_name = "FILE", required_unless_present = "own")]
        files: Vec<PathBuf>,
        /// Present the certificate from the cluster's own CA again
        #[arg(long, conflicts_with = "files")]
        own: bool,
    },
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let request = match self.action {
            Action::Show { .. } => SecurityRequest::Describe,
            Action::Renew => SecurityRequest::Renew,
            Action::Replace { finish: false } => SecurityRequest::AddAuthority,
            Action::Replace { finish: true } => SecurityRequest::SwitchAuthority,
            Action::Use { ref files, .. } => {
                // Do not resolve symlinks: renewal tools point them to the new files.
                let whole: io::Result<_> = files.iter().map(std::path::absolute).collect();
                let whole: Vec<PathBuf> = whole.map_err(|error| user_messages::plain(&error))?;
                if let Some(odd) = whole.iter().find(|path| path.to_str().is_none()) {
                    return fail!("the path {} is not valid UTF-8", odd.display());
                }
                SecurityRequest::UseFiles(whole)
            }
        };
        let mut status = security::query(&mut self.cluster.access()?.connect()?, &request)?;
        match self.action {
            Action::Show { pem: false } | Action::Renew | Action::Use { .. } => {
                self.output.print_found(&table(&status))?;
                if status.has_exposed_key() {
                    say(EXPOSED_CA_KEY);
                }
                if status.authorities.iter().any(|it| it.signs && it.keepers.is_empty()) {
                    say(
                        "no node has the private key of the CA, so certificates cannot be renewed; \
                         run gofka cert replace to create a new CA",
                    );
                }
                Ok(())
            }
            Action::Show { pem: true } if status.authorities.is_empty() => {
                Err(Stop::from("the cluster has no CA yet; gofka user add creates one".to_owned()))
            }
            Action::Show { pem: true } => output::write(&status.trusted()),
            Action::Replace { finish: false } => {
                output::write(&status.trusted())?;
                if io::stderr().is_terminal() {
                    say("when all clients trust both CA certificates, run gofka cert replace \
                         --finish");
                }
                Ok(())
            }
            Action::Replace { finish: true } => {
                status.authorities.retain(|authority| authority.signs);
                output::write(&status.trusted())
            }
        }
    }
}

fn table(status: &SecurityStatus) -> List {
    let mut list = List::new(&["certificate", "authority", "ends", "detail"]);
    let short = |fingerprint: &str| fingerprint.chars().take(DIGITS_SHOWN).collect::<String>();
    for authority in &status.authorities {
        let keepers: Vec<String> = authority.keepers.iter().map(ToString::to_string).collect();
        let keepers = if keepers.is_empty() { "none".to_owned() } else { keepers.join(", ") };
        let part = if authority.signs { "signs certificates" } else { "trusted only" };
        list.push([
            "authority".into(),
            short(&authority.fingerprint).into(),
            list::time(authority.ends.0),
            format!("{part}; nodes with the CA key: {keepers}").into(),
        ]);
    }
    for own in &status.certificates {
        list.push([
            format!("node {}", own.node).into(),
            short(&own.authority).into(),
            list::time(own.ends.0),
            own.names.join(", ").into(),
        ]);
    }
    if let Some(files) = &status.files {
        let paths: Vec<String> =
            files.paths.iter().map(|path| path.display().to_string()).collect();
        let detail =
            format!("presented to clients by the node that responded: {}", paths.join(", "));
        list.push(["files".into(), "another".into(), list::time(files.ends.0), detail.into()]);
    }
    list
}
