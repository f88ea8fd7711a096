//! Kafka's record batch, magic 2: the header's view, framing, validation, iteration, building.
//!
//! Called by produce and fetch (framing and validation), by storage (headers), by whatever writes
//! records of its own (`builder`) and by whatever reads them (`iterate`). Serving a produce or a
//! fetch never decodes records; only `iterate` and recompression do. Pure functions, any thread.

mod batch;
mod builder;
pub mod compression;
mod from_old;
mod gaps;
mod header;
mod iterate;
mod marker;
mod old;
mod old_records;
mod producer_reset;
mod recompress;
mod records_checked;
mod stream;
mod to_old;
mod validate;
mod varint;

pub use batch::{Batch, BatchError, BatchView, split, whole_batches};
pub use builder::{BatchBuilder, HeaderRef, NewRecord, seal};
pub use compression::CompressionLevel;
pub use from_old::batch_from_messages;
pub use gaps::{NextVisible, is_start_filler, skip_unseen, start_filler};
pub use header::{
    Attributes, BATCH_HEADER_SIZE, BatchHeader, CRC_START, Compression, LENGTH_PREFIX_SIZE, MAGIC,
    TimestampType,
};
pub use iterate::{Record, RecordView, RecordWalk, records};
pub use marker::EndTransactionMarker;
pub use old::OldMessage;
pub use old_records::OldRecords;
pub use producer_reset::{
    FOREIGN_COORDINATOR_EPOCH, PRODUCER_RESET, PRODUCER_RESET_EPOCHS, resets_producers,
};
pub use stream::{KEY_BYTES_MAX, RecordHead, RecordStream};
pub use to_old::{MessageSet, OldFetch, messages_from_batches};
pub use validate::{
    BatchRejection, Origin, RecordError, TopicCompression, ValidationRules, validate,
};
