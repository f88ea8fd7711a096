//! The tests of every declared message, and test declarations with each kind of field.

#![expect(unreachable_pub, reason = "messages are declared for the handlers")]

use std::fmt::Debug;

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, Request};

use super::field::Field;
use crate::{grammar, response};

fn filled<M: Field>(version: i16) -> M {
    let mut message = M::default();
    message.fill(version, &mut 0);
    message
}

fn encoded(message: &impl Encodable, version: i16) -> Bytes {
    let mut bytes = BytesMut::new();
    message.encode(&mut bytes, version).unwrap_or_else(|error| panic!("{version}: {error}"));
    bytes.freeze()
}

fn decoded<M: Decodable>(mut bytes: Bytes, version: i16) -> M {
    let message = M::decode(&mut bytes, version);
    let message = message.unwrap_or_else(|error| panic!("{version}: {error}"));
    assert!(bytes.is_empty(), "{version}: {} bytes are left", bytes.len());
    message
}

/// Each reads what the other writes, to the last byte.
pub(super) fn against_grammar<R: Request + Field>() {
    for version in R::VERSIONS.min..=R::VERSIONS.max {
        let body = encoded(&filled::<R>(version), version);
        assert_eq!(grammar::check(R::KEY, version, &body).err(), None, "{version}");
        if let Some((_, shorter)) = body.split_last() {
            assert!(grammar::check(R::KEY, version, shorter).is_err(), "{version}");
        }
        for seed in 1..40 {
            let request: R = decoded(grammar::sample_body(R::KEY, version, seed).into(), version);
            let again = encoded(&request, version);
            assert_eq!(grammar::check(R::KEY, version, &again).err(), None, "{version} {seed}");
        }
    }
}

/// The same for the response, which is decoded as a client decodes it.
pub(super) fn against_response_grammar<R: Request<Response: Field>>() {
    for version in R::VERSIONS.min..=R::VERSIONS.max {
        let header = &[0, 0, 0, 7, 0][..4 + R::Response::header_version(version) as usize];
        let samples = (1..40).map(|seed| grammar::sample_response_body(R::KEY, version, seed));
        for body in
            samples.map(Bytes::from).chain([encoded(&filled::<R::Response>(version), version)])
        {
            decoded::<R::Response>(body.clone(), version);
            let frame = [header, &body].concat().into();
            assert_eq!(response::decode::<R>(frame, 7, version).err(), None, "{version}");
            assert!(grammar::check_response(R::KEY, version, &body[..body.len() - 1]).is_err());
        }
    }
}

/// Also where no grammar has checked the bytes first.
pub(super) fn round_trip<M: Message + Encodable + Decodable + Field + PartialEq + Debug>() {
    for version in M::VERSIONS.min..=M::VERSIONS.max {
        for message in [M::default(), filled(version)] {
            let bytes = encoded(&message, version);
            assert_eq!(message.compute_size(version).unwrap(), bytes.len());
            assert_eq!(decoded::<M>(bytes.clone(), version), message, "{version}");
            for end in 0..bytes.len() {
                assert!(M::decode(&mut bytes.slice(..end), version).is_err(), "{version} {end}");
            }
        }
    }
    assert!(M::default().encode(&mut BytesMut::new(), M::VERSIONS.max + 1).is_err());
}

/// The codec finds the same values under the same names, and writes the same bytes.
pub(super) fn against_codec<Ours, Codecs>()
where
    Ours: Message + Encodable + HeaderVersion + Field + Debug,
    Codecs: Message + Encodable + Decodable + HeaderVersion + Debug,
{
    let versions = Ours::VERSIONS.intersect(&Codecs::VERSIONS);
    assert!(!versions.is_empty());
    for version in versions.min..=versions.max {
        assert_eq!(Ours::header_version(version), Codecs::header_version(version), "{version}");
        let ours = filled::<Ours>(version);
        let bytes = encoded(&ours, version);
        let codecs: Codecs = decoded(bytes.clone(), version);
        assert_eq!(encoded(&codecs, version), bytes, "{version}");
        let (ours, codecs) = (format!("{ours:#?}"), format!("{codecs:#?}"));
        let mut our_values = values(&ours);
        // It has fields of versions that Kafka has given up.
        for value in values(&codecs).filter(|(name, _)| ours.contains(&format!(" {name}: "))) {
            assert!(our_values.any(|our| our == value), "{version}: {value:?} is not in {ours}");
        }
    }
}

/// Name and value of the fields that `{:#?}` shows in one line.
fn values(shown: &str) -> impl Iterator<Item = (&str, &str)> {
    shown.lines().filter_map(|line| line.trim().strip_suffix(',')?.split_once(": "))
}

/// Structures that may be null, and one that is used twice.
mod null_structures {
    use kafka_protocol::messages::{BrokerId, TopicName};
    use uuid::Uuid;

    crate::messages::messages! {
        api DescribeTopicPartitions, versions 0..=0, flexible from 0, older in the codec;
        request DescribeTopicPartitionsRequest {
            topics: Vec<Named>,
            response_partition_limit: i32 = 2000,
            cursor: Option<Cursor>,
        }
        response DescribeTopicPartitionsResponse {
            throttle_time_ms: i32,
            topics: Vec<Topic>,
            next_cursor: Option<Cursor>,
        }
        struct Named { name: TopicName }
        struct Cursor { topic_name: TopicName, partition_index: i32 }
        struct Topic {
            error_code: i16,
            name: Option<TopicName>,
            topic_id: Uuid,
            is_internal: bool,
            partitions: Vec<Partition>,
            topic_authorized_operations: i32 = i32::MIN,
        }
        struct Partition {
            error_code: i16,
            partition_index: i32,
            leader_id: BrokerId,
            leader_epoch: i32 = -1,
            replica_nodes: Vec<BrokerId>,
            isr_nodes: Vec<BrokerId>,
            eligible_leader_replicas: Option<Vec<BrokerId>>,
            last_known_elr: Option<Vec<BrokerId>>,
            offline_replicas: Vec<BrokerId>,
        }
    }
}

/// Records, classic and compact, and a structure under a tag.
mod records {
    use std::sync::Arc;

    use bytes::{Bytes, BytesMut};
    use kafka_protocol::messages::TopicName;
    use kafka_protocol::protocol::{Encodable, StrBytes};

    use crate::messages::{Body, Records};
    use crate::{FileRange, Part};

    crate::messages::messages! {
        api Produce, versions 8..=12, flexible from 9, older in the codec;
        request ProduceRequest {
            transactional_id: Option<StrBytes>,
            acks: i16,
            timeout_ms: i32,
            topic_data: Vec<TopicData>,
        }
        response ProduceResponse { responses: Vec<TopicResponse>, throttle_time_ms: i32 }
        struct TopicData { name: TopicName, partition_data: Vec<PartitionData> }
        struct PartitionData { index: i32, records: Option<Records> }
        struct TopicResponse { name: TopicName, partition_responses: Vec<PartitionResponse> }
        struct PartitionResponse {
            index: i32,
            error_code: i16,
            base_offset: i64,
            log_append_time_ms: i64 = -1,
            log_start_offset: i64 = -1,
            record_errors: Vec<RecordError>,
            error_message: Option<StrBytes>,
            current_leader: Leader [10..] as tag 0,
        }
        struct RecordError { batch_index: i32, batch_index_error_message: Option<StrBytes> }
        struct Leader { leader_id: i32 = -1, leader_epoch: i32 = -1 }
    }

    fn with(part: Part) -> ProduceRequest {
        let partition = PartitionData { index: 0, records: Some(Records(vec![part])) };
        let topic = TopicData { partition_data: vec![partition], ..TopicData::default() };
        ProduceRequest { topic_data: vec![topic], ..ProduceRequest::default() }
    }

    #[test]
    fn records_in_a_file_stay_there() {
        let file = Arc::new(tempfile::tempfile().unwrap());
        let in_file = with(Part::File(FileRange { file, position: 7, len: 3 }));
        let [Part::Bytes(before), Part::File(range), Part::Bytes(after)] = &in_file.parts(9)[..]
        else {
            panic!("the range is between two parts in memory")
        };
        assert_eq!((range.position, range.len), (7, 3));
        let whole = super::encoded(&with(Bytes::from_static(b"abc").into()), 9);
        assert_eq!([before, &b"abc"[..], after].concat(), whole);
        assert!(in_file.encode(&mut BytesMut::new(), 9).is_err());
    }

    #[test]
    fn a_string_whose_length_does_not_fit_is_not_written() {
        let transactional_id = Some("x".repeat(1 << 15).into());
        let request = ProduceRequest { transactional_id, ..ProduceRequest::default() };
        assert!(request.encode(&mut BytesMut::new(), 8).is_err());
    }
}
