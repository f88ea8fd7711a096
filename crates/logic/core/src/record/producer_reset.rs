//! How a log says that its earlier producers belong to another cluster, whose producer IDs this
//! cluster may assign too (ADR 34). A mirror's cut-over writes these signs, and storage reads them.

use crate::ids::{LeaderEpoch, ProducerId};

/// When the leader epoch rises by at least this much, a log forgets all producers without an open
/// transaction. A restore skips a fifth of it, and an election far less.
pub const PRODUCER_RESET_EPOCHS: i32 = 5_000_000;

/// A marker with this coordinator epoch makes a log forget the marker's producer.
pub const FOREIGN_COORDINATOR_EPOCH: i32 = -2;

/// A marker of this producer makes a log forget all producers without an open transaction. Release
/// 0.4.0 knows no other way. Some clients deliver it to the application, as they do any marker.
pub const PRODUCER_RESET: ProducerId = ProducerId(i64::MAX);

/// Whether a log in the epoch `later` has forgotten the producers of the epoch `earlier`.
#[inline]
pub fn resets_producers(earlier: LeaderEpoch, later: LeaderEpoch) -> bool {
    later.0.saturating_sub(earlier.0) >= PRODUCER_RESET_EPOCHS
}
