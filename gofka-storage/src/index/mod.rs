//! The indexes of a segment. They are derived from the log: they are rebuilt when in doubt, and an
//! entry is checked against the batch that it points to.

mod file;
mod offset;
mod time;
mod txn;

pub(crate) use file::IndexFile;
pub(crate) use offset::OffsetEntry;
pub(crate) use time::TimeEntry;
pub(crate) use txn::{TxnChecksum, TxnEntry, TxnIndex};
