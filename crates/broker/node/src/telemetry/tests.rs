//! Tests clients that push metrics, with a simulated clock.

use gofka_core::record::compression::{CompressionLevel, compress};
use gofka_raft::{ConfigResource, ResourceKind};

use super::*;
use crate::metrics::{Metrics, StateMetrics};

const BYTES_MAX: usize = 100_000;

fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    let (mut out, mut length) = (vec![number << 3 | 2], bytes.len());
    while length >= 0x80 {
        out.push(length as u8 | 0x80);
        length >>= 7;
    }
    [&out, &[length as u8][..], bytes].concat()
}

/// A metric with the one value 1.5.
fn metric(name: &str, is_total: bool, attributes: &[(&str, &str)]) -> Vec<u8> {
    let mut point = [&[4 << 3 | 1][..], &1.5_f64.to_le_bytes()].concat();
    for (key, value) in attributes {
        let pair = [field(1, key.as_bytes()), field(2, &field(1, value.as_bytes()))];
        point.extend(field(7, &pair.concat()));
    }
    let points = field(1, &point);
    let sum = [&points[..], &[2 << 3, 2, 3 << 3, 1]].concat();
    let data = if is_total { field(7, &sum) } else { field(5, &points) };
    field(1, &field(2, &field(2, &[field(1, name.as_bytes()), data].concat())))
}

fn image(subscriptions: &[[&str; 3]]) -> MetadataImage {
    let mut image = MetadataImage::default();
    for (number, values) in subscriptions.iter().enumerate() {
        let names = ["metrics", "interval.ms", "match"].map(str::to_owned);
        let settings = names.into_iter().zip(values.map(str::to_owned)).collect();
        let of = ConfigResource { kind: ResourceKind::ClientMetrics, name: number.to_string() };
        Arc::make_mut(&mut image.configs).insert(of, Arc::new(settings));
    }
    image
}

fn client(number: u128) -> Client {
    let attributes = [Some("shop".to_owned()), Some(number.to_string()), None, None, None, None];
    Client { instance: Uuid::from_u128(number), attributes }
}

struct Broker {
    telemetry: Telemetry,
    image: MetadataImage,
}

impl Broker {
    fn new() -> Self {
        Self { telemetry: Telemetry::new(BYTES_MAX, false), image: image(&[["a.", "1000", ""]]) }
    }

    fn push(&self, number: u128, codec: Compression, data: &[u8], at: u64) -> Option<ErrorCode> {
        let client = client(number);
        let subscription = self.telemetry.wanted_of(&self.image, &client).id(client.instance);
        let metrics = &compress(codec, CompressionLevel::Default, data);
        let push = Push { subscription, terminating: false, compression: codec as i8, metrics };
        self.telemetry.take(&self.image, &client, push, MonotonicMs(at)).err()
    }

    fn page(&self, at: u64) -> Vec<String> {
        let (metrics, pushed) = (Metrics::new(), self.telemetry.shown(MonotonicMs(at)));
        metrics
            .observe_state(move || StateMetrics { pushed: pushed.clone(), ..Default::default() });
        let page = metrics.prometheus_text();
        let lines = page.lines().filter_map(|line| line.strip_prefix("gofka_client_pushed_"));
        lines.map(str::to_owned).collect()
    }
}

#[test]
fn a_client_is_asked_for_all_that_matches_it_at_the_shortest_interval() {
    let telemetry = Telemetry::new(BYTES_MAX, false);
    let mut all =
        vec![["a.", "5000", "client_id=sh.*"], ["b.", "2000", ""], ["c.", "100", "client_id=s"]];
    let wanted = telemetry.wanted_of(&image(&all), &client(9));
    assert_eq!(wanted, Wanted { prefixes: ["a.", "b."].map(Into::into).into(), interval_ms: 2000 });
    all.push(["*", "9000", ""]);
    assert_eq!(telemetry.wanted_of(&image(&all), &client(9)).prefixes, ["*".into()].into());
}

#[test]
fn nothing_is_kept_of_a_client_that_is_asked_for_nothing() {
    let mut broker = Broker::new();
    assert_eq!(broker.push(9, Compression::None, &metric("a.x", false, &[]), 0), None);
    broker.image = image(&[]);
    for number in [9, 10] {
        let wanted = broker.telemetry.subscribe(&broker.image, &client(number), MonotonicMs(1));
        assert!(wanted.unwrap().prefixes.is_empty());
    }
    let clients = broker.telemetry.clients.lock();
    assert_eq!((clients.known.len(), clients.series), (0, 0));
}

#[test]
fn the_last_push_is_shown_until_its_client_has_been_silent_for_a_minute() {
    let broker = Broker::new();
    let push = |data: &[u8], at| broker.push(9, Compression::Zstd, data, at);
    assert_eq!(push(&metric("a.former", false, &[]), 0), None);
    let data = [metric("a.sent", true, &[("node.id", "1")]), metric("b.unasked", false, &[])];
    assert_eq!(push(&data.concat(), 999), Some(ErrorCode::ThrottlingQuotaExceeded));
    assert_eq!(push(&data.concat(), 1_000), None);
    let line = r#"total{client_id="shop",client_instance_id="9",name="a.sent",node_id="1"} 1.5"#;
    assert_eq!(broker.page(60_999), [line]);
    assert!(broker.page(61_000).is_empty());
}

#[test]
fn no_attribute_makes_a_line_wrong_or_doubles_one() {
    let broker = Broker::new();
    let odd =
        [("k-1", "x"), ("k.1", "\"\n\0=\\"), ("name", "n"), ("__x", "y"), ("", "z"), ("e", "")];
    let data = [metric("a.x", false, &odd), metric("a.x", false, &odd[..2])].concat();
    assert_eq!(broker.push(9, Compression::None, &data, 0), None);
    let line = r#"value{client_id="shop",client_instance_id="9",k_1="\"??=\\",name="a.x"} 1.5"#;
    assert_eq!(broker.page(0), [line]);
}

#[test]
fn an_oversized_or_malformed_push_is_refused() {
    let broker = Broker::new();
    for (number, codec) in (9..).zip(Compression::ALL) {
        let refused = broker.push(number, codec, &vec![0; BYTES_MAX + 1], 0);
        assert_eq!(refused, Some(ErrorCode::TelemetryTooLarge), "{codec:?}");
        let cut = &metric("a.x", false, &[])[..10];
        assert_eq!(broker.push(number, codec, cut, 1_000), Some(ErrorCode::InvalidRecord));
    }
    assert!(broker.page(1_000).is_empty());
}

#[test]
fn series_are_bounded_for_each_client_and_for_all_and_the_rest_is_counted() {
    let broker = Broker::new();
    let many = (0..=SERIES_OF_CLIENT_MAX).flat_map(|it| metric(&format!("a.{it}"), false, &[]));
    let many: Vec<u8> = many.collect();
    let fit = SERIES_MAX / SERIES_OF_CLIENT_MAX;
    for number in 0..=fit {
        assert_eq!(broker.push(9 + number as u128, Compression::None, &many, 0), None);
    }
    let shown = broker.telemetry.shown(MonotonicMs(0));
    assert_eq!(shown.clients.iter().map(|it| it.series.len()).sum::<usize>(), SERIES_MAX);
    assert_eq!(shown.dropped as usize, fit + SERIES_OF_CLIENT_MAX + 1);
    // Those that are silent make room, also where nobody scrapes.
    assert_eq!(broker.push(99, Compression::None, &many, 60_000), None);
    assert_eq!(broker.telemetry.clients.lock().series, SERIES_OF_CLIENT_MAX);
}

#[test]
fn clients_are_bounded() {
    let broker = Broker::new();
    for number in 0..=CLIENTS_MAX as u128 {
        broker.telemetry.subscribe(&broker.image, &client(number), MonotonicMs(0)).unwrap();
    }
    assert_eq!(broker.telemetry.clients.lock().known.len(), CLIENTS_MAX);
}

#[test]
fn a_point_that_is_repeated_takes_room_each_time() {
    let (kept, dropped) = series::of(&metric("a.b", false, &[]).repeat(10), &|_| true, 3).unwrap();
    assert_eq!((kept.len(), dropped), (1, 7));
}

#[test]
fn a_counter_that_is_negative_or_no_number_is_dropped() {
    for (value, is_total) in [(-1.0, true), (f64::NAN, true), (-1.0, false)] {
        let mut data = metric("a.b", is_total, &[]);
        let at = data.windows(8).position(|bytes| bytes == 1.5_f64.to_le_bytes()).unwrap();
        data[at..at + 8].copy_from_slice(&f64::to_le_bytes(value));
        let (kept, dropped) = series::of(&data, &|_| true, 3).unwrap();
        assert_eq!((kept.is_empty(), dropped), (is_total, u64::from(is_total)));
    }
}
