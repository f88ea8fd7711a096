//! The static intervals and limits of the partitions' background work. `housekeeping.rs` looks up
//! the dynamic ones by name.

use std::time::Duration;

/// Kafka's settings of the same names, with its defaults unless said otherwise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionSettings {
    /// `log.retention.check.interval.ms`
    pub retention_interval: Duration,
    /// `log.flush.offset.checkpoint.interval.ms`
    pub checkpoint_interval: Duration,
    /// `log.cleaner.enable`
    pub cleaner_enabled: bool,
    /// Limits the default of `log.cleaner.dedupe.buffer.size`.
    pub cleaner_default_bytes_max: usize,
    /// `producer.id.expiration.check.interval.ms`
    pub producer_check_interval: Duration,
    /// Logs that are synced at the same time.
    pub sync_threads: usize,
    /// `log.dir.journal.bytes`
    pub journal_bytes: u64,
    /// `fetch.max.bytes`
    pub fetch_max_bytes: usize,
    /// `max.incremental.fetch.session.cache.slots`
    pub fetch_session_slots: usize,
    /// `replica.lag.time.max.ms`
    pub replica_lag_max: Duration,
    /// `produce.backlog.max.ms`
    pub backlog_max: Duration,
    /// `client.state.max.bytes`
    pub client_state_bytes_max: usize,
}

impl Default for PartitionSettings {
    fn default() -> Self {
        Self {
            retention_interval: Duration::from_secs(300),
            checkpoint_interval: Duration::from_secs(60),
            cleaner_enabled: true,
            cleaner_default_bytes_max: usize::MAX,
            producer_check_interval: Duration::from_secs(600),
            sync_threads: 8,
            journal_bytes: 64 << 20,
            fetch_max_bytes: 55 << 20,
            fetch_session_slots: 1_000,
            replica_lag_max: Duration::from_secs(30),
            backlog_max: Duration::from_secs(1),
            client_state_bytes_max: usize::MAX,
        }
    }
}
