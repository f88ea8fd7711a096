//! A compacted topic. **Invariant:** each key has its last acknowledged value or a later one, the
//! log start offset stays, and a consumer reaches the end.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};

use super::cluster::{create_topic, settle};
use super::reader::{number_of, read};
use super::waiting::{LoadTime, pause_up_to};
use super::writer::Writer;

const VALUES: &str = "values";
const SETTINGS: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("internal.segment.bytes", "2000"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("segment.ms", "3000"),
];
const KEYS: u8 = 40;

pub(super) async fn run(time: LoadTime) -> Result<usize> {
    create_topic(VALUES, 1, &SETTINGS).await;
    let mut writer = Writer::new(VALUES, 0);
    let mut last_offsets = BTreeMap::new();

    while !time.is_over() {
        // Low keys change often, and high ones stay in old segments.
        let key = fastrand::u8(..=fastrand::u8(..KEYS));
        let value = (fastrand::u8(..5) > 0).then_some(&[1; 50][..]);
        if let Some(offset) = writer.write(&[key], value).await? {
            last_offsets.insert(vec![key], offset);
        }
        pause_up_to(300).await;
    }
    settle(time).await;

    let stored = read(VALUES, 0).await;
    ensure!(stored.start == 0, "the log starts at offset {}", stored.start);

    let mut found = BTreeSet::new();
    for record in stored.records {
        let (offset, number) = (record.offset.0, number_of(&record)?);
        let acknowledged = writer.acknowledged.get(&offset).unwrap_or(&number);
        ensure!(
            *acknowledged == number,
            "offset {offset} had record {acknowledged}, and has {number}"
        );

        let key = record.key.unwrap_or_default().to_vec();
        if last_offsets.get(&key).is_some_and(|last| *last <= offset) {
            found.insert(key);
        }
    }

    // Tombstones stay for a day.
    for (key, offset) in &last_offsets {
        ensure!(found.contains(key), "key {key:?} has lost its record at offset {offset}");
    }
    Ok(writer.acknowledged.len())
}
