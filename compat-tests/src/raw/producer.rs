//! An idempotent or transactional producer of one partition, which sends one request at a time.

use super::{Client, NONE, skip_to_partition};
use crate::process::eventually;
use crate::time_limits::HANG;
use crate::wire::Body;

const TRANSACTION_TIMEOUT_MS: i32 = 600_000;
const IS_TRANSACTIONAL: u8 = 0x10;

/// A producer's identity, and the sequence number of its next record.
#[derive(Debug)]
pub struct Producer {
    transactional_id: Option<&'static str>,
    pub id: i64,
    epoch: i16,
    sequence: i32,
}

impl Client {
    /// FindCoordinator (10) version 1, which creates the coordinator's topic; the error code.
    pub fn find_transaction_coordinator(&mut self, transactional_id: &str) -> i16 {
        let mut response = self.must(10, 1, Body::default().text(transactional_id).i8(1));
        response.i32();
        response.i16()
    }
}

impl Producer {
    /// Gets a producer id. With a transactional id, the broker must be its coordinator.
    pub fn new(client: &mut Client, transactional_id: Option<&'static str>) -> Self {
        Self::with_timeout(client, transactional_id, TRANSACTION_TIMEOUT_MS)
    }

    /// The same with another transaction timeout.
    pub fn with_timeout(
        client: &mut Client,
        transactional_id: Option<&'static str>,
        timeout_ms: i32,
    ) -> Self {
        let mut producer = Self { transactional_id, id: -1, epoch: -1, sequence: 0 };
        until_accepted("InitProducerId", || {
            if let Some(name) = transactional_id {
                client.find_transaction_coordinator(name);
            }
            let mut body = Body::default();
            let body = body.optional_text(transactional_id).i32(timeout_ms);
            let mut response = client.must(22, 0, body);
            response.i32();
            let error = response.i16();
            (producer.id, producer.epoch) = (response.i64(), response.i16());
            error
        });
        producer
    }

    /// Makes `batch`, which has one record, the next batch of this producer.
    pub fn sign(&mut self, mut batch: Vec<u8>) -> Vec<u8> {
        if self.transactional_id.is_some() {
            batch[22] |= IS_TRANSACTIONAL;
        }
        let mut fields = Body::default();
        batch[43..57].copy_from_slice(&fields.i64(self.id).i16(self.epoch).i32(self.sequence).0);
        let checksum = crc32c::crc32c(&batch[21..]);
        batch[17..21].copy_from_slice(&checksum.to_be_bytes());
        self.sequence += 1;
        batch
    }

    /// Adds `batch`, which has one record, to the transaction in partition 0; its offset.
    pub fn send(&mut self, client: &mut Client, topic: &str, batch: Vec<u8>) -> i64 {
        self.add_partition(client, topic);
        self.produce(client, topic, batch)
    }

    /// Adds partition 0 to the transaction, once the previous transaction has all its markers.
    pub fn add_partition(&self, client: &mut Client, topic: &str) {
        until_accepted("AddPartitionsToTxn", || {
            let mut response = client.must(24, 0, self.identity().i32(1).text(topic).i32(1).i32(0));
            response.i32();
            skip_to_partition(&mut response);
            response.i16()
        });
    }

    /// Sends `batch`, which has one record, to the leader of partition 0; its offset.
    pub fn produce(&mut self, client: &mut Client, topic: &str, batch: Vec<u8>) -> i64 {
        let batches = [(0, self.sign(batch))];
        let (_, error, offset) = client.produce_as(self.transactional_id, topic, &batches)[0];
        assert_eq!(error, NONE, "{topic}");
        offset
    }

    /// Commits or aborts the transaction. The marker may follow later.
    pub fn end(&self, client: &mut Client, commits: bool) {
        until_accepted("EndTxn", || {
            let mut response = client.must(26, 0, self.identity().i8(commits.into()));
            response.i32();
            response.i16()
        });
    }

    /// The same in transaction version 2, where each end raises the epoch.
    pub fn end_and_raise_epoch(&mut self, client: &mut Client, commits: bool) {
        // A flexible version: the header and the body end with tagged fields.
        let mut body = Body::default();
        body.i8(0).compact(self.transactional_id.unwrap_or_default().as_bytes());
        body.i64(self.id).i16(self.epoch).i8(commits.into()).i8(0);

        until_accepted("EndTxn", || {
            let mut response = client.must(26, 5, &body);
            response.tagged();
            response.i32();
            let error = response.i16();
            (self.id, self.epoch) = (response.i64(), response.i16());
            error
        });
        self.sequence = 0;
    }

    fn identity(&self) -> Body {
        let mut body = Body::default();
        body.optional_text(self.transactional_id).i64(self.id).i16(self.epoch);
        body
    }
}

/// A coordinator refuses requests while it loads, and while it ends the last transaction.
fn until_accepted(request: &str, mut send: impl FnMut() -> i16) {
    let mut error = NONE;
    let is_accepted = eventually(HANG, || {
        error = send();
        error == NONE
    });
    assert!(is_accepted, "{request} fails with the error {error}");
}
