//! The simulated process that writes during the faults, and then checks the cluster.
//!
//! Each acknowledged record must be at its offset, no record may be stored twice, and all replicas
//! must be in sync again. The world fails a client that retries for ever.

mod cluster;
mod writer;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use gofka_client::fetch::next_batch;
use gofka_core::record;
use tokio::time::sleep;

use crate::faults::Load;
pub(crate) use cluster::TOPIC;
use cluster::{PARTITIONS, Records, connect, create_topic, describe, leader_of, settle};

const RETRY_PAUSE: Duration = Duration::from_millis(200);
const BATCH_BYTES_MAX: usize = 1 << 20;

pub(crate) fn run(load: Load) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;

    runtime.block_on(async {
        retry("create the topic", create_topic).await;
        let write = |index| tokio::spawn(writer::write(index, load));
        let writers: Vec<_> = (0..PARTITIONS).map(write).collect();

        let mut total = 0;
        for (index, writer) in (0..).zip(writers) {
            let acknowledged = writer.await??;
            retry("see all replicas in sync and the preferred leaders", settle).await;
            let stored = retry("read", || read(index)).await;

            compare(&acknowledged, &stored).with_context(|| format!("{TOPIC}-{index}"))?;
            total += acknowledged.len();
        }

        println!("{total} acknowledged records");
        Ok(())
    })
}

fn compare(acknowledged: &Records, stored: &Records) -> Result<()> {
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

async fn read(index: i32) -> Result<Records> {
    let mut client = connect().await?;
    let topic = describe(&mut client).await?;
    let leader = client.node(leader_of(&topic, index)?).await?;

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
