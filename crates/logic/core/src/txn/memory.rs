//! Estimates the memory of transactions, for the budget of client state (ADR 46).

use super::command::Add;
use super::transaction::Transaction;
use crate::coordinator::{Growth, GrowthKind};
use crate::ids::TopicPartition;

/// The memory of an idle transactional ID, without its name.
const STORED_BYTES: usize = 400;
/// The memory of a partition in a transaction, without the name of its topic. It includes the
/// producer state that the marker will add to that partition.
const PARTITION_BYTES: usize = 460;

/// The memory of a stored transaction, without the name of its ID.
pub(super) fn bytes_of(transaction: &Transaction) -> usize {
    let partitions = transaction.partitions.iter();
    let bytes: usize = partitions.map(|one| PARTITION_BYTES + one.topic.as_str().len()).sum();

    STORED_BYTES + bytes
}

/// What `add` would add to the `known` transaction, if anything.
pub(super) fn growth_by(known: &Transaction, add: &Add) -> Option<Growth> {
    // The partitions of a transaction that is ending are not those of the next one.
    let kept = if known.state.is_ending() { 0 } else { known.partitions.len() };
    let is_new = |one: &&TopicPartition| kept == 0 || !known.partitions.contains(one);
    let partitions = kept + add.partitions.iter().filter(is_new).count();

    let kind = GrowthKind::Temporary { partitions };
    (partitions > kept).then(|| Growth::new("transactional ID", add.id.as_str(), kind))
}
