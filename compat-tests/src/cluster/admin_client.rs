//! A small admin client that asks one node about its cluster: the leaders and in-sync replicas of
//! partitions, their latest offsets, features, and the metadata quorum. Its timeout is short, since
//! the tests stop and cut off nodes.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::batch;
use crate::wire::{self, Body, Reader};

/// The timeout of one request. A node that takes longer counts as unavailable.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// The timestamps with which ListOffsets asks for the high watermark, the local log start offset
/// and the last uploaded offset.
pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST_LOCAL: i64 = -4;
pub(super) const LATEST_TIERED: i64 = -5;

/// The state of a partition in the metadata of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    pub index: i32,
    /// The id of the leader; -1 if the partition has no leader.
    pub leader: i32,
    pub epoch: i32,
    pub in_sync: Vec<i32>,
}

/// The state of the cluster in the metadata of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// The ids of the brokers that are in service.
    pub brokers: Vec<i32>,
    /// The partitions of the topics in the request.
    pub partitions: Vec<Partition>,
}

/// The state of the metadata quorum, as one node describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    pub leader: i32,
    pub term: i32,
    /// The high watermark of the metadata log.
    pub committed: i64,
    pub voters: usize,
    /// The end of each node's metadata log, as far as the leader knows: first the voters, then the
    /// observers.
    pub ends: Vec<i64>,
}

/// An admin client with a connection to one node.
#[derive(Debug)]
pub struct AdminClient {
    stream: TcpStream,
    asked: i32,
}

impl AdminClient {
    pub fn connect(address: SocketAddr) -> io::Result<Self> {
        Ok(Self { stream: wire::connect(address, ANSWER_TIMEOUT)?, asked: 0 })
    }

    fn ask(&mut self, key: i16, version: i16, body: &Body) -> io::Result<Reader> {
        self.asked += 1;
        // A node that is cut off reports its own view only to the client ID of the commands.
        self.stream.write_all(&wire::frame_from(b"gofka", key, version, self.asked, &body.0))?;
        let (id, bytes) = wire::read_response(&mut self.stream)?;
        if id == self.asked { Ok(Reader::of(bytes)) } else { Err(io::Error::other("out of turn")) }
    }

    /// Sends a Metadata request (3) in version 8 for these topics.
    pub fn view(&mut self, topics: &[&str]) -> io::Result<View> {
        let mut body = Body::default();
        body.i32(topics.len() as i32);
        for topic in topics {
            body.text(topic);
        }
        body.i8(0).i8(0).i8(0);
        let mut answer = self.ask(3, 8, &body)?;
        answer.i32();
        let mut view = View::default();
        for _ in 0..answer.i32() {
            view.brokers.push(answer.i32());
            answer.text();
            answer.i32();
            answer.text();
        }
        view.brokers.sort_unstable();
        answer.text();
        answer.i32();
        for _ in 0..answer.i32() {
            answer.i16();
            answer.text();
            answer.i8();
            for _ in 0..answer.i32() {
                answer.i16();
                let (index, leader, epoch) = (answer.i32(), answer.i32(), answer.i32());
                answer.numbers();
                let in_sync = answer.numbers();
                answer.numbers();
                view.partitions.push(Partition { index, leader, epoch, in_sync });
            }
            answer.i32();
        }
        Ok(view)
    }

    /// Sends a ListOffsets request (2) in version 4 for the latest offsets. `led` has the index and
    /// leader epoch of partitions that the node leads. Returns index and offset of each partition,
    /// without those for which the node returns an error.
    pub fn ends(&mut self, topic: &str, led: &[(i32, i32)]) -> io::Result<Vec<(i32, i64)>> {
        let mut body = Body::default();
        body.i32(-1).i8(0).i32(1).text(topic).i32(led.len() as i32);
        for (index, epoch) in led {
            body.i32(*index).i32(*epoch).i64(LATEST);
        }
        let mut answer = self.ask(2, 4, &body)?;
        answer.i32();
        answer.i32();
        answer.text();
        let mut ends = Vec::new();
        for _ in 0..answer.i32() {
            let (index, error) = (answer.i32(), answer.i16());
            answer.i64();
            let offset = answer.i64();
            answer.i32();
            if error == 0 {
                ends.push((index, offset));
            }
        }
        Ok(ends)
    }

    /// Sends a ListOffsets request (2) in version 9, which knows the special timestamps of tiered
    /// storage. Returns index and offset of those of the first `partitions` that the node leads.
    pub fn offsets(
        &mut self,
        topic: &str,
        partitions: usize,
        timestamp: i64,
    ) -> io::Result<Vec<(i32, i64)>> {
        let mut body = Body::default();
        body.i8(0).i32(-1).i8(0).varint(2).compact(topic.as_bytes()).varint(partitions as u32 + 1);
        for index in 0..partitions as i32 {
            body.i32(index).i32(-1).i64(timestamp).i8(0);
        }
        body.i8(0).i8(0);
        let mut answer = self.ask(2, 9, &body)?;
        let _header = (answer.tagged(), answer.i32(), answer.varint(), answer.compact_text());
        let mut offsets = Vec::new();
        for _ in 1..answer.varint() {
            let (index, error, _timestamp) = (answer.i32(), answer.i16(), answer.i64());
            let (offset, _epoch, _tags) = (answer.i64(), answer.i32(), answer.tagged());
            offsets.extend((error == 0).then_some((index, offset)));
        }
        Ok(offsets)
    }

    /// Sends a CreateTopics request (19) in version 4, for one partition on these nodes. Returns
    /// the error code.
    pub fn create(&mut self, topic: &str, replicas: &[usize]) -> io::Result<i16> {
        let mut body = Body::default();
        body.i32(1).text(topic).i32(-1).i16(-1).i32(1).i32(0).i32(replicas.len() as i32);
        for replica in replicas {
            body.i32(*replica as i32);
        }
        body.i32(0).i32(ANSWER_TIMEOUT.as_millis() as i32).i8(0);
        let mut response = self.ask(19, 4, &body)?;
        response.i32();
        response.i32();
        response.text();
        Ok(response.i16())
    }

    /// Sends a FindCoordinator request (10) in version 1. Returns the group's coordinator, if any.
    pub fn coordinator(&mut self, group: &str) -> io::Result<Option<usize>> {
        let mut response = self.ask(10, 1, Body::default().text(group).i8(0))?;
        response.i32();
        let error = response.i16();
        response.text();
        Ok(usize::try_from(response.i32()).ok().filter(|_| error == 0))
    }

    /// Sends a Produce request (0) in version 7, with `acks=all` and one record for partition 0.
    /// Returns the error code.
    pub fn produce(mut self, topic: &str, value: &[u8], timeout: Duration) -> io::Result<i16> {
        self.stream.set_read_timeout(Some(timeout))?;
        let mut body = Body::default();
        body.optional_text(None).i16(-1).i32(timeout.as_millis() as i32);
        body.i32(1).text(topic).i32(1).i32(0);
        body.bytes(&batch::of(&[(None, Some(value))], batch::now_ms()));
        let mut response = self.ask(0, 7, &body)?;
        response.i32();
        response.text();
        response.i32();
        response.i32();
        Ok(response.i16())
    }

    /// Sends an ApiVersions request (18) in version 3. Returns the finalized features.
    pub fn features(&mut self) -> io::Result<BTreeMap<String, i16>> {
        const FINALIZED: i32 = 2;
        // No tagged fields before and after the name and the version of the client.
        let mut answer = self.ask(18, 3, &Body(b"\0\x04raw\x021\0".to_vec()))?;
        assert_eq!(answer.i16(), 0, "ApiVersions is refused");
        for _ in 1..answer.varint() {
            let _key_and_versions = [answer.i16(), answer.i16(), answer.i16()];
            answer.tagged();
        }
        answer.i32();
        let mut levels = BTreeMap::new();
        if let Some(mut finalized) = answer.tagged().remove(&FINALIZED) {
            for _ in 1..finalized.varint() {
                levels.insert(finalized.compact_text(), finalized.i16());
                finalized.i16();
                finalized.tagged();
            }
        }
        Ok(levels)
    }

    /// Sends a DescribeQuorum request (55) in version 0. Returns `None` if the quorum has no
    /// leader.
    pub fn quorum(&mut self) -> io::Result<Option<Quorum>> {
        let topic = b"__cluster_metadata";
        let mut body = Body::default();
        // Version 0 has tagged fields, and compact lengths, which are the length plus one.
        body.i8(0).i8(2).i8(topic.len() as i8 + 1);
        body.0.extend(topic);
        body.i8(2).i32(0).i8(0).i8(0).i8(0);
        let mut answer = self.ask(55, 0, &body)?;
        answer.i8();
        if answer.i16() != 0 || answer.i8() != 2 {
            return Ok(None);
        }
        for _ in 1..answer.i8() {
            answer.i8();
        }
        answer.i8();
        answer.i32();
        let error = answer.i16();
        let leader = answer.i32();
        if error != 0 || leader < 0 {
            return Ok(None);
        }
        let (term, committed) = (answer.i32(), answer.i64());
        let mut ends = log_ends(&mut answer);
        let voters = ends.len();
        ends.extend(log_ends(&mut answer));
        Ok(Some(Quorum { leader, term, committed, voters, ends }))
    }
}

/// The log end offsets of the voters or of the observers, whichever the response has next.
fn log_ends(answer: &mut Reader) -> Vec<i64> {
    let count = answer.i8() - 1;
    let mut ends = Vec::new();
    for _ in 0..count {
        answer.i32();
        ends.push(answer.i64());
        answer.i8();
    }
    ends
}
