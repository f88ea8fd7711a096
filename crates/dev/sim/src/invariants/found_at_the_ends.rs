//! A partition can be read between its earliest and its latest offset. Neither goes back for a
//! client, whichever broker leads, and a replaced leader soon stops reporting its old end offset.
//!
//! A leader that is alone in the ISR continues if no other replica is alive. It does not notice one
//! that returns beyond a network partition, so it may report an old end until contact resumes.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_core::ids::{NodeId, Offset};
use gofka_core::leader_lease::times::{BROKER_STANDSTILL, FOLLOWER_LEASE};
use gofka_raft::record::MetadataRecord;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::{OffsetQuery, PartitionId};
use crate::time::Moment;

/// A client must see what was committed this long before its request.
const NOTICED_AFTER: Duration = Duration::from_secs(2);

/// An isolated leader has rejected its clients by then.
const _: () =
    assert!(FOLLOWER_LEASE.as_millis() + BROKER_STANDSTILL.as_millis() < NOTICED_AFTER.as_millis());

/// The earliest and the latest offset.
type Ends = (Offset, Offset);

#[derive(Default)]
pub(super) struct FoundAtTheEnds {
    /// Where the committed records of a partition ended, and since when.
    committed: BTreeMap<PartitionId, Vec<(Moment, Offset)>>,
    /// Where they ended when only this replica was left in sync, as far as it knows.
    ends_of_one: BTreeMap<(PartitionId, NodeId), Offset>,
    /// The highest offsets that each client has got.
    told: BTreeMap<(u32, PartitionId), Ends>,
    /// The lowest offsets that each pending request may get.
    least: BTreeMap<u32, Ends>,
}

impl FoundAtTheEnds {
    /// Where the partition ended [`NOTICED_AFTER`] ago.
    fn noticed(&self, partition: PartitionId, now: Moment) -> Offset {
        let ends = self.committed.get(&partition).map_or(&[][..], Vec::as_slice);
        let old = ends.partition_point(|(since, _)| since.after(NOTICED_AFTER) <= now);
        let noticed = old.checked_sub(1).map_or(Offset::ZERO, |last| ends[last].1);
        let all = (partition, NodeId(0))..=(partition, NodeId(i32::MAX));
        self.ends_of_one.range(all).fold(noticed, |noticed, (_, end)| noticed.min(*end))
    }

    fn told(&mut self, client: u32, partition: PartitionId) -> &mut Ends {
        self.told.entry((client, partition)).or_insert((Offset::ZERO, Offset::ZERO))
    }
}

impl Invariant for FoundAtTheEnds {
    fn name(&self) -> &'static str {
        "the ends are found where they are read"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        match fact {
            Fact::Applied { node, metadata, index, .. } => {
                for record in metadata.records.iter() {
                    let MetadataRecord::PartitionChange { topic, index: place, change } = record
                    else {
                        continue;
                    };
                    let Some(isr) = &change.isr else { continue };
                    let partition = PartitionId { topic: *topic, index: *place };
                    match isr[..] {
                        [alone] if *index > history.metadata.0 => {
                            let end = history.committed_end(partition);
                            self.ends_of_one.insert((partition, alone), end);
                        }
                        [alone] if alone == *node => {}
                        _ => drop(self.ends_of_one.remove(&(partition, *node))),
                    }
                }
            }
            Fact::Committed { partition, to, .. } => {
                let ends = self.committed.entry(*partition).or_default();
                if ends.last().is_none_or(|(_, end)| end < to) {
                    ends.push((history.now, *to));
                }
            }
            Fact::Read { client, partition, high_watermark, .. } => {
                let told = self.told(*client, *partition);
                told.1 = told.1.max(*high_watermark);
            }
            Fact::Seeks { client, partition } => {
                let noticed = self.noticed(*partition, history.now);
                let (earliest, latest) = *self.told(*client, *partition);
                self.least.insert(*client, (earliest, latest.max(noticed)));
            }
            Fact::Found { client, partition, sought, offset: Some(offset), .. } => {
                let (earliest, latest) = self.least.get(client).copied().unwrap_or_default();
                let told = self.told(*client, *partition);
                let end = history.committed_end(*partition);
                let possible = match sought {
                    OffsetQuery::Earliest => {
                        told.0 = told.0.max(*offset);
                        let first = history.committed(*partition).first();
                        earliest..=first.map_or(end, |first| first.first)
                    }
                    OffsetQuery::Latest => {
                        told.1 = told.1.max(*offset);
                        latest..=end
                    }
                    OffsetQuery::Time(_) => return Ok(()),
                };
                return holds(possible.contains(offset), || {
                    format!(
                        "client {client} finds {sought:?} of {partition} at {offset}, not in \
                         {possible:?}"
                    )
                });
            }
            _ => {}
        }
        Ok(())
    }
}
