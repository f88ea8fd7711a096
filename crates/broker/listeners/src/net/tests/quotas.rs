//! Tests that a client over its quota gets its response at once, and is not read while throttled.

use gofka_api::common::topics;
use gofka_core::quota::{QuotaEntity, QuotaKey, Quotas};
use gofka_raft::NewTopic;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{FetchRequest, FetchResponse, ProduceResponse};
use kafka_protocol::protocol::Decodable;

use super::order::{PRODUCE_VERSION, produce_one, request, topic};
use super::*;

const FETCH_VERSION: i16 = 11;

/// Sets a per-second quota for all users, measured over ten seconds.
fn limit(broker: &Broker, key: QuotaKey, quota: f64) {
    broker.client_quotas.set(&Quotas::from([(QuotaEntity::User(None), [(key, quota)].into())]));
}

async fn fetch(stream: &mut TcpStream) -> FetchResponse {
    let partition = FetchPartition::default().with_partition_max_bytes(1 << 20);
    let wanted = FetchTopic::default().with_topic(topic()).with_partitions(vec![partition]);
    let asked = FetchRequest::default().with_topics(vec![wanted]);
    stream.write_all(&request(FETCH_VERSION, &asked)).await.unwrap();
    let mut body = Bytes::from(reply(stream).await.1);
    FetchResponse::decode(&mut body, FETCH_VERSION).unwrap()
}

#[test]
fn the_next_request_is_read_after_the_pause() {
    with_server(NetOptions::default(), |address, broker| async move {
        let request = produce(1_000);
        limit(&broker, QuotaKey::ProducerByteRate, request.len() as f64 / 10.3);
        let mut stream = TcpStream::connect(address).await.unwrap();
        let begin = broker.clock.monotonic();
        stream.write_all(&[request, heartbeat(2, "later")].concat()).await.unwrap();
        reply(&mut stream).await;
        assert_eq!(reply(&mut stream).await, (2, b"later".to_vec()));
        assert!(broker.clock.monotonic().since(begin) >= Duration::from_millis(300));
        let counted = "gofka_throttle_time_seconds_count{quota=\"producer_byte_rate\"} 1";
        assert!(broker.metrics.prometheus_text().contains(counted));
    });
}

#[test]
fn answers_tell_the_pause_and_fetches_before_its_end_get_nothing() {
    with_handlers(gofka_api::find, NetOptions::default(), |address, broker| async move {
        let new = NewTopic { name: "t".to_owned(), ..NewTopic::default() };
        topics::create(&broker, vec![new], false).await.remove(0).unwrap();
        let mut stream = TcpStream::connect(address).await.unwrap();
        let request = produce_one(-1);
        limit(&broker, QuotaKey::ProducerByteRate, request.len() as f64 / 10.3);
        stream.write_all(&request).await.unwrap();
        let mut body = Bytes::from(reply(&mut stream).await.1);
        let produced = ProduceResponse::decode(&mut body, PRODUCE_VERSION).unwrap();
        assert_eq!(produced.throttle_time_ms, 300);

        limit(&broker, QuotaKey::ConsumerByteRate, 1.0);
        for records_come in [true, false] {
            let mut stream = TcpStream::connect(address).await.unwrap();
            let fetched = fetch(&mut stream).await;
            assert!(fetched.throttle_time_ms > 0);
            assert_eq!(!fetched.responses.is_empty(), records_come);
        }
    });
}

#[test]
fn a_connection_that_comes_too_early_is_closed() {
    with_server(NetOptions::default(), |address, broker| async move {
        // One in ten seconds.
        let quota = [(QuotaKey::ConnectionCreationRate, 0.1)].into();
        broker.client_quotas.set(&Quotas::from([(QuotaEntity::Ip(None), quota)]));
        let mut first = TcpStream::connect(address).await.unwrap();
        let mut second = TcpStream::connect(address).await.unwrap();
        assert!(is_closed(&mut second).await);
        first.write_all(&heartbeat(1, "in")).await.unwrap();
        assert_eq!(reply(&mut first).await, (1, b"in".to_vec()));
    });
}
