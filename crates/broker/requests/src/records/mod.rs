//! Writing and reading records, and the offsets of partitions.

pub mod delete_records;
pub mod describe_producers;
pub mod fetch;
pub mod list_offsets;
pub mod offset_for_leader_epoch;
pub mod produce;

use crate::{Entry, entry};

// A handler is compiled in the crate that creates its entry, and this crate is always optimized.
pub const DELETE_RECORDS: Entry = entry!(delete_records);
pub const DESCRIBE_PRODUCERS: Entry = entry!(describe_producers);
pub const FETCH: Entry = entry!(fetch);
pub const LIST_OFFSETS: Entry = entry!(list_offsets);
pub const OFFSET_FOR_LEADER_EPOCH: Entry = entry!(offset_for_leader_epoch);
pub const PRODUCE: Entry = entry!(produce);
