//! A small client of plain requests, for tests that must see each response as it is: one
//! connection, one request at a time, each API at one version without tagged fields.

mod producer;
mod reads;
mod state;

use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::batch;
use crate::wire::{self, Body, Reader};

pub use producer::Producer;
pub use reads::Listed;
pub use state::{Consumed, Isolation, MARKER_TYPE_AT, check};

/// The time limit for one response.
const LIMIT: Duration = Duration::from_secs(120);
const WAIT_MS: i32 = 60_000;

pub const UNKNOWN_SERVER_ERROR: i16 = -1;
pub const NONE: i16 = 0;
pub const OFFSET_OUT_OF_RANGE: i16 = 1;
pub const CORRUPT_MESSAGE: i16 = 2;
pub const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
pub const NOT_LEADER_OR_FOLLOWER: i16 = 6;
pub const REQUEST_TIMED_OUT: i16 = 7;
pub const INVALID_TOPIC_EXCEPTION: i16 = 17;
pub const NOT_ENOUGH_REPLICAS: i16 = 19;
pub const NOT_ENOUGH_REPLICAS_AFTER_APPEND: i16 = 20;
pub const INVALID_CONFIG: i16 = 40;
pub const POLICY_VIOLATION: i16 = 44;
pub const KAFKA_STORAGE_ERROR: i16 = 56;
pub const INVALID_RECORD: i16 = 87;

/// The result of a fetch of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fetched {
    pub error: i16,
    pub high_watermark: i64,
    /// As they came.
    pub records: Vec<u8>,
}

/// A log directory as DescribeLogDirs shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDir {
    pub error: i16,
    pub path: String,
    /// Topic, partition and bytes.
    pub partitions: Vec<(String, i32, i64)>,
}

/// A connection to a broker.
#[derive(Debug)]
pub struct Client {
    stream: TcpStream,
    asked: i32,
    /// For how long a broker may see to a request.
    pub wait_ms: i32,
    /// The `acks` of its Produce requests.
    pub acks: i16,
}

impl Client {
    pub fn connect(address: SocketAddr) -> Self {
        let stream = wire::connect(address, LIMIT).expect("the broker listens");
        Self { stream, asked: 0, wait_ms: WAIT_MS, acks: -1 }
    }

    /// Sends a request body and returns the response's body.
    fn ask(&mut self, key: i16, version: i16, body: &Body) -> io::Result<Reader> {
        self.asked += 1;
        self.stream.write_all(&wire::frame(key, version, self.asked, &body.0))?;
        let (id, bytes) = wire::read_response(&mut self.stream)?;
        assert_eq!(id, self.asked, "answers come in order");
        Ok(Reader::of(bytes))
    }

    fn must(&mut self, key: i16, version: i16, body: &Body) -> Reader {
        self.ask(key, version, body).unwrap_or_else(|error| panic!("API {key}: {error}"))
    }

    /// CreateTopics (19) version 4, with as many replicas as the cluster gives; the error code.
    pub fn create(&mut self, topic: &str, partitions: i32, configs: &[(&str, &str)]) -> i16 {
        let mut body = Body::default();
        body.i32(1).text(topic).i32(partitions).i16(-1).i32(0).i32(configs.len() as i32);
        for (name, value) in configs {
            body.text(name).text(value);
        }
        body.i32(self.wait_ms).i8(0);
        let mut answer = self.must(19, 4, &body);
        answer.i32();
        answer.i32();
        answer.text();
        answer.i16()
    }

    /// Produce (0) version 7: a batch for each partition of one topic. Partition,
    /// error code and base offset of each.
    pub fn produce(&mut self, topic: &str, batches: &[(i32, Vec<u8>)]) -> Vec<(i32, i16, i64)> {
        self.produce_as(None, topic, batches)
    }

    fn produce_as(
        &mut self,
        transactional_id: Option<&str>,
        topic: &str,
        batches: &[(i32, Vec<u8>)],
    ) -> Vec<(i32, i16, i64)> {
        let mut body = Body::default();
        body.optional_text(transactional_id).i16(self.acks).i32(self.wait_ms);
        body.i32(1).text(topic).i32(batches.len() as i32);
        for (partition, batch) in batches {
            body.i32(*partition).bytes(batch);
        }
        let mut answer = self.must(0, 7, &body);
        answer.i32();
        answer.text();
        let row = |answer: &mut Reader| {
            let row = (answer.i32(), answer.i16(), answer.i64());
            answer.i64();
            answer.i64();
            row
        };
        (0..answer.i32()).map(|_| row(&mut answer)).collect()
    }

    /// Produces one batch of values without keys; the error code and the base offset.
    pub fn send(&mut self, topic: &str, partition: i32, values: &[&[u8]]) -> (i16, i64) {
        let records: Vec<_> = values.iter().map(|value| (None, Some(*value))).collect();
        let batch = batch::of(&records, batch::now_ms());
        let (_, error, offset) = self.produce(topic, &[(partition, batch)])[0];
        (error, offset)
    }

    /// Fetch (1) version 4 without waiting, of one topic: partition and offset of each.
    pub fn fetch_many(
        &mut self,
        topic: &str,
        from: &[(i32, i64)],
        max_bytes: i32,
    ) -> Vec<(i32, Fetched)> {
        let mut body = Body::default();
        body.i32(-1).i32(0).i32(0).i32(50 << 20).i8(0).i32(1).text(topic).i32(from.len() as i32);
        for (partition, offset) in from {
            body.i32(*partition).i64(*offset).i32(max_bytes);
        }
        let mut answer = self.must(1, 4, &body);
        answer.i32();
        answer.i32();
        answer.text();
        let row = |answer: &mut Reader| {
            let (partition, error, high_watermark) = (answer.i32(), answer.i16(), answer.i64());
            answer.i64();
            for _ in 0..answer.i32() {
                answer.i64();
                answer.i64();
            }
            (partition, Fetched { error, high_watermark, records: answer.bytes() })
        };
        (0..answer.i32()).map(|_| row(&mut answer)).collect()
    }

    /// Fetches one partition.
    pub fn fetch(&mut self, topic: &str, partition: i32, from: i64, max_bytes: i32) -> Fetched {
        self.fetch_many(topic, &[(partition, from)], max_bytes).remove(0).1
    }

    /// Whether the broker serves a partition. As in Kafka, its metadata names it as the leader a
    /// moment earlier.
    pub fn leads(&mut self, topic: &str, partition: i32) -> bool {
        let error = self.fetch(topic, partition, 0, 1).error;
        ![UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER].contains(&error)
    }

    /// ListOffsets (2) version 1: the first offset (`-2`), the end (`-1`), or that of a time.
    pub fn offset(&mut self, topic: &str, partition: i32, time: i64) -> i64 {
        let mut body = Body::default();
        body.i32(-1).i32(1).text(topic).i32(1).i32(partition).i64(time);
        let mut answer = self.must(2, 1, &body);
        skip_to_partition(&mut answer);
        answer.i16();
        answer.i64();
        answer.i64()
    }

    /// DeleteRecords (21) version 1; the error code.
    pub fn delete_records(&mut self, topic: &str, partition: i32, before: i64) -> i16 {
        let mut body = Body::default();
        body.i32(1).text(topic).i32(1).i32(partition).i64(before).i32(self.wait_ms);
        let mut answer = self.must(21, 1, &body);
        answer.i32();
        skip_to_partition(&mut answer);
        answer.i64();
        answer.i16()
    }

    /// IncrementalAlterConfigs (44) version 0 of a topic; the error code.
    pub fn alter(&mut self, topic: &str, configs: &[(&str, &str)]) -> i16 {
        let mut body = Body::default();
        body.i32(1).i8(2).text(topic).i32(configs.len() as i32);
        for (name, value) in configs {
            body.text(name).i8(0).text(value);
        }
        self.first_error(44, body.i8(0))
    }

    /// AlterConfigs (33) version 0, which replaces all settings of a topic; the error code.
    pub fn replace_configs(&mut self, topic: &str, configs: &[(&str, &str)]) -> i16 {
        let mut body = Body::default();
        body.i32(1).i8(2).text(topic).i32(configs.len() as i32);
        for (name, value) in configs {
            body.text(name).text(value);
        }
        self.first_error(33, body.i8(0))
    }

    /// Sends version 0 of a request that alters settings; the error code of its first resource.
    fn first_error(&mut self, key: i16, body: &Body) -> i16 {
        let mut answer = self.must(key, 0, body);
        answer.i32();
        answer.i32();
        answer.i16()
    }

    /// ElectLeaders (43) version 1, an unclean election for a partition. Returns the error code.
    pub fn elect_unclean(&mut self, topic: &str, partition: i32) -> i16 {
        let mut body = Body::default();
        body.i8(1).i32(1).text(topic).i32(1).i32(partition).i32(self.wait_ms);
        let mut answer = self.must(43, 1, &body);
        answer.i32();
        assert_eq!(answer.i16(), NONE, "{topic}");
        skip_to_partition(&mut answer);
        answer.i16()
    }

    /// AlterPartitionReassignments (45) version 0 of one partition; the error code.
    pub fn reassign(&mut self, topic: &str, partition: i32, replicas: &[i32]) -> i16 {
        let mut body = Body::default();
        // A flexible version: the header has tagged fields too, and each length is one more.
        body.i8(0).i32(self.wait_ms).varint(2).compact(topic.as_bytes());
        body.varint(2).i32(partition).varint(replicas.len() as u32 + 1);
        for replica in replicas {
            body.i32(*replica);
        }
        body.i8(0).i8(0).i8(0);
        let mut answer = self.must(45, 0, &body);
        answer.tagged();
        answer.i32();
        assert_eq!(answer.i16(), NONE, "{topic}");
        answer.compact_text();
        answer.varint();
        answer.compact_text();
        answer.varint();
        answer.i32();
        answer.i16()
    }

    /// JoinGroup (11) version 3 of a consumer that is alone in `group` and reads `topic`; its id,
    /// which is empty the first time.
    pub fn join(&mut self, group: &str, member: &str, topic: &str) -> String {
        let mut subscription = Body::default();
        subscription.i16(0).i32(1).text(topic).i32(-1);
        let mut body = Body::default();
        body.text(group).i32(self.wait_ms).i32(self.wait_ms).text(member).text("consumer");
        body.i32(1).text("range").bytes(&subscription.0);
        let mut answer = self.must(11, 3, &body);
        answer.i32();
        assert_eq!(answer.i16(), NONE, "{group}");
        answer.i32();
        answer.text();
        answer.text();
        answer.text()
    }

    /// DescribeLogDirs (35) version 1, of everything.
    pub fn log_dirs(&mut self) -> Vec<LogDir> {
        let mut body = Body::default();
        body.i32(-1);
        let mut answer = self.must(35, 1, &body);
        answer.i32();
        let mut dirs = Vec::new();
        for _ in 0..answer.i32() {
            let (error, path) = (answer.i16(), answer.text());
            let mut partitions = Vec::new();
            for _ in 0..answer.i32() {
                let topic = answer.text();
                for _ in 0..answer.i32() {
                    partitions.push((topic.clone(), answer.i32(), answer.i64()));
                    answer.i64();
                    answer.i8();
                }
            }
            dirs.push(LogDir { error, path, partitions });
        }
        dirs
    }
}

/// A response about one partition of one topic, up to what it says of that.
fn skip_to_partition(answer: &mut Reader) {
    answer.i32();
    answer.text();
    answer.i32();
    answer.i32();
}
