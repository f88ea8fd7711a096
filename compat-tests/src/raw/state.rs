//! Requests that return their error codes, for tests that compare all that a client can see:
//! records in both isolation levels, epochs, and the state of the three coordinators.
//!
//! All of them are about partition 0.

use std::collections::BTreeSet;

use super::{Client, NONE, skip_to_partition};
use crate::batch::{self, Batch};
use crate::wire::{Body, Reader};

const GROUP_ID_NOT_FOUND: i16 = 69;
const TRANSACTIONAL_ID_NOT_FOUND: i16 = 105;
const FETCH_BYTES: i32 = 1 << 20;
const IS_CONTROL: u8 = 0x20;
/// Where a marker has the low byte of its type, which is 0 for an abort and 1 for a commit.
pub const MARKER_TYPE_AT: usize = batch::HEADER + 8;

/// A consumer's `isolation.level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    Uncommitted,
    Committed,
}

/// What a consumer gets from one fetch.
#[derive(Debug)]
pub struct Consumed {
    /// With `Isolation::Committed`, markers and aborted batches are left out.
    pub batches: Vec<Batch>,
    /// The offset of the next fetch.
    pub position: i64,
    /// The high watermark, or the last stable offset.
    pub end: i64,
}

impl Client {
    /// Fetch (1) version 11 without waiting, which followers serve too.
    pub fn consume(&mut self, topic: &str, from: i64, level: Isolation) -> Result<Consumed, i16> {
        let mut body = Body::default();
        body.i32(-1).i32(0).i32(0).i32(FETCH_BYTES).i8(level as i8).i32(0).i32(-1);
        body.i32(1).text(topic).i32(1).i32(0).i32(-1).i64(from).i64(-1).i32(FETCH_BYTES);

        let mut response = self.must(1, 11, body.i32(0).text(""));
        response.i32();
        check(response.i16())?;
        response.i32();
        skip_to_partition(&mut response);
        check(response.i16())?;
        let high_watermark = response.i64();
        let last_stable = response.i64();
        response.i64();
        let aborted = (0..response.i32()).map(|_| (response.i64(), response.i64())).collect();
        response.i32();

        let batches = batch::split(&response.bytes());
        let position = batches.last().map_or(from, |batch| batch.next_offset);
        Ok(match level {
            Isolation::Uncommitted => Consumed { batches, position, end: high_watermark },
            Isolation::Committed => {
                Consumed { batches: committed(batches, aborted), position, end: last_stable }
            }
        })
    }

    /// OffsetForLeaderEpoch (23) version 2. Returns the last epoch up to `epoch`, and its end.
    pub fn try_end_of_epoch(&mut self, topic: &str, epoch: i32) -> Result<(i32, i64), i16> {
        let mut body = Body::default();
        body.i32(1).text(topic).i32(1).i32(0).i32(-1).i32(epoch);

        let mut response = self.must(23, 2, &body);
        let _header = (response.i32(), response.i32(), response.text(), response.i32());
        check(response.i16())?;
        response.i32();
        Ok((response.i32(), response.i64()))
    }

    /// FindCoordinator (10) version 1 for a group and a transaction, which creates their topics.
    pub fn find_coordinators(&mut self) -> Result<(), i16> {
        for key_type in [0, 1] {
            let mut response = self.must(10, 1, Body::default().text("any").i8(key_type));
            response.i32();
            check(response.i16())?;
        }
        Ok(())
    }

    /// OffsetCommit (8) version 2, for a group without members.
    pub fn commit_offset(&mut self, group: &str, topic: &str, offset: i64) -> Result<(), i16> {
        let mut body = Body::default();
        body.text(group).i32(-1).text("").i64(-1);
        body.i32(1).text(topic).i32(1).i32(0).i64(offset).text("");

        let mut response = self.must(8, 2, &body);
        skip_to_partition(&mut response);
        check(response.i16())
    }

    /// OffsetFetch (9) version 1. Returns -1 if the group has no offset.
    pub fn committed_offset(&mut self, group: &str, topic: &str) -> Result<i64, i16> {
        let mut body = Body::default();
        body.text(group).i32(1).text(topic).i32(1).i32(0);

        let mut response = self.must(9, 1, &body);
        skip_to_partition(&mut response);
        let offset = response.i64();
        response.text();
        check(response.i16()).map(|()| offset)
    }

    /// DescribeTransactions (65) version 0. Returns the state, the producer ID and its epoch.
    pub fn transaction(&mut self, id: &str) -> Result<Option<(String, i64, i16)>, i16> {
        let mut body = Body::default();
        body.i8(0).varint(2).compact(id.as_bytes()).i8(0);

        let mut response = self.must(65, 0, &body);
        let _header = (response.tagged(), response.i32(), response.varint());
        match response.i16() {
            TRANSACTIONAL_ID_NOT_FOUND => return Ok(None),
            error => check(error)?,
        }
        response.compact_text();
        let state = response.compact_text();
        let _times = (response.i32(), response.i64());
        Ok(Some((state, response.i64(), response.i16())))
    }

    /// AlterShareGroupOffsets (91) version 0, which also creates the group.
    pub fn set_queue_start(&mut self, group: &str, topic: &str, offset: i64) -> Result<(), i16> {
        let mut body = Body::default();
        body.i8(0).compact(group.as_bytes()).varint(2).compact(topic.as_bytes());
        body.varint(2).i32(0).i64(offset).i8(0).i8(0).i8(0);

        let mut response = self.must(91, 0, &body);
        let _header = (response.tagged(), response.i32());
        check(response.i16())?;
        let _message_and_count = (response.compact_text(), response.varint());
        skip_share_topic(&mut response);
        check(response.i16())
    }

    /// DescribeShareGroupOffsets (90) version 0. Returns -1 if the group has no start offset.
    pub fn queue_start(&mut self, group: &str, topic: &str) -> Result<i64, i16> {
        let mut body = Body::default();
        body.i8(0).varint(2).compact(group.as_bytes()).varint(2).compact(topic.as_bytes());
        body.varint(2).i32(0).i8(0).i8(0).i8(0);

        let mut response = self.must(90, 0, &body);
        let _header = (response.tagged(), response.i32(), response.varint());
        response.compact_text();
        let mut offset = -1;
        if response.varint() > 1 {
            skip_share_topic(&mut response);
            offset = response.i64();
            response.i32();
        }
        match response.i16() {
            NONE | GROUP_ID_NOT_FOUND => Ok(offset),
            error => Err(error),
        }
    }
}

/// Turns an error code into a result.
pub fn check(error: i16) -> Result<(), i16> {
    if error == NONE { Ok(()) } else { Err(error) }
}

fn skip_share_topic(response: &mut Reader) {
    let _name_and_id = (response.compact_text(), response.i64(), response.i64());
    let _count_and_index = (response.varint(), response.i32());
}

/// Filters batches as the Java consumer does. `aborted` has producer IDs and first offsets.
fn committed(batches: Vec<Batch>, mut aborted: Vec<(i64, i64)>) -> Vec<Batch> {
    let mut aborting = BTreeSet::new();
    let mut kept = Vec::new();
    for batch in batches {
        let begun = aborted.iter().filter(|(_, first)| *first < batch.next_offset);
        aborting.extend(begun.map(|(producer, _)| *producer));
        aborted.retain(|(_, first)| *first >= batch.next_offset);

        let producer = i64::from_be_bytes(batch.bytes[43..51].try_into().expect("eight bytes"));
        if batch.bytes[22] & IS_CONTROL != 0 {
            if batch.bytes.get(MARKER_TYPE_AT) == Some(&0) {
                aborting.remove(&producer);
            }
        } else if !aborting.contains(&producer) {
            kept.push(batch);
        }
    }
    kept
}
