//! Storage errors, grouped by what the caller does about them.
//!
//! Returned by every public function of the crate; the server turns it into protocol codes with
//! the `code` functions here.

use crate::names;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The disk, or what is on it, does not do what is asked.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StorageError {
    /// The log directory was taken offline; nothing in it is served until the next start.
    #[error("log directory {} is offline: {reason}", dir.display())]
    Offline {
        /// The directory.
        dir: PathBuf,
        /// The first failure.
        reason: Arc<str>,
    },
    /// The disk is full. Nothing was written; the same call can succeed later.
    #[error("no space left for {}", path.display())]
    Full {
        /// What was being written.
        path: PathBuf,
    },
    /// Free space is below the reserve for deletions. Nothing was written; a retry can succeed.
    #[error(
        "log directory {} has {free_bytes} bytes free, fewer than log.dir.min.free.bytes \
         ({min_free_bytes})",
        dir.display()
    )]
    LowSpace {
        /// The directory.
        dir: PathBuf,
        /// The free space.
        free_bytes: u64,
        /// The reserve.
        min_free_bytes: u64,
    },
    /// The process has as many files open as it may have. The same call can succeed later.
    #[error("{}: too many open files", path.display())]
    OpenFiles {
        /// What was to be opened.
        path: PathBuf,
    },
    /// The operating system refused.
    #[error("{}: {source}", path.display())]
    Io {
        /// What was being read or written.
        path: PathBuf,
        /// The operating system's error.
        source: Arc<io::Error>,
    },
    /// Bytes on disk contradict themselves.
    #[error("{}: {what}", path.display())]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// The contradiction.
        what: String,
    },
    /// The log was deleted or closed while the caller held it.
    #[error("the log is closed")]
    Closed,
}

impl StorageError {
    /// The protocol's code for it.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Closed => ErrorCode::NotLeaderOrFollower,
            Self::Corrupt { .. } => ErrorCode::CorruptMessage,
            Self::Offline { .. }
            | Self::Full { .. }
            | Self::LowSpace { .. }
            | Self::OpenFiles { .. }
            | Self::Io { .. } => ErrorCode::KafkaStorageError,
        }
    }

    /// Whether the same call can succeed later; anything else has taken the log or its directory
    /// out of service.
    pub const fn is_transient(&self) -> bool {
        matches!(self, Self::Full { .. } | Self::LowSpace { .. } | Self::OpenFiles { .. })
    }

    /// The base offset of the segment whose file is corrupt or cannot be read.
    pub fn segment(&self) -> Option<Offset> {
        let (Self::Corrupt { path, .. } | Self::Io { path, .. }) = self else { return None };
        names::parse_file(path.file_name()?.to_str()?).map(|(base, _)| base)
    }

    pub(crate) fn io(path: &Path, source: io::Error) -> Self {
        if has_too_many_open(&source) {
            Self::OpenFiles { path: path.to_owned() }
        } else if is_full(&source) {
            Self::Full { path: path.to_owned() }
        } else {
            Self::Io { path: path.to_owned(), source: Arc::new(source) }
        }
    }

    pub(crate) fn corrupt(path: &Path, what: impl Into<String>) -> Self {
        Self::Corrupt { path: path.to_owned(), what: what.into() }
    }

    /// Whether the operating system said that the path does not exist.
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::Io { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }
}

/// Whether the same call can succeed later: the disk is full, or no more files may be opened.
pub fn is_transient(error: &io::Error) -> bool {
    is_full(error) || has_too_many_open(error)
}

/// Whether the disk is full, or what its user may have of it.
pub fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

fn has_too_many_open(error: &io::Error) -> bool {
    const TOO_MANY: [i32; 2] =
        [rustix::io::Errno::MFILE.raw_os_error(), rustix::io::Errno::NFILE.raw_os_error()];
    error.raw_os_error().is_some_and(|code| TOO_MANY.contains(&code))
}

/// Why an append was refused. Nothing was stored.
#[derive(Clone, Debug, thiserror::Error)]
pub enum AppendError {
    /// The idempotent producer's epoch or sequence does not fit.
    #[error("{code}: {reason}")]
    Producer {
        /// `OUT_OF_ORDER_SEQUENCE_NUMBER`, `INVALID_PRODUCER_EPOCH` or a transaction's code.
        code: ErrorCode,
        /// What was expected and what came.
        reason: String,
    },
    /// The batches together are larger than a segment.
    #[error("the records ({size} bytes) are larger than the segment size ({limit} bytes)")]
    TooLarge {
        /// Size of all batches.
        size: u64,
        /// `segment.bytes`.
        limit: u32,
    },
    /// A newer epoch has begun, which may have another leader.
    #[error("leader epoch {epoch} is outdated; the current epoch is {current}")]
    Fenced {
        /// The appender's epoch.
        epoch: LeaderEpoch,
        /// The one of now.
        current: LeaderEpoch,
    },
    /// A follower's batches do not continue this log.
    #[error("the batch at offset {got} does not follow the log end offset {end}")]
    Misplaced {
        /// Base offset of the batch.
        got: Offset,
        /// Log end offset.
        end: Offset,
    },
    /// The disk.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl AppendError {
    /// The protocol's code for it.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Producer { code, .. } => *code,
            Self::TooLarge { .. } => ErrorCode::RecordListTooLarge,
            Self::Fenced { .. } => ErrorCode::NotLeaderOrFollower,
            Self::Misplaced { .. } => ErrorCode::UnknownServerError,
            Self::Storage(error) => error.code(),
        }
    }
}

/// Why a read was refused.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ReadError {
    /// Before the log's start or after its end.
    #[error("offset {offset} is out of range (the log spans offsets {start} to {end})")]
    OutOfRange {
        /// The offset asked for.
        offset: Offset,
        /// Log start offset.
        start: Offset,
        /// Log end offset.
        end: Offset,
    },
    /// The disk.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl ReadError {
    /// The protocol's code for it.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            Self::Storage(error) => error.code(),
        }
    }
}

/// Why the log directories could not be opened. Each prints as one line for the operator.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has the directory.
    #[error(
        "log directory {} is in use by another broker; stop that broker, or choose another \
         directory with --log.dir",
        dir.display()
    )]
    Locked {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory is incomplete, or belongs to another node, cluster or release.
    #[error("log directory {} {problem}", dir.display())]
    Foreign {
        /// The directory.
        dir: PathBuf,
        /// What does not fit and what was expected.
        problem: String,
    },
    /// No directory can be used.
    #[error("log directory {} cannot be used: {problem}", dir.display())]
    Unusable {
        /// The directory.
        dir: PathBuf,
        /// Why.
        problem: String,
    },
}
