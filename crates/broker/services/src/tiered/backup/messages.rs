//! What the keeper asks the other brokers, in the postcard format on the internal listener. No
//! broker gets these requests before all support `BACKUP_FEATURE`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use gofka_cluster::internal::keys::BACKUP;
use gofka_core::ids::{LeaderEpoch, NodeId, Offset, TopicId};
use gofka_core::tiered::{Extent, StoredLog};
use gofka_tiered::layout::PartitionId;
use gofka_tiered::tail::Tail;
use serde::{Deserialize, Serialize};

use super::member;
use crate::tiered::connection::Settings;
use crate::tiered::restored_groups::RestoredGroup;
use crate::tiered::shared::Shared;

/// The order in which partitions are cut. An offset that a group has committed then never comes
/// without the output that was written before it, and a record never without its schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::tiered) enum Stage {
    Offsets,
    Records,
    Schemas,
}

/// A request. Each cut has a random number.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::tiered) enum BackupRequest {
    /// The latest backup has the broker's partitions up to these offsets. Responds whether any has
    /// more records.
    Compare(BTreeMap<PartitionId, Offset>),
    /// Ends the commits that are under way, and delays new ones. Responds with the partitions of
    /// `__transaction_state` for which that holds.
    Hold(u64),
    /// Notes where the partitions end, and responds with them.
    Mark(u64, Stage),
    /// Lets commits continue. Responds whether they were delayed until now.
    Release(u64),
    /// Uploads the partitions up to the cut, and responds with those for which that has succeeded.
    Write(Write),
    /// Checks these objects of the broker's partitions now.
    Scrub(Vec<(PartitionId, Extent)>),
    /// Fails unless the broker finds the cluster's `owner` object at this location.
    Reach(Settings),
    /// Stores the offsets of a group that the broker coordinates. Responds whether the group has
    /// taken them. It needs level 2.
    RestoreGroup(RestoredGroup),
    /// For the keeper: fails unless a backup with all records of these topics is written soon. It
    /// needs level 2.
    BackUp(Vec<TopicId>),
    /// Delays DeleteRecords until the end of the cut's `Write`. Needs level 2 of the feature.
    HoldStarts(u64),
}

#[derive(Debug, Serialize, Deserialize)]
pub(in crate::tiered) struct Write {
    pub(super) cut: u64,
    /// The metadata offset of the backup.
    pub(super) planned_at: Offset,
    /// The tails in the previous backup.
    pub(super) tails: BTreeMap<PartitionId, Tail>,
    /// How long the broker may wait for the partitions' own objects.
    pub(super) patience: Duration,
}

/// One partition in a backup.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::tiered) struct Part {
    pub(super) stored: StoredLog,
    pub(super) tail: Tail,
}

/// A response. Each request sets only the field that it describes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(in crate::tiered) struct Reply {
    pub(in crate::tiered) is_true: bool,
    /// Partitions, each with the epoch in which the broker leads it.
    pub(super) led: Vec<(PartitionId, LeaderEpoch)>,
    /// Partitions, each with its part of the backup or with the reason that it has none.
    pub(super) parts: Vec<(PartitionId, Result<Part, String>)>,
}

/// The response of each broker, or why there is none.
pub(in crate::tiered) type Replies = BTreeMap<NodeId, Result<Reply, String>>;

/// Sends each of `nodes` its request, all at the same time.
pub(in crate::tiered) async fn ask_all(
    shared: &Arc<Shared>,
    nodes: &[NodeId],
    limit: Duration,
    ask: impl Fn(NodeId) -> BackupRequest,
) -> Replies {
    let asks: Vec<_> = nodes.iter().map(|node| ask_one(shared, *node, ask(*node), limit)).collect();
    nodes.iter().copied().zip(join_all(asks).await).collect()
}

async fn ask_one(
    shared: &Arc<Shared>,
    node: NodeId,
    ask: BackupRequest,
    limit: Duration,
) -> Result<Reply, String> {
    if node == shared.options.partitions.node() {
        let reply = tokio::time::timeout(limit, member::respond(shared, ask)).await;
        return reply.map_err(|_| format!("it took more than {} s", limit.as_secs()))?;
    }
    let body = postcard::to_stdvec(&ask).expect("plain texts and numbers");
    let reply = shared.options.links.call(node, (BACKUP, 0), body, limit).await;
    postcard::from_bytes(&reply.map_err(|error| error.to_string())?).map_err(|it| it.to_string())?
}

/// Responds to the encoded request of another broker.
pub(in crate::tiered) async fn respond(shared: &Arc<Shared>, request: &[u8]) -> Vec<u8> {
    let reply = match postcard::from_bytes(request) {
        Ok(ask) => member::respond(shared, ask).await,
        Err(_) => Err("it does not support this request. Upgrade it".to_owned()),
    };
    postcard::to_stdvec(&reply).expect("plain texts and numbers")
}
