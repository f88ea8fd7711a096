//! The parts that a message is sent in. Records stay in their files until they reach the socket.

use std::fs::File;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

/// A part of a response.
#[derive(Clone, Debug)]
pub enum Part {
    /// In memory.
    Bytes(Bytes),
    /// In a file, and in the page cache.
    File(FileRange),
}

/// Where bytes are in a file.
#[derive(Clone, Debug)]
pub struct FileRange {
    /// The file.
    pub file: Arc<File>,
    /// Its first byte.
    pub position: u64,
    /// Number of bytes.
    pub len: usize,
}

impl Part {
    /// Number of bytes.
    pub fn len(&self) -> usize {
        match self {
            Self::Bytes(bytes) => bytes.len(),
            Self::File(range) => range.len,
        }
    }

    /// These bytes of it.
    #[must_use]
    pub fn slice(&self, bytes: Range<usize>) -> Self {
        match self {
            Self::Bytes(all) => Self::Bytes(all.slice(bytes)),
            Self::File(all) => Self::File(FileRange {
                file: Arc::clone(&all.file),
                position: all.position + bytes.start as u64,
                len: bytes.len(),
            }),
        }
    }

    /// Whether it has none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The bytes of a part that is in memory, for tests.
    pub fn in_memory(&self) -> &Bytes {
        match self {
            Self::Bytes(bytes) => bytes,
            Self::File(range) => panic!("it is in a file: {range:?}"),
        }
    }
}

impl From<Bytes> for Part {
    fn from(bytes: Bytes) -> Self {
        Self::Bytes(bytes)
    }
}
