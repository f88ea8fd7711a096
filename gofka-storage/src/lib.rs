//! One partition's log on disk, and the directories that hold many of them, in Apache Kafka's
//! file names and byte formats.
//!
//! Called by the server's `partition/` (one [`Log`] a partition, [`LogDirs`] for all) and by
//! `gofka-raft` (its own log). Everything here blocks and may be called from any thread;
//! nothing here knows of tokio, of clients or of other replicas.

mod append;
mod checkpoint;
mod close;
mod compaction;
mod corrupt_lookup;
mod damage;
pub mod dirs;
mod disk;
mod edits;
mod epoch_cache;
pub mod error;
mod export;
mod flush;
mod follower_append;
mod future_copy;
mod group_commit;
mod health;
mod index;
mod journal;
pub mod log;
mod lookup;
mod manifest;
mod movable;
mod names;
mod own_files;
mod preallocate;
mod producer_state;
mod producers;
mod range;
mod read;
mod recovery;
mod reindex;
mod removed;

mod replica_log;
mod restore;
mod retention;
mod roll;
mod scan;
mod segment;
mod space;
mod summary;
mod tail;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod tiering;
mod timestamps;
mod truncate;
mod truncated_records;

mod verified_ranges;

pub use compaction::{CompactionOutcome, CompactionRun, IsLogAlive};
pub use damage::{CommittedEnd, Pace, Recopy, RepairError, RepairRun, SourceRecords};
pub use dirs::{
    Claim, DirDescription, DirNumbers, DirOptions, FutureLog, LogDirs, any_log, encode_id, new_id,
};
pub use disk::{IoGuard, PendingIo, PowerLoss, WriteProbe, sync_folder};
pub use error::{AppendError, OpenError, ReadError, StorageError};
pub use export::{Export, ExportError};
pub use group_commit::sync_together;
pub use journal::Journal;
pub use log::{AbortedTransaction, AppendInfo, Log, LogOptions};
pub use lookup::LOADED_BYTES_MAX;
pub use producer_state::{Condition, PRODUCER_RETRY_TIME_MS, ProducerStatus, VerificationGuard};
pub use range::LogRange;
pub use read::{LogRead, Records};
pub use replica_log::LogInDirs;
pub use restore::{RESTORED_SETTINGS, RestoreTarget};
pub use tiering::AbortedRange;
pub use timestamps::{corrected_header, first_record_at_or_after};
