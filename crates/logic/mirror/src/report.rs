//! What the leader of a mirrored partition reports.

use gofka_core::ids::{Offset, ProducerId};
use serde::{Deserialize, Serialize};

/// Brokers exchange this in the postcard format, so its fields cannot change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionReport {
    /// Without the markers of a cut-over.
    pub high_watermark: Offset,
    pub source_end: Option<Offset>,
    pub lag_ms: u64,
    /// See [`crate::copy::Progress::missed`].
    pub missed: i64,
    pub problem: Option<String>,
    /// The source's last response fitted the log, which has reached the source's log start offset.
    pub is_verified: bool,
    /// Only during a cut-over.
    pub open_transactions: Vec<ProducerId>,
    /// Its [`crate::cut_over::seal`] is committed.
    pub is_sealed: bool,
}
