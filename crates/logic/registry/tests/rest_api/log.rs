//! The partition of `_schemas`, in memory.

use std::collections::BTreeMap;

use bytes::Bytes;
use gofka_core::coordinator::ShardLog;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, Sequence};
use gofka_core::record::{
    Batch, BatchBuilder, Compression, EndTransactionMarker, NewRecord, TimestampType, records,
};
use gofka_core::time::TimestampMs;

/// One record, or the end of a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) key: Bytes,
    pub(crate) value: Option<Bytes>,
    pub(crate) producer: Option<i64>,
    pub(crate) commits: Option<bool>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    pub(crate) entries: BTreeMap<i64, Entry>,
    pub(crate) end: i64,
}

impl Entry {
    pub(crate) fn new(key: &str, value: Option<&str>) -> Self {
        let bytes = |text: &str| Bytes::from(text.to_owned());
        Self { key: bytes(key), value: value.map(bytes), ..Self::default() }
    }

    pub(crate) fn batch(&self, offset: i64) -> Batch {
        let (timestamp, epoch) = (TimestampMs(1), ProducerEpoch(0));
        let producer = self.producer.map(|id| ProducerIdAndEpoch { id: ProducerId(id), epoch });
        if let (Some(producer), Some(commits)) = (producer, self.commits) {
            let marker = EndTransactionMarker { commits, coordinator_epoch: 0 };
            let mut batch = marker.batch(producer, timestamp);
            batch.header.base_offset = Offset(offset);
            return batch;
        }
        let mut builder =
            BatchBuilder::new(Offset(offset), Compression::None, TimestampType::CreateTime);
        if let Some(producer) = producer {
            builder = builder.producer(producer.id, epoch, Sequence::NONE).transactional();
        }
        let (key, value) = (Some(&*self.key), self.value.as_deref());
        builder.push(&NewRecord { timestamp, key, value, headers: &[] });
        builder.build_batch()
    }
}

impl Log {
    pub(crate) fn of(entries: impl IntoIterator<Item = Entry>) -> Self {
        let entries: BTreeMap<i64, Entry> = (0..).zip(entries).collect();
        Self { end: entries.len() as i64, entries }
    }

    /// Compacts the records before `end` by the bytes of their keys, as a broker does.
    pub(crate) fn compact(&mut self, end: i64, removes_tombstones: bool) {
        let last: BTreeMap<Bytes, i64> =
            self.entries.range(..end).map(|(at, entry)| (entry.key.clone(), *at)).collect();
        self.entries.retain(|at, entry| {
            *at >= end
                || (last[&entry.key] == *at && (entry.value.is_some() || !removes_tombstones))
        });
    }
}

impl ShardLog for Log {
    fn compression(&self) -> Compression {
        Compression::None
    }

    fn batch_bytes_max(&self) -> usize {
        1 << 20
    }

    fn append(&mut self, batch: Batch) -> Result<Offset, ErrorCode> {
        let first = Offset(self.end);
        for record in records(&batch, 64 << 20).unwrap() {
            let entry = Entry { key: record.key.unwrap(), value: record.value, ..Entry::default() };
            self.entries.insert(self.end, entry);
            self.end += 1;
        }
        Ok(first)
    }
}
