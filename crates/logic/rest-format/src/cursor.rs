//! A reader's position in a topic, as a short text that any broker understands.
//!
//! The text is URL-safe base64 of postcard: a version, the topic's ID, the only partition if there
//! is one, each offset as its difference from the previous one, and the leader epochs. Clients
//! store cursors, so every later release must read this form.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use gofka_core::ids::{LeaderEpoch, TopicId, Uuid};

use crate::{Error, Result};

const VERSION: u8 = 1;

type Encoded = (u8, [u8; 16], Option<i32>, Vec<i64>, Vec<i32>);

/// The next offset to read in each partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cursor {
    pub topic: TopicId,
    only: Option<i32>,
    offsets: Vec<i64>,
    /// The leader epoch of the record before each offset, as far as it is known.
    epochs: Vec<i32>,
}

impl Cursor {
    /// At offset 0 of all partitions, or of `only` one.
    pub fn new(topic: TopicId, only: Option<i32>) -> Self {
        Self { topic, only, offsets: vec![0], epochs: Vec::new() }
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

    fn index(&self, partition: i32) -> usize {
        if self.only.is_some() { 0 } else { partition as usize }
    }

    pub fn encode(&self) -> String {
        let mut previous = 0;
        let deltas =
            self.offsets.iter().map(|&offset| offset - std::mem::replace(&mut previous, offset));
        let encoded: Encoded =
            (VERSION, self.topic.0.into_bytes(), self.only, deltas.collect(), self.epochs.clone());
        BASE64_URL_SAFE_NO_PAD.encode(postcard::to_stdvec(&encoded).expect("its length is known"))
    }

    pub fn parse(text: &str) -> Result<Self> {
        let why = "the cursor is not valid. Send it exactly as a response returned it";
        Self::decode(text).ok_or_else(|| Error::new(400, why))
    }

    fn decode(text: &str) -> Option<Self> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        let Ok(((VERSION, topic, only, mut offsets, epochs), [])) =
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
            && epochs.len() <= offsets.len()
            && only.is_none_or(|only| only >= 0 && offsets.len() == 1);
        is_valid.then_some(Self { topic: TopicId(Uuid::from_bytes(topic)), only, offsets, epochs })
    }
}
