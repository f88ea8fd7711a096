//! The end of a reassignment never leaves a partition with fewer in-sync replicas than
//! `min.insync.replicas`, by removing one that is in sync.

use gofka_raft::record::MetadataRecord;
use gofka_raft::{ConfigResource, MetadataImage};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

pub(super) struct MovesKeepMinInsync;

impl Invariant for MovesKeepMinInsync {
    fn name(&self) -> &'static str {
        "moves keep min.insync.replicas"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Applied { index, metadata, .. } = fact else { return Ok(()) };
        let (known, before) = &history.metadata;
        if *index != known + 1 {
            return Ok(());
        }
        for record in metadata.records.iter() {
            let MetadataRecord::PartitionChange { topic, index, change } = record else { continue };
            let id = (*topic, *index);
            let both = before.partition_by_id(id).zip(metadata.image.partition_by_id(id));
            let Some((old, new)) = both.filter(|_| change.replicas.is_some()) else { continue };
            // A broker that has just been fenced has left the ISR for another reason.
            let has_left = |node| !new.replicas.contains(node) && metadata.image.is_live(*node);
            let needed = min_insync(&metadata.image, before.topic_names[topic].as_str());
            let needed = needed.min(new.replicas.len());
            holds(!old.isr.iter().any(has_left) || new.isr.len() >= needed, || {
                format!("{old:?} has become {new:?}, but {needed} replicas have to be in sync")
            })?;
        }
        Ok(())
    }
}

/// The value in the metadata, or 1 if it has none.
fn min_insync(image: &MetadataImage, topic: &str) -> usize {
    let resources = [ConfigResource::topic(topic), ConfigResource::all_brokers()];
    let value = resources.iter().find_map(|it| image.configs_of(it).get("min.insync.replicas"));
    value.and_then(|value| value.parse().ok()).unwrap_or(1)
}
