//! What brokers ask each other about a mirror, in the postcard format on the internal listener. No
//! broker gets these requests before all support `MIRROR_FEATURE`.

use std::sync::Arc;
use std::time::Duration;

use gofka_coordinators::cluster::internal::keys::MIRROR;
use gofka_core::error::ErrorCode;
use gofka_core::ids::NodeId;
use gofka_mirror::api::PartitionReport;
use gofka_raft::image::PartitionId;
use serde::{Deserialize, Serialize};

use super::group_offsets::GroupOffsets;
use super::run::{KeeperReport, Run};
use super::{group_store, reports};

const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Ask {
    /// For the partitions of these topics that the broker leads.
    Report(Vec<String>),
    /// This keeper sends the offsets of groups that the broker coordinates.
    Commit(NodeId, Vec<GroupOffsets>),
}

/// Each request sets only its own fields.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Reply {
    pub(super) partitions: Vec<(PartitionId, PartitionReport)>,
    pub(super) keeper: KeeperReport,
    /// One for each group.
    pub(super) commits: Vec<ErrorCode>,
}

/// `None` if `node` has not responded, or does not know the mirror yet.
pub(super) async fn ask(run: &Run, node: NodeId, ask: Ask) -> Option<Reply> {
    if node == run.node() {
        return tokio::time::timeout(TIMEOUT, answer(run, ask)).await.ok();
    }
    let body = postcard::to_stdvec(&(&run.name, ask)).expect("plain texts and numbers");
    let reply = run.options.links.call(node, (MIRROR, 0), body, TIMEOUT).await;
    postcard::from_bytes(&reply.ok()?).ok()?
}

pub(super) async fn respond(request: &[u8], find: impl Fn(&str) -> Option<Arc<Run>>) -> Vec<u8> {
    let request = postcard::from_bytes::<(String, Ask)>(request).ok();
    let reply = match request.and_then(|(name, ask)| Some((find(&name)?, ask))) {
        Some((run, ask)) => Some(answer(&run, ask).await),
        None => None,
    };
    postcard::to_stdvec(&reply).expect("plain texts and numbers")
}

async fn answer(run: &Run, ask: Ask) -> Reply {
    match ask {
        Ask::Report(topics) => {
            let keeper = run.kept.lock().clone();
            Reply { partitions: reports::of_led(run, &topics), keeper, commits: Vec::new() }
        }
        Ask::Commit(keeper, groups) => {
            Reply { commits: group_store::store(run, keeper, groups).await, ..Reply::default() }
        }
    }
}
