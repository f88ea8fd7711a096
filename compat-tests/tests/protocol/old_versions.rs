//! What the old request versions do beyond Kafka 3.9's recorded responses: waits, limits, quotas,
//! schema validation, and what operators see of them.

use std::io::Write;
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use compat_tests::batch;
use compat_tests::broker::{Broker, Kind};
use compat_tests::hostile_client::undisturbed_after;
use compat_tests::process::eventually;
use compat_tests::raw::{self, INVALID_RECORD, NONE, Producer};
use compat_tests::registry::{self, avro, framed};
use compat_tests::shell::{self, Shell, output_at};
use compat_tests::wire::{self, Body, Reader, connect, frame_from, read_response};

const HANG: Duration = Duration::from_secs(120);
const MIB: usize = 1 << 20;
const MESSAGE_TOO_LARGE: i16 = 10;
const GZIP: i8 = 1;

/// A client with the ID `ancient` that uses the topic `t`.
struct OldClient(TcpStream);

#[derive(Debug)]
struct Fetched {
    throttle_time_ms: i32,
    error: i16,
    high_watermark: i64,
    messages: Vec<u8>,
}

impl OldClient {
    fn connect(broker: &Broker) -> Self {
        Self(connect(broker.address(), HANG).expect("the broker listens"))
    }

    fn send(&mut self, key: i16, version: i16, body: &Body) {
        let frame = frame_from(b"ancient", key, version, 1, &body.0);
        self.0.write_all(&frame).expect("the broker reads");
    }

    fn receive(&mut self) -> Reader {
        Reader::of(read_response(&mut self.0).expect("the broker responds").1)
    }

    /// Produce 1, with the same messages for each partition. Returns errors and throttle time.
    fn produce(&mut self, partitions: i32, messages: &[u8]) -> (Vec<i16>, i32) {
        let mut body = Body::default();
        body.i16(-1).i32(60_000).i32(1).text("t").i32(partitions);
        for partition in 0..partitions {
            body.i32(partition).bytes(messages);
        }
        self.send(0, 1, &body);

        let mut response = self.receive();
        assert_eq!((response.i32(), response.text().as_str()), (1, "t"));
        let errors =
            (0..response.i32()).map(|_| (response.i32(), response.i16(), response.i64()).1);
        (errors.collect(), response.i32())
    }

    /// Fetch 2 of partition 0.
    fn begin_fetch(&mut self, offset: i64, max_wait_ms: i32) {
        let mut body = Body::default();
        body.i32(-1)
            .i32(max_wait_ms)
            .i32(1)
            .i32(1)
            .text("t")
            .i32(1)
            .i32(0)
            .i64(offset)
            .i32(1 << 20);
        self.send(1, 2, &body);
    }

    fn end_fetch(&mut self) -> Fetched {
        let mut response = self.receive();
        let throttle_time_ms = response.i32();
        if response.i32() == 0 {
            return Fetched {
                throttle_time_ms,
                error: NONE,
                high_watermark: -1,
                messages: Vec::new(),
            };
        }

        let (_, _, _, error, high_watermark) =
            (response.text(), response.i32(), response.i32(), response.i16(), response.i64());
        Fetched { throttle_time_ms, error, high_watermark, messages: response.bytes() }
    }

    fn fetch(&mut self, offset: i64) -> Fetched {
        self.begin_fetch(offset, 0);
        self.end_fetch()
    }
}

/// A message of format 0 without a key.
fn message(attributes: i8, value: &[u8]) -> Vec<u8> {
    let mut covered = Body::default();
    covered.i8(0).i8(attributes).i32(-1).bytes(value);

    let mut crc = u32::MAX;
    for byte in &covered.0 {
        crc ^= u32::from(*byte);
        for _ in 0..8 {
            crc = (crc >> 1) ^ ((crc & 1) * 0xedb8_8320);
        }
    }

    let mut message = Body::default();
    message.i64(0).bytes(&[&(!crc).to_be_bytes()[..], &covered.0].concat());
    message.0
}

fn create(broker: &Broker, partitions: i32, settings: &[(&str, &str)]) -> raw::Client {
    let mut client = raw::Client::connect(broker.address());
    assert_eq!(client.create("t", partitions, settings), NONE);
    client
}

/// Partition 0 gets a record and its marker.
fn create_with_transaction(broker: &Broker, partitions: i32) -> raw::Client {
    let mut current = create(broker, partitions, &[]);
    let mut producer = Producer::new(&mut current, Some("current"));
    producer.send(&mut current, "t", batch::of(&[(None, Some(b"first"))], batch::now_ms()));
    producer.end(&mut current, true);

    assert!(eventually(HANG, || current.offset("t", 0, -1) == 2));
    current
}

#[test]
fn a_fetch_at_the_last_marker_waits_for_the_next_record() {
    let broker = Broker::start(Kind::Gofka, &[]);
    let mut current = create_with_transaction(&broker, 1);

    let mut old = OldClient::connect(&broker);
    old.begin_fetch(1, 600_000);
    let has_read_marker = || {
        let page = wire::get(broker.http_address(), "/metrics", HANG).expect("it serves metrics");
        page.contains(r#"gofka_topic_bytes_out_total{topic="t"} 78"#)
    };
    assert!(eventually(HANG, has_read_marker));
    assert_eq!(current.send("t", 0, &[b"second"]), (NONE, 2));

    let messages = old.end_fetch().messages;
    assert!(messages.starts_with(&2_i64.to_be_bytes()) && messages.ends_with(b"second"));
}

#[test]
fn a_consumer_before_the_last_marker_is_at_the_end() {
    let broker = Broker::start(Kind::Gofka, &[]);
    create_with_transaction(&broker, 1);

    let fetched = OldClient::connect(&broker).fetch(1);

    assert_eq!((fetched.error, fetched.high_watermark, fetched.messages.len()), (NONE, 1, 0));
}

#[test]
fn a_partition_passes_a_marker_while_another_has_records() {
    let broker = Broker::start(Kind::Gofka, &[]);
    let mut current = create_with_transaction(&broker, 2);
    for partition in [0, 1] {
        assert_eq!(current.send("t", partition, &[&[b'x'; 1_000]]).0, NONE);
    }

    // The limit of partition 0 has no room for a batch behind its marker.
    let mut old = OldClient::connect(&broker);
    let mut body = Body::default();
    body.i32(-1).i32(0).i32(1).i32(1).text("t").i32(2);
    old.send(1, 0, body.i32(0).i64(1).i32(1_100).i32(1).i64(0).i32(1_100));

    let mut response = old.receive();
    assert_eq!((response.i32(), response.text().as_str(), response.i32()), (1, "t", 2));
    for (partition, offset) in [(0, 2_i64), (1, 0)] {
        assert_eq!((response.i32(), response.i16(), response.i64()), (partition, NONE, offset + 1));
        assert!(response.bytes().starts_with(&offset.to_be_bytes()));
    }
}

#[test]
fn quotas_throttle_old_producers_and_consumers() {
    let broker = Broker::start(Kind::Gofka, &[]);
    create(&broker, 1, &[]);
    output_at(
        &broker,
        "quota set producer_byte_rate=1024 consumer_byte_rate=1024 --client-id ancient",
    );

    let (errors, throttle_time_ms) =
        OldClient::connect(&broker).produce(1, &message(0, &vec![0; 50_000]));
    assert_eq!(errors, [NONE]);
    assert!(throttle_time_ms > 0);

    assert!(eventually(HANG, || OldClient::connect(&broker).fetch(0).throttle_time_ms > 0));
}

#[test]
fn schemas_are_validated_after_the_conversion() {
    let broker = Broker::start(Kind::Gofka, &[]);
    create(&broker, 1, &[("schema.validation", "value")]);
    assert_eq!(registry::Client::of(&broker).register("t-value", &avro("value")), 1);
    let mut old = OldClient::connect(&broker);

    assert_eq!(old.produce(1, &message(0, &framed(2))).0, [INVALID_RECORD]);
    assert_eq!(old.produce(1, &message(0, &framed(1))).0, [NONE]);
    assert!(eventually(HANG, || broker.output().contains("needs a registered schema")));
}

#[test]
fn a_compressed_message_cannot_take_unlimited_memory() {
    let zeros = Command::new("sh").args(["-c", "head -c 400M /dev/zero | gzip -1"]).output();
    let bomb = message(GZIP, &zeros.expect("gzip runs").stdout);

    undisturbed_after(
        |broker| drop(create(broker, 8, &[])),
        200 * MIB as u64,
        |broker| assert_eq!(OldClient::connect(broker).produce(8, &bomb).0, [MESSAGE_TOO_LARGE; 8]),
    );
}

#[test]
fn a_batch_that_is_too_large_to_convert_gets_an_error_and_a_warning() {
    let shell = Shell::start(Kind::Gofka);
    let mut current = create(
        &shell.broker,
        1,
        &[("max.message.bytes", "50000000"), ("compression.type", "gzip")],
    );
    for size in [20 * MIB, 40 * MIB] {
        assert_eq!(current.send("t", 0, &[&vec![0; size]]).0, NONE);
    }
    let mut old = OldClient::connect(&shell.broker);

    let first = old.fetch(0);
    assert_eq!((first.error, &first.messages[..8]), (NONE, &[0; 8][..]));
    assert_eq!(old.fetch(1).error, MESSAGE_TOO_LARGE);
    let warning = r#"cannot convert a batch of topic t for client "ancient""#;
    assert!(eventually(HANG, || shell.broker.output().contains(warning)));

    let report = shell::run(&format!("doctor -b {}", shell.broker.bootstrap()), "").out;
    assert!(report.contains("which is stuck at offset 1 of t-0"), "{report}");
}

#[test]
fn the_doctor_names_old_clients_and_the_log_refused_ones() {
    let broker = Broker::start(Kind::Gofka, &[]);
    create(&broker, 1, &[]);
    let doctor = || shell::run(&format!("doctor -b {}", broker.bootstrap()), "").out;
    assert!(!doctor().contains("old clients"));

    let mut old = OldClient::connect(&broker);
    old.produce(1, &message(0, b"value"));
    old.fetch(0);
    let report = doctor();
    assert!(report.contains(r#""ancient" at 127.0.0.1 (Fetch 2, Produce 1)"#), "{report}");

    old.send(8, 0, Body::default().text("group").i32(0));
    assert!(read_response(&mut old.0).is_err());
    let line = r#"raise its Kafka version setting (client ID "ancient")"#;
    assert!(eventually(HANG, || broker.output().contains(line)), "{}", broker.output());
    assert!(doctor().contains("(Fetch 2, OffsetCommit 0 refused, Produce 1)"));
}
