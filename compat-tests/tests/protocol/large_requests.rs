//! Requests of the sizes that real programs send to a large cluster.

use std::io::Write;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::raw::{self, NONE, Producer, UNKNOWN_TOPIC_OR_PARTITION};
use compat_tests::wire::{Body, Reader, connect, frame, read_response};

fn ask(broker: &Broker, key: i16, version: i16, body: &Body) -> Reader {
    let mut stream = connect(broker.address(), Duration::from_secs(120)).expect("it listens");
    stream.write_all(&frame(key, version, 1, &body.0)).expect("the broker reads");
    Reader::of(read_response(&mut stream).expect("the broker responds").1)
}

/// Flink's sink with the naming strategy POOLING asks for all producers of its topics.
#[test]
fn transactions_are_listed_for_a_million_producer_ids() {
    const IDS: u32 = 1_000_000;
    let broker = Broker::start(Kind::Gofka, &[]);
    let mut client = raw::Client::connect(broker.address());
    Producer::new(&mut client, Some("sink"));
    let (_, id, _) = client.transaction("sink").unwrap().expect("the transactional ID is known");

    for (first_id, expected) in [(id, 1), (id + 1, 0)] {
        // The header has no tagged fields, and the request names no states.
        let mut body = Body(vec![0, 1]);
        body.varint(IDS + 1);
        for id in (first_id..first_id + i64::from(IDS)).rev() {
            body.i64(id);
        }

        let mut response = ask(&broker, 66, 0, body.i8(0));
        let (_, _, error, _) = (response.i8(), response.i32(), response.i16(), response.varint());
        assert_eq!((error, response.varint() - 1), (NONE, expected));
    }
}

#[test]
fn offsets_are_listed_for_all_partitions_of_a_node() {
    const TOPICS: i32 = 100_000;
    let broker = Broker::start(Kind::Gofka, &[]);
    assert_eq!(raw::Client::connect(broker.address()).create("topic-77777", 1, &[]), NONE);
    let mut body = Body::default();
    body.i32(-1).i32(TOPICS);
    for number in 0..TOPICS {
        body.text(&format!("topic-{number}")).i32(1).i32(0).i64(-1);
    }

    let mut response = ask(&broker, 2, 1, &body);

    assert_eq!(response.i32(), TOPICS);
    for number in 0..TOPICS {
        assert_eq!(response.text(), format!("topic-{number}"));
        let (_, _, error, _, offset) =
            (response.i32(), response.i32(), response.i16(), response.i64(), response.i64());
        let expected = if number == 77_777 { (NONE, 0) } else { (UNKNOWN_TOPIC_OR_PARTITION, -1) };
        assert_eq!((error, offset), expected);
    }
}
