//! Reads the partitions of one fetch in turn, within its byte limits.

use std::mem;

use gofka_core::error::ErrorCode;
use gofka_core::fetch_session::{FetchTarget, PartitionKey, SessionPartitionState};
use gofka_core::ids::{LeaderEpoch, NodeId, Offset};
use gofka_core::record::{BATCH_HEADER_SIZE, is_start_filler};
use gofka_core::replica::{self, Position};
use gofka_replicas::partition::{Isolation, Partition, PartitionRead, ReadRequest};
use gofka_storage::{AbortedTransaction, Records};

use super::plan::{Limits, Repair, Source};
use super::replica_selector::ReplicaSelector;
use crate::leader_hint::LeaderHint;

/// The downloads that one fetch waits for. A response has room for about half as many blocks, and
/// further ones would be evicted before a slow consumer asks for them.
const DOWNLOADS_MAX: usize = 32;

/// The result of reading one partition.
#[derive(Clone, Debug)]
pub(super) struct Outcome {
    pub(super) error: ErrorCode,
    pub(super) high_watermark: Offset,
    pub(super) last_stable_offset: Offset,
    pub(super) log_start_offset: Offset,
    /// The end of the readable range at the time of the read.
    pub(super) readable_end: Offset,
    pub(super) records: Records,
    /// How many offsets the records span from the fetch offset on. Equals the record count unless
    /// compaction has left gaps.
    pub(super) record_count: u64,
    /// Null unless the client uses `read_committed`.
    pub(super) aborted: Option<Vec<AbortedTransaction>>,
    /// Where the client's log diverges from this one: the epoch and its end offset.
    pub(super) diverging: Option<(LeaderEpoch, Offset)>,
    pub(super) leader_hint: Option<LeaderHint>,
    /// The preferred read replica.
    pub(super) preferred_replica: Option<NodeId>,
    /// The response must be sent without waiting.
    pub(super) is_urgent: bool,
    /// There are more records than the client's limit allows.
    pub(super) has_more: bool,
    /// The high watermark is above what the follower knows.
    pub(super) is_committed_further: bool,
    /// See [`gofka_replicas::partition::PartitionRead::downloading`].
    pub(super) downloading: Option<u64>,
}

impl Outcome {
    fn error(code: ErrorCode) -> Self {
        Self {
            error: code,
            high_watermark: Offset::NONE,
            last_stable_offset: Offset::NONE,
            log_start_offset: Offset::NONE,
            readable_end: Offset::NONE,
            records: Records::default(),
            record_count: 0,
            aborted: None,
            diverging: None,
            leader_hint: None,
            preferred_replica: None,
            is_urgent: false,
            has_more: false,
            is_committed_further: false,
            downloading: None,
        }
    }

    /// For a partition that it does not try to read, Kafka sends an empty array here, not null.
    fn refused(code: ErrorCode) -> Self {
        Self { aborted: Some(Vec::new()), ..Self::error(code) }
    }

    /// Tells a follower to start over at `start`. In place of records it gets the producers that it
    /// would otherwise never learn about, so that it needs nothing from the object store.
    fn moved_to_tiered_storage(partition: &Partition, start: Offset) -> Self {
        Self {
            log_start_offset: start,
            records: Records::Loaded(partition.log().producers_before(start).into()),
            is_urgent: true,
            ..Self::error(ErrorCode::OffsetMovedToTieredStorage)
        }
    }

    /// Whether the records can be sent without waiting for the disk.
    pub(super) fn is_warm(&self) -> bool {
        self.records.is_warm()
    }

    /// Whether the records take no memory.
    pub(super) const fn is_in_file(&self) -> bool {
        matches!(self.records, Records::InFile(_))
    }

    /// Drops the records, because there was no memory for them.
    pub(super) fn leave_out(&mut self) {
        self.records = Records::default();
        self.record_count = 0;
        self.is_urgent = true;
    }

    /// Loads and verifies the records, read from offset `from`. Records that are corrupt on disk
    /// give an error, unless they are being repaired from another replica. Blocks.
    pub(super) fn load(&mut self, source: &Source, from: Offset) {
        let Source::Here(partition) = source else { return };
        match partition.load_for_sending(mem::take(&mut self.records), from) {
            Ok(records) => self.records = records,
            Err(ErrorCode::CorruptMessage) if partition.is_being_repaired() => {
                (self.record_count, self.has_more) = (0, false);
            }
            Err(code) => {
                let readable_end = self.readable_end;
                *self = Self { is_urgent: true, readable_end, ..Self::error(code) };
            }
        }
    }

    /// What the fetch session remembers of this read.
    pub(super) fn news(&self) -> SessionPartitionState {
        SessionPartitionState {
            high_watermark: self.high_watermark,
            log_start_offset: self.log_start_offset,
            has_records: !self.records.is_empty(),
            always: self.diverging.is_some() || self.preferred_replica.is_some(),
            is_error: self.error != ErrorCode::None,
        }
    }
}

/// Reads every partition except those at `held_back`. The first partitions use up the byte limit;
/// the rest return only their offsets.
pub(super) fn read_all(
    targets: &[(PartitionKey, FetchTarget)],
    sources: &[Source],
    limits: &Limits,
    selector: Option<&ReplicaSelector>,
    held_back: &[usize],
) -> Vec<Outcome> {
    let mut bytes_left = limits.max_bytes;
    let mut nothing_yet = true;
    let mut downloads_left = DOWNLOADS_MAX;
    let mut outcomes = Vec::with_capacity(targets.len());
    for (at, ((_, target), source)) in targets.iter().zip(sources).enumerate() {
        let outcome = match source {
            Source::Here(partition) => {
                let is_held_back = held_back.binary_search(&at).is_ok()
                    || (downloads_left == 0 && partition.needs_download(target.offset));
                let wanted = usize::try_from(target.max_bytes).unwrap_or(0);
                let request = ReadRequest {
                    from: target.offset,
                    max_bytes: if is_held_back { 0 } else { wanted.min(bytes_left) },
                    isolation: limits.isolation,
                    at_least_one_batch: limits.at_least_one_batch && nothing_yet && !is_held_back,
                };
                let read = if limits.repair.is_some_and(|repair| !admit_repair(partition, repair)) {
                    Err(ErrorCode::CorruptMessage)
                } else if limits.from_any_replica {
                    read_or_redirect(partition, target, &request, selector)
                } else {
                    let led = || partition.check_leader(target.current_leader_epoch);
                    // A broker that has lost leadership meanwhile may have truncated its log. An
                    // out-of-range error from it would make the follower drop its own log.
                    led().and_then(|()| {
                        let read = read_as_leader(partition, target, &request);
                        led().and(read)
                    })
                };
                let read = read.and_then(|outcome| {
                    // A newer leader may have more records.
                    let is_at_end = target.offset >= outcome.readable_end;
                    let is_client = limits.isolation != Isolation::Everything;
                    let is_misled = is_client && is_at_end && partition.may_be_outdated();
                    if is_misled { Err(ErrorCode::NotLeaderOrFollower) } else { Ok(outcome) }
                });
                read.unwrap_or_else(|mut code| {
                    if code == ErrorCode::OffsetOutOfRange && partition.awaits_start_check() {
                        code = ErrorCode::ReplicaNotAvailable;
                    }
                    let readable_end = partition.readable_end(limits.isolation);
                    let mut failed = Outcome::error(code);
                    (failed.is_urgent, failed.readable_end) = (true, readable_end);
                    if limits.isolation == Isolation::Everything {
                        // The offset at which an out-of-range follower restarts.
                        failed.log_start_offset = partition.log().log_start_offset();
                    }
                    failed
                })
            }
            Source::Elsewhere(_) => {
                Outcome { is_urgent: true, ..Outcome::refused(ErrorCode::NotLeaderOrFollower) }
            }
            Source::Refused(code) => Outcome::refused(*code),
            Source::Unfollowed(code) => Outcome { is_urgent: true, ..Outcome::refused(*code) },
        };
        downloads_left = downloads_left.saturating_sub(outcome.downloading.is_some().into());
        nothing_yet &= outcome.records.is_empty();
        bytes_left = bytes_left.saturating_sub(outcome.records.len());
        outcomes.push(outcome);
    }
    outcomes
}

/// Reads for a consumer that may fetch from any replica, or redirects it to a closer one.
fn read_or_redirect(
    partition: &Partition,
    target: &FetchTarget,
    request: &ReadRequest,
    selector: Option<&ReplicaSelector>,
) -> Result<Outcome, ErrorCode> {
    if !partition.check_replica(target.current_leader_epoch)? {
        // Only the leader can tell for certain where logs diverge.
        let target = FetchTarget { last_fetched_epoch: LeaderEpoch::NONE, ..*target };
        return read(partition, &target, request);
    }
    let Some(replica) = selector.and_then(|selector| selector.choose(partition, target.offset))
    else {
        return read(partition, target, request);
    };
    let at_the_end = ReadRequest { from: partition.readable_end(request.isolation), ..*request };
    let told = read(partition, target, &at_the_end)?;
    Ok(Outcome { preferred_replica: Some(replica), is_urgent: true, ..told })
}

/// Whether another broker may repair its replica from this one.
fn admit_repair(partition: &Partition, repair: Repair) -> bool {
    if repair.only_verified && partition.log().unverified_end().is_some() {
        return false;
    }

    partition.note_repair_read(repair.received);
    true
}

/// Reads for a follower, or for a consumer that knows only the leader.
fn read_as_leader(
    partition: &Partition,
    target: &FetchTarget,
    request: &ReadRequest,
) -> Result<Outcome, ErrorCode> {
    // A follower would keep what it copies, also after this log has been repaired.
    if request.isolation == Isolation::Everything && partition.log().is_unverified_at(request.from)
    {
        return Err(ErrorCode::ReplicaNotAvailable);
    }

    let read = read(partition, target, request);
    // Asked afterwards, because the records may leave the disk at any moment.
    let start =
        (request.isolation == Isolation::Everything).then(|| partition.follower_start(target));
    start.flatten().map_or(read, |start| Ok(Outcome::moved_to_tiered_storage(partition, start)))
}

fn read(
    partition: &Partition,
    target: &FetchTarget,
    request: &ReadRequest,
) -> Result<Outcome, ErrorCode> {
    let diverging = diverging(partition, target)?;
    let request = if diverging.is_some() {
        // The client has to truncate first.
        &ReadRequest { from: partition.readable_end(request.isolation), ..*request }
    } else {
        request
    };
    let read = match partition.read(request) {
        // The missing records are being repaired from another replica: the client waits for them.
        Err(ErrorCode::CorruptMessage) if partition.is_being_repaired() => {
            let end = partition.readable_end(request.isolation);
            partition.read(&ReadRequest { from: end, ..*request })
        }
        read => read,
    }?;
    let committed = request.isolation == Isolation::ReadCommitted;
    let is_withheld = diverging.is_some() || is_only_filler(partition, request, &read);
    let records = if is_withheld { Records::default() } else { read.records };
    let offsets = read.next_offset.0.saturating_sub(request.from.0);
    let record_count =
        if records.is_empty() { 0 } else { u64::try_from(offsets).unwrap_or_default() };
    let readable_end = match request.isolation {
        Isolation::Everything => read.log_end_offset,
        Isolation::ReadUncommitted => read.high_watermark,
        Isolation::ReadCommitted => read.last_stable_offset,
    };
    Ok(Outcome {
        error: ErrorCode::None,
        high_watermark: read.high_watermark,
        last_stable_offset: read.last_stable_offset,
        log_start_offset: read.log_start_offset,
        readable_end,
        has_more: !records.is_empty() && read.next_offset < readable_end,
        records,
        record_count,
        aborted: committed.then_some(read.aborted),
        diverging,
        leader_hint: None,
        preferred_replica: None,
        is_urgent: diverging.is_some(),
        downloading: read.downloading,
        is_committed_further: target
            .known_high_watermark
            .is_some_and(|known| known < read.high_watermark),
    })
}

/// Whether a consumer has read only the empty batch that a mirror or a restore is about to delete.
/// After such a response, kafka-python 2.0.2 fails, and kafka-go returns to offset 1.
fn is_only_filler(partition: &Partition, request: &ReadRequest, read: &PartitionRead) -> bool {
    read.records.len() == BATCH_HEADER_SIZE
        && request.isolation != Isolation::Everything
        && partition.config().read_only.is_some()
        && read.next_offset == read.high_watermark
        && read.records.clone().load().is_ok_and(|bytes| is_start_filler(&bytes))
}

/// Whether the epoch of the client's last record ended before that record in this log.
fn diverging(
    partition: &Partition,
    target: &FetchTarget,
) -> Result<Option<(LeaderEpoch, Offset)>, ErrorCode> {
    let asked = Position { offset: target.offset, last_epoch: target.last_fetched_epoch };
    if asked.last_epoch == LeaderEpoch::NONE {
        return Ok(None);
    }
    let ends = partition.end_offset_for_epoch(asked.last_epoch);
    replica::diverging(asked, partition.log_start_offset(), ends)
}
