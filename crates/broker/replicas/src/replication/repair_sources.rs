//! The copies from which a damaged replica is repaired: the other replicas, and the object store.
//!
//! Another replica is read as a consumer would read it, so any release serves a repair, and returns
//! only committed records.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset};
use gofka_core::record::split;
use gofka_storage::SourceRecords;

use super::options::ANSWER_LIMIT;
use super::wire::FetchedPartition;
use super::{ReplicationOptions, ReplicationSettings, wire};
use crate::partition::Partition;

const DOWNLOAD_PAUSE: Duration = Duration::from_millis(20);
const DOWNLOAD_LIMIT: Duration = Duration::from_secs(60);

/// The sources of one attempt, the best first.
pub(super) struct Sources {
    options: Arc<ReplicationOptions>,
    partition: Arc<Partition>,
    /// Each with whether it has failed to respond. It is then not asked again.
    all: Vec<(Source, AtomicBool)>,
    has_in_sync_copy: AtomicBool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// It comes first because a follower continues with the leader's records. Another replica may
    /// still have values whose later tombstones the leader has removed.
    Leader(NodeId),
    InSync(NodeId),
    ObjectStore,
    OutOfSync(NodeId),
}

impl Sources {
    pub(super) fn new(options: Arc<ReplicationOptions>, partition: Arc<Partition>) -> Self {
        let image = options.partitions.applied().borrow().clone();
        let name = partition.name();

        let mut all = Vec::new();
        if let Some(known) = image.partition(name.topic.as_str(), name.partition) {
            for &node in &known.replicas {
                if node != options.node && image.is_live(node) && !known.is_lost(node) {
                    all.push(if known.leader == Some(node) {
                        Source::Leader(node)
                    } else if known.isr.contains(&node) {
                        Source::InSync(node)
                    } else {
                        Source::OutOfSync(node)
                    });
                }
            }
        }
        if partition.stored().is_some() {
            all.push(Source::ObjectStore);
        }
        all.sort_unstable();

        let all = all.into_iter().map(|source| (source, AtomicBool::new(false))).collect();
        Self { options, partition, all, has_in_sync_copy: AtomicBool::new(false) }
    }

    /// Leaves out the replicas outside the ISR if the log is compacted. They may have missed a
    /// tombstone that no other replica has any more.
    pub(super) fn without_outdated(mut self) -> Self {
        if self.partition.log().has_gaps() {
            self.all.retain(|(source, _)| !matches!(source, Source::OutOfSync(_)));
        }

        self
    }

    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    /// Whether an in-sync replica has provided records that this one lacks.
    pub(super) fn has_in_sync_copy(&self) -> bool {
        self.has_in_sync_copy.load(Ordering::Relaxed)
    }

    /// Reads from the source at `index`; `None` if it does not respond.
    pub(super) async fn fetch(&self, index: usize, from: Offset) -> Option<SourceRecords> {
        let (source, has_failed) = &self.all[index];
        if has_failed.load(Ordering::Relaxed) {
            return None;
        }

        let records = match *source {
            Source::Leader(node) | Source::InSync(node) | Source::OutOfSync(node) => {
                self.read_replica(node, from).await
            }
            Source::ObjectStore => {
                tokio::time::timeout(DOWNLOAD_LIMIT, self.download(from)).await.ok().flatten()
            }
        };
        has_failed.store(records.is_none(), Ordering::Relaxed);

        let batches = split(records?).unwrap_or_default();
        let is_in_sync = matches!(source, Source::Leader(_) | Source::InSync(_));
        let may_skip = self.partition.config().cleanup_policy.compact;
        let has_offset =
            batches.first().is_some_and(|first| may_skip || first.header.base_offset <= from);
        self.has_in_sync_copy.fetch_or(is_in_sync && has_offset, Ordering::Relaxed);

        Some(SourceRecords { batches, is_in_sync: is_in_sync || *source == Source::ObjectStore })
    }

    async fn read_replica(&self, node: NodeId, from: Offset) -> Option<Bytes> {
        let ReplicationSettings { partition_max_bytes, response_max_bytes, .. } =
            self.options.settings;
        let max_bytes = partition_max_bytes.min(response_max_bytes);
        let only_verified = self.partition.log().unverified_end().is_some();
        let body = wire::encode_repair(self.partition.id(), from, max_bytes, only_verified);

        let fetched = fetch_one(&self.options, node, body).await?;
        match fetched.answer.error {
            ErrorCode::None => Some(fetched.records),
            ErrorCode::CorruptMessage
            | ErrorCode::OffsetOutOfRange
            | ErrorCode::OffsetNotAvailable => Some(Bytes::new()),
            _ => None,
        }
    }

    async fn download(&self, from: Offset) -> Option<Bytes> {
        let max_bytes = usize::try_from(self.options.settings.partition_max_bytes).unwrap_or(0);
        loop {
            match self.partition.read_uploaded(from, max_bytes) {
                Ok(None) => tokio::time::sleep(DOWNLOAD_PAUSE).await,
                read => return read.ok().flatten(),
            }
        }
    }
}

/// Sends a Fetch for one partition to `node`; `None` if it does not respond.
pub(super) async fn fetch_one(
    options: &ReplicationOptions,
    node: NodeId,
    body: Vec<u8>,
) -> Option<FetchedPartition> {
    let response = options.links.call(node, wire::FETCH, body, ANSWER_LIMIT).await.ok()?;
    wire::decode(response)?.partitions.into_iter().next()
}
