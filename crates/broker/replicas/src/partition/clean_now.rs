//! Retention and compaction on request, for `gofka fault`. Runs on a blocking thread.

use gofka_storage::{CompactionRun, StorageError};

use super::partitions::Partitions;
use super::read::Isolation;

/// How a log loses records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cleanup {
    Retention,
    Compaction,
}

impl Partitions {
    /// Rolls and cleans the replicas of `topic` on this broker. Returns a sentence for each
    /// partition that it leads.
    pub fn clean_now(&self, topic: &str, cleanup: Cleanup) -> Result<Vec<String>, StorageError> {
        let (map, now, mut sentences) = (self.snapshot(), self.now().wall, Vec::new());
        for partition in map.topic(topic).into_iter().flat_map(|entry| entry.here()) {
            let (name, up_to) =
                (partition.name(), partition.readable_end(Isolation::ReadCommitted));
            partition.log().roll()?;
            let sentence = match cleanup {
                Cleanup::Retention => {
                    partition
                        .trimming(|log| log.apply_retention(now, partition.high_watermark()))?;
                    format!("{name} starts at offset {}", partition.log_start_offset())
                }
                Cleanup::Compaction => {
                    let map_bytes = self.cleaner_map_bytes();
                    let run = CompactionRun { now, up_to, map_bytes, pace: &|_, _| true };
                    match partition.trimming(|log| self.dirs().compact_any(log, &run))? {
                        Some(done) => {
                            format!("{name} is compacted below offset {}", done.clean_up_to)
                        }
                        None => format!("{name} has no new records that may be compacted"),
                    }
                }
            };
            sentences.extend(partition.leads().then_some(sentence));
        }
        Ok(sentences)
    }
}
