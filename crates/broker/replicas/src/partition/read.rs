//! Reading a partition, up to what its reader may see.
//!
//! Called by Fetch and by coordinators that load, on their own threads.

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_node::log;
use gofka_storage::{AbortedTransaction, Log, ReadError, Records, StorageError};
use gofka_tiered::Batches;
use gofka_wire::{FileRange, Part};

use super::replica::Partition;

/// Which records a reader may see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// Everything below the high watermark.
    ReadUncommitted,
    /// Nothing of an open transaction, nor anything after one.
    ReadCommitted,
    /// All that there is, committed or not: for followers alone.
    Everything,
}

/// One read.
#[derive(Clone, Debug)]
pub struct PartitionRead {
    /// Whole batches.
    pub records: Records,
    /// The offset after them.
    pub next_offset: Offset,
    /// When it was read.
    pub high_watermark: Offset,
    /// When it was read; never above the high watermark.
    pub last_stable_offset: Offset,
    /// When it was read; for a follower, [`Log::confirmed_start`].
    pub log_start_offset: Offset,
    /// When it was read.
    pub log_end_offset: Offset,
    /// Aborted transactions among the records, for `ReadCommitted`.
    pub aborted: Vec<AbortedTransaction>,
    /// Set if the records are being downloaded from the object store: [`Partition::arrivals`]
    /// before the read. The partition's waiters are woken when the download ends.
    pub downloading: Option<u64>,
}

/// What to read.
#[derive(Clone, Copy, Debug)]
pub struct ReadRequest {
    /// The first offset.
    pub from: Offset,
    /// Bytes at most.
    pub max_bytes: usize,
    /// Which records.
    pub isolation: Isolation,
    /// One batch comes even if it is larger.
    pub at_least_one_batch: bool,
}

/// Records as a part of a message, without copying them.
pub fn part_of(records: &Records) -> Part {
    match records {
        Records::Loaded(bytes) => bytes.clone().into(),
        Records::InFile(range) => {
            let (file, position, len) = (range.file().clone(), range.position(), range.len());
            Part::File(FileRange { file, position, len })
        }
    }
}

impl Partition {
    /// Reads whole batches from `from` on.
    pub fn read(&self, request: &ReadRequest) -> Result<PartitionRead, ErrorCode> {
        // In this order: the local start rises only after the upload is known.
        let local_start = self.log.log_start_offset();
        let remote = self.remote().filter(|_| request.isolation != Isolation::Everything);
        let Some(remote) = remote else {
            return match self.read_local(request) {
                // A follower may remove uploaded records before it has heard of their upload.
                Err(ErrorCode::OffsetOutOfRange) if self.is_unknown_upload(request) => {
                    Err(ErrorCode::ReplicaNotAvailable)
                }
                read => read,
            };
        };
        let log_start_offset = remote.start(local_start);
        if request.from < log_start_offset {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let read = match self.read_local(request) {
            Err(ErrorCode::OffsetOutOfRange) if request.from < self.log.log_start_offset() => {
                self.read_remote(request)
            }
            read => read,
        };
        Ok(PartitionRead { log_start_offset, ..read? })
    }

    fn is_unknown_upload(&self, request: &ReadRequest) -> bool {
        request.isolation != Isolation::Everything
            && (Offset::ZERO..self.log.log_start_offset()).contains(&request.from)
            && self.config.load().tiering.is_some()
            && (!self.leads() || self.remote().is_some())
    }

    /// Reads records that have left the disk.
    fn read_remote(&self, request: &ReadRequest) -> Result<PartitionRead, ErrorCode> {
        // Loaded again, because the segment may have been uploaded and removed just now.
        let remote = self.remote().ok_or(ErrorCode::OffsetOutOfRange)?;
        let (from, local_start) = (request.from, self.log.log_start_offset());
        if from < remote.stored.start {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if from >= remote.stored.end {
            // At the leader, the records in between were lost in a rollback of the metadata.
            let after_gap = ReadRequest { from: local_start, ..*request };
            return if self.leads() {
                self.read_local(&after_gap)
            } else {
                Err(ErrorCode::ReplicaNotAvailable)
            };
        }
        let (arrivals, end) = (self.arrivals(), self.readable_end(request.isolation));
        let last_stable_offset = self.last_stable_offset();
        let offsets = PartitionRead {
            records: Records::default(),
            next_offset: from,
            high_watermark: self.high_watermark(),
            last_stable_offset,
            log_start_offset: remote.stored.start,
            log_end_offset: self.log.log_end_offset(),
            aborted: Vec::new(),
            downloading: None,
        };
        Ok(match remote.read(from..end, request.max_bytes, request.at_least_one_batch)? {
            Some(Batches { bytes, next_offset, mut aborted }) => {
                aborted.retain(|_| request.isolation == Isolation::ReadCommitted);
                PartitionRead { records: Records::Loaded(bytes), next_offset, aborted, ..offsets }
            }
            None => PartitionRead { downloading: Some(arrivals), ..offsets },
        })
    }

    /// Reads records on the disk.
    fn read_local(&self, request: &ReadRequest) -> Result<PartitionRead, ErrorCode> {
        self.check_open()?;
        let high_watermark = self.high_watermark();
        let last_stable_offset = self.log.last_stable_offset().min(high_watermark);
        let log_end_offset = self.log.log_end_offset();
        let mut up_to = match request.isolation {
            Isolation::Everything => log_end_offset,
            Isolation::ReadUncommitted => high_watermark,
            Isolation::ReadCommitted => last_stable_offset,
        };
        let local_start = self.log.log_start_offset();
        let log_start_offset = match request.isolation {
            Isolation::Everything => self.log.confirmed_start(),
            Isolation::ReadUncommitted | Isolation::ReadCommitted => local_start,
        };
        if request.from == up_to && request.from >= local_start {
            // At the end, where most readers are most of the time.
            return Ok(PartitionRead {
                records: Records::default(),
                next_offset: request.from,
                high_watermark,
                last_stable_offset,
                log_start_offset,
                log_end_offset,
                aborted: Vec::new(),
                downloading: None,
            });
        }
        if self.awaits_verified_segments(request.from) {
            return Err(ErrorCode::CorruptMessage);
        }

        if request.isolation == Isolation::ReadCommitted && self.log.is_damaged() {
            let undecided = self.log.undecided_offsets().filter(|range| range.start > request.from);
            up_to = undecided.map_or(up_to, |range| range.start.min(up_to));
        }

        let read = self
            .log
            .read(request.from, request.max_bytes, up_to, request.at_least_one_batch)
            .map_err(|error| self.read_failure(&error, request.from))?;
        let mut aborted = Vec::new();
        if request.isolation == Isolation::ReadCommitted && !read.records.is_empty() {
            aborted = self
                .log
                .aborted_transactions(request.from, read.next_offset)
                .map_err(|error| self.read_failure(&error.into(), request.from))?;
            if self.log.log_start_offset() > request.from {
                // Retention may have taken what tells of them since the records were found.
                return Err(ErrorCode::OffsetOutOfRange);
            }
        }
        Ok(PartitionRead {
            records: read.records,
            next_offset: read.next_offset,
            high_watermark,
            last_stable_offset,
            log_start_offset,
            log_end_offset,
            aborted,
            downloading: None,
        })
    }

    /// Offset below which no transaction is open; never above the high watermark.
    pub fn last_stable_offset(&self) -> Offset {
        // In this order: a transaction that begins meanwhile lies above it.
        let high_watermark = self.high_watermark();
        self.log.last_stable_offset().min(high_watermark)
    }

    /// The end of what a reader may see.
    pub fn readable_end(&self, isolation: Isolation) -> Offset {
        match isolation {
            Isolation::Everything => self.log.log_end_offset(),
            Isolation::ReadUncommitted => self.high_watermark(),
            Isolation::ReadCommitted => self.last_stable_offset(),
        }
    }

    /// Whether a read from `from` on begins without waiting for the disk, as far as one can tell.
    pub fn is_hot(&self, from: Offset, isolation: Isolation) -> bool {
        from >= self.readable_end(isolation)
            || from < self.log.log_start_offset()
            || self.log.is_hot(from)
    }

    /// Loads records that were found in their file, for a read from offset `from`. Blocks.
    pub fn load(&self, records: Records, from: Offset) -> Result<Bytes, ErrorCode> {
        records.load().map_err(|error| self.read_failure(&ReadError::Storage(error), from))
    }

    /// Loads and verifies `records`, read from offset `from`, so that sending them does not wait
    /// for the disk. The result is shorter if a later batch is corrupt. Blocks.
    pub fn load_for_sending(&self, records: Records, from: Offset) -> Result<Records, ErrorCode> {
        let bytes = self.load(records.clone(), from)?;
        // Sending verified records from the page cache saves a copy.
        let is_cached = bytes.len() == records.len() && records.is_warm();
        Ok(if is_cached { records } else { Records::Loaded(bytes) })
    }

    /// Reads batches from the object store, whether or not the disk has them. Empty if `from` is
    /// not uploaded, and `None` while the batches are being downloaded.
    pub(crate) fn read_uploaded(
        &self,
        from: Offset,
        max_bytes: usize,
    ) -> Result<Option<Bytes>, ErrorCode> {
        match self.remote() {
            Some(remote) if (remote.stored.start..remote.stored.end).contains(&from) => {
                let batches = remote.read(from..remote.stored.end, max_bytes, true)?;
                Ok(batches.map(|batches| batches.bytes))
            }
            _ => Ok(Some(Bytes::new())),
        }
    }

    /// Does `work`, which may let go of the oldest records, and has followers hear if it did.
    pub fn trimming<T>(&self, work: impl FnOnce(&Log) -> T) -> T {
        let start = self.log.log_start_offset();
        let done = work(&self.log);
        if self.log.log_start_offset() > start {
            self.wake_waiters();
        }
        done
    }

    /// Wakes the requests that wait for records, also of followers that have parked the partition.
    pub fn wake_waiters(&self) {
        self.leadership.waiters().release_all();
    }

    /// Logs a failed read, has corrupt records repaired, and gives the code for the client.
    pub fn read_failure(&self, error: &ReadError, from: Offset) -> ErrorCode {
        if let ReadError::Storage(storage) = error
            && !matches!(storage, StorageError::Closed)
        {
            if !self.is_known_damage(storage) {
                log::error!(partition = %self.name(), %from, %error, "storage failed during read");
            }
            self.suspect(storage);
        }
        error.code()
    }
}
