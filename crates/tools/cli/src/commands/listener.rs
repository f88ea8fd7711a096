//! `gofka listener`: lists or disables unauthenticated access.

use std::collections::BTreeSet;

use clap::Subcommand;
use gofka_admin::security::{self, try_request};
use gofka_admin::{List, Result, list};
use gofka_client::blocking::Client;
use gofka_core::security::{PlainAccess, SecurityRequest};

use crate::{Stop, Subcommands, say};

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// List the unauthenticated clients from other machines that the nodes have served
    ///
    /// Example: gofka listener clients
    Clients,
    /// Refuse unauthenticated clients from other machines, on all nodes
    ///
    /// This applies to PLAINTEXT listeners, and to clients that connect to an SSL listener without
    /// a certificate. The nodes close the existing connections of these clients. The clients must
    /// also authenticate to read metrics. Clients on a node's own machine are not affected.
    ///
    /// Example: gofka listener close
    Close {
        /// Also refuse unauthenticated clients on a node's own machine; you must authenticate as an
        /// administrator to use this flag
        #[arg(long)]
        local: bool,
    },
    /// Accept unauthenticated clients again
    ///
    /// Example: gofka listener open
    Open,
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        let plain = match self.action {
            Action::Clients => {
                security::query(&mut client, &SecurityRequest::Describe)?;
                return self.output.print_found(&plain_clients(&mut client)?);
            }
            Action::Close { local: false } => PlainAccess::Local,
            Action::Close { local: true } => PlainAccess::Closed,
            Action::Open => PlainAccess::Open,
        };

        // Afterwards, the other nodes may refuse this client.
        let warnings =
            if plain == PlainAccess::Local { warnings(&mut client)? } else { BTreeSet::new() };
        security::query(&mut client, &SecurityRequest::SetPlainAccess(plain))?;
        for warning in warnings {
            say(&format!("gofka: warning: {warning}"));
        }
        Ok(())
    }
}

/// The warnings about access of the nodes that are reachable from here.
fn warnings(client: &mut Client) -> Result<BTreeSet<String>> {
    let mut statuses = vec![security::visible_status(client.any())];
    for id in client.ids()? {
        statuses.push(client.node(id).ok().and_then(security::visible_status));
    }

    let reports = statuses.into_iter().flatten().filter_map(|status| status.access);
    Ok(reports.flat_map(|access| access.warnings).collect())
}

/// The remote clients that have used the unauthenticated listeners, according to the brokers that
/// are reachable from here.
pub(crate) fn plain_clients(client: &mut Client) -> Result<List> {
    let mut list = List::new(&["node", "address", "client_id", "last_request", "time"]);
    for id in client.ids()? {
        let reported = client.node(id).map(|node| try_request(node, &SecurityRequest::Describe));
        let Ok(Ok(Some(reported))) = reported else {
            say(&format!("cannot get the list of clients of node {id} from this machine"));
            continue;
        };
        for client in reported.plain_clients {
            list.push([
                id.into(),
                client.address.to_string().into(),
                client.client_id.into(),
                client.last_request.into(),
                list::time(client.at.0),
            ]);
        }
    }
    Ok(list)
}
