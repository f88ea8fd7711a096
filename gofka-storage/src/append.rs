//! Appending: offsets, producer state, rolling, one vectored write.
//!
//! Called by the partition's leader (`append_as_leader`) and, in `follower_append`, for batches
//! that already have offsets. One append at a time, under the log's writer lock. Records are
//! not decoded: a changed header goes out in front of the payload.

use crate::error::{AppendError, StorageError};
use crate::log::{AppendInfo, Log, Writer};
use crate::manifest::NewSegment;
use crate::producer_state::{BatchMetadata, Condition, ProducerEntry, Verdict};
use crate::roll::index_is_full;
use crate::segment::Segment;
use gofka_core::config::{Durability, TopicConfig};
use gofka_core::ids::{LeaderEpoch, Offset, ProducerId};
use gofka_core::record::{
    BATCH_HEADER_SIZE, Batch, BatchHeader, EndTransactionMarker, TimestampType,
};
use gofka_core::time::TimestampMs;
use std::io::IoSlice;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// A batch with its assigned offsets, about to be written.
pub(crate) struct Numbered<'a> {
    header: BatchHeader,
    head: [u8; BATCH_HEADER_SIZE],
    payload: &'a [u8],
    marker: Option<EndTransactionMarker>,
    /// The producer's state once it is written.
    producer: Option<ProducerEntry>,
}

impl Numbered<'_> {
    fn slices(&self) -> [IoSlice<'_>; 2] {
        [IoSlice::new(&self.head), IoSlice::new(self.payload)]
    }
}

/// The plan for a sequence of batches, before they are written.
enum Plan<'a> {
    Write(Vec<Numbered<'a>>),
    Duplicate(BatchMetadata),
}

impl Log {
    /// Appends validated batches: assigns their offsets and `epoch`, checks producer state. Refused
    /// where a newer epoch has begun. The log ends in no newer epoch than the one in which it is
    /// led: one that it took from a changed header is forgotten.
    pub fn append_as_leader(
        &self,
        batches: &[Batch],
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<AppendInfo, AppendError> {
        self.append_under(batches, epoch, now, None)
    }

    /// The same for a part of a transaction, under a condition.
    pub fn append_if(
        &self,
        batches: &[Batch],
        epoch: LeaderEpoch,
        now: TimestampMs,
        condition: Condition,
    ) -> Result<AppendInfo, AppendError> {
        self.append_under(batches, epoch, now, Some(condition))
    }

    fn append_under(
        &self,
        batches: &[Batch],
        epoch: LeaderEpoch,
        now: TimestampMs,
        condition: Option<Condition>,
    ) -> Result<AppendInfo, AppendError> {
        let mut writer = self.writer.lock();
        self.check_usable()?;
        if epoch < writer.epoch {
            return Err(AppendError::Fenced { epoch, current: writer.epoch });
        }
        writer.producers.enter_epoch(epoch);
        match plan(&writer, batches, self.log_end_offset(), epoch)? {
            Plan::Write(mut numbered) => {
                if let (Some(condition), Some(first)) = (condition, numbered.first_mut())
                    && let Some(at) = check_condition(&writer, first, condition)?
                {
                    return Ok(AppendInfo { duplicate: true, ..self.info(at, at, None) });
                }
                let (config, size) = (self.config(), size_of(&numbered));
                let limit = config.segment_bytes;
                if size > u64::from(limit) {
                    return Err(AppendError::TooLarge { size, limit });
                }
                if epoch < self.latest_epoch() && self.epochs.write().truncate_above(epoch) {
                    tracing::error!(partition = %self.partition, %epoch,
                        "discarded cached leader epochs that were newer than the leader's current \
                         epoch");
                }
                self.write(&mut writer, &config, &numbered, now)
            }
            Plan::Duplicate(metadata) => Ok(AppendInfo {
                first_offset: metadata.first_offset(),
                last_offset: metadata.last_offset,
                // As Kafka does, whatever the topic's kind of timestamps is.
                log_append_time: Some(metadata.timestamp),
                log_start_offset: self.log_start_offset(),
                duplicate: true,
            }),
        }
    }

    pub(crate) fn write(
        &self,
        writer: &mut Writer,
        config: &TopicConfig,
        batches: &[Numbered<'_>],
        now: TimestampMs,
    ) -> Result<AppendInfo, AppendError> {
        let (Some(first), Some(last)) = (batches.first(), batches.last()) else {
            let end = self.log_end_offset();
            return Ok(self.info(end, end.plus(-1), None));
        };
        let size = size_of(batches);
        let active = self
            .segment_for(writer, config, batches, size)
            .map_err(|error| self.health.judge_write(error))?;

        if !writer.active_is_dirty {
            writer.note_dirty(&active.log);
            writer.active_is_dirty = true;
        }
        if config.durability == Durability::Fsync {
            self.preallocate(&active, active.size() + size, u64::from(config.segment_bytes));
        }
        write_batches(&active, batches).map_err(|error| self.health.judge_write(error))?;
        if active.size() == 0 {
            let segment = NewSegment { base: active.base, first_crc: first.header.crc };
            let noted = self.health.new_segments().add(self, segment);
            noted.map_err(|error| self.health.judge_write(error))?;
        }
        writer.growth.first_append.get_or_insert(now);
        self.enter(writer, &active, batches, config, now)?;
        self.published.size.fetch_add(size, Ordering::Relaxed);
        self.published.end.store(last.header.next_offset().0, Ordering::Release);
        let append_time = append_time(&last.header);
        Ok(self.info(first.header.base_offset, last.header.last_offset(), append_time))
    }

    fn info(&self, first: Offset, last: Offset, append_time: Option<TimestampMs>) -> AppendInfo {
        AppendInfo {
            first_offset: first,
            last_offset: last,
            log_append_time: append_time,
            log_start_offset: self.log_start_offset(),
            duplicate: false,
        }
    }

    /// Enters written batches into everything that is derived from them, then publishes them.
    fn enter(
        &self,
        writer: &mut Writer,
        active: &Segment,
        batches: &[Numbered<'_>],
        config: &TopicConfig,
        now: TimestampMs,
    ) -> Result<(), StorageError> {
        let mut position = active.size();
        if position == 0 {
            active.set_first_crc(batches.first().map(|batch| batch.header.crc));
        }
        for batch in batches {
            let header = &batch.header;
            let interval = u64::from(config.index_interval_bytes);
            active.index(&mut writer.growth, header, position, interval);
            position += header.size() as u64;
            if header.leader_epoch > self.latest_epoch() {
                self.assign_epoch(header.leader_epoch, header.base_offset);
            }
            if header.producer_id != ProducerId::NONE {
                self.enter_producer(writer, active, batch, now)?;
            }
        }
        if let Some(last) = batches.last() {
            active.ends_before(last.header.next_offset());
        }
        active.publish(position);
        Ok(())
    }

    fn enter_producer(
        &self,
        writer: &mut Writer,
        active: &Segment,
        batch: &Numbered<'_>,
        now: TimestampMs,
    ) -> Result<(), StorageError> {
        let (header, marker) = (&batch.header, batch.marker);
        let completed = match batch.producer {
            Some(next) => writer.producers.commit(header, marker, next, now),
            None => writer.producers.replay(header, marker, now),
        };
        if let Some(completed) = completed.filter(|completed| completed.aborted) {
            let stable = writer.producers.last_stable_offset_after(&completed);
            let appended = active.append_aborted(&completed, stable);
            writer.note_dirty(active.txns.slot());
            writer.new_entries = true;

            // The batch is in the log: an index that lacks it would show aborted records.
            if let Err(error) = appended {
                if !error.is_transient() {
                    return Err(self.health.fail(&error));
                }
                // The next read rebuilds it.
                active.txns.invalidate();
                self.note_manifest_change();
                self.health.judge_write(error);
            }
        }
        self.publish_producers(writer);
        Ok(())
    }

    /// The active segment, after a roll if the batches require one.
    fn segment_for(
        &self,
        writer: &mut Writer,
        config: &TopicConfig,
        batches: &[Numbered<'_>],
        size: u64,
    ) -> Result<Arc<Segment>, StorageError> {
        let (first, last) = (batches[0].header, batches[batches.len() - 1].header);
        let active = self.segments.read().last().cloned();
        // The name of the first segment is the log start offset after a restart. A follower of a
        // compacted log may get its first batch at a later offset.
        let active = match active {
            Some(active) => active,
            None => self.start_segment(writer, self.log_end_offset())?,
        };
        let largest = batches.iter().map(|batch| batch.header.max_timestamp).max();
        let full = active.size() + size > u64::from(config.segment_bytes)
            || index_is_full(&active, config);
        let old = match (writer.growth.first_timestamp, largest) {
            (Some(first), Some(largest)) => self.is_old(first, config, &active, largest),
            _ => false,
        };
        let is_out_of_range = last.last_offset() >= active.offsets_range().end;
        let is_nameless = active.has_lost_its_name();
        if (active.size() > 0 && (full || old || is_nameless)) || is_out_of_range {
            return self.roll_to(writer, first.base_offset);
        }

        if is_nameless {
            active.reopen_by_name(writer)?;
        }
        Ok(active)
    }
}

fn write_batches(active: &Segment, batches: &[Numbered<'_>]) -> Result<(), StorageError> {
    if let [batch] = batches {
        return active.write(&mut batch.slices());
    }

    let mut slices: Vec<_> = batches.iter().flat_map(Numbered::slices).collect();
    active.write(&mut slices)
}

/// The offset of the marker if the log has it already; an error if the condition is not met.
fn check_condition(
    writer: &Writer,
    batch: &mut Numbered<'_>,
    condition: Condition,
) -> Result<Option<Offset>, AppendError> {
    match (condition, batch.marker) {
        (Condition::NotEnded(guard), _) => {
            writer.producers.check_guard(batch.header.producer(), guard)?;
            writer.producers.check_expected(&batch.header)?;
        }
        (Condition::NewMarker { number, raises_epoch }, Some(marker)) => {
            if let Some(at) = writer.producers.find_marker(batch.header.producer_id, marker, number)
            {
                return Ok(Some(at));
            }
            if raises_epoch {
                writer.producers.check_raised(batch.header.producer())?;
            }
            if number >= 0
                && let Some(next) = &mut batch.producer
            {
                next.marker_number = number;
            }
        }
        (Condition::NewMarker { .. }, None) => {}
    }
    Ok(None)
}

fn size_of(batches: &[Numbered<'_>]) -> u64 {
    batches.iter().map(|batch| batch.header.size() as u64).sum()
}

/// Numbers the batches from `end` on and asks the producers' state for each.
fn plan<'a>(
    writer: &Writer,
    batches: &'a [Batch],
    end: Offset,
    epoch: LeaderEpoch,
) -> Result<Plan<'a>, AppendError> {
    let mut next = end;
    let mut numbered: Vec<Numbered<'a>> = Vec::with_capacity(batches.len());
    for batch in batches {
        let header = BatchHeader { base_offset: next, leader_epoch: epoch, ..batch.header };
        next = header.next_offset();
        let mut this = number(batch, header);
        if header.producer_id != ProducerId::NONE {
            let same = |earlier: &&Numbered<'_>| earlier.header.producer_id == header.producer_id;
            let pending = numbered.iter().rev().find(same).and_then(|n| n.producer.as_ref());
            match writer.producers.check(&header, this.marker, pending)? {
                Verdict::Plain => {}
                Verdict::Next(entry) => this.producer = Some(entry),
                Verdict::Duplicate(metadata) => {
                    return Ok(Plan::Duplicate(metadata));
                }
            }
        }
        numbered.push(this);
    }
    Ok(Plan::Write(numbered))
}

/// A batch with the header that it gets.
pub(crate) fn number(batch: &Batch, header: BatchHeader) -> Numbered<'_> {
    let marker = EndTransactionMarker::of(&header, batch.payload());
    Numbered { header, head: header.to_bytes(), payload: batch.payload(), marker, producer: None }
}

fn append_time(header: &BatchHeader) -> Option<TimestampMs> {
    let by_broker = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
    by_broker.then_some(header.max_timestamp)
}
