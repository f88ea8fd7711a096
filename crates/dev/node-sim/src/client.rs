//! The simulated process that writes during the faults, and then checks the cluster.
//!
//! Each acknowledged record must be at its offset, no record may be stored twice, and all replicas
//! must be in sync again. The world fails a client that retries for ever.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use gofka_client::fetch::next_batch;
use gofka_client::produce::Producer;
use gofka_client::{Client, Config, topic};
use gofka_core::error::ErrorCode;
use gofka_core::record::{self, NewRecord};
use gofka_core::time::TimestampMs;
use kafka_protocol::messages::CreateTopicsRequest;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use tokio::time::{sleep, timeout};

use crate::faults::FAULT_TIME_MS;
use crate::links::{NODES, nodes_at};

const TOPIC: &str = "orders";
const PARTITIONS: i32 = 3;
/// The client gives a write up after this time, and continues with a new producer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
const BATCH_BYTES_MAX: usize = 1 << 20;

/// The number in each record, by its offset.
type Records = BTreeMap<i64, u64>;

pub(crate) fn run() -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;

    runtime.block_on(async {
        retry("create the topic", create_topic).await;
        let writers: Vec<_> = (0..PARTITIONS).map(|index| tokio::spawn(write(index))).collect();

        let mut total = 0;
        for (index, writer) in (0..).zip(writers) {
            let acknowledged = writer.await?;
            retry("see all replicas in sync", check_replicas).await;
            let stored = retry("read", || read(index)).await;

            compare(&acknowledged, &stored).with_context(|| format!("{TOPIC}-{index}"))?;
            total += acknowledged.len();
        }

        println!("{total} acknowledged records");
        Ok(())
    })
}

fn compare(acknowledged: &Records, stored: &Records) -> Result<()> {
    ensure!(!acknowledged.is_empty(), "no record was acknowledged");
    for (offset, number) in acknowledged {
        let found = stored.get(offset);
        ensure!(found == Some(number), "offset {offset} had record {number}, and has {found:?}");
    }

    let mut seen = BTreeSet::new();
    for number in stored.values() {
        ensure!(seen.insert(number), "record {number} is stored twice");
    }
    Ok(())
}

/// Prints the cause after a minute, in case the world ends the run.
async fn retry<T, F: Future<Output = Result<T>>>(goal: &str, attempt: impl Fn() -> F) -> T {
    let mut failures = 0;
    loop {
        match attempt().await {
            Ok(value) => return value,
            Err(error) if failures == 300 => println!("cannot {goal}: {error:#}"),
            Err(_) => {}
        }
        failures += 1;
        sleep(RETRY_PAUSE).await;
    }
}

async fn connect() -> Result<Client> {
    Ok(Client::connect(Config::new(&nodes_at(9_092))).await?)
}

async fn describe(client: &mut Client) -> Result<MetadataResponseTopic> {
    client.topics(Some(&[TOPIC.to_owned()])).await?.pop().context("the topic is missing")
}

async fn create_topic() -> Result<()> {
    let new = CreatableTopic::default()
        .with_name(topic(TOPIC))
        .with_num_partitions(PARTITIONS)
        .with_replication_factor(NODES as i16);
    let request = CreateTopicsRequest::default().with_timeout_ms(1_000).with_topics(vec![new]);

    let response = connect().await?.any().send(7, &request).await?;
    let code = response.topics.first().context("the response has no topic")?.error_code;
    ensure!([0, ErrorCode::TopicAlreadyExists.code()].contains(&code), "error {code}");
    Ok(())
}

async fn check_replicas() -> Result<()> {
    for partition in describe(&mut connect().await?).await?.partitions {
        ensure!(partition.isr_nodes.len() == NODES, "{partition:?}");
    }
    Ok(())
}

/// Returns the acknowledged records. The last one is written after the faults have ended.
async fn write(index: i32) -> Records {
    let end_of_faults = sleep(Duration::from_millis(FAULT_TIME_MS.end));
    let mut acknowledged = Records::new();
    let mut session = None;

    for number in 0.. {
        let is_last = end_of_faults.deadline().elapsed() > Duration::ZERO;
        if let Ok(Ok(offset)) = timeout(WRITE_TIMEOUT, send(&mut session, index, number)).await {
            let earlier = acknowledged.insert(offset, number);
            assert_eq!(earlier, None, "offset {offset} of {TOPIC}-{index} was acknowledged twice");
            if is_last {
                break;
            }
        }
        sleep(Duration::from_millis(fastrand::u64(..200))).await;
    }
    acknowledged
}

/// Keeps the `session` only if the write has succeeded.
async fn send(session: &mut Option<Session>, index: i32, number: u64) -> Result<i64> {
    let mut current = match session.take() {
        Some(current) => current,
        None => Session::open().await?,
    };

    let mut value = vec![0; if number.is_multiple_of(20) { 100_000 } else { 100 }];
    fastrand::fill(&mut value);
    let key = number.to_be_bytes();
    let timestamp = TimestampMs::NONE;
    let record = NewRecord { timestamp, key: Some(&key), value: Some(&value), headers: &[] };

    let Session { client, producer, topic } = &mut current;
    let offset = producer.send(client, (topic, index), &[record]).await?;
    *session = Some(current);
    Ok(offset)
}

struct Session {
    client: Client,
    producer: Producer,
    topic: MetadataResponseTopic,
}

impl Session {
    async fn open() -> Result<Self> {
        let mut client = connect().await?;
        let topic = describe(&mut client).await?;
        let producer = Producer::idempotent(&mut client).await?;
        Ok(Self { client, producer, topic })
    }
}

async fn read(index: i32) -> Result<Records> {
    let mut client = connect().await?;
    let partitions = describe(&mut client).await?.partitions;
    let partition = partitions.iter().find(|partition| partition.partition_index == index);
    let leader = client.node(partition.context("the partition is missing")?.leader_id.0).await?;

    let mut stored = Records::new();
    loop {
        let next = stored.last_key_value().map_or(0, |(offset, _)| offset + 1);
        let mut batches = leader.fetch_one(&(TOPIC.to_owned(), index), next, false).await?.records;
        if batches.is_empty() {
            return Ok(stored);
        }

        while let Some(batch) = next_batch(&mut batches)? {
            for record in record::records(&batch, BATCH_BYTES_MAX)? {
                let key = record.key.unwrap_or_default();
                stored.insert(record.offset.0, u64::from_be_bytes(key[..].try_into()?));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_moved_or_repeated_record_is_found() {
        let acknowledged = Records::from([(0, 5), (2, 7)]);
        assert!(compare(&acknowledged, &[(0, 5), (1, 6), (2, 7)].into()).is_ok());

        for wrong in [&[(0, 5), (1, 6)][..], &[(0, 5), (1, 7)], &[(0, 5), (1, 5), (2, 7)]] {
            assert!(compare(&acknowledged, &wrong.iter().copied().collect()).is_err());
        }
    }
}
