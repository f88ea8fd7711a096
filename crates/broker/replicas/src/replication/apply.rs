//! Applies what a leader has sent to this broker's logs, whether it was fetched or streamed.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::replica::LeaderResponse;
use gofka_node::log;
use gofka_node::tasks::blocking;

use super::options::ReplicationOptions;
use crate::partition::{Followed, Following, Partition};

/// More records than this are appended on a blocking thread.
pub(super) const INLINE_BYTES_MAX: usize = 1 << 20;

/// What the leader has sent for one partition.
pub(super) struct Work {
    pub(super) partition: Arc<Partition>,
    /// The state of the partition that the leader has responded to.
    pub(super) asked: Following,
    pub(super) answer: LeaderResponse,
    pub(super) records: Bytes,
    /// Copying such records waits for the disk.
    pub(super) may_have_holes: bool,
}

/// Returns one result for each item of `work`, in the same order.
pub(super) async fn apply(options: &ReplicationOptions, work: Vec<Work>) -> Vec<Followed> {
    let bytes: usize = work.iter().map(|one| one.records.len()).sum();
    options.handovers.note_replicated(bytes);
    let blocks = |one: &Work| one.may_have_holes || one.partition.follow_blocks(&one.answer);
    let blocks = bytes > INLINE_BYTES_MAX || work.iter().any(blocks);
    let (dirs, now) = (options.partitions.dirs().clone(), options.clock.now().wall);
    let follow = move || {
        let mut rose = BTreeSet::new();
        let each = work.into_iter().map(|Work { partition, asked, answer, records, .. }| {
            let start = partition.log().log_start_offset();
            let followed = partition.follow(&asked, &answer, records, &dirs, now);
            if partition.log().log_start_offset() > start {
                rose.insert(dirs.number_of(partition.log()));
            }
            followed
        });
        let outcomes = each.collect();
        // The leader hears next where the logs start, and DeleteRecords relies on that.
        for dir in rose {
            if let Err(error) = dirs.checkpoint_log_starts(dir) {
                log::error!(%error, "could not write the log start offset checkpoint");
            }
        }
        outcomes
    };
    if blocks { blocking(follow).await } else { follow() }
}
