//! What the log remembers of idempotent and transactional producers (KIP-98), so that a batch
//! sent twice is stored once and sequences have no gap.
//!
//! Owned by `log` under its writer's lock. Two steps: `check` decides before the batch is
//! written, `commit` remembers it once it is. Recovery replays headers with `replay`.

mod entry;
mod snapshot;
mod summary;

pub use entry::PRODUCER_RETRY_TIME_MS;
pub(crate) use entry::{BatchMetadata, ProducerEntry};
pub(crate) use summary::ProducerSummary;

use crate::error::AppendError;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, Sequence,
};
use gofka_core::record::{
    BatchHeader, EndTransactionMarker, FOREIGN_COORDINATOR_EPOCH, PRODUCER_RESET, resets_producers,
};
use gofka_core::time::TimestampMs;
use std::collections::{BTreeMap, HashMap};

/// A transaction that a marker has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompletedTxn {
    pub(crate) producer_id: ProducerId,
    pub(crate) first_offset: Offset,
    /// The marker's.
    pub(crate) last_offset: Offset,
    pub(crate) aborted: bool,
}

/// The result of `check`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Verdict {
    /// Not of an idempotent producer.
    Plain,
    /// The producer's state once the batch is written.
    Next(ProducerEntry),
    /// The batch is in the log.
    Duplicate(BatchMetadata),
}

/// Where the last records of a producer are in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LastRecords {
    /// The last offset of its last batch in its epoch, or -1.
    pub(crate) batch_end: Offset,
    /// Its last marker's offset; -1 where there is none, and after a restart.
    pub(crate) marker: Offset,
}

/// The state of one producer in the log (DescribeProducers).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerStatus {
    /// The producer.
    pub producer_id: ProducerId,
    /// Its latest epoch.
    pub epoch: ProducerEpoch,
    /// Sequence of its last record, or -1.
    pub last_sequence: Sequence,
    /// Largest timestamp of its last batch.
    pub last_timestamp: TimestampMs,
    /// Epoch of the transaction coordinator that wrote its last marker, or -1.
    pub coordinator_epoch: i32,
    /// First offset of its open transaction.
    pub current_txn_start: Option<Offset>,
}

/// The most producers whose first batch is awaited. Beyond that, others are evicted.
const AWAITED_MAX: usize = 10_000;

/// The state of a producer's transaction in a log when it was verified. An append in the
/// transaction names it, so that no transaction that has ended meanwhile begins again (KIP-890).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerificationGuard {
    /// Whose it is.
    pub producer: ProducerIdAndEpoch,
    /// It has records here that have no marker yet.
    pub is_open: bool,
    /// The last end of one.
    pub(crate) last_marker: Offset,
}

/// The condition for an append in a transaction.
#[derive(Clone, Copy, Debug)]
pub enum Condition {
    /// The transaction has not ended since it was verified.
    NotEnded(VerificationGuard),
    /// The marker that is appended is not there yet, so it does not end the next transaction.
    NewMarker {
        /// Rises with each marker of a coordinator; -1 for none. Only the leader that has appended
        /// a marker knows its number.
        number: i64,
        /// The marker must have a higher epoch than a transaction that is open (KIP-1228).
        raises_epoch: bool,
    },
}

/// All producers of one log.
#[derive(Clone, Debug, Default)]
pub(crate) struct ProducerState {
    producers: HashMap<ProducerId, ProducerEntry>,
    /// Open transactions by their first offset.
    open_txns: BTreeMap<Offset, ProducerId>,
    /// Ended ones whose marker is not below the high watermark yet: first offset to marker.
    unreplicated_txns: BTreeMap<Offset, Offset>,
    /// For unknown producers: the first batch that waits for the verification of its transaction.
    /// Later batches do not overtake it.
    awaited: HashMap<ProducerId, (ProducerEpoch, Sequence)>,
    /// The leader epoch of the last batch of any producer, or of a reset after that batch.
    leader_epoch: LeaderEpoch,
}

impl ProducerState {
    /// Forgets the producers if a mirror's cut-over lies between their batches and `epoch`.
    pub(crate) fn enter_epoch(&mut self, epoch: LeaderEpoch) {
        if resets_producers(self.leader_epoch, epoch) {
            self.reset();
            self.leader_epoch = epoch;
        }
    }

    #[cold]
    fn reset(&mut self) {
        self.producers.retain(|_, entry| entry.current_txn_start.is_some());
    }

    /// The epoch can fall, because a follower enters its leader's epoch before it has caught up.
    fn note_epoch(&mut self, header: &BatchHeader) {
        if header.leader_epoch > LeaderEpoch::NONE {
            self.leader_epoch = header.leader_epoch;
        }
    }

    /// The present state of the transaction of `producer`.
    pub(crate) fn verification_guard(&self, producer: ProducerIdAndEpoch) -> VerificationGuard {
        let known = self.producers.get(&producer.id);
        VerificationGuard {
            producer,
            is_open: known.is_some_and(|entry| {
                entry.epoch == producer.epoch && entry.current_txn_start.is_some()
            }),
            last_marker: known.map_or(Offset::NONE, |entry| entry.last_marker),
        }
    }

    /// Notes that a batch from `first` on waits to know whether it is a part of its transaction.
    pub(crate) fn expect(&mut self, producer: ProducerIdAndEpoch, first: Sequence) {
        let ProducerIdAndEpoch { id, epoch } = producer;
        if self.producers.contains_key(&id) {
            return;
        }
        if self.awaited.len() >= AWAITED_MAX {
            self.awaited.clear();
        }
        let awaited = self.awaited.entry(id).or_insert((epoch, first));
        if awaited.0 < epoch || awaited.0 == epoch && first < awaited.1 {
            *awaited = (epoch, first);
        }
    }

    /// An error where an earlier batch of a producer that nothing is known of was expected.
    pub(crate) fn check_expected(&self, header: &BatchHeader) -> Result<(), AppendError> {
        let (id, first) = (header.producer_id, header.base_sequence);
        let awaited = self.awaited.get(&id).filter(|awaited| awaited.0 == header.producer_epoch);
        match awaited {
            Some((_, awaited)) if first > *awaited && !self.producers.contains_key(&id) => {
                let reason =
                    format!("producer {id} sent sequence {first} where {awaited} was expected");
                Err(refuse(ErrorCode::OutOfOrderSequenceNumber, reason))
            }
            _ => Ok(()),
        }
    }

    /// An error where the transaction of `producer` has ended since it was verified with `guard`,
    /// or its producer is fenced.
    pub(crate) fn check_guard(
        &self,
        producer: ProducerIdAndEpoch,
        guard: VerificationGuard,
    ) -> Result<(), AppendError> {
        let ProducerIdAndEpoch { id, epoch } = producer;
        if let Some(entry) = self.producers.get(&id).filter(|entry| entry.epoch > epoch) {
            return Err(fenced(producer, entry.epoch));
        }
        if producer != guard.producer {
            let reason = format!("producer {id} is not part of the transaction");
            return Err(refuse(ErrorCode::InvalidProducerIdMapping, reason));
        }
        if self.verification_guard(producer).last_marker == guard.last_marker {
            return Ok(());
        }
        let reason = format!("the transaction of producer {id} has ended");
        Err(refuse(ErrorCode::InvalidTxnState, reason))
    }

    /// An error where a marker of `producer` would end a transaction of its own epoch: that has
    /// begun after the marker was decided. The last epoch cannot be raised.
    pub(crate) fn check_raised(&self, producer: ProducerIdAndEpoch) -> Result<(), AppendError> {
        if producer.epoch.0 < i16::MAX && self.verification_guard(producer).is_open {
            let reason =
                format!("the marker belongs to an earlier transaction of producer {}", producer.id);
            return Err(refuse(ErrorCode::InvalidProducerEpoch, reason));
        }
        Ok(())
    }

    /// The offset of the existing marker, if a coordinator repeats one or sends an outdated one.
    pub(crate) fn find_marker(
        &self,
        producer: ProducerId,
        marker: EndTransactionMarker,
        number: i64,
    ) -> Option<Offset> {
        let known = self.producers.get(&producer)?;
        let is_known = number >= 0
            && known.coordinator_epoch == marker.coordinator_epoch
            && known.marker_number >= number;
        is_known.then_some(known.last_marker)
    }

    /// Decides on a batch whose base offset is set. `pending` is the producer's state after
    /// earlier batches of the same append.
    pub(crate) fn check(
        &self,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        pending: Option<&ProducerEntry>,
    ) -> Result<Verdict, AppendError> {
        if header.producer_id == ProducerId::NONE {
            return Ok(Verdict::Plain);
        }
        let known = pending.or_else(|| self.producers.get(&header.producer_id));
        if let Some(entry) = known {
            if !header.attributes.is_control()
                && let Some(metadata) = entry.find_duplicate(header)
            {
                return Ok(Verdict::Duplicate(metadata));
            }
            check_epoch(entry, header, marker)?;
            if !header.attributes.is_control() {
                check_sequence(entry, header)?;
                check_transaction(entry, header)?;
            }
        }
        Ok(Verdict::Next(ProducerEntry::after(known, header, marker)))
    }

    /// Remembers a batch that was written. The transaction that it ended, if any.
    pub(crate) fn commit(
        &mut self,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        mut next: ProducerEntry,
        now: TimestampMs,
    ) -> Option<CompletedTxn> {
        next.last_seen = now;
        next.is_restored = false;
        if !self.awaited.is_empty() {
            self.awaited.remove(&header.producer_id);
        }
        if marker.is_some() && header.producer_id == PRODUCER_RESET {
            self.reset();
        }
        self.note_epoch(header);
        let before = self.producers.insert(header.producer_id, next);
        if marker.is_some_and(|marker| marker.coordinator_epoch == FOREIGN_COORDINATOR_EPOCH) {
            self.producers.remove(&header.producer_id);
        }
        let first_before = before.and_then(|entry| entry.current_txn_start);
        if let (None, Some(first)) = (first_before, next.current_txn_start) {
            self.open_txns.insert(first, header.producer_id);
        }
        let first_offset = first_before.filter(|_| next.current_txn_start.is_none())?;
        self.open_txns.remove(&first_offset);
        self.unreplicated_txns.insert(first_offset, header.last_offset());
        Some(CompletedTxn {
            producer_id: header.producer_id,
            first_offset,
            last_offset: header.last_offset(),
            aborted: marker.is_some_and(|marker| !marker.commits),
        })
    }

    /// Applies a batch of the log, without validation.
    pub(crate) fn replay(
        &mut self,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        now: TimestampMs,
    ) -> Option<CompletedTxn> {
        if header.producer_id == ProducerId::NONE {
            return None;
        }
        self.enter_epoch(header.leader_epoch);
        let known = self.producers.get(&header.producer_id);
        let next = ProducerEntry::after(known, header, marker);
        self.commit(header, marker, next, now)
    }

    /// The producers that have no batch from `offset` on, and no open transaction.
    pub(crate) fn before(&self, offset: Offset) -> Self {
        let is_before = |entry: &ProducerEntry| {
            entry.current_txn_start.is_none()
                && entry.last().is_none_or(|it| it.last_offset < offset)
        };
        let earlier = self.producers.iter().filter(|(_, entry)| is_before(entry));
        let producers = earlier.map(|(id, entry)| (*id, *entry)).collect();
        Self { producers, leader_epoch: self.leader_epoch, ..Self::default() }
    }

    /// Whether no producer is known.
    pub(crate) fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    /// Remembers the batch, and nothing but the batch, of an idempotent producer.
    pub(crate) fn note(&mut self, header: &BatchHeader) {
        if header.producer_id == ProducerId::NONE {
            return;
        }
        let is_marker = header.attributes.is_control();
        if is_marker && header.producer_id == PRODUCER_RESET
            || resets_producers(self.leader_epoch, header.leader_epoch)
        {
            self.producers.clear();
        }
        self.note_epoch(header);
        if !is_marker {
            let known = self.producers.get(&header.producer_id);
            let next = ProducerEntry::after(known, header, None);
            self.producers.insert(header.producer_id, next);
        }
    }

    /// Takes what refuses late markers, and is not in the log, from the state that this replaces.
    pub(crate) fn keep_marker_fences(&mut self, replaced: &Self) {
        for (id, entry) in &mut self.producers {
            if let Some(old) = replaced.producers.get(id)
                && old.last_marker >= entry.last_marker
            {
                entry.last_marker = old.last_marker;
                entry.marker_number = old.marker_number;
            }
        }
    }

    /// Takes the batches before the last one from a state that ends where this one does.
    pub(crate) fn restore_batches(&mut self, earlier: &Self) {
        for (id, entry) in &mut self.producers {
            if let Some(earlier) = earlier.producers.get(id) {
                entry.restore_batches(earlier);
            }
        }
    }

    /// First offset that belongs to an open transaction, or to one whose marker is not
    /// replicated.
    pub(crate) fn first_unstable_offset(&self) -> Option<Offset> {
        let open = self.open_txns.keys().next();
        let unreplicated = self.unreplicated_txns.keys().next();
        open.into_iter().chain(unreplicated).min().copied()
    }

    /// Each open transaction, with its first offset.
    pub(crate) fn open_transactions(&self) -> impl Iterator<Item = (ProducerId, Offset)> {
        self.open_txns.iter().map(|(first, producer)| (*producer, *first))
    }

    pub(crate) fn first_open_offset(&self) -> Option<Offset> {
        self.open_txns.keys().next().copied()
    }

    /// The last stable offset once `completed` counts as ended.
    pub(crate) fn last_stable_offset_after(&self, completed: &CompletedTxn) -> Offset {
        let open = self.open_txns.keys().next().copied();
        open.unwrap_or(completed.last_offset.plus(1))
    }

    /// Whether a transaction is open whose producer last wrote before `limit`.
    pub(crate) fn has_late_transaction(&self, limit: TimestampMs) -> bool {
        let is_late = |id| self.producers.get(id).is_some_and(|entry| entry.last_seen < limit);
        self.open_txns.values().any(is_late)
    }

    /// Lets go of transactions whose marker is below the high watermark.
    pub(crate) fn note_high_watermark(&mut self, high_watermark: Offset) {
        self.unreplicated_txns.retain(|_, marker| *marker >= high_watermark);
    }

    /// Removes producers that were idle for `expiration_ms` and have no transaction.
    pub(crate) fn expire(&mut self, now: TimestampMs, expiration_ms: i64) {
        self.producers.retain(|id, entry| {
            // Compaction keeps the last marker of a known producer, and new replicas need it.
            *id == PRODUCER_RESET
                || entry.current_txn_start.is_some()
                || !entry.is_idle_for(expiration_ms, now)
        });
        self.producers.shrink_to_fit();
    }

    /// The records that must stay in the log, so that each producer is known without a snapshot.
    pub(crate) fn last_records(&self) -> HashMap<ProducerId, LastRecords> {
        let last_records = |entry: &ProducerEntry| LastRecords {
            batch_end: entry.last().map_or(Offset::NONE, |metadata| metadata.last_offset),
            marker: entry.last_marker,
        };
        self.producers.iter().map(|(id, entry)| (*id, last_records(entry))).collect()
    }

    pub(crate) fn contains(&self, producer: ProducerId) -> bool {
        self.producers.contains_key(&producer)
    }

    /// An upper bound: after it has doubled, a hash table has 16 slots for 7 entries.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.producers.len() * (size_of::<(ProducerId, ProducerEntry)>() * 16 / 7)
    }

    pub(crate) fn len(&self) -> usize {
        self.producers.len()
    }

    pub(crate) fn highest_id(&self) -> Option<ProducerId> {
        // A client can claim to be any: that does not use up all ids.
        self.producers.keys().filter(|id| id.0 < 1 << 53).max().copied()
    }

    pub(crate) fn describe(&self) -> Vec<ProducerStatus> {
        let real = self.producers.iter().filter(|(id, _)| **id != PRODUCER_RESET);
        let mut all: Vec<ProducerStatus> = real.map(status).collect();
        all.sort_unstable_by_key(|status| status.producer_id);
        all
    }
}

fn status((id, entry): (&ProducerId, &ProducerEntry)) -> ProducerStatus {
    ProducerStatus {
        producer_id: *id,
        epoch: entry.epoch,
        last_sequence: entry.last().map_or(Sequence::NONE, |metadata| metadata.last_sequence),
        last_timestamp: entry.last_timestamp,
        coordinator_epoch: entry.coordinator_epoch,
        current_txn_start: entry.current_txn_start,
    }
}

fn fenced(producer: ProducerIdAndEpoch, newer: ProducerEpoch) -> AppendError {
    let ProducerIdAndEpoch { id, epoch } = producer;
    let reason = format!("epoch {epoch} of producer {id} is older than its current epoch {newer}");
    refuse(ErrorCode::InvalidProducerEpoch, reason)
}

fn refuse(code: ErrorCode, reason: String) -> AppendError {
    AppendError::Producer { code, reason }
}

fn check_epoch(
    entry: &ProducerEntry,
    header: &BatchHeader,
    marker: Option<EndTransactionMarker>,
) -> Result<(), AppendError> {
    if header.producer_epoch < entry.epoch {
        return Err(fenced(header.producer(), entry.epoch));
    }
    if let Some(marker) = marker
        && marker.coordinator_epoch < entry.coordinator_epoch
    {
        let reason = format!(
            "coordinator epoch {} is older than {}",
            marker.coordinator_epoch, entry.coordinator_epoch
        );
        return Err(refuse(ErrorCode::TransactionCoordinatorFenced, reason));
    }
    Ok(())
}

fn check_sequence(entry: &ProducerEntry, header: &BatchHeader) -> Result<(), AppendError> {
    let id = header.producer_id;
    let first = header.base_sequence;
    // An entry that never had an epoch says nothing; neither does a producer whose records were
    // all deleted, which has no entry. Coordinators count no sequences.
    if entry.epoch == ProducerEpoch::NONE || first == Sequence::NONE {
        return Ok(());
    }
    let expected = if header.producer_epoch == entry.epoch {
        entry.last().map_or(Sequence(0), |metadata| metadata.last_sequence.plus(1))
    } else {
        Sequence(0)
    };
    if first == expected {
        return Ok(());
    }
    let reason = format!("producer {id} sent sequence {first} where {expected} was expected");
    Err(refuse(ErrorCode::OutOfOrderSequenceNumber, reason))
}

fn check_transaction(entry: &ProducerEntry, header: &BatchHeader) -> Result<(), AppendError> {
    if entry.current_txn_start.is_some() && !header.attributes.is_transactional() {
        let reason =
            format!("producer {} wrote outside of its open transaction", header.producer_id);
        return Err(refuse(ErrorCode::InvalidTxnState, reason));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
