//! The settings of transactions.

use std::time::Duration;

/// The limits that transactions work within.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionSettings {
    /// `transaction.max.timeout.ms`
    pub timeout_max_ms: i32,
    /// `transactional.id.expiration.ms`
    pub id_expiration_ms: i64,
    /// The largest record that the topic takes.
    pub record_bytes_max: usize,
    /// `add.partitions.to.txn.retry.backoff.ms`: how long partitions may wait to be added while the
    /// previous transaction ends.
    pub add_wait: Duration,
}

impl Default for TransactionSettings {
    fn default() -> Self {
        Self {
            timeout_max_ms: 900_000,
            id_expiration_ms: 604_800_000,
            record_bytes_max: 1_000_000,
            add_wait: Duration::from_millis(20),
        }
    }
}
