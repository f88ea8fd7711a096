//! Summaries of idle logs, from which a start builds them without opening a file (ADR 43).
//!
//! **Invariant:** a summary describes only synced records, and is used only while the log's
//! directory and each of its segments have the inode, the size and the change time that it names.
//! So nothing has to invalidate a summary, and a lost one only makes a start slower.

mod file;
mod log_summary;
mod stamp;
#[cfg(test)]
mod tests;

pub(crate) use file::SummaryFile;
pub(crate) use log_summary::{LogSummary, Unsummarized};

/// The current summaries that a start has found, by the name of each log's directory.
pub(crate) type FoundSummaries = std::collections::HashMap<String, Box<LogSummary>>;
