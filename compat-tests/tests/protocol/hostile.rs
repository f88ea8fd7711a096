//! Frames that no client sends: each is answered with Kafka's own error or a closed connection,
//! the process lives, its memory stays bounded, and another client notices nothing.

use std::fs;
use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::hostile_client::{ask, undisturbed, undisturbed_after};
use compat_tests::process::eventually;
use compat_tests::raw::Client;
use compat_tests::wire::{Body, Reader, api_versions, connect, frame, read_response};

const LIMIT: Duration = Duration::from_secs(60);
const MIB: u64 = 1 << 20;

/// The outcome of a request.
#[derive(Debug, PartialEq, Eq)]
enum End {
    Answered,
    Closed,
    Silent,
}

/// Sends bytes and waits for what comes back.
fn send(address: SocketAddr, bytes: &[u8], then_close: bool) -> End {
    let mut stream = connect(address, LIMIT).expect("a connection");
    // The broker may hang up in the middle of a large frame.
    if stream.write_all(bytes).is_err() {
        return End::Closed;
    }
    if then_close {
        stream.shutdown(Shutdown::Write).ok();
    }
    let mut first = [0];
    match stream.read(&mut first) {
        Ok(0) => End::Closed,
        Ok(_) => End::Answered,
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
            End::Silent
        }
        Err(_) => End::Closed,
    }
}

#[test]
fn impossible_sizes_close_the_connection() {
    undisturbed(16 * MIB, |broker| {
        for size in [-1, 0, 1, 7, i32::MIN, i32::MAX, 104_857_601] {
            let mut bytes = i32::to_be_bytes(size).to_vec();
            bytes.extend([0; 7]);
            assert_eq!(send(broker.address(), &bytes, false), End::Closed, "size {size}");
        }
    });
}

#[test]
fn a_client_of_another_protocol_gets_an_explanation() {
    undisturbed(16 * MIB, |broker| {
        let answer = |bytes: &[u8]| {
            let mut stream = connect(broker.address(), LIMIT).expect("a connection");
            stream.write_all(bytes).expect("the broker reads");
            let mut answer = Vec::new();
            stream.read_to_end(&mut answer).expect("an answer and an end");
            answer
        };
        let page = String::from_utf8(answer(b"GET / HTTP/1.1\r\nHost: here\r\n\r\n"));
        let page = page.expect("text");
        assert!(page.starts_with("HTTP/1.1 400 "), "{page}");
        assert!(page.contains(&format!("http://{}", broker.http_address())), "{page}");
        // The first bytes of a ClientHello. A fatal alert is of type 21 and level 2 (RFC 8446, 6).
        let alert = answer(&[22, 3, 1, 0, 200, 1, 0, 0, 196, 3, 3]);
        assert_eq!((alert[0], alert[5]), (21, 2), "{alert:?}");
        let told = || broker.output().matches("the client uses TLS").count();
        assert!(eventually(LIMIT, || told() > 0), "{}", broker.output());
        let output = broker.output();
        let line = output.lines().find(|line| line.contains("the client uses TLS")).expect("one");
        assert!(line.contains("127.0.0.1") && told() == 1, "{output}");
        who_takes_itself_for_a_node_is_told_so(broker);
    });
}

/// Each asks again and again, as a follower does, and the log has one line.
fn who_takes_itself_for_a_node_is_told_so(broker: &Broker) {
    const AGAIN: i32 = 30;
    const TOPIC_AUTHORIZATION_FAILED: i16 = 29;
    let mut stream = connect(broker.address(), LIMIT).expect("a connection");
    let mut fetch = Body::default();
    // As replica 7, from the beginning of one partition.
    fetch.i32(7).i32(0).i32(0).i32(1 << 20).i8(0).i32(1).text("t").i32(1).i32(0).i64(0).i32(1);
    for number in 0..AGAIN {
        stream.write_all(&frame(1, 4, number, &fetch.0)).expect("a request");
        let mut answer = Reader::of(read_response(&mut stream).expect("an answer").1);
        let place = (answer.i32(), answer.i32(), answer.text(), answer.i32(), answer.i32());
        assert_eq!(place, (0, 1, "t".to_owned(), 1, 0));
        assert_eq!(answer.i16(), TOPIC_AUTHORIZATION_FAILED);
    }
    // LeaderAndIsr, Vote, BrokerRegistration, and what nodes of Gofka begin with.
    let keys = [4, 52, 62, 21_000];
    for key in keys {
        for _ in 0..AGAIN {
            assert_eq!(send(broker.address(), &frame(key, 0, 1, &[0; 16]), false), End::Closed);
        }
    }
    let lines = keys.map(|key| format!("API key {key}"));
    for words in lines.iter().map(String::as_str).chain(["claims to be replica 7"]) {
        // Another thread writes the log.
        assert!(eventually(LIMIT, || broker.output().contains(words)), "{}", broker.output());
        let output = broker.output();
        let told: Vec<&str> = output.lines().filter(|line| line.contains(words)).collect();
        let is_clear = |line: &&str| line.contains("raft.addr") && line.contains("127.0.0.1:");
        assert_eq!((told.len(), told.iter().filter(|it| is_clear(it)).count()), (1, 1), "{output}");
    }
}

#[test]
fn truncated_frames_are_dropped_with_their_connection() {
    undisturbed(16 * MIB, |broker| {
        let whole = api_versions(1);
        for length in 0..whole.len() {
            let end = send(broker.address(), &whole[..length], true);
            assert_eq!(end, End::Closed, "cut after {length} bytes");
        }
    });
}

#[test]
fn a_slow_sender_is_served() {
    undisturbed(16 * MIB, |broker| {
        let mut stream = connect(broker.address(), LIMIT).expect("a connection");
        for byte in api_versions(9) {
            stream.write_all(&[byte]).expect("the broker waits");
        }
        assert_eq!(read_response(&mut stream).expect("an answer").0, 9);
    });
}

#[test]
fn sockets_that_announce_much_and_send_little_cost_little() {
    undisturbed(64 * MIB, |broker| {
        let announce = |_| -> TcpStream {
            let mut stream = connect(broker.address(), LIMIT).expect("a connection");
            stream.write_all(&100_000_000_i32.to_be_bytes()).expect("a size");
            // Produce may be that large. The broker needs the header before it reads a body.
            stream.write_all(&frame(0, 7, 1, &[0])[4..]).expect("a header and one byte");
            stream
        };
        let waiting: Vec<TcpStream> = (0..500).map(announce).collect();
        for _ in 0..50 {
            let mut other = connect(broker.address(), LIMIT).expect("a connection");
            ask(&mut other).expect("others are served");
        }
        drop(waiting);
    });
}

#[test]
fn unknown_keys_and_versions_close_the_connection() {
    undisturbed(16 * MIB, |broker| {
        let cases = [(999, 0), (-1, 0), (i16::MAX, 0), (i16::MIN, 0), (3, 99), (3, -1), (0, 127)];
        for (key, version) in cases {
            let end = send(broker.address(), &frame(key, version, 5, &[0; 16]), false);
            assert_eq!(end, End::Closed, "key {key}, version {version}");
        }
    });
}

#[test]
fn api_versions_too_new_are_answered_in_version_0() {
    let broker = Broker::start(Kind::Gofka, &[]);
    let mut stream = connect(broker.address(), LIMIT).expect("a connection");
    // A flexible header ends with its tagged fields, here none; the body is for the future.
    stream.write_all(&frame(18, 99, 4, &[0, 1, 2, 3])).expect("a request");
    let (correlation_id, body) = read_response(&mut stream).expect("an answer");
    assert_eq!(correlation_id, 4);
    assert_eq!(body[..2], 35_i16.to_be_bytes(), "UNSUPPORTED_VERSION");
    assert_eq!(body[2..6], 1_i32.to_be_bytes(), "one range: that of ApiVersions");
    assert_eq!(body[6..8], 18_i16.to_be_bytes());
    // The connection stays open: clients retry with a version from the response.
    stream.write_all(&api_versions(5)).expect("a request");
    let (correlation_id, body) = read_response(&mut stream).expect("an answer");
    assert_eq!((correlation_id, &body[..2]), (5, &[0, 0][..]));
}

#[test]
fn false_counts_are_refused_before_memory_is_allocated() {
    let bodies: [&[u8]; 5] = [
        &[0x7f, 0xff, 0xff, 0xff],
        &[0xff; 12],
        &[0x00; 3],
        // A compact array of two thousand million elements, and a nullable string before it.
        &[0x00, 0xff, 0xff, 0xff, 0xff, 0x07, 0x00],
        &[0x00, 0x01, b'x', 0x7f, 0xff, 0xff, 0xf0, 0x7f, 0xff, 0xff, 0xf0],
    ];
    undisturbed(64 * MIB, |broker| {
        for key in 0..=94 {
            for version in 0..=18 {
                for body in bodies {
                    // One at a time, or the memory would depend on how many connections pile up.
                    let end = send(broker.address(), &frame(key, version, 1, body), true);
                    assert_ne!(end, End::Silent, "key {key}, version {version}, {body:?}");
                }
            }
        }
    });
}

#[test]
fn millions_of_real_tagged_fields_are_refused() {
    // A header without tagged fields, and two empty names.
    let mut body = Body(vec![0, 1, 1]);
    body.varint(20_000_000);
    for tag in 0..20_000_000 {
        body.varint(tag).i8(0);
    }
    let bytes = frame(18, 3, 1, &body.0);
    undisturbed(16 * MIB, |broker| {
        assert_eq!(send(broker.address(), &bytes, true), End::Closed);
    });
}

#[test]
fn a_million_verdicts_are_taken_and_a_million_ranges_get_an_error() {
    const SHARE_FETCH: i16 = 78;
    const INVALID_REQUEST: i16 = 42;
    const SHARE_SESSION_NOT_FOUND: i16 = 122;
    // Acknowledges `ranges` ranges of `verdicts` verdicts in one partition.
    let request = |key: i16, ranges: u32, verdicts: usize| {
        let mut body = Body(vec![0]);
        body.compact(b"g").compact(b"m").i32(1);
        if key == SHARE_FETCH {
            body.i32(0).i32(0).i32(1000).i32(1).i32(1);
        }
        body.i8(2).i64(1).i64(1).i8(2).i32(0).varint(ranges + 1);
        let kinds = [1, 2].repeat(verdicts);
        for first in 0..i64::from(ranges) {
            body.i64(first).i64(first + verdicts as i64 - 1).compact(&kinds[..verdicts]).i8(0);
        }
        body.i16(0).0.extend(if key == SHARE_FETCH { &[1, 0][..] } else { &[0] });
        frame(key, 1, 1, &body.0)
    };
    // The largest frame has 19 MB, and a runtime thread may keep its buffers for a while.
    undisturbed(128 * MIB, |broker| {
        let mut stream = connect(broker.address(), LIMIT).expect("a connection");
        for key in [SHARE_FETCH, SHARE_FETCH + 1] {
            let mut error = |(ranges, verdicts)| {
                stream.write_all(&request(key, ranges, verdicts)).expect("a request");
                let mut answer = Reader::of(read_response(&mut stream).expect("an answer").1);
                (answer.i8(), answer.i32(), answer.i16()).2
            };
            assert_eq!([(120_000, 1), (1_000_000, 1)].map(&mut error), [INVALID_REQUEST; 2]);
            assert_eq!([(1, 1_000_000), (100_000, 1)].map(error), [SHARE_SESSION_NOT_FOUND; 2]);
        }
    });
}

#[test]
fn five_thousand_members_of_one_group_disturb_no_other_client() {
    // The error of a ConsumerGroupHeartbeat that joins `g`, for the topic `t`.
    let join = |stream: &mut TcpStream, members: std::ops::Range<i32>| -> Vec<i16> {
        for member in members.clone() {
            let mut body = Body(vec![0, 2, b'g']);
            body.compact(member.to_string().as_bytes());
            body.i32(0).i16(0).i32(60_000).0.extend([2, 2, b't', 0, 0, 1, 0]);
            stream.write_all(&frame(68, 1, member, &body.0)).expect("a request");
        }
        let error = |_| {
            let mut answer = Reader::of(read_response(stream).expect("an answer").1);
            (answer.i8(), answer.i32(), answer.i16()).2
        };
        members.map(error).collect()
    };
    let create_group = |broker: &Broker| {
        assert_eq!(Client::connect(broker.address()).create("t", 50, &[]), 0);
        let mut stream = connect(broker.address(), LIMIT).expect("a connection");
        let mut find = Body::default();
        stream.write_all(&frame(10, 0, 0, &find.text("g").0)).expect("a request");
        read_response(&mut stream).expect("an answer");
        assert!(eventually(LIMIT, || join(&mut stream, 0..1) == [0]), "{}", broker.output());
    };
    undisturbed_after(create_group, 64 * MIB, |broker| {
        let mut stream = connect(broker.address(), LIMIT).expect("a connection");
        for first in (0..5_000).step_by(100) {
            assert_eq!(join(&mut stream, first..first + 100), [0; 100]);
        }
    });
}

#[test]
fn pipelined_requests_are_answered_in_order() {
    let broker = Broker::start(Kind::Gofka, &[]);
    let mut stream = connect(broker.address(), LIMIT).expect("a connection");
    let requests: Vec<u8> = (0..200).flat_map(api_versions).collect();
    stream.write_all(&requests).expect("requests");
    for expected in 0..200 {
        assert_eq!(read_response(&mut stream).expect("an answer").0, expected);
    }
}

#[test]
fn a_thousand_connections_that_are_reset_leave_nothing_behind() {
    undisturbed(24 * MIB, |broker| {
        let pid = broker.pid().expect("it runs");
        let files = || fs::read_dir(format!("/proc/{pid}/fd")).expect("it lives").count();
        let before = files();
        for _ in 0..1000 {
            let mut stream = connect(broker.address(), LIMIT).expect("a connection");
            stream.write_all(&api_versions(1)[..9]).ok();
            // Unread data in either direction makes the close a reset.
        }
        // The broker accepts connections in order, so after this response it has seen them all.
        ask(&mut connect(broker.address(), LIMIT).expect("a connection")).expect("a response");
        let settled = eventually(LIMIT, || files() <= before + 16);
        assert!(settled, "{} files open, {before} before", files());
    });
}
