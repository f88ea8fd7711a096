//! Counts what a node asks of the object store, for its metrics.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// What a request is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Writes an object.
    Upload,
    /// Reads an object back after it was written.
    Verify,
    /// Reads an object.
    Download,
    /// Lists objects. A listing of many pages counts once.
    List,
    /// Deletes up to 1,000 objects.
    Delete,
}

impl Operation {
    /// All of them.
    pub const ALL: [Self; 5] =
        [Self::Upload, Self::Verify, Self::Download, Self::List, Self::Delete];

    /// The value of the label in metrics.
    pub const fn name(self) -> &'static str {
        ["upload", "verify", "download", "list", "delete"][self as usize]
    }
}

/// Totals since the start of the process. The HTTP client's own retries are not counted.
#[derive(Debug, Default)]
pub struct Counters {
    requests: [AtomicU64; Operation::ALL.len()],
    errors: [AtomicU64; Operation::ALL.len()],
    bytes: [AtomicU64; Operation::ALL.len()],
}

impl Counters {
    /// The requests that were started.
    pub fn requests(&self, operation: Operation) -> u64 {
        self.requests[operation as usize].load(Relaxed)
    }

    /// The requests that failed, or that returned corrupt data.
    pub fn errors(&self, operation: Operation) -> u64 {
        self.errors[operation as usize].load(Relaxed)
    }

    /// The bytes that were transferred.
    pub fn bytes(&self, operation: Operation) -> u64 {
        self.bytes[operation as usize].load(Relaxed)
    }

    pub(crate) fn note_request(&self, operation: Operation) {
        self.requests[operation as usize].fetch_add(1, Relaxed);
    }

    pub(crate) fn note_bytes(&self, operation: Operation, bytes: usize) {
        self.bytes[operation as usize].fetch_add(bytes as u64, Relaxed);
    }

    /// Counts `result` if it is an error.
    pub(crate) fn note<T, E>(&self, operation: Operation, result: Result<T, E>) -> Result<T, E> {
        self.errors[operation as usize].fetch_add(result.is_err().into(), Relaxed);
        result
    }
}
