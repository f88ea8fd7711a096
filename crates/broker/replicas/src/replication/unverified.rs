//! Asks the in-sync replicas about each log that was opened without its manifest (ADR 44).
//!
//! Such a log may have lost its first segments, and a compacted one any segment. The task ends when
//! all are decided. Replicas outside the ISR do not count, since they may have missed a deletion.

use std::sync::{Arc, Weak};
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset};
use gofka_core::record::split;
use gofka_node::clock::timer_now;
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_storage::Recopy;
use tokio::time::Instant;

use super::ReplicationOptions;
use super::repair_sources::fetch_one;
use super::wire::{self, FetchedPartition};
use crate::partition::Partition;

/// How long clients wait for a check, because the other replicas may just be starting.
const CLIENTS_WAIT: Duration = Duration::from_secs(5);
/// How long a live replica gets to join the ISR, before a leader decides without it.
const JOIN_WAIT: Duration = Duration::from_secs(5);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);

pub(super) async fn run(options: Arc<ReplicationOptions>) {
    let map = options.partitions.snapshot();
    let unverified = map.here().filter(|partition| partition.log().needs_comparison());
    let mut undecided: Vec<_> = unverified.map(Undecided::new).collect();
    drop(map);

    let mut pause = FIRST_PAUSE;
    while !undecided.is_empty() {
        for mut replica in std::mem::take(&mut undecided) {
            let Some(partition) = replica.partition.upgrade() else { continue };
            if let Some(check) = replica.next_check(&options, &partition) {
                check.run().await;
            }

            if partition.log().needs_comparison() {
                undecided.push(replica);
            } else {
                partition.wake_waiters();
            }
        }

        tokio::time::sleep(pause).await;
        pause = PAUSE_MAX.min(pause * 2);
    }
}

/// A replica whose log is still unverified.
struct Undecided {
    partition: Weak<Partition>,
    has_leader_since: Option<Instant>,
    all_live_since: Option<Instant>,
}

impl Undecided {
    fn new(partition: &Arc<Partition>) -> Self {
        Self { partition: Arc::downgrade(partition), has_leader_since: None, all_live_since: None }
    }

    /// `None` while no replica can be asked, but one may still join the ISR.
    fn next_check<'a>(
        &mut self,
        options: &'a ReplicationOptions,
        partition: &'a Arc<Partition>,
    ) -> Option<Check<'a>> {
        let name = partition.name();
        let image = options.partitions.applied().borrow().clone();
        let known = image.partition(name.topic.as_str(), name.partition)?;

        if has_held(&mut self.has_leader_since, known.leader.is_some(), CLIENTS_WAIT) {
            partition.set_awaits_check(false);
        }

        // A live replica that stays outside the ISR needs the records that this leader withholds.
        let are_live = known.replicas.iter().all(|node| image.is_live(*node));
        let are_withheld =
            has_held(&mut self.all_live_since, are_live && partition.leads(), JOIN_WAIT);

        let mut others = known.isr.clone();
        others.retain(|node| *node != options.node);
        let is_final = are_withheld || others.len() + 1 >= known.replicas.len();
        if others.is_empty() && !is_final {
            return None;
        }

        Some(Check { options, partition, others, is_final })
    }
}

/// Whether `condition` has been true in all calls for at least `duration`.
fn has_held(since: &mut Option<Instant>, condition: bool, duration: Duration) -> bool {
    let now = timer_now();
    *since = condition.then(|| since.unwrap_or(now));
    since.is_some_and(|since| now >= since + duration)
}

/// One attempt to decide about a log.
struct Check<'a> {
    options: &'a ReplicationOptions,
    partition: &'a Arc<Partition>,
    /// The other in-sync replicas.
    others: Vec<NodeId>,
    /// No further replica is expected to join the ISR before the decision.
    is_final: bool,
}

impl Check<'_> {
    async fn run(&self) {
        let log = self.partition.log();
        if log.has_unconfirmed_start() {
            self.check_start().await;
        }
        if !log.has_unconfirmed_start() && log.needs_comparison() {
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

    /// Has the compacted segments copied, if another replica can verify its own. So replicas that
    /// have all lost their manifests never copy from each other at the same time.
    async fn check_segments(&self) {
        let (partition, log) = (self.partition.name(), self.partition.log());

        let mut has_source = false;
        for &node in &self.others {
            let probed = self.probe(node, log.log_start_offset(), true).await;
            match probed.map(|probed| probed.answer.error) {
                Some(ErrorCode::None | ErrorCode::OffsetOutOfRange) => has_source = true,
                Some(ErrorCode::CorruptMessage) => {}
                _ => return,
            }
        }

        if has_source {
            log::warn!(%partition,
                "copying a compacted replica from the other replicas, because its manifest was \
                 lost, and nothing else shows whether it is complete");
            self.partition.recopy_segments(Recopy::Unverified);
        } else if self.is_final {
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
        let body = wire::encode_repair(self.partition.id(), from, 1, only_verified);
        fetch_one(self.options, node, body).await
    }
}
