//! The source's partition, which responds to a consumer as Kafka does.

use std::collections::BTreeMap;
use std::ops::Range;

use gofka_core::ids::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, Sequence,
};
use gofka_core::record::{
    Batch, BatchBuilder, Compression, EndTransactionMarker, NewRecord, PRODUCER_RESET_EPOCHS,
    TimestampType,
};
use gofka_mirror::batches::split;
use gofka_mirror::copy::{Fetched, Refusal};

use super::{Disk, NOW};
use crate::random::Random;

pub(super) struct Source {
    pub(super) disk: Disk,
    pub(super) epoch: LeaderEpoch,
    may_lose_records: bool,
    pub(super) has_lost_records: bool,
    /// The open transactions, and whether the commit of each has been acknowledged.
    open: BTreeMap<ProducerId, bool>,
}

impl Source {
    pub(super) fn new(may_lose_records: bool) -> Self {
        let (disk, epoch, open) = (Disk::new(), LeaderEpoch(0), BTreeMap::new());
        Self { disk, epoch, may_lose_records, has_lost_records: false, open }
    }

    pub(super) fn offsets(&self) -> Range<Offset> {
        self.disk.log.log_start_offset()..self.disk.log.log_end_offset()
    }

    pub(super) fn is_ongoing(&self, producer: ProducerId) -> bool {
        self.open.get(&producer) == Some(&false)
    }

    /// Without `has_clients`, only a slow coordinator still writes its markers.
    pub(super) fn step(&mut self, random: &mut Random, has_clients: bool) {
        let (producer, Range { start, end }) = (ProducerId(random.below(4) as i64), self.offsets());
        let within = Offset(random.between(start.0 as u64, end.0 as u64 + 1) as i64).min(end);
        match (random.below(100), self.open.get(&producer).copied()) {
            (0..3, Some(true)) => self.end(producer, true),
            _ if !has_clients => {}
            (3..45, None | Some(false)) => self.produce(random, producer),
            (45..52, Some(false)) => drop(self.open.insert(producer, true)),
            (52..56, Some(false)) => self.end(producer, false),
            (56..70, Some(true)) => self.end(producer, true),
            // The source is itself a copy, whose cut-over has raised the epoch.
            (70, _) if self.open.is_empty() => self.epoch.0 += PRODUCER_RESET_EPOCHS,
            (70..74, _) => self.epoch.0 += random.between(1, 15) as i32,
            (74, _) => self.disk.log.set_log_start_offset(within).expect("the disk works"),
            (75, _) if self.may_lose_records && !self.open.values().any(|commits| *commits) => {
                // After a small loss, the source soon has the same end as the copy again.
                let within = within.max(end.plus(-2));
                self.disk.dirs.truncate(&self.disk.log, within, NOW).expect("the disk works");
                let producers = self.disk.log.active_producers().into_iter();
                let open = producers.filter(|it| it.current_txn_start.is_some());
                self.open = open.map(|it| (it.producer_id, false)).collect();
                self.has_lost_records |= within < end;
                self.epoch.0 += 1;
            }
            _ => {}
        }
    }

    /// Producer 0 is idempotent, and the others are transactional.
    fn produce(&mut self, random: &mut Random, producer: ProducerId) {
        let new = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
        let mut batch = new.producer(producer, ProducerEpoch(0), Sequence(0));
        if producer.0 > 0 {
            batch = batch.transactional();
            self.open.insert(producer, false);
        }
        for _ in 0..=random.below(3) {
            let value = random.any().to_be_bytes();
            batch.push(&NewRecord { timestamp: NOW, value: Some(&value), ..NewRecord::default() });
        }
        self.append(batch.build_batch());
    }

    fn end(&mut self, id: ProducerId, commits: bool) {
        self.open.remove(&id);
        let marker = EndTransactionMarker { commits, coordinator_epoch: 0 };
        self.append(marker.batch(ProducerIdAndEpoch { id, epoch: ProducerEpoch(0) }, NOW));
    }

    pub(super) fn end_transactions(&mut self) {
        for (producer, commits) in self.open.clone() {
            self.end(producer, commits);
        }
    }

    fn append(&self, mut batch: Batch) {
        (batch.header.base_offset, batch.header.leader_epoch) = (self.offsets().end, self.epoch);
        assert!(self.disk.append(&[batch], self.epoch), "the disk works");
    }

    pub(super) fn fetch(
        &self,
        (offset, last_epoch): (Offset, LeaderEpoch),
        bytes_max: usize,
    ) -> Result<Fetched, Refusal> {
        let (log, source) = (&self.disk.log, self.offsets());
        if offset < source.start {
            return Err(Refusal::OutOfRange);
        }
        if last_epoch != LeaderEpoch::NONE {
            let latest = log.latest_epoch();
            let (epoch, end) = if last_epoch > latest {
                (latest, source.end)
            } else {
                log.end_offset_for_epoch(last_epoch)
            };
            if epoch < last_epoch || end < offset {
                return Err(Refusal::Diverging);
            }
        }
        if offset > source.end {
            return Err(Refusal::OutOfRange);
        }
        Ok(Fetched { batches: split(self.disk.read(offset, bytes_max)).expect("batches"), source })
    }
}
