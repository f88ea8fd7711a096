//! Writes the summaries of a directory's idle logs, and finds the current ones at a start.
//!
//! Called by the server's housekeeping after each checkpoint, and by `open`.

use std::path::Path;
use std::sync::atomic::Ordering;

use gofka_core::time::TimestampMs;

use super::{LogDirs, parallel};
use crate::error::StorageError;
use crate::names;
use crate::summary::{FoundSummaries, LogSummary, SummaryFile, Unsummarized};

/// Fewer logs are recovered in about a tenth of a second.
const LOGS_MIN: usize = 1_000;
const WRITTEN_AT_ONCE: usize = 1_000;

impl LogDirs {
    /// Summarizes the logs of a directory, counted from zero, that have become idle. Costs almost
    /// nothing if no log was created or synced.
    pub fn summarize(&self, number: usize, now: TimestampMs) -> Result<(), StorageError> {
        let dir = &self.dirs[number];
        if dir.log_count.load(Ordering::Relaxed) < LOGS_MIN
            || dir.health.offline().is_some()
            || dir.health.space().is_low()
            || !dir.lacks_summaries.swap(false, Ordering::Relaxed)
        {
            return Ok(());
        }
        self.write_summaries(number, now)
    }

    /// The same, however few logs the directory has.
    pub fn write_summaries(&self, number: usize, now: TimestampMs) -> Result<(), StorageError> {
        let dir = &self.dirs[number];
        let mut file = dir.summary_file.lock();
        let logs = self.logs_in(dir);
        if file.entries == 0 || file.entries > 3 * logs.len() {
            *file = SummaryFile::default();
            for log in &logs {
                log.writer.lock().summarized = None;
            }
        }
        for logs in logs.chunks(WRITTEN_AT_ONCE) {
            let mut summaries = Vec::new();
            for log in logs {
                match log.summarize(now) {
                    Ok(summary) => summaries.push((log.partition.to_string(), summary)),
                    Err(Unsummarized::Busy) => dir.lacks_summaries.store(true, Ordering::Relaxed),
                    Err(Unsummarized::Skipped) => {}
                }
            }
            file.append(&dir.health, &summaries).inspect_err(|_| *file = SummaryFile::default())?;
        }
        Ok(())
    }
}

/// The summaries that still describe the logs in `root`, which no other process may be using.
pub(super) fn find(root: &Path, threads: usize) -> (SummaryFile, FoundSummaries) {
    let bytes = std::fs::read(root.join(names::SUMMARIES)).unwrap_or_default();
    let (file, newest) = SummaryFile::parse(&bytes);
    let mut entries: Vec<_> = newest.into_iter().collect();
    // The inodes of one topic's logs are usually in the same blocks.
    entries.sort_unstable();
    let current = parallel::map(threads, &entries, |(name, encoded)| {
        let summary: Box<LogSummary> = postcard::from_bytes(encoded).ok()?;
        summary.is_current(&root.join(name)).then(|| ((*name).to_owned(), summary))
    });
    (file, current.into_iter().flatten().collect())
}
