//! A topic with a size limit, and DeleteRecords. **Invariant:** the log starts where one of the two
//! has moved it, and has all acknowledged records from there on.

use anyhow::{Context, Result, ensure};
use gofka_client::topic;
use kafka_protocol::messages::DeleteRecordsRequest;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};

use super::cluster::{check, connect, create_topic, describe, leader, settle};
use super::reader::read;
use super::waiting::{LoadTime, attempt, pause_up_to};
use super::writer::Writer;

const EVENTS: &str = "events";
const SETTINGS: [(&str, &str); 3] =
    [("internal.segment.bytes", "10000"), ("retention.bytes", "60000"), ("retention.ms", "-1")];
const VALUE_BYTES: usize = 1_000;
/// Fewer records than this do not reach `retention.bytes`.
const KEPT_RECORDS: i64 = 45;

pub(super) async fn run(time: LoadTime) -> Result<usize> {
    create_topic(EVENTS, 1, &SETTINGS).await;
    let mut writer = Writer::new(EVENTS, 0);
    let mut requested_start = 0;
    let mut confirmed_start = 0;

    while !time.is_over() {
        let mut value = [0; VALUE_BYTES];
        fastrand::fill(&mut value);

        if let Some(offset) = writer.write(b"", Some(&value)).await?
            && fastrand::u8(..50) == 0
        {
            let start = fastrand::i64(requested_start..=offset);
            requested_start = start;
            if attempt(delete_before(start)).await.is_ok() {
                confirmed_start = start;
            }
        }
        pause_up_to(300).await;
    }
    writer.write_last().await?;
    settle(time).await;

    let stored = read(EVENTS, 0).await;
    let end = stored.records.last().context("the log has no record")?.offset.0;
    let allowed = confirmed_start..=requested_start.max(end - KEPT_RECORDS);
    ensure!(
        allowed.contains(&stored.start),
        "the log starts at {}, not in {allowed:?}",
        stored.start
    );

    writer.compare(stored.start, &stored.numbers()?)?;
    Ok(writer.acknowledged.len())
}

async fn delete_before(offset: i64) -> Result<()> {
    let partition = DeleteRecordsPartition::default().with_offset(offset);
    let deleted =
        DeleteRecordsTopic::default().with_name(topic(EVENTS)).with_partitions(vec![partition]);
    let request = DeleteRecordsRequest::default().with_timeout_ms(2_000).with_topics(vec![deleted]);

    let mut client = connect().await?;
    let metadata = describe(&mut client, EVENTS).await?;
    let response = leader(&mut client, &metadata, 0).await?.send(2, &request).await?;
    let result = response.topics.first().and_then(|topic| topic.partitions.first());
    check(result.context("the response has no partition")?.error_code)
}
