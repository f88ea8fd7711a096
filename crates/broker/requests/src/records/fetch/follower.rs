//! Reports a follower's log end offset to the leader of each fetched partition, and applies
//! replication throttling (KIP-73).
//!
//! Done once for each request, before anything is read, so that the response has the high watermark
//! that this fetch has raised.

use gofka_core::fetch_session::{FetchTarget, PartitionKey};
use gofka_core::ids::{BrokerEpoch, NodeId};
use gofka_core::replica::{FollowerFetch, Position};
use gofka_core::time::MonotonicMs;
use gofka_replicas::partition::Partitions;

use super::plan::Source;

/// The ascending indexes of the sources for which `follower` has exceeded the replication throttle.
/// The session is not updated for them: the next fetch returns what this one does not.
pub(super) fn held_back(
    partitions: &Partitions,
    follower: NodeId,
    sources: &[Source],
) -> Vec<usize> {
    let sources = sources.iter().enumerate();
    let held = sources
        .filter(|(_, source)| is_throttled(source, follower) && !partitions.give(0).is_zero());
    held.map(|(at, _)| at).collect()
}

/// Whether replication from `source` to `follower` is throttled.
pub(super) fn is_throttled(source: &Source, follower: NodeId) -> bool {
    matches!(source, Source::Here(partition) if partition.is_throttled_for(follower))
}

/// Reports the fetch of `follower` to the partitions that are led here. A partition that does not
/// know it as a follower returns an error.
pub(super) fn note(
    now: MonotonicMs,
    follower: (NodeId, BrokerEpoch),
    targets: &[(PartitionKey, FetchTarget)],
    sources: &mut [Source],
) {
    refuse_unknown(sources);
    for ((_, target), source) in targets.iter().zip(sources) {
        let Source::Here(partition) = source else { continue };
        let epoch = partition.leader_epoch();
        // The read reports a mismatch.
        let end = Position { offset: target.offset, last_epoch: target.last_fetched_epoch };
        if !partition.continues_log(target.current_leader_epoch, end) {
            continue;
        }
        let (replica, broker_epoch) = follower;
        let (offset, log_start) = (target.offset, target.log_start);
        let fetch = FollowerFetch { replica, broker_epoch, offset, log_start, is_streamed: false };
        if let Err(code) = partition.fetched(now, epoch, fetch) {
            *source = Source::Unfollowed(code);
        }
    }
}

/// Returns errors for unknown partitions to a follower immediately. Usually the topic is too new to
/// exist on this broker yet, and the follower retries.
pub(super) fn refuse_unknown(sources: &mut [Source]) {
    for source in sources {
        if let Source::Refused(code) = source {
            *source = Source::Unfollowed(*code);
        }
    }
}
