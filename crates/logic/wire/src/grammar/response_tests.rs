//! Compares the grammars of responses with the codec, through `response::decode`.

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, Request};

use super::tests::for_each_request;
use super::*;
use crate::response::{MalformedResponse, decode};

const ID: i32 = 0x0102_0304;

fn versions<R: Request>() -> std::ops::RangeInclusive<i16> {
    R::Response::VERSIONS.min..=R::Response::VERSIONS.max
}

fn framed<R: Request>(version: i16, body: &[u8]) -> Bytes {
    let tags: &[u8] = if R::Response::header_version(version) >= 1 { &[0] } else { &[] };
    [&ID.to_be_bytes(), tags, body].concat().into()
}

fn sample<R: Request>(version: i16, seed: u64) -> Bytes {
    framed::<R>(version, &sample_response_body(R::KEY, version, seed))
}

fn encoded(response: &impl Encodable, version: i16) -> BytesMut {
    let mut body = BytesMut::new();
    response.encode(&mut body, version).unwrap();
    body
}

#[test]
fn every_request_has_a_response_whose_line_parses() {
    for row in table::ROWS {
        for version in 0..VERSIONS as i16 {
            assert!(RESPONSES.program(row.key as i16, version).is_some(), "{:?}", row.key);
        }
    }
}

fn agrees_with_codec<R: Request<Response: Default>>() {
    for version in versions::<R>() {
        let mut responses = vec![R::Response::default()];
        for seed in 1..40 {
            let at = format!("{} {version} seed {seed}", R::KEY);
            let mut body = Bytes::from(sample_response_body(R::KEY, version, seed));
            let checked = decode::<R>(framed::<R>(version, &body), ID, version);
            responses.push(checked.unwrap_or_else(|error| panic!("{at}: {error}")));
            R::Response::decode(&mut body, version).unwrap();
            assert!(body.is_empty(), "{at}: the codec left {} bytes", body.len());
        }
        for response in responses {
            let body = encoded(&response, version);
            assert_eq!(check_response(R::KEY, version, &body).err(), None, "{} {version}", R::KEY);
            assert!(check_response(R::KEY, version, &body[..body.len() - 1]).is_err());
        }
    }
}

#[test]
fn agrees_with_the_codec_on_empty_and_filled_messages() {
    for_each_request!(agrees_with_codec);
}

fn refuses_truncations<R: Request>() {
    for version in versions::<R>() {
        let frame = sample::<R>(version, 7);
        for end in 0..frame.len() {
            let error = decode::<R>(frame.slice(..end), ID, version).err();
            let is_short =
                matches!(error, Some(MalformedResponse::Truncated | MalformedResponse::Length));
            assert!(is_short, "{} {version} {end}: {error:?}", R::KEY);
        }
        let longer = [&frame[..], &[0]].concat();
        assert!(decode::<R>(longer.into(), ID, version).is_ok(), "{} {version}", R::KEY);
    }
}

#[test]
fn refuses_every_truncation_and_ignores_what_follows() {
    for_each_request!(refuses_truncations);
}

/// A count that reached the codec would abort the test.
fn survives_huge_counts<R: Request>() {
    for version in versions::<R>() {
        let frame = sample::<R>(version, 11);
        for at in 4..frame.len() {
            for count in [&[0x7f, 0xff, 0xff, 0xff][..], &[0xff, 0xff, 0xff, 0xff, 0x0f]] {
                let mutated = [&frame[..at], count, &frame[at..]].concat();
                let _ = decode::<R>(mutated.into(), ID, version);
            }
        }
    }
}

#[test]
fn a_huge_count_is_refused_or_harmless_at_any_position() {
    for_each_request!(survives_huge_counts);
    let frame = framed::<MetadataRequest>(0, &[0x7f, 0xff, 0xff, 0xff]);
    assert_eq!(decode::<MetadataRequest>(frame, ID, 0), Err(MalformedResponse::Length));
}

#[test]
fn a_huge_count_in_a_tagged_field_is_refused() {
    let body = [0, 0, 1, 0, 0, 0, 0, 1, 0, 5, 0xff, 0xff, 0xff, 0xff, 0x0f];
    let frame = framed::<ApiVersionsRequest>(3, &body);
    assert_eq!(decode::<ApiVersionsRequest>(frame, ID, 3), Err(MalformedResponse::Length));
}

#[test]
fn another_correlation_id_is_refused() {
    let refused = decode::<HeartbeatRequest>(sample::<HeartbeatRequest>(4, 1), 9, 4);
    assert_eq!(refused, Err(MalformedResponse::CorrelationId { expected: 9, found: ID }));
}

#[test]
fn tagged_fields_of_the_header_are_skipped() {
    let frame = [&ID.to_be_bytes()[..], &[1, 5, 2, 9, 9], &[0, 0, 0, 0, 0, 27, 0]].concat();
    assert_eq!(decode::<HeartbeatRequest>(frame.into(), ID, 4).unwrap().error_code, 27);
}

#[test]
fn an_unknown_api_or_version_is_refused() {
    let frame = Bytes::from([&ID.to_be_bytes()[..], &[0; 64]].concat());
    for version in [i16::MIN, -1, 5, i16::MAX] {
        let refused = decode::<HeartbeatRequest>(frame.clone(), ID, version);
        assert_eq!(refused, Err(MalformedResponse::Unsupported));
    }
    assert_eq!(decode::<VoteRequest>(frame, ID, 0), Err(MalformedResponse::Unsupported));
}

#[test]
fn a_string_that_is_not_utf8_is_refused() {
    let frame = framed::<SaslHandshakeRequest>(1, &[0, 0, 0, 0, 0, 1, 0, 1, 0xff]);
    assert_eq!(decode::<SaslHandshakeRequest>(frame, ID, 1), Err(MalformedResponse::InvalidField));
}

#[test]
fn an_unsupported_version_of_api_versions_is_read_in_version_0() {
    let frame = framed::<ApiVersionsRequest>(0, &[0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 2]);
    let response = decode::<ApiVersionsRequest>(frame, ID, 4).unwrap();
    assert_eq!((response.error_code, response.api_keys[0].max_version), (35, 2));
}

#[test]
fn memory_is_proportional_to_the_frame() {
    // 16,384 empty tagged fields, of two bytes each.
    let body = [&[0; 6][..], &[0x80, 0x80, 1], &[9, 0].repeat(1 << 14)].concat();
    let frame = framed::<HeartbeatRequest>(4, &body);
    assert_eq!(decode::<HeartbeatRequest>(frame, ID, 4), Err(MalformedResponse::Memory));
}

/// Asserts that a response would pass if it were `times` as large.
fn passes_when_larger<R: Request>(response: &R::Response, times: usize) {
    let version = R::Response::VERSIONS.max;
    let body = encoded(response, version);
    let decoded_bytes = check_response(R::KEY, version, &body).unwrap();
    let limits = limits::of_response(body.len() * times);
    assert!(decoded_bytes * times < limits.memory_bytes_max, "{}", R::KEY);
}

#[test]
fn a_million_topics_or_replicas_pass() {
    let partition = metadata_response::MetadataResponsePartition::default()
        .with_replica_nodes(vec![BrokerId(1)])
        .with_unknown_tagged_field(7000, Bytes::new());
    let topic =
        metadata_response::MetadataResponseTopic::default().with_partitions(vec![partition]);
    let metadata = MetadataResponse::default().with_topics(vec![topic; 1000]);
    passes_when_larger::<MetadataRequest>(&metadata, 1000);

    let partition = describe_log_dirs_response::DescribeLogDirsPartition::default();
    let topic = describe_log_dirs_response::DescribeLogDirsTopic::default()
        .with_partitions(vec![partition]);
    let dir =
        describe_log_dirs_response::DescribeLogDirsResult::default().with_topics(vec![topic; 1000]);
    let dirs = DescribeLogDirsResponse::default().with_results(vec![dir]);
    passes_when_larger::<DescribeLogDirsRequest>(&dirs, 1000);
}

#[test]
fn eighty_settings_of_100_000_topics_pass() {
    let setting = describe_configs_response::DescribeConfigsResourceResult::default();
    let topic =
        describe_configs_response::DescribeConfigsResult::default().with_configs(vec![setting; 80]);
    let configs = DescribeConfigsResponse::default().with_results(vec![topic; 100]);
    passes_when_larger::<DescribeConfigsRequest>(&configs, 1000);
}
