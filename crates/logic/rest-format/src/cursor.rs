//! A reader's position in a topic, as a short text that any broker understands.
//!
//! The text is URL-safe base64 of postcard: a version, the topic's ID, the only partition if there
//! is one, each offset as its difference from the previous one, the leader epochs, the samples
//! and the processes. Clients store cursors, so every later release must read this form.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use gofka_core::ids::{LeaderEpoch, TopicId, Uuid};

use crate::fetched::Item;
use crate::{Error, Result};

const VERSION: u8 = 1;
/// With more, the cursor of 1,000 partitions could exceed the header limit of nginx.
const SAMPLES_MAX: usize = 16;

type Encoded = (u8, [u8; 16], Option<i32>, Vec<i64>, Vec<i32>, Vec<(i32, i64, u16)>, u32);

/// The last record that was returned from a partition. A node that starts on an older copy of its
/// directory can use a leader epoch again, so only the record shows that the log is another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    pub partition: i32,
    pub offset: i64,
    timestamp_hash: u16,
}

impl From<&Item> for Sample {
    fn from(item: &Item) -> Self {
        const PRIME: i64 = 65_521;
        let timestamp_hash = item.timestamp.rem_euclid(PRIME) as u16;
        Self { partition: item.partition, offset: item.offset, timestamp_hash }
    }
}

/// The next offset to read in each partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cursor {
    pub topic: TopicId,
    only: Option<i32>,
    offsets: Vec<i64>,
    /// The leader epoch of the record before each offset, as far as it is known.
    epochs: Vec<i32>,
    /// Of the partitions that were read last, the oldest first.
    samples: Vec<Sample>,
    /// A hash of the brokers' processes that are known to have the samples.
    pub processes: u32,
}

impl Cursor {
    /// At offset 0 of all partitions, or of `only` one.
    pub fn new(topic: TopicId, only: Option<i32>) -> Self {
        Self {
            topic,
            only,
            offsets: vec![0],
            epochs: Vec::new(),
            samples: Vec::new(),
            processes: 0,
        }
    }

    /// The partition, if it covers only one.
    pub fn only(&self) -> Option<i32> {
        self.only
    }

    /// The highest partition that it knows.
    pub fn last_partition(&self) -> i32 {
        self.only.unwrap_or(self.offsets.len() as i32 - 1)
    }

    /// A partition that was added later starts at 0.
    pub fn offset(&self, partition: i32) -> i64 {
        self.offsets.get(self.index(partition)).copied().unwrap_or(0)
    }

    pub fn set(&mut self, partition: i32, offset: i64) {
        let index = self.index(partition);
        if index >= self.offsets.len() {
            self.offsets.resize(index + 1, 0);
        }
        self.offsets[index] = offset;
    }

    /// With it, a leader can tell whether its log still has the records before the offset.
    pub fn epoch(&self, partition: i32) -> i32 {
        self.epochs.get(self.index(partition)).copied().unwrap_or(LeaderEpoch::NONE.0)
    }

    /// Moves to `offset`, which follows a record of the leader `epoch`.
    pub fn advance(&mut self, partition: i32, offset: i64, epoch: i32) {
        self.set(partition, offset);
        let index = self.index(partition);
        self.epochs.resize(self.epochs.len().max(index + 1), LeaderEpoch::NONE.0);
        self.epochs[index] = epoch;
    }

    /// Remembers `item`, which the cursor has passed.
    pub fn sample(&mut self, item: &Item) {
        self.samples.retain(|sample| sample.partition != item.partition);
        if self.samples.len() == SAMPLES_MAX {
            self.samples.remove(0);
        }
        self.samples.push(item.into());
    }

    pub fn samples(&self) -> &[Sample] {
        &self.samples
    }

    fn index(&self, partition: i32) -> usize {
        if self.only.is_some() { 0 } else { partition as usize }
    }

    pub fn encode(&self) -> String {
        let mut previous = 0;
        let deltas =
            self.offsets.iter().map(|&offset| offset - std::mem::replace(&mut previous, offset));
        let samples = self.samples.iter().map(|sample| {
            (sample.partition, self.offset(sample.partition) - sample.offset, sample.timestamp_hash)
        });
        let encoded: Encoded = (
            VERSION,
            self.topic.0.into_bytes(),
            self.only,
            deltas.collect(),
            self.epochs.clone(),
            samples.collect(),
            self.processes,
        );
        BASE64_URL_SAFE_NO_PAD.encode(postcard::to_stdvec(&encoded).expect("its length is known"))
    }

    pub fn parse(text: &str) -> Result<Self> {
        let why = "the cursor is not valid. Send it exactly as a response returned it";
        Self::decode(text).ok_or_else(|| Error::new(400, why))
    }

    fn decode(text: &str) -> Option<Self> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        let Ok(((VERSION, topic, only, mut offsets, epochs, samples, processes), [])) =
            postcard::take_from_bytes::<Encoded>(&bytes)
        else {
            return None;
        };
        let mut previous = 0;
        for offset in &mut offsets {
            previous = offset.checked_add(previous).filter(|sum| *sum >= 0)?;
            *offset = previous;
        }
        let is_valid = !offsets.is_empty()
            && samples.len() <= SAMPLES_MAX
            && epochs.len() <= offsets.len()
            && only.is_none_or(|only| only >= 0 && offsets.len() == 1);
        let topic = TopicId(Uuid::from_bytes(topic));
        let mut cursor = Self { topic, only, offsets, epochs, samples: Vec::new(), processes };
        for (partition, distance, timestamp_hash) in samples {
            let next = cursor.offset(partition);
            let offset = (1..=next).contains(&distance).then(|| next - distance)?;
            cursor.samples.push(Sample { partition, offset, timestamp_hash });
        }
        is_valid.then_some(cursor)
    }
}
