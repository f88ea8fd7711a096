//! Takes the records that a `read_committed` consumer would get out of fetched batches.

use std::ops::Range;

use bytes::Bytes;
use gofka_core::record::{
    BatchError, BatchHeader, BatchView, Compression, RecordView, RecordWalk, whole_batches,
};

/// The size of a batch after decompression.
const DECOMPRESSED_MAX: usize = 64 << 20;
/// The headers of one record. An empty one takes 2 bytes in a batch, but 100 in a response.
const HEADERS_MAX: usize = 10_000;
/// About what a record or a header takes in a response besides its data.
const OVERHEAD_BYTES: usize = 100;
/// Work on more bytes than this leaves the runtime's threads.
pub const LIGHT_BYTES_MAX: usize = 128 << 10;

/// A key or a value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Data {
    #[default]
    Null,
    Bytes(Vec<u8>),
    /// The JSON that its schema gives.
    Decoded(String),
}

impl From<Option<&[u8]>> for Data {
    fn from(bytes: Option<&[u8]>) -> Self {
        bytes.map_or(Self::Null, |bytes| Self::Bytes(bytes.to_vec()))
    }
}

impl Data {
    pub fn bytes(&self) -> Option<&[u8]> {
        match self {
            Self::Null => None,
            Self::Bytes(bytes) => Some(bytes),
            Self::Decoded(json) => Some(json.as_bytes()),
        }
    }
}

/// A record for a response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Item {
    pub partition: i32,
    pub offset: i64,
    pub leader_epoch: i32,
    pub timestamp: i64,
    pub key: Data,
    pub value: Data,
    pub headers: Vec<(Vec<u8>, Data)>,
    /// Why it is not decoded, or not complete.
    pub error: Option<String>,
}

impl Item {
    /// The size of its key, its value and the values of its headers.
    pub fn data_bytes(&self) -> usize {
        let headers = self.headers.iter().map(|(_, value)| value);
        let all = [&self.key, &self.value].into_iter().chain(headers);
        all.filter_map(Data::bytes).map(<[u8]>::len).sum()
    }

    fn new(partition: i32, header: &BatchHeader, record: &RecordView<'_>) -> Self {
        let mut headers = record.headers().map(|(name, value)| (name.to_vec(), value.into()));
        Self {
            partition,
            offset: header.offset_of(record).0,
            leader_epoch: header.leader_epoch.0,
            timestamp: header.timestamp_of(record).0,
            key: record.key.into(),
            value: record.value.into(),
            headers: headers.by_ref().take(HEADERS_MAX).collect(),
            error: headers
                .next()
                .map(|_| format!("only the first {HEADERS_MAX} headers are shown")),
        }
    }

    fn size(&self) -> usize {
        let length = |data: &Data| data.bytes().map_or(0, <[u8]>::len);
        let headers =
            self.headers.iter().map(|(name, value)| OVERHEAD_BYTES + name.len() + length(value));
        OVERHEAD_BYTES + length(&self.key) + length(&self.value) + headers.sum::<usize>()
    }
}

/// What a leader has returned for one partition.
#[derive(Debug)]
pub struct Fetched {
    pub partition: i32,
    pub batches: Bytes,
    /// The offsets to take, in order.
    pub wanted: Vec<Range<i64>>,
    /// The producer ID and the first offset of each aborted transaction.
    pub aborted: Vec<(i64, i64)>,
}

impl Fetched {
    /// Whether opening it may take long.
    pub fn is_heavy(&self) -> bool {
        self.batches.len() > LIGHT_BYTES_MAX
            || whole_batches(&self.batches)
                .any(|batch| batch.header.attributes.compression() != Some(Compression::None))
    }

    /// The last offset of `offsets` that is wanted.
    fn last_wanted(&self, offsets: Range<i64>) -> Option<i64> {
        let before = self.wanted.partition_point(|range| range.start < offsets.end);
        let end = self.wanted[..before].last()?.end.min(offsets.end);
        (end > offsets.start).then(|| end - 1)
    }
}

/// The records of one response. Its last record may exceed the size, so any record fits.
#[derive(Debug, Default)]
pub struct Page {
    pub items: Vec<Item>,
    pub records_left: usize,
    pub bytes_left: usize,
}

impl Page {
    pub fn new(records: usize, bytes: usize) -> Self {
        Self { items: Vec::new(), records_left: records, bytes_left: bytes }
    }

    pub fn is_full(&self) -> bool {
        self.records_left == 0 || self.bytes_left == 0
    }

    /// Adds records until the page is full. Returns the offset before which none is left out.
    pub fn fill(&mut self, fetched: &Fetched) -> i64 {
        let mut next = fetched.wanted.first().map_or(0, |range| range.start);
        let mut aborted = fetched.aborted.clone();
        for batch in whole_batches(&fetched.batches) {
            let header = &batch.header;
            let end = header.next_offset().0;
            if is_visible(header, &mut aborted)
                && let Some(last) = fetched.last_wanted(header.base_offset.0..end)
            {
                if self.is_full() {
                    break;
                }
                match self.add_batch(fetched, &batch, &mut next) {
                    Ok(true) => {}
                    Ok(false) => break,
                    Err(_) if next > last => {}
                    Err(_) if self.is_full() => break,
                    // Brokers store compressed batches unopened, so a producer can cause this.
                    Err(why) => self.push(Item {
                        partition: fetched.partition,
                        offset: last,
                        leader_epoch: header.leader_epoch.0,
                        timestamp: header.max_timestamp.0,
                        error: Some(format!("offsets {next} to {last} cannot be read: {why}")),
                        ..Item::default()
                    }),
                }
            }
            next = next.max(end);
        }
        next
    }

    /// Returns whether all wanted records of the batch have fitted.
    fn add_batch(
        &mut self,
        fetched: &Fetched,
        batch: &BatchView<'_>,
        next: &mut i64,
    ) -> Result<bool, BatchError> {
        let payload = batch.uncompressed(DECOMPRESSED_MAX)?;
        let mut walk = RecordWalk::new(&payload, batch.header.record_count);
        let mut previous = -1;
        while let Some(record) = walk.next_record()? {
            if record.offset_delta <= previous
                || record.offset_delta > batch.header.last_offset_delta
            {
                return Err(BatchError::Record {
                    index: record.offset_delta,
                    problem: "its offset is out of order",
                });
            }
            previous = record.offset_delta;
            let offset = batch.header.offset_of(&record).0;
            if fetched.last_wanted(offset..offset.saturating_add(1)).is_none() {
                continue;
            }
            if self.is_full() {
                return Ok(false);
            }
            self.push(Item::new(fetched.partition, &batch.header, &record));
            *next = offset + 1;
        }
        Ok(true)
    }

    fn push(&mut self, item: Item) {
        self.records_left -= 1;
        self.bytes_left = self.bytes_left.saturating_sub(item.size());
        self.items.push(item);
    }
}

/// The leader epoch of the last of `batches` that begins before `offset`.
pub fn epoch_before(batches: &[u8], offset: i64) -> Option<i32> {
    let before = whole_batches(batches).take_while(|batch| batch.header.base_offset.0 < offset);
    before.last().map(|batch| batch.header.leader_epoch.0)
}

/// The one of `batches` that has records both before `offset` and from there on.
pub fn batch_around(batches: &[u8], offset: i64) -> Option<BatchView<'_>> {
    whole_batches(batches)
        .find(|batch| batch.header.base_offset.0 < offset && offset < batch.header.next_offset().0)
}

/// Whether `batches` have a transaction marker at `offset`.
pub fn is_marker(batches: &[u8], offset: i64) -> bool {
    whole_batches(batches)
        .any(|batch| batch.header.base_offset.0 == offset && batch.header.attributes.is_control())
}

/// A transaction marker ends its producer's entry in `aborted`.
fn is_visible(header: &BatchHeader, aborted: &mut Vec<(i64, i64)>) -> bool {
    let has_batch = |&(producer, first): &(i64, i64)| {
        producer == header.producer_id.0 && first <= header.base_offset.0
    };
    if header.attributes.is_control() {
        aborted.retain(|transaction| !has_batch(transaction));
        return false;
    }
    header.record_count > 0
        && !(header.attributes.is_transactional() && aborted.iter().any(has_batch))
}
