//! Stops a node that has founded a cluster at an address where another cluster has a member.
//!
//! The first node of a cluster does that when it starts with empty directories and without peers.
//! Clients would write to the new cluster, and nobody would read those records. A file keeps the
//! node from serving again when a supervisor restarts it.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use gofka_node::log;
use gofka_raft::{Controller, RpcServer};

use super::RunError;

/// In the metadata directory. It contains the address that has called.
const MARKER: &str = "called-by-another-cluster";
/// For members to look at this address for a member that has lost its disk. Members without a
/// leader greet each other all the time.
const SOUGHT_TIMEOUT: Duration = Duration::from_secs(1);
const HOW_TO_REJOIN: &str = "start this node with its previous --node.id (0 for the first node) \
                             and --join=HOST:PORT, where HOST:PORT is the --raft.addr of another \
                             node";

/// Refuses to found a cluster if members of another cluster look for this node within a moment.
pub(crate) async fn check_not_sought(rpc_server: &RpcServer) -> Result<(), RunError> {
    if tokio::time::timeout(SOUGHT_TIMEOUT, rpc_server.sought()).await.is_err() {
        return Ok(());
    }
    Err(RunError::new(format!(
        "this node's address is already registered in an existing cluster, but this node's \
         directories are empty. Check that its disk is mounted. If the data is lost, \
         {HOW_TO_REJOIN}"
    )))
}

/// Refuses to start from a directory whose node has stopped because another cluster called.
pub(crate) fn check_not_marked(raft_dir: &Path) -> Result<(), RunError> {
    match std::fs::read_to_string(raft_dir.join(MARKER)) {
        Ok(caller) => Err(explain(raft_dir, caller.trim())),
        Err(_) => Ok(()),
    }
}

/// Returns when a member of another cluster calls this node while it is alone in its own.
pub async fn detect(rpc_server: &RpcServer, controller: &Controller, raft_dir: &Path) -> RunError {
    let caller: IpAddr = loop {
        let caller = rpc_server.sought().await;
        if controller.is_alone() {
            break caller.to_canonical();
        }
    };
    let text = format!("{caller}\n");
    if let Err(error) = gofka_raft::replace_file(&raft_dir.join(MARKER), text.as_bytes()) {
        log::warn!(%error, "could not write the file that keeps this node from starting again");
    }
    explain(raft_dir, text.trim())
}

fn explain(raft_dir: &Path, caller: &str) -> RunError {
    let marker = raft_dir.join(MARKER);
    RunError::new(format!(
        "this node has founded a cluster of its own, but a node at {caller} expects a member of \
         another cluster at this address. Check that this node's disk is mounted. If the data is \
         lost, move this node's directories away, because they have the records that clients \
         have written since, and {HOW_TO_REJOIN}. To keep the new cluster instead, stop the nodes \
         of the other one, and delete {}",
        marker.display()
    ))
}
