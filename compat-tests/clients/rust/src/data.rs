//! Producing and consuming: codecs, shapes of records, timestamps, segments, empty topics.

use std::time::UNIX_EPOCH;

use krafka::admin::OffsetSpec::{Earliest, Latest, MaxTimestamp};
use krafka::consumer::AutoOffsetReset;
use krafka::{Compression, ConsumerRecord, Record, Result, TimestampType};
use serde_json::{Value, json};

use crate::client::{Client, ask, connection, poll, produce_with, read};
use crate::tools::{digest, in_order, only, step, until, values, wait};

const BASE_TIME: i64 = 1_700_000_000_000;

/// Bytes that nearly fill a request.
pub fn large() -> Vec<u8> {
    let period: Vec<u8> = (0..251_u16).flat_map(|i| u8::try_from(i * 7 % 251)).collect();
    period.repeat(900_000 / period.len())
}

fn compressed(client: &Client, codec: Compression, records: Vec<Record>) -> Result<Vec<i64>> {
    produce_with(client.kafka.producer().compression(codec), records)
}

pub fn codec(client: &Client, codec: Compression) -> Result<Value> {
    client.arrange(3, &[])?;
    let records = client.records(200, 3).into_iter().enumerate();
    let filled = records.map(|(i, record)| record.value(format!("value-{i}-{}", "x".repeat(100))));
    compressed(client, codec, filled.collect())?;
    let found = client.read_all(3, 200)?;
    Ok(json!({"count": found.len(), "sha256": digest(&found), "ordered": in_order(&found)}))
}

pub fn record_shapes(client: &Client) -> Result<Value> {
    client.arrange(1, &[])?;
    let record = |value: &'static [u8]| Record::new(&client.topic, value);
    let sent = vec![
        record(b"plain").key("key"),
        Record::tombstone(&client.topic, "tombstone"),
        record(b"no key"),
        record(b"").key("empty value"),
        record(b"empty key").key(""),
        record(b"duplicates").header("a", "1").header("a", "2").header("b", "3"),
        record(b"odd values").header("empty", "").header("raw", &b"\xff\xfe\x00"[..]),
        record(b"odd keys").header("", "empty").header("clé", "utf-8"),
        record(b"null header").null_header("null"),
        record(b"\xff\x00\xfe").key(&b"\x80\x81"[..]),
        Record::new(&client.topic, large()).key("large"),
    ];
    client.produce(sent.clone())?;
    let found = client.read_all(1, sent.len())?;
    let found = found.iter().map(|it| (&it.key, &it.value, &it.headers));
    let same = found.eq(sent.iter().map(|it| (&it.key, &it.value, &it.headers)));
    Ok(json!({"sent": sent.len(), "same": same}))
}

pub fn timestamps(client: &Client) -> Result<Value> {
    let skewed = client.beside("skewed");
    // In the second, the largest timestamp lies in the middle.
    for (it, seconds) in [(client, &[0_i64, 1, 2, 3, 4][..]), (&skewed, &[0, 1, 2, 99, 4, 5])] {
        // Retention would take records that claim to be years old.
        it.arrange(1, &[("retention.ms", "-1")])?;
        let dated = |second: &i64| Record::new(&it.topic, "x").timestamp(BASE_TIME + second * 1000);
        it.produce(seconds.iter().map(dated).collect())?;
    }
    // Its administrator asks again and again for an offset that is not there.
    let asker = wait(client.outsider()?.build())?;
    let at = |it: &Client, later: i64| {
        step(only(Ok(wait(asker.offsets_for_times(&[(&it.topic, 0)], BASE_TIME + later)))))
    };
    let found = client.read_all(1, 5)?;
    Ok(json!({
        "earliest": client.offset(0, Earliest)?,
        "latest": client.offset(0, Latest)?,
        "max_timestamp": client.offset(0, MaxTimestamp)?,
        "before_all": at(client, -1),
        "at_exact": at(client, 2000),
        "between": at(client, 2500),
        "after_all": at(client, 100_000),
        "skewed_max": skewed.offset(0, MaxTimestamp)?,
        "skewed_between": at(&skewed, 20_000),
        "skewed_after_all": at(&skewed, 100_000),
        "timestamps": found.iter().map(|it| it.timestamp - BASE_TIME).collect::<Vec<_>>(),
        "create_time": found.iter().all(|it| it.timestamp_type == TimestampType::CreateTime),
    }))
}

pub fn auto_create(client: &Client) -> Result<Value> {
    let maker = wait(connection(&client.bootstrap)?.allow_auto_create_topics(true).connect())?;
    let offsets = produce_with(maker.producer(), client.records(10, 1))?;
    let found = client.read_all(1, 10)?;
    Ok(json!({
        "offsets": offsets,
        "count": found.len(),
        "values": values(&found),
        "partitions": client.partitions()?,
    }))
}

pub fn segments(client: &Client) -> Result<Value> {
    client.arrange(1, &[("segment.bytes", "1048576")])?;
    let value = |i| format!("{i:05}-").repeat(170);
    client.produce((0..5000).map(|i| Record::new(&client.topic, value(i))).collect())?;
    let from = |start, count| {
        let settings = client.outsider()?.max_partition_fetch_bytes(65_536);
        read(&client.reader(settings, 1, Some(start))?, count)
    };
    let (found, middle) = (from(0, 5000)?, from(3333, 1667)?);
    Ok(json!({
        "count": found.len(),
        "ordered": in_order(&found),
        "same": values(&found) == (0..5000).map(value).collect::<Vec<_>>(),
        "from_the_middle": [middle.len(), middle[0].offset, in_order(&middle)],
    }))
}

pub fn empty_poll(client: &Client) -> Result<Value> {
    client.arrange(1, &[])?;
    let empty = client.read_all(1, 0)?;
    client.produce(client.records(10, 1))?;
    let settings = client.outsider()?.auto_offset_reset(AutoOffsetReset::Latest);
    let at_end = client.reader(settings, 1, None)?;
    let mut before = 0;
    until("the reader is at the end", || {
        before += poll(&at_end)?.len();
        Ok(wait(at_end.position(&client.topic, 0)).is_some())
    })?;
    client.produce(vec![Record::new(&client.topic, "later")])?;
    let after = read(&at_end, 1)?;
    Ok(json!({"empty_records": empty.len(), "end_records": before, "arrives": values(&after)}))
}

pub fn compression_type(client: &Client) -> Result<Value> {
    let mut seen = json!({});
    for kind in ["zstd", "gzip", "lz4", "snappy", "uncompressed", "producer"] {
        let client = client.beside(kind);
        client.arrange(1, &[("compression.type", kind)])?;
        for codec in [Compression::Gzip, Compression::None] {
            compressed(&client, codec, client.records(25, 1))?;
        }
        let found = client.read_all(1, 50)?;
        seen[kind] = json!(found.len());
        seen[format!("{kind}_read")] = json!([in_order(&found), digest(&found)]);
    }
    Ok(seen)
}

pub fn log_append_time(client: &Client) -> Result<Value> {
    client.arrange(1, &[("message.timestamp.type", "LogAppendTime")])?;
    let now = || UNIX_EPOCH.elapsed().expect("it is later than 1970").as_millis().cast_signed();
    let before = now();
    for codec in [Compression::None, Compression::Gzip] {
        let dated = client.records(10, 1).into_iter().map(|record| record.timestamp(BASE_TIME));
        compressed(client, codec, dated.collect())?;
    }
    let meanwhile = before - 1000..now() + 1000;
    let found = client.read_all(1, 20)?;
    // Its consumer shows the producer's times even so.
    let newest = only(ask!(client, list_offsets([(client.place(0), MaxTimestamp)])))?.timestamp;
    let is_flagged = |it: &ConsumerRecord| it.timestamp_type == TimestampType::LogAppendTime;
    Ok(json!({
        "count": found.len(),
        "type": if found.iter().all(is_flagged) { "LogAppendTime" } else { "CreateTime" },
        "within": newest.is_some_and(|it| meanwhile.contains(&it.into())),
    }))
}
