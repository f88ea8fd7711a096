//! The backup of a compacted log has the value that each key had at the backup's end, however
//! compaction and uploads interleave. In particular, a deleted key never comes back.

use std::collections::BTreeMap;

use bytes::Bytes;
use gofka_core::config::{CleanupPolicy, TopicConfig};
use gofka_core::ids::Offset;
use gofka_core::record::{records, split};
use gofka_core::time::TimestampMs;
use gofka_storage::CompactionRun;
use gofka_tiered::plan::Step;
use gofka_tiered::upload::UploadError;
use gofka_tiered::{Block, StoreError};
use parking_lot::Mutex;

use crate::leader::{Leader, START_TIME, batch, done, remote_log};
use crate::random::Random;

/// A key and its value; `None` for a tombstone.
type Change = (Bytes, Option<Bytes>);

/// A producer and the cleaner.
struct Workload {
    random: Random,
    /// By offset.
    changes: Vec<Change>,
    now: TimestampMs,
}

impl Workload {
    fn write(&mut self, leader: &Leader) {
        for _ in 0..=self.random.below(8) {
            let key = Bytes::from(self.random.below(16).to_string());
            let value = Bytes::from(self.changes.len().to_string());
            let value = (self.random.below(3) > 0).then_some(value);
            leader.append(batch(&key, value.as_deref(), self.now));
            self.changes.push((key, value));
        }
    }

    /// Each run is so much later than the last one that it removes the tombstones of that one.
    fn compact(&mut self, leader: &Leader) {
        self.now.0 += 10;
        let (now, up_to) = (self.now, leader.log.log_end_offset());
        let run = CompactionRun { now, up_to, map_bytes: 1 << 16, pace: &|_, _| true };
        leader.dirs.compact(&leader.log, &run).unwrap();
    }

    /// In one of `one_in` cases, writes and compacts twice.
    fn compact_sometimes(&mut self, leader: &Leader, one_in: i64) {
        for _ in 0..if self.random.below(one_in) == 0 { 2 } else { 0 } {
            self.write(leader);
            self.compact(leader);
        }
    }
}

fn table(changes: &[Change]) -> BTreeMap<&Bytes, &Bytes> {
    let last: BTreeMap<_, _> = changes.iter().map(|(key, value)| (key, value)).collect();
    last.into_iter().filter_map(|(key, value)| Some((key, value.as_ref()?))).collect()
}

fn backed_up_changes(leader: &Leader) -> Vec<Change> {
    let (stored, mut changes) = (&leader.stored, Vec::new());
    let take = async |block: Block| {
        for batch in split(block.bytes).unwrap() {
            let records = records(&batch, 1 << 20).unwrap();
            changes.extend(records.into_iter().map(|it| (it.key.unwrap(), it.value)));
        }
        Ok::<(), StoreError>(())
    };
    done(remote_log(&leader.store).for_each_block(&stored.extents, stored.start, take)).unwrap();
    changes
}

#[test]
fn a_backup_has_the_values_that_the_keys_had_at_its_end() {
    let (mut replaced, mut appended, mut outdated) = (0, 0, 0);
    for seed in 0..6 {
        let config = TopicConfig {
            segment_bytes: 400,
            cleanup_policy: CleanupPolicy { delete: false, compact: true },
            min_cleanable_dirty_ratio: 0.0,
            delete_retention_ms: 1,
            ..TopicConfig::default()
        };
        let mut leader = Leader::new(config, [300, 5_000][seed as usize % 2]);
        let random = Random::new(seed);
        let workload = Mutex::new(Workload { random, changes: Vec::new(), now: START_TIME });
        for _ in 0..150 {
            workload.lock().write(&leader);
            workload.lock().compact_sometimes(&leader, 6);
            let before_read = || workload.lock().compact_sometimes(&leader, 15);
            match leader.upload(&leader.store, &before_read).expect("there are new records") {
                Ok(commit) => {
                    replaced += usize::from(matches!(commit.step, Step::Replace(_)));
                    appended += usize::from(matches!(commit.step, Step::Append(_)));
                    assert!(leader.commit(commit));
                }
                Err(UploadError::Outdated) => outdated += 1,
                Err(error) => panic!("seed {seed}: {error}"),
            }
            let (Offset(end), written) = (leader.stored.end, &workload.lock().changes);
            let backup = backed_up_changes(&leader);
            assert_eq!(table(&backup), table(&written[..end as usize]), "seed {seed} at {end}");
        }
        leader.upload_all();
        assert_eq!(table(&backed_up_changes(&leader)), table(&workload.lock().changes));
    }
    assert!(replaced > 0 && appended > 0 && outdated > 0, "{replaced} {appended} {outdated}");
}
