//! The messages of a replication stream. Each is one frame in the format of `postcard`, so a change
//! of a field needs a new feature level.

use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::Bytes;
use gofka_core::ids::{BrokerEpoch, NodeId};
use gofka_core::replica::{Acknowledgement, Append, Following};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::replication::session::Key;

/// Names one subscription. The follower never uses a number twice, so that messages of an earlier
/// subscription to the same partition are ignored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Id(pub(super) u64);

/// The request with which a follower opens a stream.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Opening {
    pub replica: NodeId,
    pub(super) broker_epoch: BrokerEpoch,
    /// `replica.fetch.wait.max.ms`
    pub(super) wait_max: Duration,
    /// `replica.fetch.response.max.bytes`
    pub(super) window_bytes: u64,
    /// `replica.fetch.max.bytes`
    pub(super) partition_bytes: usize,
}

/// The leader handles the fields in this order.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct FromFollower {
    pub(super) unsubscribed: Vec<Id>,
    pub(super) subscribed: Vec<(Id, Key, Following)>,
    pub(super) acknowledged: Vec<(Id, Acknowledgement)>,
    /// The bytes of all records that have arrived on this connection.
    pub(super) received_bytes: u64,
}

/// The records of the appends follow it in the frame. An empty message is a heartbeat, to which the
/// follower responds.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct FromLeader {
    /// Each with the size of its records.
    pub(super) appends: Vec<(Id, Append, usize)>,
    /// The follower has to fetch these partitions.
    pub(super) ended: Vec<Id>,
}

/// Follows an empty [`FromLeader`] in a frame, and is followed by bytes of one batch. Only
/// followers that [accept pieces](gofka_raft::BrokerImage::accepts_pieces) get it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Piece {
    pub(super) id: Id,
    pub(super) append: Append,
    /// The size of the batch.
    pub(super) size: usize,
    /// Where the bytes are in the batch.
    pub(super) position: usize,
}

impl Opening {
    pub fn decode(body: &Bytes) -> io::Result<Self> {
        decode(body).map(|(opening, _)| opening)
    }
}

impl FromLeader {
    pub(super) fn is_empty(&self) -> bool {
        self.appends.is_empty() && self.ended.is_empty()
    }
}

pub(super) fn encode(message: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(message, Vec::with_capacity(64)).expect("messages consist of numbers")
}

/// A message, and the bytes after it.
pub(super) fn decode<T: DeserializeOwned>(frame: &Bytes) -> io::Result<(T, Bytes)> {
    let (message, rest) = postcard::take_from_bytes(frame).map_err(|_| invalid())?;
    Ok((message, frame.slice(frame.len() - rest.len()..)))
}

/// A leader's message, its piece if it has one, and the bytes of its records.
pub(super) fn decode_from_leader(frame: &Bytes) -> io::Result<(FromLeader, Option<Piece>, Bytes)> {
    let (message, rest): (FromLeader, _) = decode(frame)?;
    if !message.is_empty() || rest.is_empty() {
        return Ok((message, None, rest));
    }

    let (piece, records) = decode(&rest)?;
    Ok((message, Some(piece), records))
}

pub(super) fn invalid() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "received an invalid message in a replication stream")
}
