//! A topic whose records stay on the disks for a second, and for ever in the object store.
//!
//! **Invariant:** each acknowledged record is at its offset, also for a consumer that keeps up.

use anyhow::Result;

use super::cluster::{create_topic, settle};
use super::reader::follow;
use super::waiting::{LoadTime, pause_up_to};
use super::writer::Writer;

const ARCHIVE: &str = "archive";
const SETTINGS: [(&str, &str); 4] = [
    ("internal.segment.bytes", "5000"),
    ("local.retention.ms", "1000"),
    ("remote.storage.enable", "true"),
    ("retention.ms", "-1"),
];

pub(super) async fn run(time: LoadTime) -> Result<usize> {
    create_topic(ARCHIVE, 1, &SETTINGS).await;
    let mut writer = Writer::new(ARCHIVE, 0);

    let write = async {
        while !time.is_over() {
            let mut value = [0; 500];
            fastrand::fill(&mut value);
            writer.write(b"", Some(&value)).await?;
            pause_up_to(300).await;
        }
        writer.write_last().await
    };
    let (written, seen) = tokio::join!(write, follow(ARCHIVE, 0, time));
    written?;
    settle(time).await;

    writer.check_stored(&seen).await?;
    Ok(writer.acknowledged.len())
}
