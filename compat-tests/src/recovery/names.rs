//! Host names that can be stale or missing. Each process sees a file of the test as `/etc/hosts`.
//! As in a Kubernetes pod, a node always resolves its own name correctly.

use std::fs::File;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use tempfile::TempDir;

use crate::broker::Broker;
use crate::cluster::network::Network;

const FILE_BYTES: usize = 256;

/// The host name of a node.
pub fn host_name(node: usize) -> String {
    format!("node{node}.test")
}

/// The hosts files of the nodes and the clients.
#[derive(Debug)]
pub struct Names {
    dir: TempDir,
}

impl Names {
    pub(super) fn new(network: &Network) -> Self {
        Self { dir: network.private_dir() }
    }

    /// The file of a node, or with `None` that of the clients.
    pub(super) fn file(&self, node: Option<usize>) -> PathBuf {
        self.dir.path().join(node.map_or_else(|| "clients".to_owned(), host_name))
    }

    /// Lets everyone else resolve node `n` to `addresses[n]`, or to nothing if that is missing.
    pub fn publish(&self, nodes: &[Broker], addresses: &[Ipv4Addr]) {
        for reader in (0..nodes.len()).map(Some).chain([None]) {
            let mut lines = vec!["127.0.0.1 localhost".to_owned()];
            for (id, node) in nodes.iter().enumerate() {
                let own = (reader == Some(id)).then_some(&node.node_address().host);
                if let Some(address) = own.or(addresses.get(id)) {
                    lines.push(format!("{address} {}", host_name(id)));
                }
            }
            // A mounted file cannot be replaced, and a reader must never find it empty.
            let text = format!("{:FILE_BYTES$}\n", lines.join("\n"));
            let path = self.file(reader);
            let file = File::options().create(true).truncate(false).write(true).open(path);
            file.and_then(|mut file| file.write_all(text.as_bytes())).expect("a hosts file");
        }
    }
}
