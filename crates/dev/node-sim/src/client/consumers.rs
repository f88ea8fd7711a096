//! A consumer that follows a partition, and clients that ask each node for its end.
//!
//! **Invariant:** the consumer gets exactly the records that stay, and no node reports an end below
//! an acknowledged record.

use std::cell::Cell;

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;

use super::cluster::{code_of, connect_to, create_topic, settle};
use super::reader::{LATEST, follow, list_offset};
use super::waiting::{LoadTime, attempt, pause_up_to};
use super::writer::Writer;
use crate::links::NODES;

const NEWS: &str = "news";

pub(super) async fn run(time: LoadTime) -> Result<usize> {
    create_topic(NEWS, 1, &[("retention.ms", "-1")]).await;
    let mut writer = Writer::new(NEWS, 0);
    let acknowledged_end = Cell::new(0);

    let write = async {
        while !time.is_over() {
            if let Some(offset) = writer.write(b"", Some(b"headline")).await? {
                acknowledged_end.set(offset + 1);
            }
            pause_up_to(200).await;
        }
        writer.write_last().await
    };
    let watch = try_join_all((0..NODES).map(|node| watch_end(node, &acknowledged_end, time)));
    let consume = async { Ok(follow(NEWS, 0, time).await) };
    let ((), _, seen) = tokio::try_join!(write, watch, consume)?;
    settle(time).await;

    writer.check_stored(&seen).await?;
    Ok(seen.records.len())
}

/// Keeps asking one node, whatever the metadata says.
async fn watch_end(node: usize, acknowledged_end: &Cell<i64>, time: LoadTime) -> Result<()> {
    let partition = (NEWS.to_owned(), 0);

    while !time.is_over() {
        pause_up_to(1_000).await;
        let Ok(mut client) = attempt(connect_to(node)).await else { continue };

        while !time.is_over() {
            let least = acknowledged_end.get();
            match attempt(list_offset(client.any(), &partition, LATEST)).await {
                Ok(end) => ensure!(end >= least, "node {node} reports the end {end}, not {least}"),
                Err(error) if code_of(&error).is_some() => {}
                Err(_) => break,
            }
            pause_up_to(300).await;
        }
    }
    Ok(())
}
