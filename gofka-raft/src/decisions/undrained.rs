//! Keeps the leaders whose followers still lack records. `drains.rs` asks which ones do.

use std::collections::BTreeMap;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::NodeId;

use crate::image::PartitionId;
use crate::record::MetadataRecord;

/// Partitions that must keep these leaders.
pub type Undrained = BTreeMap<PartitionId, NodeId>;

/// Refuses a `record` that gives one of the `undrained` partitions another leader.
pub(crate) fn check_leader_stays(
    undrained: &Undrained,
    record: &MetadataRecord,
) -> Result<(), ApiError> {
    if let MetadataRecord::PartitionChange { topic, index, change } = record
        && let Some(Some(next)) = change.leader
        && undrained.get(&(*topic, *index)).is_some_and(|leader| *leader != next)
    {
        let why = "The leader was not changed, because its followers still lack records that were \
                   written with acks=1. Try again when they have caught up.";
        return Err(ApiError::new(ErrorCode::OperationNotAttempted, why));
    }

    Ok(())
}
