//! The settings of transactions.

/// The limits that transactions work within.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionSettings {
    /// `transaction.max.timeout.ms`
    pub timeout_max_ms: i32,
    /// `transactional.id.expiration.ms`
    pub id_expiration_ms: i64,
    /// The largest record that the topic takes.
    pub record_bytes_max: usize,
}

impl Default for TransactionSettings {
    fn default() -> Self {
        Self { timeout_max_ms: 900_000, id_expiration_ms: 604_800_000, record_bytes_max: 1_000_000 }
    }
}
