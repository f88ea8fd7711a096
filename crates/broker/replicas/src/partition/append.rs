//! Appends to a partition: validates the batch, and notifies the waiting requests.
//!
//! Called by Produce and by coordinators, on their own threads. The log serializes appends.

use std::sync::Arc;

use bytes::Bytes;
use gofka_core::config::{Durability, ReadOnly, SchemaRule};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, ProducerIdAndEpoch};
use gofka_core::record::{
    Batch, BatchRejection, Compression, EndTransactionMarker, Origin, split, validate,
};
use gofka_core::time::TimestampMs;
use gofka_storage::{AppendError, Condition, LogDirs, VerificationGuard};

use super::replica::Partition;
use super::rules::rules;

/// The `acks` of who wants all in-sync replicas to have the records.
const ALL: i16 = -1;

/// Why a client cannot append to `_schemas`.
const REGISTRY_STORE: &str = "only Gofka's schema registry writes to this topic. To give the topic \
                              to another registry, set registry.store=false on it";

/// Who appends, and when.
#[expect(clippy::struct_excessive_bools, reason = "independent facts about a request")]
#[derive(Clone, Copy, Debug)]
pub struct AppendOptions {
    origin: Origin,
    now: TimestampMs,
    zstd_known: bool,
    /// What must hold for a part of a transaction.
    condition: Option<Condition>,
    /// It waits for all in-sync replicas, and so wants enough of them.
    waits_for_all: bool,
    /// A client has asked for `acks=1`.
    is_acknowledged_alone: bool,
    /// The client has written before, so it is no new producer.
    is_established: bool,
    /// In no other epoch.
    epoch: Option<LeaderEpoch>,
}

impl AppendOptions {
    /// A client's produce; versions before 7 know nothing of zstd (KIP-110).
    pub fn client(now: TimestampMs, zstd_known: bool) -> Self {
        Self {
            origin: Origin::Client,
            now,
            zstd_known,
            condition: None,
            waits_for_all: true,
            is_acknowledged_alone: false,
            is_established: false,
            epoch: None,
        }
    }

    /// A coordinator of this broker.
    pub fn internal(now: TimestampMs) -> Self {
        Self { origin: Origin::Internal, ..Self::client(now, true) }
    }

    /// Notes that it holds only while this broker leads in `epoch`.
    #[must_use]
    pub fn in_epoch(mut self, epoch: LeaderEpoch) -> Self {
        self.epoch = Some(epoch);
        self
    }

    /// Notes that it belongs to a transaction, which must not have ended since it was `seen`.
    #[must_use]
    pub fn in_transaction(mut self, seen: VerificationGuard) -> Self {
        self.condition = Some(Condition::NotEnded(seen));
        self
    }

    /// Notes how many replicas the client wants to have the records (`acks`).
    #[must_use]
    pub fn with_acks(mut self, acks: i16) -> Self {
        self.waits_for_all = acks == ALL;
        self.is_acknowledged_alone = acks == 1 && self.origin == Origin::Client;
        self
    }

    /// Notes whether the client has written before, to any partition.
    #[must_use]
    pub fn established(mut self, is_established: bool) -> Self {
        self.is_established = is_established;
        self
    }

    fn check(&self, batches: &[Batch]) -> Result<(), BatchRejection> {
        let zstd = Some(Compression::Zstd);
        if !self.zstd_known && batches.iter().any(|b| b.header.attributes.compression() == zstd) {
            return Err(BatchRejection::new(
                ErrorCode::UnsupportedCompressionType,
                "zstd requires Produce version 7 or later",
            ));
        }
        let transactional = batches.iter().any(|b| b.header.attributes.is_transactional());
        if self.origin == Origin::Client && transactional && self.condition.is_none() {
            let message = "transactional records require a transactional id";
            let code = ErrorCode::TransactionalIdAuthorizationFailed;
            return Err(BatchRejection::new(code, message));
        }
        Ok(())
    }
}

/// The end of a transaction, as partitions get it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ended {
    /// Whose transaction.
    pub producer: ProducerIdAndEpoch,
    /// How it ends.
    pub marker: EndTransactionMarker,
    /// Rises with each end that a coordinator decides; -1 of who counts none.
    pub number: i64,
    /// Its epoch is above that of the transaction that it ends.
    pub raises_epoch: bool,
}

/// A successful append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// Offset of the first record.
    pub first_offset: Offset,
    /// Offset of the last record.
    pub last_offset: Offset,
    /// The broker's timestamp, where the topic has `LogAppendTime`.
    pub log_append_time: Option<TimestampMs>,
    /// Log start offset at that moment.
    pub log_start_offset: Offset,
    /// The leader epoch in which it was appended.
    pub epoch: LeaderEpoch,
    /// It was there already.
    pub duplicate: bool,
}

impl Appended {
    /// What the high watermark must reach for all of it to be committed.
    pub fn commit_offset(&self) -> Offset {
        self.last_offset.plus(1)
    }
}

impl Partition {
    /// Validates and appends `records` as they came from the wire. On return their order is
    /// fixed; [`Partition::committed`] tells when they are safe.
    pub fn append(
        self: &Arc<Self>,
        records: Bytes,
        options: AppendOptions,
    ) -> Result<Appended, BatchRejection> {
        // Before anything else: what is decided below holds in this epoch, and the log refuses it
        // in a later one, in which another broker may lead.
        let status = self.status();
        let epoch = options.epoch.unwrap_or(status.epoch());
        let checked = status.check_append(options.origin, options.waits_for_all);
        checked.map_err(|code| BatchRejection::new(code, ""))?;
        if self.awaits_producer_state() {
            return Err(BatchRejection::new(ErrorCode::NotLeaderOrFollower, ""));
        }
        if options.is_acknowledged_alone {
            self.drain.check().map_err(|code| BatchRejection::new(code, ""))?;
        }
        let config = self.config.load();
        if matches!(config.schema_rule, SchemaRule::RegistryStore)
            && options.origin == Origin::Client
        {
            return Err(BatchRejection::new(ErrorCode::InvalidTopicException, REGISTRY_STORE));
        }
        if let Some((code, why)) = config.read_only.map(ReadOnly::refusal) {
            return Err(BatchRejection::new(code, why));
        }
        let batches = split(records)?;
        options.check(&batches)?;
        let batches = validate(batches, &rules(&config, options.origin, options.now))?;
        if options.origin == Origin::Client {
            // Not for coordinators: who reads must be able to commit, and so to let records go.
            let bytes = batches.iter().map(|batch| batch.header.size() as u64).sum();
            let room = self.log.check_space(bytes);
            room.map_err(|error| self.refusal(&error.into()))?;
            for batch in &batches {
                self.check_producer_memory(&batch.header, options.is_established, options.now)?;
                self.check_age(&batch.header, &config, options.now);
            }
        }
        let appended = match options.condition {
            Some(condition) => self.log.append_if(&batches, epoch, options.now, condition),
            None => self.log.append_as_leader(&batches, epoch, options.now),
        };
        let info = appended.map_err(|error| self.refusal(&error))?;
        if !info.duplicate {
            let bytes = batches.iter().map(|batch| batch.header.size() as u64).sum();
            let records = batches.iter().map(|batch| i64::from(batch.header.record_count)).sum();
            self.appended(bytes, records);
            if options.origin == Origin::Client && self.high_watermark() <= info.last_offset {
                self.add_to_backlog(bytes);
            }
        }
        if options.is_acknowledged_alone {
            let noted = self.drain.acknowledge(info.last_offset.plus(1));
            noted.map_err(|code| BatchRejection::new(code, ""))?;
        }
        let start = info.log_start_offset;
        Ok(Appended {
            first_offset: info.first_offset,
            last_offset: info.last_offset,
            log_append_time: info.log_append_time,
            log_start_offset: self.remote().map_or(start, |remote| remote.start(start)),
            epoch,
            duplicate: info.duplicate,
        })
    }

    /// Appends the end of a transaction, unless it is there already.
    pub fn append_marker(
        self: &Arc<Self>,
        ended: &Ended,
        epoch: Option<LeaderEpoch>,
        now: TimestampMs,
    ) -> Result<Appended, ErrorCode> {
        if self.config.load().read_only.is_some_and(ReadOnly::is_mirror) {
            return self.skip_marker(ended, epoch);
        }

        let Ended { number, raises_epoch, .. } = *ended;
        let condition = Some(Condition::NewMarker { number, raises_epoch });
        let options = AppendOptions { condition, epoch, ..AppendOptions::internal(now) };
        let appended = self.append(ended.marker.batch(ended.producer, now).bytes, options);
        appended.map_err(|rejection| rejection.error)
    }

    /// A transaction can include a mirrored partition, although it cannot write there. Its marker
    /// would take an offset of the source.
    fn skip_marker(
        &self,
        ended: &Ended,
        epoch: Option<LeaderEpoch>,
    ) -> Result<Appended, ErrorCode> {
        let epoch = epoch.unwrap_or(self.leader_epoch());
        self.check_leader(epoch)?;
        let mut producers = self.log.active_producers().into_iter();
        if producers.any(|it| it.producer_id == ended.producer.id && it.current_txn_start.is_some())
        {
            // This broker may be about to learn of the cut-over. The coordinator retries.
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let last = self.high_watermark().plus(-1);
        Ok(Appended {
            first_offset: last,
            last_offset: last,
            log_append_time: None,
            log_start_offset: self.log_start_offset(),
            epoch,
            duplicate: true,
        })
    }

    /// Appends `batches` of a backup or of a mirror's source with their offsets and epochs, while
    /// this broker leads in `epoch`. Returns the log end offset. Waits for the disk.
    pub fn append_numbered(
        self: &Arc<Self>,
        dirs: &LogDirs,
        batches: &[Batch],
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Offset, BatchRejection> {
        let checked =
            self.check_leader(epoch).and(self.status().check_append(Origin::Internal, true));
        checked.map_err(|code| BatchRejection::new(code, code.to_string()))?;
        let bytes = batches.iter().map(|batch| batch.header.size() as u64).sum();
        let records = batches.iter().map(|batch| i64::from(batch.header.record_count)).sum();
        self.log.check_space(bytes).map_err(|error| self.refusal(&error.into()))?;
        let appended = dirs.append_numbered(&self.log, batches, Some(epoch), now);
        let end = appended.map_err(|error| self.refusal(&error))?;
        self.appended(bytes, records);
        Ok(end)
    }

    /// Makes an append known to followers, commits it or has it synced first, as the settings say.
    fn appended(self: &Arc<Self>, bytes: u64, records: i64) {
        // Those of now: who changes them to `fsync` has what is in the log by then synced.
        let config = self.config.load();
        self.metrics.produced(records.unsigned_abs(), bytes);
        self.note_append(bytes);
        if config.durability == Durability::Fsync {
            self.flusher().request(self);
            if self.is_replicated() {
                // Nothing more is synced yet, but the leader has to know the new end of its log.
                self.raise_high_watermark();
            }
            return;
        }
        self.raise_high_watermark();
        self.sync_in_time(&config);
    }

    fn refusal(&self, error: &AppendError) -> BatchRejection {
        if let AppendError::Storage(storage) = error {
            self.note_failure(storage, "append");
        }
        BatchRejection::new(error.code(), error.to_string())
    }
}
