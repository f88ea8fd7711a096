//! Checks that an ordinary client can connect to the bootstrap server and to each node.

use gofka_admin::{Result, security};
use gofka_client::blocking::{Client, wait};
use gofka_client::dial;

use super::findings::Findings;
use crate::ClusterFlags;

const PASS_CREDENTIALS: &str = "pass --command-config with credentials to check";

/// A client that never connects as the node's owner.
pub(super) struct Addresses {
    /// `None` if only the node's owner can connect.
    client: Option<Client>,
    /// The cluster refuses some clients without credentials, and this is such a client.
    may_be_refused: bool,
}

impl Addresses {
    /// Checks the bootstrap server. `admin` is already connected to it, perhaps as its owner.
    pub(super) fn connect(
        flags: &ClusterFlags,
        admin: &mut Client,
        findings: &mut Findings,
    ) -> Result<Self> {
        let may_be_refused = admin.any().mechanism().is_none() && security::is_closed(admin.any());
        let address = admin.any().address();

        let connected = flags.as_a_client()?.connect();
        match &connected {
            Ok(_) => findings.ok("bootstrap", format!("{address} responds")),
            Err(_) if may_be_refused && wait(dial(address)).is_ok() => findings.warn(
                "bootstrap",
                format!(
                    "{address} refuses unauthenticated clients; {PASS_CREDENTIALS} the \
                     advertised addresses"
                ),
            ),
            Err(why) => findings.wrong("bootstrap", why),
        }
        Ok(Self { client: connected.ok(), may_be_refused })
    }

    /// Whether the client can connect to node `id`. If not, a finding says why.
    pub(super) fn check(&mut self, id: i32, address: &str, findings: &mut Findings) -> bool {
        let check = format!("node {id}: address");
        let failure = match &mut self.client {
            Some(client) => match wait(client.advertised(id)) {
                Ok(_) => return true,
                Err(why) => Some(why),
            },
            None => None,
        };

        let found = match failure {
            _ if wait(dial(address)).is_err() => {
                ", which cannot be reached from this machine".to_owned()
            }
            // The broker may present a wrong certificate.
            Some(why) if !self.may_be_refused => format!(": {why}"),
            Some(_) => {
                let detail = format!(
                    "{address} refuses unauthenticated clients from other machines; \
                     {PASS_CREDENTIALS} this node"
                );
                findings.warn(check, detail);
                return false;
            }
            None => {
                findings.warn(check, "not checked, because the bootstrap failed");
                return false;
            }
        };

        let detail = format!(
            "the node advertises {address}{found}; if the node is running behind NAT or in a \
             container, set advertised.listeners to an address that clients can reach"
        );
        findings.wrong(check, detail);
        false
    }
}
