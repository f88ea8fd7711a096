//! After any broker has restarted, checks that the logs still have the samples of a cursor.

use std::collections::HashMap;

use gofka_core::error::ErrorCode;
use gofka_raft::{MetadataImage, TopicImage};
use gofka_rest_format::cursor::{Cursor, Sample};
use gofka_rest_format::fetched::{Fetched, Page, is_marker};
use gofka_rest_format::{Error, Result};

use super::fetch;
use crate::client::{Client, check_code};
use crate::gateway::Traffic;
use crate::topics::Led;

pub(super) fn diverged(partition: i32, offset: i64) -> Error {
    let why = format!(
        "a restore or an unclean election has replaced records that the cursor has passed, in \
         partition {partition} from offset {offset} or earlier. Start again without the cursor"
    );
    Error::new(410, why)
}

/// A hash that changes with each start of a broker.
pub(super) fn processes(image: &MetadataImage) -> u32 {
    image.brokers.values().fold(0, |hash, broker| hash ^ broker.incarnation.as_fields().0)
}

/// Fails if this leader has another record in the place of a sample. Retention and compaction may
/// have removed a sample, which is no error. `verified` spares a second check of a partition while
/// another leader is down.
pub(super) async fn check(
    client: &Client,
    topic: &TopicImage,
    led: &Led,
    cursor: &Cursor,
    processes: u32,
    verified: &mut HashMap<i32, u32>,
) -> Result<()> {
    if cursor.processes == processes {
        return Ok(());
    }
    let limits = &client.gateway.limits;
    let delayed = || Error::new(503, "the cursor cannot be compared with the log yet. Try again");
    for sample in
        cursor.samples().iter().filter(|sample| led.partitions.contains(&sample.partition))
    {
        let Sample { partition, offset, .. } = *sample;
        if verified.get(&partition) == Some(&processes) {
            continue;
        }
        let node = led.node()?;
        client.pass_throttle(Traffic::Reads).await?;
        let _turn = limits.fetch_turn(node).await;
        let wanted = vec![fetch::partition(topic, partition, offset, 1)];
        let data = fetch::send(client, node, topic, wanted, 1).await?.pop().ok_or_else(delayed)?;
        if data.error_code == ErrorCode::OffsetOutOfRange.code() {
            continue;
        }
        check_code(data.error_code, None)?;
        let batches = data.records.unwrap_or_default();
        if batches.is_empty() && cursor.offset(partition) < data.high_watermark {
            return Err(delayed());
        }
        let has_marker = is_marker(&batches, offset);
        let wanted = std::iter::once(offset..offset + 1).collect();
        let mut page = Page::new(1, 1);
        limits.fill(&mut page, Fetched { partition, batches, wanted, aborted: Vec::new() }).await;
        if has_marker || page.items.iter().any(|item| Sample::from(item) != *sample) {
            return Err(diverged(partition, offset));
        }
        verified.insert(partition, processes);
    }
    Ok(())
}
