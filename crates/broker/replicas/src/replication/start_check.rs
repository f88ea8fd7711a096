//! Compares each unconfirmed log start offset with those of the in-sync replicas (ADR 44).
//!
//! A log has such a start if it was opened without a manifest: after an upgrade, or after damage.
//! The task ends when all are decided.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset};
use gofka_core::record::split;
use gofka_node::tasks::blocking;

use super::ReplicationOptions;
use super::options::ANSWER_LIMIT;
use super::wire::{self, FetchedPartition};
use crate::partition::Partition;

/// How long clients wait for a leader's check, because the other replicas may just be starting.
const CLIENTS_WAIT: Duration = Duration::from_secs(5);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);

pub(super) async fn run(options: Arc<ReplicationOptions>) {
    let map = options.partitions.snapshot();
    let unconfirmed = map.here().filter(|partition| partition.log().has_unconfirmed_start());
    let partitions: Vec<_> = unconfirmed.map(Arc::downgrade).collect();
    drop(map);

    let check_all = async {
        let mut pause = FIRST_PAUSE;
        loop {
            let mut are_decided = true;
            for partition in partitions.iter().filter_map(std::sync::Weak::upgrade) {
                are_decided &= check(&options, &partition).await;
            }
            if are_decided {
                return;
            }

            tokio::time::sleep(pause).await;
            pause = PAUSE_MAX.min(pause * 2);
        }
    };
    let stop_waiting = async {
        tokio::time::sleep(CLIENTS_WAIT).await;
        for partition in partitions.iter().filter_map(std::sync::Weak::upgrade) {
            partition.set_awaits_start_check(false);
        }
    };
    tokio::join!(check_all, stop_waiting);
}

/// Confirms or lowers the start. Returns false if it has to be checked again.
async fn check(options: &ReplicationOptions, partition: &Arc<Partition>) -> bool {
    let log = partition.log();
    if !log.has_unconfirmed_start() {
        return true;
    }

    let start = log.log_start_offset();
    let Some(earliest) = earliest_start(options, partition, start).await else { return false };
    if earliest < start {
        let partition = partition.clone();
        blocking(move || partition.lower_start(earliest..start)).await;
    } else {
        log.confirm_start();
    }

    partition.wake_waiters();
    !log.has_unconfirmed_start()
}

/// Where the log should start; `None` while the other replicas cannot tell.
async fn earliest_start(
    options: &ReplicationOptions,
    partition: &Partition,
    start: Offset,
) -> Option<Offset> {
    let name = partition.name();
    let image = options.partitions.applied().borrow().clone();
    let known = image.partition(name.topic.as_str(), name.partition)?;

    let uploaded_end = partition.stored().map_or(Offset::ZERO, |stored| stored.end);
    if known.replicas.len() == 1 || uploaded_end >= start {
        return Some(start);
    }

    // A replica outside the ISR may have missed a DeleteRecords.
    let mut earliest: Option<Offset> = None;
    for &node in known.isr.iter().filter(|node| **node != options.node) {
        let found = start_by_replica(options, partition, node, start).await?;
        earliest = Some(earliest.map_or(found, |earliest| earliest.min(found)));
    }
    earliest.map(|earliest| earliest.max(uploaded_end))
}

/// The start of the replica on `node`, if it has records before `start` that retention would keep.
/// Otherwise `start`.
async fn start_by_replica(
    options: &ReplicationOptions,
    partition: &Partition,
    node: NodeId,
    start: Offset,
) -> Option<Offset> {
    // A leader that awaits its own check refuses earlier offsets, so this one comes first.
    let at_start = fetch_batch(options, partition, node, start).await?.answer;
    match at_start.error {
        ErrorCode::None if at_start.log_start < start => {}
        ErrorCode::None | ErrorCode::OffsetOutOfRange => return Some(start),
        _ => return None,
    }

    let before = fetch_batch(options, partition, node, start.plus(-1)).await?;
    if before.answer.error != ErrorCode::None {
        return None;
    }
    let newest = split(before.records).ok()?.first()?.header.max_timestamp;

    let has_expired = partition.log().has_expired_before_start(newest, options.clock.now().wall);
    Some(if has_expired { start } else { before.answer.log_start })
}

async fn fetch_batch(
    options: &ReplicationOptions,
    partition: &Partition,
    node: NodeId,
    from: Offset,
) -> Option<FetchedPartition> {
    let body = wire::encode_copy(partition.id(), from, 1, 1, wire::ALL);
    let response = options.links.call(node, wire::FETCH, body, ANSWER_LIMIT).await.ok()?;
    wire::decode(response)?.partitions.into_iter().next()
}
