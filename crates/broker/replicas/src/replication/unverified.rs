//! Asks the in-sync replicas about each log that was opened without its manifest (ADR 44).
//!
//! Such a log may have lost its first segments, and a compacted one any segment. The task ends when
//! all are decided. Replicas outside the ISR do not count, since they may have missed a deletion.

use std::sync::{Arc, Weak};
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset};
use gofka_core::record::split;
use gofka_node::log;
use gofka_node::tasks::blocking;

use super::ReplicationOptions;
use super::options::ANSWER_LIMIT;
use super::wire::{self, FetchedPartition};
use crate::partition::Partition;

/// How long clients wait for a check, because the other replicas may just be starting.
const CLIENTS_WAIT: Duration = Duration::from_secs(5);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);

pub(super) async fn run(options: Arc<ReplicationOptions>) {
    let map = options.partitions.snapshot();
    let unverified = map.here().filter(|partition| partition.log().is_unverified());
    let partitions: Vec<_> = unverified.map(Arc::downgrade).collect();
    drop(map);

    let stop_waiting = async {
        tokio::time::sleep(CLIENTS_WAIT).await;
        for partition in partitions.iter().filter_map(Weak::upgrade) {
            partition.set_awaits_check(false);
        }
    };
    tokio::join!(check_all(&options, &partitions), stop_waiting);
}

async fn check_all(options: &ReplicationOptions, partitions: &[Weak<Partition>]) {
    let mut undecided = partitions.to_vec();
    let mut pause = FIRST_PAUSE;

    while !undecided.is_empty() {
        for partition in std::mem::take(&mut undecided).iter().filter_map(Weak::upgrade) {
            if let Some(check) = Check::new(options, &partition) {
                check.run().await;
            }

            if partition.log().is_unverified() {
                undecided.push(Arc::downgrade(&partition));
            } else {
                partition.wake_waiters();
            }
        }

        tokio::time::sleep(pause).await;
        pause = PAUSE_MAX.min(pause * 2);
    }
}

/// One attempt to decide about a log.
struct Check<'a> {
    options: &'a ReplicationOptions,
    partition: &'a Arc<Partition>,
    /// The other in-sync replicas; empty for a sole replica.
    others: Vec<NodeId>,
}

impl<'a> Check<'a> {
    /// `None` while the partition has other replicas, and none of them is in sync.
    fn new(options: &'a ReplicationOptions, partition: &'a Arc<Partition>) -> Option<Self> {
        let name = partition.name();
        let image = options.partitions.applied().borrow().clone();
        let known = image.partition(name.topic.as_str(), name.partition)?;

        let mut others = known.isr.clone();
        others.retain(|node| *node != options.node);
        if others.is_empty() && known.replicas.len() > 1 {
            return None;
        }

        Some(Self { options, partition, others })
    }

    async fn run(&self) {
        let log = self.partition.log();
        if log.has_unconfirmed_start() {
            self.check_start().await;
        }
        if !log.has_unconfirmed_start() && log.is_unverified() {
            self.check_segments().await;
        }
    }

    /// Confirms or lowers the log start offset, if all replicas respond.
    async fn check_start(&self) {
        let start = self.partition.log().log_start_offset();
        let uploaded_end = self.partition.stored().map_or(Offset::ZERO, |stored| stored.end);

        let mut earliest = start;
        if uploaded_end < start {
            for &node in &self.others {
                let Some(found) = self.start_by_replica(node, start).await else { return };
                earliest = earliest.min(found.max(uploaded_end));
            }
        }

        if earliest < start {
            let partition = self.partition.clone();
            blocking(move || partition.lower_start(earliest..start)).await;
        } else {
            self.partition.log().confirm_start();
        }
    }

    /// The start of the replica on `node`, if it has records before `start` that retention would
    /// keep. Otherwise `start`.
    async fn start_by_replica(&self, node: NodeId, start: Offset) -> Option<Offset> {
        // A leader that awaits its own check refuses earlier offsets, so this one comes first.
        let at_start = self.probe(node, start, false).await?.answer;
        match at_start.error {
            ErrorCode::None if at_start.log_start < start => {}
            ErrorCode::None | ErrorCode::OffsetOutOfRange => return Some(start),
            _ => return None,
        }

        let before = self.probe(node, start.plus(-1), false).await?;
        let newest = split(before.records).ok()?.first()?.header.max_timestamp;

        let now = self.options.clock.now().wall;
        let has_expired = self.partition.log().has_expired_before_start(newest, now);
        Some(if has_expired { start } else { before.answer.log_start })
    }

    /// Has the compacted segments copied, unless another replica cannot verify its own. So replicas
    /// that have all lost their manifests never copy from each other at the same time.
    async fn check_segments(&self) {
        let (partition, log) = (self.partition.name(), self.partition.log());

        let mut has_source = !self.others.is_empty();
        for &node in &self.others {
            let probed = self.probe(node, log.log_start_offset(), true).await;
            match probed.map(|probed| probed.answer.error) {
                Some(ErrorCode::None | ErrorCode::OffsetOutOfRange) => {}
                Some(ErrorCode::CorruptMessage) => has_source = false,
                _ => return,
            }
        }

        if has_source {
            log::warn!(%partition,
                "copying a compacted replica from the other replicas, because its manifest was \
                 lost, and nothing else shows whether it is complete");
            self.partition.recopy_segments();
        } else {
            log::warn!(%partition,
                "cannot verify that a compacted replica is complete, because its manifest was \
                 lost; if segments were deleted or replaced too, restore them from a backup");
            log.trust_segments();
        }
    }

    async fn probe(
        &self,
        node: NodeId,
        from: Offset,
        only_verified: bool,
    ) -> Option<FetchedPartition> {
        let body = wire::encode_probe(self.partition.id(), from, only_verified);
        let response = self.options.links.call(node, wire::FETCH, body, ANSWER_LIMIT).await.ok()?;
        wire::decode(response)?.partitions.into_iter().next()
    }
}
