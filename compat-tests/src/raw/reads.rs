//! Requests that read a partition in more detail: a fetch that waits, all kinds of offsets, and
//! leader epochs.

use super::{Client, Fetched, NONE, skip_to_partition};
use crate::wire::{Body, Reader};

/// The result of ListOffsets for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listed {
    pub error: i16,
    pub timestamp: i64,
    pub offset: i64,
    pub epoch: i32,
}

impl Client {
    /// Fetch (1) version 11, which followers serve too. It waits up to `wait_ms` for records.
    /// `from` has partitions and their offsets. `max_bytes` applies to the whole response.
    pub fn poll(&mut self, topic: &str, from: &[(i32, i64)], max_bytes: i32) -> Vec<Fetched> {
        let mut body = Body::default();
        body.i32(-1).i32(self.wait_ms).i32(1).i32(max_bytes).i8(0).i32(0).i32(-1);
        body.i32(1).text(topic).i32(from.len() as i32);
        for (partition, offset) in from {
            body.i32(*partition).i32(-1).i64(*offset).i64(-1).i32(max_bytes);
        }
        let mut response = self.must(1, 11, body.i32(0).text(""));
        response.i32();
        assert_eq!(response.i16(), NONE, "{topic}");
        response.i32();
        response.i32();
        response.text();
        (0..response.i32()).map(|_| fetched(&mut response)).collect()
    }

    /// ListOffsets (2) version 11, with `wait_ms` as its timeout.
    pub fn list_offset(&mut self, topic: &str, partition: i32, time: i64) -> Listed {
        let mut body = Body::default();
        body.i8(0).i32(-1).i8(0).varint(2).compact(topic.as_bytes());
        body.varint(2).i32(partition).i32(-1).i64(time).i8(0).i8(0).i32(self.wait_ms).i8(0);
        let mut response = self.must(2, 11, &body);
        response.tagged();
        response.i32();
        response.varint();
        response.compact_text();
        response.varint();
        response.i32();
        let (error, timestamp) = (response.i16(), response.i64());
        Listed { error, timestamp, offset: response.i64(), epoch: response.i32() }
    }

    /// OffsetForLeaderEpoch (23) version 2. Returns the last epoch up to `epoch`, and its end.
    pub fn end_of_epoch(&mut self, topic: &str, partition: i32, epoch: i32) -> (i32, i64) {
        let mut body = Body::default();
        body.i32(1).text(topic).i32(1).i32(partition).i32(-1).i32(epoch);
        let mut response = self.must(23, 2, &body);
        for _ in 0..2 {
            response.i32();
        }
        response.text();
        response.i32();
        assert_eq!(response.i16(), NONE, "{topic}");
        response.i32();
        (response.i32(), response.i64())
    }

    /// ElectLeaders (43) version 0, which elects the preferred replica; the error code.
    pub fn elect_preferred(&mut self, topic: &str, partition: i32) -> i16 {
        let mut body = Body::default();
        body.i32(1).text(topic).i32(1).i32(partition).i32(self.wait_ms);
        let mut response = self.must(43, 0, &body);
        response.i32();
        skip_to_partition(&mut response);
        response.i16()
    }
}

fn fetched(response: &mut Reader) -> Fetched {
    response.i32();
    let (error, high_watermark) = (response.i16(), response.i64());
    // The last stable offset, the log start offset, and two numbers for each aborted transaction.
    response.i64();
    response.i64();
    for _ in 0..2 * response.i32() {
        response.i64();
    }
    response.i32();
    Fetched { error, high_watermark, records: response.bytes() }
}
