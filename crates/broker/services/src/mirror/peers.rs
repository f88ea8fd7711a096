//! What brokers ask each other about a mirror, in the postcard format on the internal listener. No
//! broker gets these requests before all support `MIRROR_FEATURE`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_cluster::internal::keys::MIRROR;
use gofka_core::error::ErrorCode;
use gofka_core::ids::NodeId;
use gofka_mirror::api::PartitionReport;
use gofka_mirror::groups::GroupOffsets;
use gofka_raft::image::PartitionId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::run::{KeeperReport, Run};
use super::{group_store, reports};

const TIMEOUT: Duration = Duration::from_secs(5);

/// Each variant names the type of its reply. Only the first two are sent before `Change::Upgrade`.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Ask {
    /// For the partitions of these topics that the broker leads. A [`Reply`].
    Report(Vec<String>),
    /// This keeper sends the offsets of groups that the broker coordinates. A [`Reply`].
    Commit(NodeId, Vec<GroupOffsets>),
    /// Like `Report`. A list of [`reports::LogReport`].
    Logs(Vec<String>),
    /// The offsets of these groups, each with whether it is a share group. `Groups`.
    Groups(Vec<(String, bool)>),
    /// For the keeper: the summary of its latest `Readiness`.
    Summary,
    /// For the keeper: the `Readiness` of a new round, which may take this long.
    Check(Duration),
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
pub(super) async fn call<T: DeserializeOwned>(run: &Run, node: NodeId, ask: Ask) -> Option<T> {
    postcard::from_bytes(&exchange(run, node, ask).await?).ok()?
}

async fn exchange(run: &Run, node: NodeId, ask: Ask) -> Option<Bytes> {
    let limit = if let Ask::Check(limit) = ask { limit + TIMEOUT } else { TIMEOUT };
    if node == run.node() {
        return tokio::time::timeout(limit, Box::pin(answer(run, ask))).await.ok().map(Bytes::from);
    }
    run.options.links.call(node, (MIRROR, 0), encode(&(&run.name, ask)), limit).await.ok()
}

pub(super) async fn respond(request: &[u8], find: impl Fn(&str) -> Option<Arc<Run>>) -> Vec<u8> {
    let request = postcard::from_bytes::<(String, Ask)>(request).ok();
    match request.and_then(|(name, ask)| Some((find(&name)?, ask))) {
        Some((run, ask)) => answer(&run, ask).await,
        None => encode(&None::<()>),
    }
}

async fn answer(run: &Run, ask: Ask) -> Vec<u8> {
    match ask {
        Ask::Report(topics) => {
            let keeper = run.keeper_report();
            let partitions = reports::of_led(run, &topics);
            encode(&Some(Reply { partitions, keeper, commits: Vec::new() }))
        }
        Ask::Commit(keeper, groups) => {
            let commits = group_store::store(run, keeper, groups).await;
            encode(&Some(Reply { commits, ..Reply::default() }))
        }
        Ask::Logs(topics) => encode(&Some(reports::of_logs(run, &topics).await)),
        Ask::Groups(groups) => encode(&Some(group_store::read(run, groups).await)),
        Ask::Summary => encode(&Some(run.checks.latest().summary())),
        Ask::Check(limit) => encode(&Some(run.check(limit).await)),
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_stdvec(value).expect("plain texts and numbers")
}
