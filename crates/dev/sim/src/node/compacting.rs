//! Compacts a log as the broker's housekeeping does, and records its contents before and after.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use gofka_core::ids::{Offset, ProducerId};
use gofka_core::record::{Batch, EndTransactionMarker, records};
use gofka_core::time::TimestampMs;
use gofka_storage::CompactionRun;

use super::cx::Cx;
use super::replica::Replica;
use crate::Mutation;
use crate::fact::{Fact, Kept, Table, Written};

impl Replica {
    /// Occasionally compacts the log, if its topic is compacted.
    pub(super) fn compact_sometimes(&mut self, cx: &mut Cx<'_>) {
        if !self.log.config().cleanup_policy.compact || !cx.random.permille(30) {
            return;
        }
        let up_to = self.log.last_stable_offset().min(self.high_watermark());
        let end = self.log.log_end_offset();
        let before = self.read_all(end);
        let mut now = cx.now.wall;
        if cx.has(Mutation::TombstonesGoEarly) {
            now = TimestampMs(now.0 + cx.random.below(1 << 40) as i64);
        }
        let run = CompactionRun { now, up_to, map_bytes: usize::MAX, pace: &|_, _| true };
        let compacted = self.dirs.compact(&self.log, &run).expect("the disk works");
        if compacted.is_none() {
            return;
        }
        let after = self.read_all(end);
        let batches = after.iter().map(Written::of).collect();
        let (before, after) = (table(&before, up_to), table(&after, up_to));
        let kept = Rc::new(Kept { up_to, before, after });
        cx.tell(Fact::Compacted { node: self.node, partition: self.id, kept, batches });
    }
}

fn table(batches: &[Batch], up_to: Offset) -> Table {
    let mut table = Table::default();
    let aborted = aborted(batches);
    for batch in batches {
        let header = &batch.header;
        if header.last_offset() >= up_to {
            table.untouched.push(Written::of(batch));
            continue;
        }
        if header.attributes.is_control() || aborted.contains(&header.base_offset) {
            continue;
        }
        for record in records(batch, 1 << 20).expect("a log can be read") {
            if let Some(key) = record.key {
                table.latest.insert(key, (record.offset, record.value));
            }
        }
    }
    table
}

/// Where the batches of aborted transactions begin.
fn aborted(batches: &[Batch]) -> BTreeSet<Offset> {
    let mut open: BTreeMap<ProducerId, Vec<Offset>> = BTreeMap::new();
    let mut aborted = BTreeSet::new();
    for batch in batches {
        let header = &batch.header;
        if !header.attributes.is_transactional() {
            continue;
        }
        if !header.attributes.is_control() {
            open.entry(header.producer_id).or_default().push(header.base_offset);
            continue;
        }
        let its = open.remove(&header.producer_id).unwrap_or_default();
        if EndTransactionMarker::parse(batch.payload()).is_some_and(|marker| !marker.commits) {
            aborted.extend(its);
        }
    }
    aborted
}
